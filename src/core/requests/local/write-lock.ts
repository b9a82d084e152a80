import { LockQueue } from "./lock-queue.ts";
import { LockRequest } from "./lock-request.ts";
import type { WriterShares } from "./writer-shares.ts";

/** Joins one lock queue, and calls `reached` when the lock is granted. */
type Queue = (lockQueue: LockQueue, reached: () => void) => LockRequest;

const asNextTransaction: Queue = (lockQueue, reached) => lockQueue.acquire(reached, true);
const noNames: readonly string[] = [];

/**
 * The write locks of all databases. A transaction in a named database blocks only writes to that database. One in the default database
 * blocks all writes, because they all allocate pages from the same file. An empty `names` means the default database.
 */
export class WriteLock {
  /** Called whenever the default database's lock may cease to be wanted. */
  onDefaultChange: (() => void) | null = null;
  readonly #first = new LockQueue(() => this.onDefaultChange?.());
  /** Idle queues are removed. */
  readonly #named = new Map<string, LockQueue>();

  /** Whether a transaction holds any of the locks. */
  get isTaken(): boolean {
    return this.#first.isTaken || this.#named.values().some((lockQueue) => lockQueue.isTaken);
  }

  /** Returns whether a write or a transaction waits for one of these locks. */
  isWantedIn(names: readonly string[], how: "isWanted" | "isNeeded" = "isWanted"): boolean {
    return names.length === 0 ? this.#first[how] : names.some((name) => this.#named.get(name)?.[how] === true);
  }

  /** Returns whether the transaction that has held these locks for too long must be rolled back. See `LockQueue.preempts`. */
  preempts(names: readonly string[], shares: Pick<WriterShares, "holdsBackWrite">): boolean {
    return names.length === 0
      ? this.#first.preempts()
      : names.some((name) => this.#named.get(name)?.preempts(shares.holdsBackWrite(name)) === true);
  }

  /** Takes shared locks on these databases for an ordinary write. May call `begin` synchronously. See `LockRequest` for `isPatient`. */
  enter(begin: (lockRequest: LockRequest) => void, names = noNames, isPatient = false): LockRequest {
    if (names.length === 0) return this.#first.enter(begin, isPatient);
    return this.#pass([...names.toSorted(), null], (lockQueue, reached) => lockQueue.enter(reached, isPatient), begin);
  }

  /** Like `enter`, as a promise. */
  acquired(names = noNames): Promise<LockRequest> {
    return new Promise((begin) => this.enter(begin, names));
  }

  /** Takes exclusive locks on these databases, from `granted` until `LockRequest.leave`. */
  acquire(granted: () => void, names = noNames, isPatient = false): LockRequest {
    const queue: Queue = (lockQueue, reached) => lockQueue.acquire(reached, false, isPatient);
    return names.length === 0 ? queue(this.#first, granted) : this.#pass(names.toSorted(), queue, granted);
  }

  /** Acquires all locks now held, ahead of waiting transactions. The default database's comes last, because a holder's COMMIT needs it. */
  acquireTaken(granted: () => void): LockRequest {
    const taken = [...this.#named].filter(([, lockQueue]) => lockQueue.isTaken).map(([name]) => name);
    return this.#pass([...taken.sort(), null], asNextTransaction, granted);
  }

  /** Takes the locks one after another, holding each while it waits for the next. Null stands for the default database. */
  #pass(names: readonly (string | null)[], queue: Queue, passed: (lockRequest: LockRequest) => void): LockRequest {
    const leaves: (() => void)[] = [];
    const lockRequest = new LockRequest(passed, () => {
      for (const leave of leaves) leave();
    });
    const next = (position: number): void => {
      const name = names[position];
      if (name === undefined) lockRequest.start();
      if (name === undefined || lockRequest.hasLeft) return;
      const lockQueue = name === null ? this.#first : this.#queueOf(name);
      const own = queue(lockQueue, () => next(position + 1));
      const leave = (): void => {
        own.leave();
        if (name !== null && lockQueue.isIdle && this.#named.get(name) === lockQueue) this.#named.delete(name);
      };
      // The write may have finished synchronously.
      if (lockRequest.hasLeft) leave();
      else leaves.push(leave);
    };
    next(0);
    return lockRequest;
  }

  #queueOf(name: string): LockQueue {
    const lockQueue = this.#named.getOrInsertComputed(name, () => new LockQueue());
    return lockQueue;
  }
}
