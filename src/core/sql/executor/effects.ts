/** Tracks whether any change of a request survives its errors. If none does, a retry with the same key may run it again, so doubt counts as a change. */
export class Effects {
  #isCommitted = false;
  /** Whether there are changes that may still be rolled back, with and without those of the running statement. */
  #isOpen = false;
  #wasOpen = false;

  get remain(): boolean {
    return this.#isCommitted || this.#isOpen;
  }

  /** Call before each statement. */
  next(isAutocommit: boolean): void {
    this.#isCommitted ||= isAutocommit && this.#isOpen;
    this.#wasOpen = this.#isOpen;
  }

  write(): void {
    this.#isOpen = true;
  }

  /** Call when SQLite has undone the running statement, or the whole transaction. */
  undo(isTransaction: boolean): void {
    this.#isOpen = !isTransaction && this.#wasOpen;
  }
}
