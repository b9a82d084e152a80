import { done, failed, type Outcome } from "../base/mod.ts";

/** A `host:port` from the command line. */
export interface Address {
  /** The address as written. Nodes are compared by this text. */
  readonly text: string;
  /** Without the brackets of an IPv6 address. Empty: every interface. */
  readonly host: string;
  /** 0, or an empty port in the text: any free port. Null: not a port number, so opening it fails. */
  readonly port: number | null;
}

/** Splits `host:port`. As in Go, an IPv6 address must be in brackets. */
export function splitHostPort(text: string): Outcome<{ readonly host: string; readonly port: string }, null> {
  const bracketed = /^\[([^[\]]*)\]:([^:[\]]*)$/.exec(text);
  const match = bracketed ?? /^([^:[\]]*):([^:[\]]*)$/.exec(text);
  if (match === null) return failed(null);
  return done({ host: match[1] ?? "", port: match[2] ?? "" });
}

/** Parses an address. Returns null if the text is not a `host:port`. */
export function parseAddress(text: string): Address | null {
  const split = splitHostPort(text);
  if (!split.ok) return null;
  const { host, port } = split.value;
  const number = port === "" ? 0 : isWholeNumber(port) ? Number(port) : -1;
  return { text, host, port: number >= 0 && number <= 65_535 ? number : null };
}

/** Returns whether a text consists of decimal digits with an optional sign. */
export const isWholeNumber = (text: string): boolean => /^[+-]?[0-9]+$/.test(text);

/** Returns whether a host is `0.0.0.0`, `::` or another spelling of them. Others cannot connect to these. */
export function isUnspecifiedIp(host: string): boolean {
  return (
    host === "0.0.0.0" || (host.includes(":") && /^[0:]*(?:ffff:0{1,4}:0{1,4}|(?:ffff:)?0\.0\.0\.0)?$/i.test(host))
  );
}

/** Returns whether only this machine can reach a listener. */
export const isLoopback = ({ host }: Pick<Address, "host">): boolean =>
  /^(?:(?:.+\.)?localhost|127(?:\.\d+){3}|::1)$/i.test(host);
