/** Tracks whether a request has changed anything that remains. In doubt, it has. */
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
