import { LockQueue } from "./lock-queue.ts";
import { WriteTurn } from "./write-turn.ts";
import type { WriterShares } from "./writer-shares.ts";

/** Takes a place in one line, and calls `reached` at its front. */
type Queue = (lockQueue: LockQueue, reached: () => void) => WriteTurn;

const asTransaction: Queue = (lockQueue, reached) => lockQueue.acquire(reached);
const asNextTransaction: Queue = (lockQueue, reached) => lockQueue.acquire(reached, true);
const noNames: readonly string[] = [];

/**
 * The write locks of all databases. A transaction in a named database holds up only writes to that one. A transaction in
 * the first database holds up all writes, because they take pages from the same file. Methods without names mean the first one.
 */
export class WriteLock {
  readonly #first = new LockQueue();
  /** Only lines that are in use. */
  readonly #named = new Map<string, LockQueue>();

  /** Whether any transaction may write. */
  get isTaken(): boolean {
    return this.#first.isTaken || [...this.#named.values()].some((lockQueue) => lockQueue.isTaken);
  }

  /** Returns whether a write or a transaction waits for one of these locks. */
  isWantedIn(names: readonly string[]): boolean {
    return names.length === 0 ? this.#first.isWanted : names.some((name) => this.#named.get(name)?.isWanted === true);
  }

  /** Returns whether the transaction that has held these locks for too long must be rolled back. See `LockQueue.preempts`. */
  preempts(names: readonly string[], shares: Pick<WriterShares, "holdsBackWrite">): boolean {
    return names.length === 0
      ? this.#first.preempts()
      : names.some((name) => this.#named.get(name)?.preempts(shares.holdsBackWrite(name)) === true);
  }

  /** Calls `begin` when an ordinary write to these databases may begin, which may be at once. `isPatient`: see `WriteTurn`. */
  enter(begin: (turn: WriteTurn) => void, names = noNames, isPatient = false): WriteTurn {
    if (names.length === 0) return this.#first.enter(begin, isPatient);
    return this.#pass([...names.toSorted(), null], (lockQueue, reached) => lockQueue.enter(reached, isPatient), begin);
  }

  /** Resolves when such a write may begin. */
  turn(names = noNames): Promise<WriteTurn> {
    return new Promise((begin) => this.enter(begin, names));
  }

  /** Calls `granted` once these databases have no other write in progress. The locks are taken until the turn leaves. */
  acquire(granted: () => void, names = noNames): WriteTurn {
    return names.length === 0 ? this.#first.acquire(granted) : this.#pass(names.toSorted(), asTransaction, granted);
  }

  /** Does the same for all locks that are taken, before all other transactions. The first database comes last: a COMMIT needs it. */
  acquireTaken(granted: () => void): WriteTurn {
    const taken = [...this.#named].filter(([, lockQueue]) => lockQueue.isTaken).map(([name]) => name);
    return this.#pass([...taken.sort(), null], asNextTransaction, granted);
  }

  /** Passes the lines of these databases in order, and keeps its place in each. Null stands for the first database. */
  #pass(names: readonly (string | null)[], queue: Queue, passed: (turn: WriteTurn) => void): WriteTurn {
    const leaves: (() => void)[] = [];
    const turn = new WriteTurn(passed, () => {
      for (const leave of leaves) leave();
    });
    const next = (place: number): void => {
      const name = names[place];
      if (name === undefined) turn.start();
      if (name === undefined || turn.hasLeft) return;
      const lockQueue = name === null ? this.#first : this.#queueOf(name);
      const own = queue(lockQueue, () => next(place + 1));
      const leave = (): void => {
        own.leave();
        if (name !== null && lockQueue.isIdle && this.#named.get(name) === lockQueue) this.#named.delete(name);
      };
      // A write may end as soon as it begins.
      if (turn.hasLeft) leave();
      else leaves.push(leave);
    };
    next(0);
    return turn;
  }

  #queueOf(name: string): LockQueue {
    const lockQueue = this.#named.get(name) ?? new LockQueue();
    this.#named.set(name, lockQueue);
    return lockQueue;
  }
}
