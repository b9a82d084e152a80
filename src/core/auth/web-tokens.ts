import type { JWK } from "jose";
import { done, equalBytes, failed, isJsonObject, type JsonObject, type Outcome, parseJson } from "../base/mod.ts";
import { type ReadFiles, readNamedFile } from "../config/mod.ts";
import type { Clock } from "../ports/mod.ts";
import { byteText } from "./basic-header.ts";
import { type Claims, readClaims, restrictsDatabases } from "./token-claims.ts";

/** Why a token is refused. `tokenErrors` explains each cause. */
export type TokenRejection =
  | ("algorithm" | "type" | "extension" | "key" | "signature")
  | ("issuer" | "audience" | "expired" | "immature" | "incomplete" | "unsupported" | "invalid");

/** Tolerated clock skew between the issuer and this node. */
export const skewSeconds = 60;
/** How many verified tokens are cached, so that reusing one skips the signature check. */
const tokensMax = 1024;

/** The DER prefix of every Ed25519 public key. The 32 bytes of the key follow. */
const keyHead = Uint8Array.fromHex("302a300506032b6570032100");
const keyBytes = 32;
const pemKey = /-----BEGIN PUBLIC KEY-----([\sa-z0-9+/=]+)-----END PUBLIC KEY-----/gi;

/** The contents of the `-auth-jwt-key` file. */
export interface TokenKeys {
  readonly keys: readonly JWK[];
  readonly warnings: readonly string[];
}

/** Reads the public keys for JSON Web Tokens: any number in PEM or, as libSQL's server allows, a bare one in URL-safe base64. */
export function readTokenKeys(files: ReadFiles, path: string): Outcome<TokenKeys> {
  const text = readNamedFile(files, path);
  if (!text.ok) return text;
  const found = text.value.includes("-----BEGIN")
    ? [...text.value.matchAll(pemKey)].map(([, base64 = ""]) => keyInDer(decodeBase64(base64)))
    : [decodeBase64(text.value)];
  const keys = found.filter((key) => key.length === keyBytes).map(toJwk);
  if (keys.length === 0)
    return failed(`${path}: expected an Ed25519 public key in PEM format. Create one with openssl pkey -pubout`);
  const warning = `${path}: only ${keys.length} of ${found.length} public keys are Ed25519 keys, and the others are ignored`;
  return done({ keys, warnings: keys.length < found.length ? [warning] : [] });
}

/** Returns no bytes for another kind of key. */
const keyInDer = (der: Uint8Array): Uint8Array =>
  equalBytes(der.subarray(0, keyHead.length), keyHead) ? der.subarray(keyHead.length) : new Uint8Array();

const toJwk = (key: Uint8Array): JWK => ({
  kty: "OKP",
  crv: "Ed25519",
  x: key.toBase64({ alphabet: "base64url", omitPadding: true }),
});

/** Returns the token in an `Authorization` header, or null if there is none. */
export const webTokenOf = (header: string | null): string | null =>
  /^bearer ([\w-]+\.[\w-]+\.[\w-]*)$/i.exec(header ?? "")?.[1] ?? null;

/** Returns whether a token, valid or not, restricts its databases or was issued for one of these users (encoded by `byteText`). */
export function claimsBinding(token: string, bound: ReadonlySet<string>): boolean {
  const claims = payloadOf(token) ?? {};
  return restrictsDatabases(claims) || (typeof claims.sub === "string" && bound.has(byteText(claims.sub)));
}

/** Checks JSON Web Tokens (RFC 7519) that are signed with Ed25519. */
export class WebTokens {
  readonly #keys: TokenKeys["keys"];
  readonly #audience: string | null;
  readonly #clock: Clock;
  readonly #valid = new Map<string, Claims>();

  constructor(keys: TokenKeys["keys"], audience: string | null, clock: Clock) {
    this.#keys = keys;
    this.#audience = audience;
    this.#clock = clock;
  }

  /** Returns the token's claims, or the reason why it is rejected. */
  check(token: string): Claims | TokenRejection | Promise<Claims | TokenRejection> {
    const known = this.#valid.get(token);
    return known === undefined ? this.#checkNew(token) : this.#atThisTime(known);
  }

  async #checkNew(token: string): Promise<Claims | TokenRejection> {
    const payload = payloadOf(token);
    const header = headerOf(token);
    if (payload === null || header === null) return "invalid";
    if (header.alg !== "EdDSA") return "algorithm";
    // `crit` lists extensions that the verifier must understand, and quolite supports none.
    if (header.crit !== undefined) return "extension";
    if (!(await isSignedBy(token, this.#keys))) return "signature";
    const claims = readClaims(payload, this.#audience);
    if (typeof claims === "string") return claims;
    return this.#atThisTime(remember(this.#valid, token, claims));
  }

  #atThisTime(claims: Claims): Claims | TokenRejection {
    const now = this.#clock.nowMs() / 1000;
    if (now > claims.until + skewSeconds) return "expired";
    return now < claims.from - skewSeconds ? "immature" : claims;
  }
}

/** Adds a token to a cache, and evicts the oldest if the cache is full. */
export function remember<T>(cache: Map<string, T>, token: string, claims: T): T {
  const [oldest] = cache.keys();
  if (cache.size >= tokensMax && oldest !== undefined) cache.delete(oldest);
  cache.set(token, claims);
  return claims;
}

/** Only the signature is left to jose, because `jwtVerify` would reject the `exp: null` that libSQL writes. */
export async function isSignedBy(token: string, keys: readonly JWK[]): Promise<boolean> {
  const { compactVerify } = await import("jose/jws/compact/verify");
  for (const key of keys) {
    const verified = await compactVerify(token, key, { algorithms: [key.alg ?? "EdDSA"] }).catch(() => null);
    if (verified !== null) return true;
  }
  return false;
}

export const headerOf = (token: string): JsonObject | null => decodePart(token, 0);
export const payloadOf = (token: string): JsonObject | null => decodePart(token, 1);

function decodePart(token: string, index: number): JsonObject | null {
  const json = parseJson(new TextDecoder().decode(decodeBase64(token.split(".")[index] ?? "")));
  return json.ok && isJsonObject(json.value) ? json.value : null;
}

/** Decodes the standard or the URL-safe alphabet. Returns no bytes for invalid text. */
function decodeBase64(text: string): Uint8Array {
  try {
    return Uint8Array.fromBase64(text.replaceAll("-", "+").replaceAll("_", "/"));
  } catch {
    return new Uint8Array();
  }
}
