/** The secrets that quolite makes itself: `qlt_` for a token, `qla_` for the administrator and `qln_` for a node. */
import { sha256 } from "@noble/hashes/sha2.js";
import { readBasicHeader } from "./basic-header.ts";
import { webTokenOf } from "./web-tokens.ts";

const secretPattern = /^ql[atn]_[0-9a-f]{32,64}$/;
const encoder = new TextEncoder();

/** A secret in an `Authorization` header. `name` is the user for whom it was given as a password, or null. */
export interface GivenSecret {
  readonly secret: string;
  readonly name: string | null;
}

/** Returns null if the header has no such secret. */
export function secretOf(header: string | null): GivenSecret | null {
  const bearer = /^bearer (ql\w+)$/i.exec(header ?? "")?.[1];
  const { username: name = null, password: secret = bearer ?? "" } = (bearer ? null : readBasicHeader(header)) ?? {};
  return secretPattern.test(secret) ? { secret, name } : null;
}

/** A secret has at least 128 random bits, so a fast hash without salt protects it, and the time of a lookup by that hash reveals nothing. */
export const hashOfSecret = (secret: string): string => sha256(encoder.encode(secret)).toHex();

/** Returns the hash under which the token for another issuer's subject is stored. No secret has the same one. */
export const hashOfSubject = (subject: string): string => hashOfSecret(`subject ${JSON.stringify(subject)}`);

/** Returns the hash under which a hub knows a file or an account of an outbox. Guests can read it, but only its secret gives access to the rows. */
export const hashForOutbox = (purpose: "file" | "account", secret: string): string =>
  hashOfSecret(`outbox ${purpose} ${secret}`).slice(0, 32);

/** Returns false if `NodeCredentials.isRevoked` can never be true for this header. */
export const mayBeRevoked = (authorization: string | null): boolean =>
  secretOf(authorization) !== null || webTokenOf(authorization) !== null;
