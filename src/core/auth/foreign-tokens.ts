import { done, failed, type Outcome, type Unchecked } from "../base/mod.ts";
import type { Config } from "../config/mod.ts";
import type { Clock, Logger } from "../ports/mod.ts";
import { type IssuerKey, IssuerKeys, type IssuerPorts, isAlgorithm } from "./issuer-keys.ts";
import { headerOf, isSignedBy, payloadOf, remember, skewSeconds, type TokenRejection } from "./web-tokens.ts";

export type ForeignConfig = Pick<Config, "authJwks" | "authIssuer" | "authAudience">;

type Checked = { readonly subject: string } | TokenRejection | Unchecked;

interface Verified {
  readonly subject: string;
  /** The period of validity, in Unix seconds. */
  readonly from: number;
  readonly until: number;
  /** The issuer's keys at the time. After they change, the token has to be verified again. */
  readonly keys: readonly IssuerKey[];
}

/** Issuers sign other things with the same keys, such as logout notices (RFC 8725, section 3.11). */
const acceptedTypes = /^(?:application\/)?(?:at\+)?jwt$/i;
const strayMs = 60_000;

/** Starts to load the keys of `-auth-jwks`. Returns null if no issuer is configured. */
export function openForeignTokens(
  ports: IssuerPorts,
  config: ForeignConfig,
  log: Logger,
): Outcome<ForeignTokens | null> {
  const { authJwks, authIssuer, authAudience } = config;
  if (authJwks === null && authIssuer === null) return done(null);
  if (authJwks === null || authIssuer === null || authAudience === null)
    return failed("-auth-jwks, -auth-issuer and -auth-audience must be set together");
  const keys = new IssuerKeys(ports, authJwks, log);
  const error = keys.start();
  if (error !== null) return failed(`-auth-jwks: ${error}`);
  return done(new ForeignTokens(keys, authIssuer, authAudience, ports.clock));
}

/** Checks the JSON Web Tokens of an identity provider. They prove a subject, and none of their claims grants a right. */
export class ForeignTokens {
  readonly #keys: IssuerKeys;
  readonly #issuer: string;
  readonly #audience: string;
  readonly #clock: Clock;
  readonly #verified = new Map<string, Verified>();
  /** Tokens whose key the issuer doesn't publish, each with the monotonic time until which it causes no further fetch. */
  readonly #strays = new Map<string, number>();

  constructor(keys: IssuerKeys, issuer: string, audience: string, clock: Clock) {
    this.#keys = keys;
    this.#issuer = issuer;
    this.#audience = audience;
    this.#clock = clock;
  }

  /** Returns whether a token, valid or not, claims to come from this issuer. */
  isOwn(token: string): boolean {
    return this.#verified.has(token) || payloadOf(token)?.iss === this.#issuer;
  }

  check(token: string): Checked | Promise<Checked> {
    const known = this.#verified.get(token);
    return known?.keys === this.#keys.current ? this.#atThisTime(known) : this.#verify(token);
  }

  /** Checks everything else before the key, so that a token which no key could save causes no fetch. */
  async #verify(token: string): Promise<Checked> {
    const { alg, kid, crit, typ = "JWT" } = headerOf(token) ?? {};
    const { iss, aud, cnf, sub: subject, exp: until, nbf: from = 0 } = payloadOf(token) ?? {};
    if (iss !== this.#issuer) return "issuer";
    if (!isAlgorithm(alg)) return "algorithm";
    if (typeof typ !== "string" || !acceptedTypes.test(typ)) return "type";
    // A token with `cnf` is valid only with a proof of possession (RFC 7800), which quolite can't check.
    if (cnf !== undefined || crit !== undefined) return "extension";
    if (typeof subject !== "string" || subject === "" || typeof until !== "number" || typeof from !== "number")
      return "incomplete";
    if (![aud].flat().includes(this.#audience)) return "audience";
    const untimely = this.#atThisTime({ subject, from, until });
    if (typeof untimely === "string") return untimely;
    const keys = await this.#keysThatVerify(token, kid);
    if (typeof keys === "string") return keys;
    return this.#atThisTime(remember(this.#verified, token, { subject, from, until, keys }));
  }

  /** Returns the issuer's keys if one of them has signed the token. Fetches them again if it may be a new one. */
  async #keysThatVerify(token: string, kid: unknown): Promise<readonly IssuerKey[] | TokenRejection | Unchecked> {
    for (let isDecided = false; ;) {
      const keys = this.#keys.current;
      const candidates = keys.filter((key) => kid === undefined || key.kid === kid);
      if (await isSignedBy(token, candidates)) return keys;
      if ((kid !== undefined && candidates.length > 0) || token.endsWith(".")) return "signature";
      const nowMs = this.#clock.monotonicMs();
      // A token that was valid before has lost its key.
      if (isDecided || this.#verified.delete(token)) remember(this.#strays, token, nowMs + strayMs);
      if (nowMs < (this.#strays.get(token) ?? 0)) return "key";
      isDecided = await this.#keys.refresh();
      if (!isDecided && keys === this.#keys.current) return "keyless";
    }
  }

  /** Only `nbf` has a tolerance, because a client can renew its token early, but can't make a new one older. */
  #atThisTime({ subject, from, until }: Omit<Verified, "keys">): Checked {
    const now = this.#clock.nowMs() / 1000;
    if (now >= until) return "expired";
    return now < from - skewSeconds ? "immature" : { subject };
  }
}
