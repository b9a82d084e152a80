import { outOfMemory, ResultCode } from "./codes.ts";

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

/**
 * Thrown if a limit or a shortage has struck where no statement can report it, so that the state of one connection is unknown. Its owner
 * must discard it with all uncommitted changes. The instance is intact, so whoever can do that need not treat this as a crash.
 */
export class UnusableConnection extends SqliteCrash {
  /** SQLite's result code. */
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

/** Thrown if a connection can't be opened or set up because other instances use all memory. */
export class NoMemoryError extends UnusableConnection {
  constructor() {
    super(ResultCode.noMemory, outOfMemory);
  }
}
