import { isJsonObject, type LeaseId, messageOf, type Outcome, protocolTexts } from "../base/mod.ts";
import { type Clock, delay, type Timers, unlessAborted, withTimeLimit } from "../ports/mod.ts";
import { durationWithin, type LeaseRequest, type LeaseTerms, parseLeaseTerms } from "../sql/request/mod.ts";
import { closedFailure, failure, hasCode, type Lease, type LockOptions, sql } from "./calls/mod.ts";
import type { Transport } from "./transport.ts";

/** Leaves time to fail over from a node that hangs. */
const defaultTtl = "15s";
/** The part of the TTL that the holder relies on, because its clock may run more slowly than the leader's. */
const trustedShare = 0.9;
const renewalShare = 1 / 3;
const retryMs = 100;
/** Limit for the wait of one request, which is below the usual timeouts of proxies. */
const requestWaitMsMax = 20_000;
const waitRangeMs = { min: 0, max: 24 * 3_600_000 };
const releaseMsMax = 5_000;

interface TimePorts {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly timers: Pick<Timers, "after">;
}

function checked<T>(outcome: Outcome<T>): T {
  if (!outcome.ok) throw failure("ARGS_INVALID", outcome.error);
  return outcome.value;
}

/** Acquires and renews the leases of an open database and of all its named handles, each of which has its own transport. */
export class HeldLeases {
  readonly #ports: TimePorts;
  /** The functions that end each lease, or the wait for it. */
  readonly #ends = new Map<(reason: Error) => unknown, Transport>();

  constructor(ports: TimePorts) {
    this.#ports = ports;
  }

  async acquire(transport: Transport, name: string | null, options: LockOptions): Promise<Lease> {
    const { ttl = defaultTtl, holder, wait, signal, ...others } = Object(options) as LockOptions;
    if (!isJsonObject(options as unknown) || Object.keys(others).length > 0)
      throw failure(
        "ARGS_INVALID",
        "the options must be an object with no properties other than ttl, holder, wait and signal",
      );
    const terms = checked(parseLeaseTerms({ ttl, name, holder }));
    const waitMs = wait === undefined ? Number.POSITIVE_INFINITY : checked(durationWithin("wait", wait, waitRangeMs));
    const closing = new AbortController();
    const end = (reason: Error): void => closing.abort(reason);
    const until = signal === undefined ? closing.signal : AbortSignal.any([signal, closing.signal]);
    until.throwIfAborted();
    this.#ends.set(end, transport);
    return unlessAborted(until, this.#obtain(transport, terms, waitMs, until)).finally(() => this.#ends.delete(end));
  }

  /** Releases the leases of one handle, or all of them. */
  async close(transport: Transport | null): Promise<void> {
    await Promise.all([...this.#ends].map(([end, own]) => own === (transport ?? own) && end(closedFailure())));
  }

  async #obtain(transport: Transport, terms: LeaseTerms, limitMs: number, signal: AbortSignal): Promise<Lease> {
    const { clock } = this.#ports;
    const deadlineMs = clock.monotonicMs() + limitMs;
    // A standby must outlast an outage of the cluster. A limit needs the operator instead.
    const ask = (request: LeaseRequest): Promise<LeaseId | null> =>
      transport.lease(request, signal).catch((error) => {
        // A grant from before a restore or recovery may hold the name, but it expires like any other lease.
        const mayPass = hasCode(error, "UNAVAILABLE") || hasCode(error, "OUTCOME_UNKNOWN");
        const isOutage = mayPass && !messageOf(error).includes(protocolTexts.tooManyLeases);
        if (isOutage && terms.name !== null && clock.monotonicMs() < deadlineMs) return null;
        throw error;
      });
    do {
      let sentMs = clock.monotonicMs();
      const waitMs = Math.ceil(Math.max(0, Math.min(requestWaitMsMax, deadlineMs - sentMs)));
      let id = await ask({ type: "grant", terms, waitMs });
      // The TTL counts from when a request was sent, so after a long wait little or nothing of it is certain.
      while (id !== null && clock.monotonicMs() - sentMs > 2 * renewalShare * terms.ttlMs) {
        sentMs = clock.monotonicMs();
        id = await ask({ type: "renew", id });
      }
      const lease = id === null ? null : this.#hold(transport, id, terms.ttlMs, sentMs);
      if (signal.aborted) await lease?.release();
      signal.throwIfAborted();
      if (lease !== null) return lease;
      if (clock.monotonicMs() + retryMs < deadlineMs) await delay(this.#ports.timers, retryMs, signal);
    } while (clock.monotonicMs() < deadlineMs);
    throw failure("LOCK_TAKEN", `another lease has the name ${terms.name}`);
  }

  #hold(transport: Transport, id: LeaseId, ttlMs: number, grantedMs: number): Lease {
    const { clock, timers } = this.#ports;
    const ended = new AbortController();
    const { signal } = ended;
    /** When the last successful request was sent. */
    let renewedMs = grantedMs;
    let released: Promise<void> | null = null;
    const msUntil = (share: number): number => renewedMs + share * ttlMs - clock.monotonicMs();
    const lost = (why: string): Error => failure("LEASE_LOST", `lease ${id} ${why}`);
    const end = (reason: Error): Promise<void> => {
      ended.abort(reason);
      const send = (limit: AbortSignal) => unlessAborted(limit, transport.lease({ type: "release", id }, limit));
      // If the release fails, the lease expires instead.
      const forget = (): void => void this.#ends.delete(end);
      released ??= withTimeLimit(timers, releaseMsMax, send).then(forget, forget);
      return released;
    };
    // A lost lease is not released, because its holder needs the rest of the TTL to stop.
    const lose = (why: string): void => {
      this.#ends.delete(end);
      ended.abort(lost(why));
    };
    const isHeld = (): boolean => {
      if (!signal.aborted && msUntil(trustedShare) <= 0) lose("could not be renewed in time");
      return !signal.aborted;
    };
    const watch = async (): Promise<void> => {
      while (isHeld()) await delay(timers, msUntil(trustedShare), signal);
    };
    const renew = async (): Promise<void> => {
      for (;;) {
        await delay(timers, Math.max(retryMs, msUntil(renewalShare)), signal);
        if (!isHeld()) return;
        const sentMs = clock.monotonicMs();
        try {
          if ((await transport.lease({ type: "renew", id }, signal)) === null) lose("no longer exists");
          else renewedMs = sentMs;
        } catch (error) {
          if (hasCode(error, "NO_SUCH_DATABASE")) lose("has lost its database");
        }
      }
    };
    this.#ends.set(end, transport);
    void Promise.all([watch(), renew()]);
    const release = (): Promise<void> => end(lost("was released"));
    return {
      id,
      // After a pause of the process, the application may run before the timer does.
      get signal(): AbortSignal {
        isHeld();
        return signal;
      },
      guard: sql`INSERT OR ROLLBACK INTO quolite_leases(ttl_ms) SELECT NULL WHERE NOT EXISTS (SELECT 1 FROM quolite_leases WHERE id = ${id})`,
      release,
      [Symbol.asyncDispose]: release,
    };
  }
}
