import type { Clock, Timers } from "../../ports/mod.ts";
import type { WriterUse } from "../../storage/work/mod.ts";
import { LockRequest } from "./lock-request.ts";

/** Maximum number of databases counted as active writers. Those without a `writerShare` get equal shares of the time. */
const writersMax = 10;
/** A database counts as an active writer for this long after a write. */
const activeMs = 1_000;
/** Estimated work that one database may have at the writer: its share of `shared` under contention. One request is always allowed. */
const sliceMs = { shared: 4, alone: 20 } as const;
/** Time that a request costs outside the writer, mostly in HTTP. About five times as much as a small insert. */
const overheadMs = 0.05;
/** Assumed cost of a request until one has been measured. */
const costMsDefault = 0.1;
/** Shortest throttling pause, given the resolution of timers. Shorter debts accumulate. */
const restMsMin = 2;
const restMsMax = 60_000;
/** Idle accounts are pruned at this count, or at twice the count left by the last pruning. */
const accountsKept = 1_024;

interface Account {
  /** Oldest first. */
  readonly waiting: Set<LockRequest>;
  running: number;
  /** Estimated cost of the next request. */
  costMs: number;
  /** The database's `writerShare` as of its last write. */
  share: number | undefined;
  /** Monotonic time at which the database is back within its share. */
  dueMs: number;
  /** True while a pending timer or a running loop is responsible for releasing the waiting writes. */
  isHeld: boolean;
}

/**
 * Fair scheduling of the writer's time among named databases. A busy database runs in time slices and is then throttled in proportion to
 * the time it used, so that its own writes wait and other tenants' don't. The default database is never throttled.
 */
export class WriterShares {
  readonly #ports: { readonly clock: Clock; readonly timers: Timers };
  readonly #accounts = new Map<string, Account>();
  #accountsMax = accountsKept;
  /** The most recent writers with the time of their last write, oldest first. Undefined stands for the default database. */
  readonly #writers = new Map<string | undefined, number>();

  constructor(ports: { readonly clock: Clock; readonly timers: Timers }) {
    this.#ports = ports;
  }

  /** Calls `begin`, perhaps synchronously, when the write may proceed. */
  enter(name: string, begin: (lockRequest: LockRequest) => void): LockRequest {
    const account = this.#accountOf(name);
    this.note(name);
    const lockRequest = new LockRequest(begin, (_, hasBegun) => {
      account.waiting.delete(lockRequest);
      if (!hasBegun) return;
      account.running--;
      this.#advance(name, account);
    });
    account.waiting.add(lockRequest);
    this.#advance(name, account);
    return lockRequest;
  }

  /** Returns whether a preempting write waits here, where it may be stuck behind patient ones that wait for a transaction. */
  holdsBackWrite(name: string): boolean {
    return [...(this.#accounts.get(name)?.waiting ?? [])].some(({ isPatient }) => !isPatient);
  }

  /** Charges the time that a group used. Must be called before the group's writes call `LockRequest.leave`. */
  used(uses: readonly WriterUse[]): void {
    const nowMs = this.#ports.clock.monotonicMs();
    for (const { name, ms, requests, share } of uses) {
      const account = this.#accountOf(name);
      const usedMs = ms + requests * overheadMs;
      account.costMs = Math.max(usedMs / requests, account.costMs / 2);
      account.share = share;
      const writers = this.#countWriters(name, nowMs);
      if (writers === 1) continue;
      const dueMs = Math.max(account.dueMs, nowMs - usedMs) + usedMs / (share ?? 1 / writers);
      // Without an explicit share, cap the pause, so that one long write such as a migration isn't penalized many times over.
      const restMs = share === undefined ? Math.max(usedMs, activeMs) : restMsMax;
      account.dueMs = Math.min(dueMs, nowMs + Math.min(restMs, restMsMax));
    }
  }

  /** Resets the account of a dropped or renamed database, so that the next one with that name doesn't inherit its debt. */
  forget(name: string): void {
    const account = this.#accounts.get(name);
    if (account !== undefined) Object.assign(account, { costMs: costMsDefault, share: undefined, dueMs: 0 });
  }

  /** Records a database as an active writer. Undefined stands for the default database. */
  note(name: string | undefined): void {
    if (this.#accounts.size === 0) return;
    const writers = this.#writers;
    if (!writers.delete(name) && writers.size === writersMax) writers.delete(writers.keys().next().value);
    writers.set(name, this.#ports.clock.monotonicMs());
  }

  /** Returns whether another database has written within this time. */
  hasNeighbours(name: string, withinMs: number): boolean {
    return this.#countWriters(name, this.#ports.clock.monotonicMs(), withinMs) > 1;
  }

  /** Returns the number of active writers, including this database. */
  #countWriters(name: string, nowMs: number, withinMs = activeMs): number {
    let writers = 1;
    for (const [other, wroteMs] of this.#writers) if (other !== name && nowMs - wroteMs < withinMs) writers++;
    return Math.min(writers, writersMax);
  }

  #advance(name: string, account: Account): void {
    if (account.waiting.size === 0 || account.isHeld) return;
    const nowMs = this.#ports.clock.monotonicMs();
    const writers = this.#countWriters(name, nowMs);
    const restMs = writers > 1 ? account.dueMs - nowMs : 0;
    if (restMs >= restMsMin) {
      account.isHeld = true;
      this.#ports.timers.after(Math.min(restMs, activeMs), () => {
        account.isHeld = false;
        this.#advance(name, account);
      });
      return;
    }
    // A write that is refused synchronously calls back into this method. The flag prevents that recursion.
    account.isHeld = true;
    const ownMs = writers > 1 ? sliceMs.shared * (account.share ?? 1 / writers) : sliceMs.alone;
    for (const lockRequest of account.waiting) {
      if (account.running > 0 && (account.running + 1) * account.costMs > ownMs) break;
      account.waiting.delete(lockRequest);
      account.running++;
      lockRequest.start();
    }
    account.isHeld = false;
  }

  #accountOf(name: string): Account {
    const accounts = this.#accounts;
    const known = accounts.get(name);
    if (known !== undefined) return known;
    if (accounts.size >= this.#accountsMax) {
      const nowMs = this.#ports.clock.monotonicMs();
      for (const [other, { waiting, running, dueMs }] of accounts)
        if (waiting.size === 0 && running === 0 && dueMs <= nowMs) accounts.delete(other);
      this.#accountsMax = Math.max(accountsKept, 2 * accounts.size);
    }
    const account: Account = {
      waiting: new Set(),
      running: 0,
      costMs: costMsDefault,
      share: undefined,
      dueMs: 0,
      isHeld: false,
    };
    accounts.set(name, account);
    return account;
  }
}
