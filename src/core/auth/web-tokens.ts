import {
  databaseNameFault,
  done,
  failed,
  isJsonObject,
  type JsonObject,
  type Outcome,
  parseJson,
} from "../base/mod.ts";
import { type ReadFiles, readNamedFile } from "../config/mod.ts";
import type { Clock, VerifyEd25519 } from "../ports/mod.ts";
import { bytesOf, byteText, textOfBytes } from "./basic-header.ts";

/** The part of a valid token that counts here. */
export interface Claims {
  /** Name of a user. Null: the token stands for itself. */
  readonly subject: string | null;
  readonly mayWrite: boolean;
  /** The only database that the token reaches. Absent: those of its user. */
  readonly database?: string;
}

/** `immature`: its time has not begun. */
export type TokenFault = "invalid" | "expired" | "immature";

/** Claims with their time, in Unix seconds. */
interface TimedClaims extends Claims {
  readonly from: number;
  readonly until: number;
}

/** Difference between the clocks of the issuer and this node that does not matter. */
const skewSeconds = 60;
/** Number of valid tokens that are remembered, so that repeating them costs little. */
const tokensMax = 1024;

/** Beginning of every public key of Ed25519 in DER. 32 bytes follow. */
const keyHead = "\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00";
const keyBytes = keyHead.length + 32;

/** Reads the public key for JSON Web Tokens, in DER. */
export function readTokenKey(files: ReadFiles, path: string): Outcome<Uint8Array<ArrayBuffer>> {
  const pem = readNamedFile(files, path);
  if (!pem.ok) return pem;
  const base64 = /-----BEGIN PUBLIC KEY-----([\sa-z0-9+/=]+)-----END PUBLIC KEY-----/i.exec(pem.value)?.[1];
  const key = decodeBase64(base64?.replace(/\s/g, "") ?? "");
  if (key?.length === keyBytes && key.startsWith(keyHead)) return done(bytesOf(key));
  return failed(`${path} has no public key of Ed25519 in PEM: make one with openssl pkey -pubout`);
}

/** Returns the token in an `Authorization` header. Null: there is none. */
export const webTokenOf = (header: string | null): string | null =>
  /^bearer ([\w-]+\.[\w-]+\.[\w-]*)$/i.exec(header ?? "")?.[1] ?? null;

/** Returns whether a token, valid or not, has the claim `db`, or is made for one of these users (`byteText`). */
export function claimsBinding(token: string, bound: ReadonlySet<string>): boolean {
  const { db, sub } = decodeObject(token.split(".")[1] ?? "") ?? {};
  return db !== undefined || (typeof sub === "string" && bound.has(byteText(sub)));
}

/** Checks JSON Web Tokens (RFC 7519) that are signed with Ed25519. */
export class WebTokens {
  readonly #publicKey: Uint8Array<ArrayBuffer>;
  readonly #verify: VerifyEd25519;
  readonly #clock: Clock;
  readonly #valid = new Map<string, TimedClaims>();

  constructor(publicKey: Uint8Array<ArrayBuffer>, verify: VerifyEd25519, clock: Clock) {
    this.#publicKey = publicKey;
    this.#verify = verify;
    this.#clock = clock;
  }

  /** Returns the token's claims, or the reason why it does not count. */
  check(token: string): Claims | TokenFault | Promise<Claims | TokenFault> {
    const known = this.#valid.get(token);
    return known === undefined ? this.#checkNew(token) : this.#atThisTime(known);
  }

  async #checkNew(token: string): Promise<Claims | TokenFault> {
    const end = token.lastIndexOf(".");
    const [head = "", body = ""] = token.split(".");
    const header = decodeObject(head);
    const claims = claimsOf(decodeObject(body));
    const signature = decodeBase64Url(token.slice(end + 1));
    // `crit` names extensions without which the token must not be read.
    if (header?.["alg"] !== "EdDSA" || header["crit"] !== undefined || claims === null || signature === null)
      return "invalid";
    const isValid = await this.#verify(this.#publicKey, bytesOf(signature), bytesOf(byteText(token.slice(0, end))));
    if (!isValid) return "invalid";
    const [oldest] = this.#valid.keys();
    if (this.#valid.size >= tokensMax && oldest !== undefined) this.#valid.delete(oldest);
    this.#valid.set(token, claims);
    return this.#atThisTime(claims);
  }

  #atThisTime(claims: TimedClaims): Claims | TokenFault {
    const now = this.#clock.nowMs() / 1000;
    if (now > claims.until + skewSeconds) return "expired";
    return now < claims.from - skewSeconds ? "immature" : claims;
  }
}

/** Returns null for claims that make no sense. */
function claimsOf(claims: JsonObject | null): TimedClaims | null {
  if (claims === null) return null;
  const { sub: subject = null, a: access = "rw", exp: until = Number.POSITIVE_INFINITY, nbf: from = 0 } = claims;
  if (subject !== null && (typeof subject !== "string" || subject === "")) return null;
  if (typeof until !== "number" || typeof from !== "number" || (access !== "rw" && access !== "ro")) return null;
  const timed = { subject, mayWrite: access === "rw", from, until };
  const { db: database } = claims;
  if (database === undefined) return timed;
  return typeof database === "string" && databaseNameFault(database) === null ? { ...timed, database } : null;
}

function decodeObject(base64: string): JsonObject | null {
  const bytes = decodeBase64Url(base64);
  const json = parseJson(bytes === null ? "" : textOfBytes(bytes));
  return json.ok && isJsonObject(json.value) ? json.value : null;
}

const decodeBase64Url = (text: string): string | null => decodeBase64(text.replaceAll("-", "+").replaceAll("_", "/"));

/** Returns one character for each byte. Null: it is no base64. */
function decodeBase64(text: string): string | null {
  try {
    return atob(text);
  } catch {
    return null;
  }
}
