import { takeOut } from "../../base/mod.ts";
import { LockRequest } from "./lock-request.ts";

/**
 * The write lock of one database: ordinary writes share it, and an open transaction holds it exclusively. For fairness, all waiting writes
 * run after each transaction, and transactions are served in FIFO order. The lock is not needed for correctness. It only avoids conflicts,
 * since the engine rejects a COMMIT if the database has changed since the transaction's snapshot.
 */
export class LockQueue {
  readonly #writes: LockRequest[] = [];
  readonly #transactions: LockRequest[] = [];
  /** Number of ordinary writes in progress. */
  #running = 0;
  #isTaken = false;
  /** True if a transaction held the lock last, so that waiting writes go next. */
  #isWritesTurn = false;
  /** The transaction that was next in line when the last holder was preempted. */
  #successor: LockRequest | null = null;
  readonly #onChange: (() => void) | undefined;

  /** `onChange` is called whenever the lock may cease to be wanted. It must not use the queue synchronously. */
  constructor(onChange?: () => void) {
    this.#onChange = onChange;
  }

  /** Whether a write or a transaction waits for the lock. */
  get isWanted(): boolean {
    return this.#writes.length > 0 || this.#transactions.length > 0;
  }

  /** Like `isWanted`, but without the patient transactions. */
  get isNeeded(): boolean {
    return this.#writes.length > 0 || this.#transactions.some(({ isPatient }) => !isPatient);
  }

  /** Whether a transaction holds the lock. */
  get isTaken(): boolean {
    return this.#isTaken;
  }

  /** Whether nobody holds the lock or waits for it. */
  get isIdle(): boolean {
    return !this.#isTaken && this.#running === 0 && !this.isWanted;
  }

  /**
   * Returns whether a holder that has exceeded its time must be rolled back for those waiting. Its successor can then be preempted only by
   * ordinary writes; otherwise two applications retrying a long transaction, such as a migration, would livelock. `isWriteComing` means
   * that an ordinary write is waiting upstream of this queue.
   */
  preempts(isWriteComing = false): boolean {
    const isSuccessor = this.#successor?.isWaiting === false && !this.#successor.hasLeft;
    const isWriteWaiting = isWriteComing || this.#writes.some(({ isPatient }) => !isPatient);
    if (!isWriteWaiting && (isSuccessor || this.#transactions.length === 0)) return false;
    this.#successor = this.#transactions[0] ?? null;
    return true;
  }

  /** Takes the lock in shared mode, for an ordinary write. May call `begin` synchronously. */
  enter(begin: (lockRequest: LockRequest) => void, isPatient: boolean): LockRequest {
    const lockRequest = new LockRequest(begin, this.#writeLeft);
    lockRequest.isPatient = isPatient;
    if (this.#isTaken || this.#transactions.length > 0) this.#writes.push(lockRequest);
    else this.#begin([lockRequest]);
    return lockRequest;
  }

  /** Takes the lock exclusively, from `granted` until `LockRequest.leave`. `isFirst` goes ahead of all waiting transactions. */
  acquire(granted: () => void, isFirst = false, isPatient = false): LockRequest {
    const lockRequest = new LockRequest(granted, this.#transactionLeft);
    lockRequest.isPatient = isPatient;
    if (isFirst) this.#transactions.unshift(lockRequest);
    else this.#transactions.push(lockRequest);
    this.#advance();
    return lockRequest;
  }

  readonly #writeLeft = (lockRequest: LockRequest, hasBegun: boolean): void => {
    // `#begin` counts a write as running before it starts, so a write that is no longer queued has been counted.
    if (hasBegun || !takeOut(this.#writes, lockRequest)) this.#running--;
    this.#advance();
  };

  readonly #transactionLeft = (lockRequest: LockRequest, hasBegun: boolean): void => {
    if (hasBegun) this.#isTaken = false;
    else takeOut(this.#transactions, lockRequest);
    this.#advance();
  };

  #advance(): void {
    this.#onChange?.();
    if (this.#isTaken || !this.isWanted) return;
    if (this.#isWritesTurn || this.#transactions.length === 0) {
      this.#isWritesTurn = false;
      this.#begin(this.#writes.splice(0));
    }
    if (this.#isTaken || this.#running > 0) return;
    const next = this.#transactions.shift();
    if (next === undefined) return;
    this.#isTaken = true;
    this.#isWritesTurn = true;
    next.start();
  }

  #begin(writes: readonly LockRequest[]): void {
    // Count them all first, because a write may finish synchronously.
    this.#running += writes.length;
    for (const write of writes) write.start();
  }
}
