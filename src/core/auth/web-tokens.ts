import { done, failed, isJsonObject, type JsonObject, type Outcome, parseJson } from "../base/mod.ts";
import { type ReadFiles, readNamedFile } from "../config/mod.ts";
import type { Clock, VerifyEd25519 } from "../ports/mod.ts";
import { bytesOf, byteText, textOfBytes } from "./basic-header.ts";
import { type Claims, readClaims, restrictsDatabases } from "./token-claims.ts";

/**
 * `immature`: its time has not begun. `unsupported`: it has a restriction that quolite can't enforce. `audience`: it was issued for
 * another service.
 */
export type TokenFault = "invalid" | "expired" | "immature" | "unsupported" | "audience";

/** Difference between the clocks of the issuer and this node that does not matter. */
const skewSeconds = 60;
/** Number of valid tokens that are remembered, so that repeating them costs little. */
const tokensMax = 1024;

/** Beginning of every public key of Ed25519 in DER. 32 bytes follow. */
const keyHead = "\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00";
const keyBytes = keyHead.length + 32;
const pemKey = /-----BEGIN PUBLIC KEY-----([\sa-z0-9+/=]+)-----END PUBLIC KEY-----/gi;

export interface TokenKeys {
  /** In DER. */
  readonly keys: readonly Uint8Array<ArrayBuffer>[];
  readonly warnings: readonly string[];
}

/** Reads the public keys for JSON Web Tokens: any number in PEM or, as libSQL's server allows, a bare one in URL-safe base64. */
export function readTokenKeys(files: ReadFiles, path: string): Outcome<TokenKeys> {
  const text = readNamedFile(files, path);
  if (!text.ok) return text;
  const found = text.value.includes("-----BEGIN")
    ? [...text.value.matchAll(pemKey)].map(([, base64 = ""]) => decodeBase64(base64) ?? "")
    : [keyHead + (decodeBase64Url(text.value) ?? "")];
  const keys = found.filter((key) => key.length === keyBytes && key.startsWith(keyHead)).map(bytesOf);
  if (keys.length === 0)
    return failed(`${path} has no public key of Ed25519 in PEM: make one with openssl pkey -pubout`);
  const warning = `${path}: only ${keys.length} of ${found.length} public keys are Ed25519 keys, and the others are ignored`;
  return done({ keys, warnings: keys.length < found.length ? [warning] : [] });
}

/** Returns the token in an `Authorization` header. Null: there is none. */
export const webTokenOf = (header: string | null): string | null =>
  /^bearer ([\w-]+\.[\w-]+\.[\w-]*)$/i.exec(header ?? "")?.[1] ?? null;

/** Returns whether a token, valid or not, names its databases, or is made for one of these users (`byteText`). */
export function claimsBinding(token: string, bound: ReadonlySet<string>): boolean {
  const claims = decodeObject(token.split(".")[1] ?? "") ?? {};
  return restrictsDatabases(claims) || (typeof claims["sub"] === "string" && bound.has(byteText(claims["sub"])));
}

/** Checks JSON Web Tokens (RFC 7519) that are signed with Ed25519. */
export class WebTokens {
  readonly #keys: TokenKeys["keys"];
  readonly #audience: string | null;
  readonly #verify: VerifyEd25519;
  readonly #clock: Clock;
  readonly #valid = new Map<string, Claims>();

  constructor(keys: TokenKeys["keys"], audience: string | null, verify: VerifyEd25519, clock: Clock) {
    this.#keys = keys;
    this.#audience = audience;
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
    const payload = decodeObject(body);
    const signature = decodeBase64Url(token.slice(end + 1));
    // `crit` names extensions without which the token must not be read.
    if (header?.["alg"] !== "EdDSA" || header["crit"] !== undefined || payload === null || signature === null)
      return "invalid";
    if (!(await this.#isSigned(bytesOf(byteText(token.slice(0, end))), bytesOf(signature)))) return "invalid";
    const claims = readClaims(payload, this.#audience);
    if (typeof claims === "string") return claims;
    const [oldest] = this.#valid.keys();
    if (this.#valid.size >= tokensMax && oldest !== undefined) this.#valid.delete(oldest);
    this.#valid.set(token, claims);
    return this.#atThisTime(claims);
  }

  async #isSigned(content: Uint8Array<ArrayBuffer>, signature: Uint8Array<ArrayBuffer>): Promise<boolean> {
    for (const key of this.#keys) if (await this.#verify(key, signature, content)) return true;
    return false;
  }

  #atThisTime(claims: Claims): Claims | TokenFault {
    const now = this.#clock.nowMs() / 1000;
    if (now > claims.until + skewSeconds) return "expired";
    return now < claims.from - skewSeconds ? "immature" : claims;
  }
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
