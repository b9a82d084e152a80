import { takeOut } from "../../base/mod.ts";
import { WriteTurn } from "./write-turn.ts";

/**
 * Lets an open transaction write while all others wait. After each transaction all ordinary writes that wait have their turn
 * together, then the next transaction, in the order in which they came. The lock only keeps transactions from failing: the
 * engine refuses a COMMIT if the database has changed since.
 */
export class LockQueue {
  readonly #writes: WriteTurn[] = [];
  readonly #transactions: WriteTurn[] = [];
  /** Number of ordinary writes in progress. */
  #running = 0;
  #isTaken = false;
  /** Whether the last turn was a transaction's. */
  #isWritesTurn = false;
  /** The transaction that was next in line when the last holder was preempted. */
  #successor: WriteTurn | null = null;

  /** Whether a write or a transaction waits for the lock. */
  get isWanted(): boolean {
    return this.#writes.length > 0 || this.#transactions.length > 0;
  }

  /** Whether a transaction may write. */
  get isTaken(): boolean {
    return this.#isTaken;
  }

  /** Whether nothing has the lock, uses it or waits for it. */
  get isIdle(): boolean {
    return !this.#isTaken && this.#running === 0 && !this.isWanted;
  }

  /**
   * Returns whether the holder, whose time is up, must be rolled back because others wait. Its successor then yields only to
   * ordinary writes. Otherwise two programs that retry a long transaction, such as a migration, would preempt each other for ever.
   * `isWriteComing`: an ordinary write waits elsewhere, on its way to this line.
   */
  preempts(isWriteComing = false): boolean {
    const isSuccessor = this.#successor?.isWaiting === false && !this.#successor.hasLeft;
    const isWriteWaiting = isWriteComing || this.#writes.some(({ isPatient }) => !isPatient);
    if (!isWriteWaiting && (isSuccessor || this.#transactions.length === 0)) return false;
    this.#successor = this.#transactions[0] ?? null;
    return true;
  }

  /** Calls `begin` when an ordinary write may begin, which may be at once. */
  enter(begin: (turn: WriteTurn) => void, isPatient: boolean): WriteTurn {
    const turn = new WriteTurn(begin, this.#writeLeft);
    turn.isPatient = isPatient;
    if (this.#isTaken || this.#transactions.length > 0) this.#writes.push(turn);
    else this.#begin([turn]);
    return turn;
  }

  /** Calls `granted` once no other write is in progress. The lock is taken until the turn leaves. `isFirst`: before all other transactions. */
  acquire(granted: () => void, isFirst = false): WriteTurn {
    const turn = new WriteTurn(granted, this.#transactionLeft);
    if (isFirst) this.#transactions.unshift(turn);
    else this.#transactions.push(turn);
    this.#advance();
    return turn;
  }

  readonly #writeLeft = (turn: WriteTurn, hasBegun: boolean): void => {
    // A write may count as running just before it begins.
    if (hasBegun || !takeOut(this.#writes, turn)) this.#running--;
    this.#advance();
  };

  readonly #transactionLeft = (turn: WriteTurn, hasBegun: boolean): void => {
    if (hasBegun) this.#isTaken = false;
    else takeOut(this.#transactions, turn);
    this.#advance();
  };

  #advance(): void {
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

  #begin(writes: readonly WriteTurn[]): void {
    // All count before the first one begins, because it may end at once.
    this.#running += writes.length;
    for (const write of writes) write.start();
  }
}
