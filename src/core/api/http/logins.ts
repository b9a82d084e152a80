import { type HttpRequest, randomHex } from "../../ports/mod.ts";
import type { HttpConfig } from "./config.ts";
import { type PageGuard, portOf } from "./page-guard.ts";

type Headers = HttpRequest["headers"];

const loginMsMax = 12 * 3_600_000;
/** Beyond this limit, a new login evicts the oldest one. */
const loginsMax = 1_000;
const keyBytes = 24;

/** Browsers send a host's cookies to all of its ports, so the cookie's name includes the port. */
const cookieName = (headers: Headers): string => `quolite-login-${portOf(headers.get("host") ?? "")}`;

function keyOf(headers: Headers): string | null {
  const cookies = headers.get("cookie");
  if (cookies === null) return null;
  return new RegExp(`(?:^|[;,] *)${cookieName(headers)}=(\\w+)`).exec(cookies)?.[1] ?? null;
}

export const hasLoginCookie = (headers: Headers): boolean => keyOf(headers) !== null;

/** Returns whether the client has its own login page, in which case the browser must not prompt for a password. */
export const hasLoginPage = (headers: Headers): boolean =>
  headers.get("x-quolite-console") !== null || hasLoginCookie(headers);

/**
 * Browser logins, kept in this node's memory. A cookie maps to an `Authorization` header that is checked again on every request, so
 * changing a password ends its logins.
 */
export class Logins {
  readonly #config: Pick<HttpConfig, "clock" | "entropy">;
  readonly #guard: PageGuard;
  /** By the cookie's value, oldest first. */
  readonly #logins = new Map<string, { readonly authorization: string; readonly endMs: number }>();

  constructor(config: Pick<HttpConfig, "clock" | "entropy">, guard: PageGuard) {
    this.#config = config;
    this.#guard = guard;
  }

  /** Replaces the request's login, and returns the `Set-Cookie` header. */
  begin(headers: Headers, authorization: string): string {
    this.end(headers);
    const key = randomHex(this.#config.entropy, keyBytes);
    const [oldest] = this.#logins.keys();
    if (oldest !== undefined && this.#logins.size >= loginsMax) this.#logins.delete(oldest);
    this.#logins.set(key, { authorization, endMs: this.#config.clock.monotonicMs() + loginMsMax });
    return cookie(headers, key, loginMsMax);
  }

  /** Returns the `Set-Cookie` header that removes the cookie. */
  end(headers: Headers): string {
    this.#logins.delete(keyOf(headers) ?? "");
    return cookie(headers, "", 0);
  }

  /** Returns the `Authorization` header that the request's cookie maps to. Only the node's own pages may use a login. */
  authorizationOf({ headers, url }: HttpRequest): string | null {
    const login = this.#logins.size === 0 ? undefined : this.#logins.get(keyOf(headers) ?? "");
    if (login === undefined || login.endMs <= this.#config.clock.monotonicMs()) return null;
    return this.#guard.pageOf(headers, url).type === "own" ? login.authorization : null;
  }
}

function cookie(headers: Headers, key: string, ageMsMax: number): string {
  const secure = headers.get("origin")?.startsWith("https:") === true ? "; Secure" : "";
  return `${cookieName(headers)}=${key}; Path=/; Max-Age=${ageMsMax / 1000}; HttpOnly; SameSite=Strict${secure}`;
}
