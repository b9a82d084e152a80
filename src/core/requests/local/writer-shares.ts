import type { Clock, Timers } from "../../ports/mod.ts";
import type { WriterUse } from "../../storage/work/mod.ts";
import type { WriteTurn } from "./write-lock.ts";

/** Part of the writer's time for a database without `writerShare`. Two busy ones then still keep the writer busy. */
const shareDefault = 0.5;
/** Time after a write during which its database counts as one that writes. */
const activeMs = 1_000;
/** Work that one database may have before the writer, while others write and while none does. One request always may go. */
const sliceMs = { shared: 0.5, alone: 20 } as const;
/** Assumed time of a request until one was measured. */
const costMsDefault = 0.1;
/** Rests that are shorter add up first, because timers are no finer. */
const restMsMin = 2;
const restMsMax = 60_000;
/** Most waiting writes of one database: three quarters of the requests that a node has room for. */
const waitingMax = 12_288;
/** Idle accounts are removed when there are so many, or twice as many as after the last removal. */
const accountsKept = 1_024;

interface Account {
  /** The beginnings of waiting writes, oldest first. */
  readonly waiting: Set<() => void>;
  running: number;
  /** Expected time of the next request. */
  costMs: number;
  /** Monotonic time from which it has used no more than its share. */
  dueMs: number;
  /** True while a timer or a running loop will let the waiting writes go. */
  isHeld: boolean;
}

/**
 * Shares the writer's time between named databases. A busy database gets it in slices, and rests in proportion to the time that it
 * has used. So its own writes wait, and those of others don't. The first database is never held back.
 */
export class WriterShares {
  readonly #ports: { readonly clock: Clock; readonly timers: Timers };
  readonly #accounts = new Map<string, Account>();
  #accountsMax = accountsKept;
  /** The database and time of the last write, and the time of the last one in another database. */
  #last: string | undefined;
  #lastMs = Number.NEGATIVE_INFINITY;
  #otherMs = Number.NEGATIVE_INFINITY;

  constructor(ports: { readonly clock: Clock; readonly timers: Timers }) {
    this.#ports = ports;
  }

  /** Calls `begin` when a write may go on, perhaps at once. Returns null if too many wait. It may leave more than once. */
  enter(name: string, begin: (turn: WriteTurn) => void): WriteTurn | null {
    const account = this.#accountOf(name);
    if (account.waiting.size >= waitingMax) return null;
    this.note(name);
    let isRunning = false;
    const start = (): void => {
      turn.isWaiting = false;
      isRunning = true;
      account.running++;
      begin(turn);
    };
    const turn = {
      isWaiting: true,
      leave: (): void => {
        account.waiting.delete(start);
        turn.isWaiting = false;
        if (!isRunning) return;
        isRunning = false;
        account.running--;
        this.#advance(name, account);
      },
    };
    account.waiting.add(start);
    this.#advance(name, account);
    return turn;
  }

  /** Takes the writer's report of a group. Comes before the group's writes leave. */
  used(uses: readonly WriterUse[]): void {
    for (const { name, ms, requests, share = shareDefault } of uses) {
      const account = this.#accountOf(name);
      account.costMs = Math.max(ms / requests, account.costMs / 2);
      if (!this.#isShared(name)) continue;
      const nowMs = this.#ports.clock.monotonicMs();
      account.dueMs = Math.min(nowMs + restMsMax, Math.max(account.dueMs, nowMs - ms) + ms / share);
    }
  }

  /** Notes a write that is never held back. Undefined stands for the first database. */
  note(name: string | undefined): void {
    if (this.#accounts.size === 0) return;
    if (name !== this.#last) this.#otherMs = this.#lastMs;
    this.#last = name;
    this.#lastMs = this.#ports.clock.monotonicMs();
  }

  #isShared(name: string): boolean {
    return this.#ports.clock.monotonicMs() - (name === this.#last ? this.#otherMs : this.#lastMs) < activeMs;
  }

  #advance(name: string, account: Account): void {
    if (account.waiting.size === 0 || account.isHeld) return;
    const isShared = this.#isShared(name);
    const restMs = isShared ? account.dueMs - this.#ports.clock.monotonicMs() : 0;
    if (restMs >= restMsMin) {
      account.isHeld = true;
      this.#ports.timers.after(Math.min(restMs, activeMs), () => {
        account.isHeld = false;
        this.#advance(name, account);
      });
      return;
    }
    // Writes that are refused at once leave within this loop. The flag keeps them from nesting it.
    account.isHeld = true;
    for (const start of account.waiting) {
      if (account.running > 0 && (account.running + 1) * account.costMs > sliceMs[isShared ? "shared" : "alone"]) break;
      account.waiting.delete(start);
      start();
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
    const account = { waiting: new Set<() => void>(), running: 0, costMs: costMsDefault, dueMs: 0, isHeld: false };
    accounts.set(name, account);
    return account;
  }
}
