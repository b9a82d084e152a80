/** A write's place in the line for the lock. */
export class LineTurn {
  /** Changed by the lock only. */
  state: "waiting" | "running" | "left" = "waiting";
  readonly begin: (turn: LineTurn) => void;
  readonly #lock: LockLine;

  constructor(lock: LockLine, begin: (turn: LineTurn) => void) {
    this.#lock = lock;
    this.begin = begin;
  }

  /** True until the write may begin. */
  get isWaiting(): boolean {
    return this.state === "waiting";
  }

  /** Called once when the write has ended, or waits no more. */
  leave(): void {
    this.#lock.leave(this);
  }
}

/**
 * Lets an open transaction write while all others wait. After each transaction all ordinary writes that wait have their turn
 * together, then the next transaction, in the order in which they came. The lock only keeps transactions from failing: the
 * engine refuses a COMMIT if the database has changed since.
 */
export class LockLine {
  #writes: LineTurn[] = [];
  readonly #transactions: (() => void)[] = [];
  /** Number of ordinary writes in progress. */
  #running = 0;
  #isTaken = false;
  /** Whether the last turn was a transaction's. */
  #isWritesTurn = false;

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

  /** Calls `begin` when an ordinary write may begin, which may be at once. */
  enter(begin: (turn: LineTurn) => void): LineTurn {
    const turn = new LineTurn(this, begin);
    if (this.#isTaken || this.#transactions.length > 0) this.#writes.push(turn);
    else this.#begin([turn]);
    return turn;
  }

  /** See `LineTurn.leave`. */
  leave(turn: LineTurn): void {
    if (turn.state === "waiting") this.#writes.splice(this.#writes.indexOf(turn), 1);
    else if (turn.state === "running") this.#running--;
    turn.state = "left";
    this.#advance();
  }

  /**
   * Calls `granted` once no other write is in progress. Returns a function that gives the lock back, or waits no more.
   * `isFirst`: before all other transactions.
   */
  acquire(granted: () => void, isFirst = false): () => void {
    let state: "waiting" | "held" | "released" = "waiting";
    const grant = (): void => {
      state = "held";
      granted();
    };
    if (isFirst) this.#transactions.unshift(grant);
    else this.#transactions.push(grant);
    this.#advance();
    return () => {
      if (state === "waiting") this.#transactions.splice(this.#transactions.indexOf(grant), 1);
      else if (state === "held") this.#isTaken = false;
      state = "released";
      this.#advance();
    };
  }

  #advance(): void {
    if (this.#isTaken || !this.isWanted) return;
    if (this.#isWritesTurn || this.#transactions.length === 0) {
      const writes = this.#writes;
      this.#writes = [];
      this.#isWritesTurn = false;
      this.#begin(writes);
    }
    if (this.#isTaken || this.#running > 0) return;
    const grant = this.#transactions.shift();
    if (grant === undefined) return;
    this.#isTaken = true;
    this.#isWritesTurn = true;
    grant();
  }

  #begin(writes: readonly LineTurn[]): void {
    // All count before the first one begins, because it may end at once.
    this.#running += writes.length;
    for (const write of writes) write.state = "running";
    for (const write of writes) if (write.state === "running") write.begin(write);
  }
}
