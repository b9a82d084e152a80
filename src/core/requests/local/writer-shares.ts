import type { Clock, Timers } from "../../ports/mod.ts";
import type { WriterUse } from "../../storage/work/mod.ts";
import { WriteTurn } from "./write-turn.ts";

/** Most databases that count as writing. Those without a `writerShare` get equal parts of the time. */
const writersMax = 10;
/** Time after a write during which its database counts as one that writes. */
const activeMs = 1_000;
/** Work that one database may have waiting for the writer. While others write, it gets its share of `shared`. One request may always go. */
const sliceMs = { shared: 4, alone: 20 } as const;
/** Time of a request outside of the writer, mostly for HTTP. It is five times that of a short insert. */
const overheadMs = 0.05;
/** Assumed time of a request until one was measured. */
const costMsDefault = 0.1;
/** Shortest rest, because timers are no finer. Shorter ones add up. */
const restMsMin = 2;
const restMsMax = 60_000;
/** Idle accounts are removed when there are so many, or twice as many as after the last removal. */
const accountsKept = 1_024;

interface Account {
  /** Oldest first. */
  readonly waiting: Set<WriteTurn>;
  running: number;
  /** Expected time of the next request. */
  costMs: number;
  /** Its `writerShare` at its last write. */
  share: number | undefined;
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
  /** The databases of the latest writes and their times, oldest first. Undefined stands for the first database. */
  readonly #writers = new Map<string | undefined, number>();

  constructor(ports: { readonly clock: Clock; readonly timers: Timers }) {
    this.#ports = ports;
  }

  /** Calls `begin` when a write may go on, perhaps at once. */
  enter(name: string, begin: (turn: WriteTurn) => void): WriteTurn {
    const account = this.#accountOf(name);
    this.note(name);
    const turn = new WriteTurn(begin, (_, hasBegun) => {
      account.waiting.delete(turn);
      if (!hasBegun) return;
      account.running--;
      this.#advance(name, account);
    });
    account.waiting.add(turn);
    this.#advance(name, account);
    return turn;
  }

  /** Returns whether a write that is not patient waits here. It may be behind patient ones, which wait for a transaction. */
  holdsBackWrite(name: string): boolean {
    return [...(this.#accounts.get(name)?.waiting ?? [])].some(({ isPatient }) => !isPatient);
  }

  /** Takes the writer's report of a group. Comes before the group's writes leave. */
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
      // Without a limit of its own, one long write such as a migration does not lock a database out for many times as long.
      const restMs = share === undefined ? Math.max(usedMs, activeMs) : restMsMax;
      account.dueMs = Math.min(dueMs, nowMs + Math.min(restMs, restMsMax));
    }
  }

  /** Called when a database has lost its name, so that the next one with that name does not rest for it. */
  forget(name: string): void {
    const account = this.#accounts.get(name);
    if (account !== undefined) Object.assign(account, { costMs: costMsDefault, share: undefined, dueMs: 0 });
  }

  /** Notes a write that is never held back. Undefined stands for the first database. */
  note(name: string | undefined): void {
    if (this.#accounts.size === 0) return;
    const writers = this.#writers;
    if (!writers.delete(name) && writers.size === writersMax) writers.delete(writers.keys().next().value);
    writers.set(name, this.#ports.clock.monotonicMs());
  }

  /** Returns the number of databases that write, this one included. */
  #countWriters(name: string, nowMs: number): number {
    let writers = 1;
    for (const [other, wroteMs] of this.#writers) if (other !== name && nowMs - wroteMs < activeMs) writers++;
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
    // Writes that are refused at once leave within this loop. The flag keeps them from nesting it.
    account.isHeld = true;
    const ownMs = writers > 1 ? sliceMs.shared * (account.share ?? 1 / writers) : sliceMs.alone;
    for (const turn of account.waiting) {
      if (account.running > 0 && (account.running + 1) * account.costMs > ownMs) break;
      account.waiting.delete(turn);
      account.running++;
      turn.start();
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
