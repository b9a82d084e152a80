import { joinBytes } from "./bytes.ts";

/** A request body of rqlite's API that continues an open transaction. */
export interface Continuation {
  /** Combines the transaction's token with the request's sequence number. */
  readonly baton: string;
  readonly format: "json" | "text";
  readonly body: Uint8Array<ArrayBuffer>;
}

const tokenPattern = /^[0-9a-f]{32}\.\d{1,15}$/;
const batonPattern = /^1\.([0-9a-f]{32})\.\d{1,15}\.(\d{1,15})$/;
const headPattern = /^(\S+) (json|text)$/;
const headBytesMax = 80;
const lineFeed = 0x0a;
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/** Returns the token that identifies a transaction across its requests, or null if the baton belongs to none. */
export function tokenOf(baton: string): string | null {
  const [, id, since] = batonPattern.exec(baton) ?? [];
  return id === undefined || since === undefined ? null : `${id}.${since}`;
}

/** Returns the baton for request number `seq`, or null if the token is malformed. */
export function batonOf(token: string, seq: number): string | null {
  const [id, since] = token.split(".");
  return tokenPattern.test(token) ? `1.${id}.${seq}.${since}` : null;
}

/** Puts baton and format in a line before the body. */
export function encodeContinuation({ baton, format, body }: Continuation): Uint8Array<ArrayBuffer> {
  return joinBytes([encoder.encode(`${baton} ${format}\n`), body]);
}

/** Returns what `encodeContinuation` was given, or null. The body is a view. */
export function decodeContinuation(bytes: Uint8Array<ArrayBuffer>): Continuation | null {
  const end = bytes.subarray(0, headBytesMax).indexOf(lineFeed);
  const [, baton, format] = headPattern.exec(decoder.decode(bytes.subarray(0, Math.max(0, end)))) ?? [];
  if (baton === undefined || (format !== "json" && format !== "text")) return null;
  return { baton, format, body: bytes.subarray(end + 1) };
}
