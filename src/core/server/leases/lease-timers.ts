import type { LeaseId } from "../../base/mod.ts";
import type { Metrics } from "../../metrics/mod.ts";
import type { Clock, Timers } from "../../ports/mod.ts";

/** Delay before a failed expiry is tried again. It doubles with each failure. */
const retryMs = { min: 1_000, max: 30_000 } as const;
/** Limit for concurrent expiries, so that they leave room for clients' requests. */
const expiriesMax = 64;

interface Timer {
  /** SQL may change the column, but can only make this longer. */
  ttlMs: number;
  /** Monotonic time of the last renewal, or at which this leader first saw the lease. */
  renewedMs: number;
  /** Set for good at the deadline. */
  isExpiring: boolean;
  failures: number;
  cancel(): void;
}

/** Deadlines use only the monotonic time of `clock`. */
export interface TimePorts {
  readonly clock: Clock;
  readonly timers: Timers;
}

/** The deadlines of one database's leases during one term. Forgetting a deadline is safe, because the next one can only be later. */
export class LeaseTimers {
  readonly #ports: TimePorts;
  readonly #metrics: Metrics["leases"];
  readonly #deleteRow: (id: LeaseId) => Promise<boolean>;
  readonly #timers = new Map<LeaseId, Timer>();
  readonly #due = new Map<LeaseId, Timer>();
  readonly #waiters = new Map<() => void, LeaseId>();
  #expiries = 0;

  /** `deleteRow` returns whether the row is gone. */
  constructor(ports: TimePorts, metrics: Metrics["leases"], deleteRow: (id: LeaseId) => Promise<boolean>) {
    this.#ports = ports;
    this.#metrics = metrics;
    this.#deleteRow = deleteRow;
  }

  get size(): number {
    return this.#timers.size;
  }

  /** Gives a lease a whole TTL, unless it has a deadline already. */
  add(id: LeaseId, ttlMs: number): void {
    const known = this.#timers.get(id);
    if (known !== undefined) {
      known.ttlMs = Math.max(known.ttlMs, ttlMs);
      return;
    }
    const timer = { ttlMs, renewedMs: this.#ports.clock.monotonicMs(), isExpiring: false, failures: 0, cancel() {} };
    this.#timers.set(id, timer);
    this.#metrics.active++;
    this.#checkAfter(ttlMs, id, timer);
  }

  /** Moves the deadline, if there is one. Returns false if it is too late, because the row is being deleted. */
  renew(id: LeaseId): boolean {
    const timer = this.#timers.get(id);
    if (timer?.isExpiring) return false;
    if (timer !== undefined) timer.renewedMs = this.#ports.clock.monotonicMs();
    return true;
  }

  remove(id: LeaseId): void {
    this.#timers.get(id)?.cancel();
    this.#due.delete(id);
    if (this.#timers.delete(id)) this.#metrics.active--;
    for (const [wake, awaited] of this.#waiters) if (awaited === id) wake();
  }

  /** Forgets the leases that a read, which began at `readMs`, has not found. */
  retain(found: ReadonlySet<LeaseId>, readMs: number): void {
    for (const [id, { renewedMs, isExpiring }] of this.#timers)
      if (!found.has(id) && renewedMs < readMs && !isExpiring) this.remove(id);
  }

  clear(): void {
    for (const wake of this.#waiters.keys()) wake();
    for (const id of this.#timers.keys()) this.remove(id);
  }

  /** Resolves when a lease is removed, or after `limitMs`. */
  removal(id: LeaseId, limitMs: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        cancel();
        this.#waiters.delete(wake);
        resolve();
      };
      const cancel = this.#ports.timers.after(limitMs, wake);
      this.#waiters.set(wake, id);
    });
  }

  #checkAfter(delayMs: number, id: LeaseId, timer: Timer): void {
    timer.cancel = this.#ports.timers.after(Math.ceil(delayMs), () => {
      const leftMs = timer.renewedMs + timer.ttlMs - this.#ports.clock.monotonicMs();
      if (leftMs > 0) return this.#checkAfter(leftMs, id, timer);
      timer.isExpiring = true;
      this.#due.set(id, timer);
      if (this.#expiries < expiriesMax) void this.#expireDue();
    });
  }

  /** Deletes each row by a write of its own, because a user's foreign key or trigger can make one fail. */
  async #expireDue(): Promise<void> {
    this.#expiries++;
    for (const [id, timer] of this.#due) {
      this.#due.delete(id);
      const isGone = await this.#deleteRow(id);
      if (this.#timers.get(id) !== timer) continue;
      if (isGone) this.remove(id);
      else this.#checkAfter(Math.min(retryMs.max, retryMs.min * 2 ** timer.failures++), id, timer);
    }
    this.#expiries--;
  }
}
