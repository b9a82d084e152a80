import type { PeerCertificate } from "node:tls";
import { isError, codeOf as ownCodeOf } from "../../core/base/mod.ts";
import type { DialFault } from "../../core/ports/mod.ts";

// The error messages of connections. They are Go's, since operators and tools know them from rqlite's logs.

/** Turns an IPv4-mapped IPv6 address into the IPv4 address. */
export const unmapped = (host: string): string => host.replace(/^::ffff:(?=\d+\.)/, "");

/** Formats an address as Go does: `127.0.0.1:4002`, `[::1]:4002`. */
export function addressText(host: string | undefined, port: number | undefined): string {
  const plain = unmapped(host ?? "");
  return `${plain.includes(":") ? `[${plain}]` : plain}:${port ?? 0}`;
}

/** Classifies the error of a connection attempt. */
export const dialFaultOf = (error: unknown): DialFault =>
  codeOf(error) === "ECONNREFUSED" ? "no-listener" : "unreached";

/** For example, `dial tcp 127.0.0.1:4002: connect: connection refused`. */
export const dialMessage = (address: string, error: unknown): string =>
  `dial tcp ${address}: ${dialReasons[codeOf(error)] ?? plainText(error)}`;

const dialReasons: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connect: connection refused",
  ECONNRESET: "connect: connection reset by peer",
  ETIMEDOUT: "connect: connection timed out",
  EHOSTUNREACH: "connect: no route to host",
  ENETUNREACH: "connect: network is unreachable",
  EADDRNOTAVAIL: "connect: cannot assign requested address",
  EACCES: "connect: permission denied",
  EMFILE: "socket: too many open files",
};

export const lookupMessage = (host: string, error: unknown): string =>
  `lookup ${host}: ${codeOf(error) === "EAI_AGAIN" ? "server misbehaving" : "no such host"}`;

/** Describes a broken connection. `route` has both addresses, as in `127.0.0.1:50000->127.0.0.1:4002`. */
export function brokenMessage(route: string, error: unknown): string {
  const [call, reason] = streamReasons[codeOf(error)] ?? [];
  return call === undefined ? tlsMessage(error) : `${call} tcp ${route}: ${call}: ${reason}`;
}

const streamReasons: Readonly<Record<string, readonly [call: string, reason: string]>> = {
  ECONNRESET: ["read", "connection reset by peer"],
  EPIPE: ["write", "broken pipe"],
  ETIMEDOUT: ["read", "connection timed out"],
  EHOSTUNREACH: ["read", "no route to host"],
  ENETUNREACH: ["read", "network is unreachable"],
};

export const webSocketMessage = (error: unknown): string => `WebSocket: ${plainText(error)}`;

export function tlsMessage(error: unknown): string {
  const code = tlsCodeOf(error);
  const verification = verifyReasons[code];
  if (verification !== undefined) return unverified(verification);
  for (const [pattern, text] of handshakeReasons) if (pattern.test(code)) return text;
  const alert = /_ALERT_(\w+)$/.exec(code)?.[1];
  if (alert !== undefined) return `remote error: tls: ${alertTexts[alert] ?? alert.toLowerCase().replaceAll("_", " ")}`;
  const text = plainText(error);
  if (/handshake timeout/i.test(text)) return "i/o timeout";
  return /^(?:tls|x509): /.test(text) ? text : `tls: ${text}`;
}

/** Returns an error's code. Node sometimes reports only `EPROTO`, and then the reason is taken from OpenSSL's message. */
function tlsCodeOf(error: unknown): string {
  const code = codeOf(error);
  if (code !== "EPROTO") return code;
  const reason = /:SSL routines:\w*:([\w ]+):/.exec(plainText(error))?.[1] ?? "";
  return reason.toUpperCase().replaceAll(" ", "_");
}

const unverified = (reason: string): string => `tls: failed to verify certificate: x509: ${reason}`;

export const unknownAuthority = "certificate signed by unknown authority";
const expired = "certificate has expired or is not yet valid";

/** The keys are OpenSSL's codes, which all three runtimes use. */
const verifyReasons: Readonly<Record<string, string>> = {
  SELF_SIGNED_CERT_IN_CHAIN: unknownAuthority,
  DEPTH_ZERO_SELF_SIGNED_CERT: unknownAuthority,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: unknownAuthority,
  UNABLE_TO_GET_ISSUER_CERT: unknownAuthority,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: unknownAuthority,
  CERT_SIGNATURE_FAILURE: unknownAuthority,
  INVALID_CA: unknownAuthority,
  CERT_HAS_EXPIRED: expired,
  CERT_NOT_YET_VALID: expired,
  INVALID_PURPOSE: "certificate specifies an incompatible key usage",
};

const handshakeReasons: readonly (readonly [RegExp, string])[] = [
  [/DID_NOT_RETURN_A_CERTIFICATE$/, "tls: client didn't provide a certificate"],
  [/WRONG_VERSION_NUMBER$|HTTP_REQUEST$|UNKNOWN_PROTOCOL$/, "tls: first record does not look like a TLS handshake"],
  [/UNSUPPORTED_PROTOCOL$|NO_PROTOCOLS_AVAILABLE$/, "tls: no supported versions satisfy both sides"],
  [/^ECONNRESET$|^EPIPE$/, "EOF"],
];

const alertTexts: Readonly<Record<string, string>> = {
  UNKNOWN_CA: "unknown certificate authority",
  CERTIFICATE_UNKNOWN: "unknown certificate",
  CERTIFICATE_EXPIRED: "expired certificate",
  CERTIFICATE_REVOKED: "revoked certificate",
  PROTOCOL_VERSION: "protocol version not supported",
};

export function nameMismatchMessage(wanted: string, isAddress: boolean, certificate: PeerCertificate): string {
  const altNames = certificate.subjectaltname ?? "";
  const names = (kind: string): readonly string[] =>
    altNames
      .split(", ")
      .filter((one) => one.startsWith(kind))
      .map((one) => one.slice(kind.length));
  const candidates = names(isAddress ? "IP Address:" : "DNS:");
  if (candidates.length > 0) return unverified(`certificate is valid for ${candidates.join(", ")}, not ${wanted}`);
  if (isAddress) return unverified(`cannot validate certificate for ${wanted} because it doesn't contain any IP SANs`);
  if (altNames === "") return unverified("certificate relies on legacy Common Name field, use SANs instead");
  return unverified(`certificate is not valid for any names, but wanted to match ${wanted}`);
}

/** Returns an error's code. `node:tls` reports some errors as the bare code. */
export const codeOf = (error: unknown): string => (typeof error === "string" ? error : ownCodeOf(error));

/** Returns an error's message. For OpenSSL's errors, that is the short form without the thread and source line. */
export function plainText(error: unknown): string {
  if (!isError(error)) return String(error);
  return ("reason" in error && typeof error.reason === "string" ? error.reason : error.message).trim();
}
