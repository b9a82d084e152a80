/**
 * Thrown after a WASM trap or stack overflow, including one in an extension, and after a nested store has failed. The
 * instance and its open transactions are lost, but nothing else is.
 */
export class SqliteCrash extends Error {
  override readonly name = "SqliteCrash";
}

/** The crash with which the `Watchdog` ends a statement that SQLite itself has not interrupted in time. */
export class StatementAborted extends SqliteCrash {
  constructor() {
    super("the statement did not stop at its time limit");
  }
}
