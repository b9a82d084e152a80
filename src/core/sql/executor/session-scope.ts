import { hasTemporaryObjects } from "../request/mod.ts";
import type { HranaError, StatementError } from "../results/mod.ts";
import type { SqlConnection, SqlStatement } from "../sqlite/mod.ts";
import type { TransactionMode, TransactionVerb } from "../words/mod.ts";
import type { Pause } from "./run-statement.ts";
import { isPlainRead, isWrite, Scope } from "./scope.ts";

/** Options for one request in a session. */
export interface SessionOptions {
  /** The next baton, if the transaction stays open. */
  readonly baton: string;
  /** The next baton, if another transaction is open after a COMMIT. */
  readonly nextBaton: string;
  /** The next baton, if only temporary objects remain. If absent, they are dropped when the transaction ends. */
  readonly restingBaton?: string;
  /**
   * True for a request that only begins a transaction, and may therefore be retried after a crash. Such a request must
   * not commit anything before its BEGIN.
   */
  readonly commitsOnce?: boolean;
}

const outsideTransaction: HranaError = {
  code: "TRANSACTION_UNSUPPORTED",
  message: "a statement before the BEGIN or after the COMMIT of a transaction needs a request of its own",
};

const explainedBytesMax = 64 * 1024;
/** The database number of `temp` in SQLite's bytecode. */
const temporaryDatabase = 1;
const decoder = new TextDecoder();
const beginSql = new TextEncoder().encode("BEGIN");
/** Limits on the number and length of the statements kept for `beginAgain` to replay. */
const openingMax = 64;
const openingBytesMax = 1024;

/** Whether a write certainly touches only the `temp` database. */
function writesOnlyTemporary(connection: SqlConnection, sql: Uint8Array): boolean {
  if (sql.length > explainedBytesMax) return false;
  const written = new Set<number>();
  const program = connection.read(`EXPLAIN ${decoder.decode(sql)}`, (row) => {
    if (decoder.decode(row.columnBytes(1)) === "Transaction" && row.columnNumber(3) > 0)
      written.add(row.columnNumber(2));
  });
  return program.ok && written.size === 1 && written.has(temporaryDatabase);
}

/** The scope of a session's requests, on its dedicated connection. It pauses for the write lock, commits and new snapshots. */
export class SessionScope extends Scope {
  /** True once the current request has committed something. */
  hasCommitted = false;
  #requestOptions: SessionOptions = { baton: "", nextBaton: "" };
  /** True while the session holds the write lock. */
  #hasLock = false;
  /** Returns false if the lock does not cover a database that was attached later. */
  hasAllLocks = (): boolean => true;
  /** True if the last statement has committed something, provided that no transaction is open after it. */
  #mayCommit = false;
  /** True if the current snapshot belongs to a transaction, which may since have ended. */
  #isOfTransaction = false;
  /** The statements to replay in `beginAgain`: BEGIN, savepoints and settings. Null after a write, or if there are too many. */
  #opening: Uint8Array[] | null = [];

  beginRequest(requestOptions: SessionOptions, mayWrite: boolean, hasLock: boolean): void {
    this.#requestOptions = requestOptions;
    this.mayWrite = mayWrite;
    this.#hasLock = hasLock;
    this.hasCommitted = false;
    this.#isOfTransaction = false;
  }

  /** Records whether the lock, commit or snapshot that a pause asked for was granted. */
  resumed(pause: Pause, isMet: boolean): void {
    this.#hasLock = pause === "lock" && isMet;
    if (pause === "commit") this.hasCommitted = true;
    if (pause === "snapshot") this.#isOfTransaction = !isMet;
  }

  /** Also rejects a statement that would autocommit in a request that may be retried. */
  override refusal(statement: SqlStatement): HranaError | null {
    const isOutside = this.#requestOptions.commitsOnce === true && !isPlainRead(statement) && this.isAutocommit;
    return isOutside && (this.hasCommitted || !statement.readonly) ? outsideTransaction : super.refusal(statement);
  }

  override change(type: TransactionVerb["type"], mode?: TransactionMode): StatementError | null {
    if (type === "begin" && this.#requestOptions.commitsOnce === true && this.hasCommitted) return outsideTransaction;
    this.#mayCommit = type === "commit";
    if (type === "begin" && this.isAutocommit) this.#opening = [beginSql];
    return super.change(type, mode);
  }

  override admit(statement: SqlStatement, sql: Uint8Array): HranaError | null {
    this.#mayCommit = !statement.readonly || !this.isAutocommit;
    if (this.isAutocommit) this.#opening = [];
    if (isWrite(statement)) this.#opening = null;
    else if (!isPlainRead(statement) && this.#opening !== null) {
      const fits = this.#opening.length < openingMax && sql.length <= openingBytesMax;
      this.#opening = fits ? [...this.#opening, sql.slice()] : null;
    }
    return super.admit(statement, sql);
  }

  /**
   * Rolls back a transaction that has only read, calls `between`, and restarts the transaction, so that SQLite rereads
   * the file size. Returns false, and changes nothing, if that is impossible.
   */
  beginAgain(between: () => void): boolean {
    if (this.#opening === null || !this.context.runWithoutLimit("ROLLBACK").ok) return false;
    between();
    // Errors are ignored, because a statement that fails here also failed the first time.
    for (const sql of this.#opening) this.context.runWithoutLimit(decoder.decode(sql));
    return true;
  }

  override needsLock(statement: SqlStatement, sql: Uint8Array): boolean {
    if (!isWrite(statement) || (this.#hasLock && this.hasAllLocks()) || this.mode === "concurrent") return false;
    return !writesOnlyTemporary(this.connection, sql);
  }

  override needsLockToBegin(mode: TransactionMode): boolean {
    return (mode === "immediate" || mode === "exclusive") && !this.#hasLock && this.mayWrite && this.isAutocommit;
  }

  /** True after COMMIT, RELEASE of the outermost savepoint or an autocommit write, whose changes must go to the engine. */
  override needsCommit(): boolean {
    return this.#mayCommit && this.isAutocommit;
  }

  /** The first statement after a transaction must see what others have committed meanwhile. */
  override needsSnapshot(): boolean {
    this.#isOfTransaction ||= !this.isAutocommit;
    return this.#isOfTransaction && this.isAutocommit;
  }

  override keptBaton(): string | null {
    const { baton, nextBaton, restingBaton } = this.#requestOptions;
    if (!this.isAutocommit) return this.hasCommitted ? nextBaton : baton;
    return restingBaton !== undefined && hasTemporaryObjects(this.connection) ? restingBaton : null;
  }
}
