import { messageOf } from "../../base/mod.ts";
import { unlessAborted, withTimeLimit } from "../../ports/mod.ts";
import { type AuthFunction, closedFailure, failure } from "../mod.ts";
import type { WebPorts } from "./remote-node.ts";

const askMsMax = 10_000;
/** The interval between renewals in the background, while they fail. */
const retryMs = 1_000;
/** A token is no longer used when a quarter of its time is left, or this much, so that it outlasts its requests. */
const marginMsMax = 30_000;

/** The `Authorization` header of a client. One from a function is renewed before it expires, and after a refusal. */
export class Credentials {
  header: string | null = null;
  /** How often the function has given new credentials. */
  renewals = 0;
  readonly #ports: WebPorts;
  readonly #ask: AuthFunction | null;
  readonly #closing = new AbortController();
  #asking: Promise<void> | null = null;
  /** Monotonic times from which a renewal starts in the background, and from which requests wait for it. */
  #renewMs = Number.NEGATIVE_INFINITY;
  #waitMs = Number.NEGATIVE_INFINITY;

  constructor(ports: WebPorts, auth: string | AuthFunction) {
    this.#ports = ports;
    this.#ask = typeof auth === "function" ? auth : null;
    if (typeof auth !== "function") this.header = headerOf(auth, "OPEN_FAILED");
  }

  /** Returns the renewal that a request has to wait for, or null. All requests share one. */
  renewal(): Promise<void> | null {
    const nowMs = this.#ports.clock.monotonicMs();
    if (this.#ask === null || nowMs < Math.min(this.#renewMs, this.#waitMs)) return null;
    this.#asking ??= this.#renew(this.#ask).finally(() => {
      this.#asking = null;
    });
    this.#asking.catch(() => undefined);
    return nowMs < this.#waitMs ? null : this.#asking;
  }

  /** Notes that a node has refused the credentials that were current at this count of `renewals`. Returns whether others can follow. */
  refused(renewals: number): boolean {
    if (renewals === this.renewals) this.#waitMs = Number.NEGATIVE_INFINITY;
    return this.#ask !== null;
  }

  async #renew(ask: AuthFunction): Promise<void> {
    const { clock, timers } = this.#ports;
    const asked = (limit: AbortSignal) =>
      unlessAborted(AbortSignal.any([limit, this.#closing.signal]), Promise.resolve().then(ask));
    this.#renewMs = clock.monotonicMs() + retryMs;
    const auth = await withTimeLimit(timers, askMsMax, asked).catch((cause) => {
      // With this code, streams and locks outlast an outage of the identity provider.
      throw Object.assign(failure("UNAVAILABLE", `the function auth has failed: ${messageOf(cause)}`), { cause });
    });
    this.header = headerOf(auth, "UNAUTHORIZED");
    this.renewals++;
    const leftMs = expiryMsOf(auth) - clock.nowMs();
    // A token that seems expired shows a wrong clock, so it is used until a node refuses it, like one without an expiry.
    const lifeMs = leftMs > 0 ? leftMs : Number.POSITIVE_INFINITY;
    this.#renewMs = clock.monotonicMs() + lifeMs / 2;
    this.#waitMs = clock.monotonicMs() + lifeMs - Math.min(marginMsMax, lifeMs / 4);
  }

  close(): void {
    this.#closing.abort(closedFailure());
  }
}

/** Returns the Unix time at which a JSON Web Token expires, or NaN. */
function expiryMsOf(auth: string): number {
  try {
    const payload = Uint8Array.fromBase64((auth.split(".")[1] ?? "").replaceAll("-", "+").replaceAll("_", "/"));
    return 1_000 * JSON.parse(new TextDecoder().decode(payload)).exp;
  } catch {
    return Number.NaN;
  }
}

function headerOf(auth: unknown, code: string): string | null {
  if (auth === "") return null;
  if (typeof auth === "string" && auth.includes(":")) return `Basic ${new TextEncoder().encode(auth).toBase64()}`;
  if (typeof auth === "string" && /^[!-~]+$/.test(auth.trim())) return `Bearer ${auth.trim()}`;
  throw failure(code, "auth must be name:password, a token, or a function that returns one of them");
}
