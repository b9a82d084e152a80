import { hasTemporaryObjects } from "../request/mod.ts";
import type { HranaError, StatementError } from "../results/mod.ts";
import type { SqlConnection, SqlStatement } from "../sqlite/mod.ts";
import type { TransactionMode, TransactionVerb } from "../words/mod.ts";
import type { Pause } from "./run-statement.ts";
import { isPlainRead, isWrite, Scope } from "./scope.ts";

/** The terms of one request in a session. */
export interface SessionOptions {
  /** The next baton, if the transaction stays open. */
  readonly baton: string;
  /** The next baton, if another transaction is open after a COMMIT. */
  readonly nextBaton: string;
  /** The next baton, if only temporary objects are left. Absent: they end with the transaction. */
  readonly restingBaton?: string;
  /**
   * True for a request that may arrive again after a crash, because it only begins a transaction. Such a request
   * must commit nothing before its BEGIN.
   */
  readonly commitsOnce?: boolean;
}

const outsideTransaction: HranaError = {
  code: "TRANSACTION_UNSUPPORTED",
  message: "a statement before the BEGIN or after the COMMIT of a transaction needs a request of its own",
};

const explainedBytesMax = 64 * 1024;
/** Number of `temp` in the programs of SQLite. */
const temporaryDatabase = 1;
const decoder = new TextDecoder();
const beginSql = new TextEncoder().encode("BEGIN");
/** Most statements that are kept to begin a transaction again, and the length of each. */
const openingMax = 64;
const openingBytesMax = 1024;

/** Returns whether a write certainly leaves the database itself alone. */
function writesOnlyTemporary(connection: SqlConnection, sql: Uint8Array): boolean {
  if (sql.length > explainedBytesMax) return false;
  const written = new Set<number>();
  const program = connection.read(`EXPLAIN ${decoder.decode(sql)}`, (row) => {
    if (decoder.decode(row.columnBytes(1)) === "Transaction" && row.columnNumber(3) > 0)
      written.add(row.columnNumber(2));
  });
  return program.ok && written.size === 1 && written.has(temporaryDatabase);
}

/** The requests of an open transaction, on a connection of its own. It pauses for the write lock, commits and snapshots. */
export class SessionScope extends Scope {
  /** True once the current request has committed something. */
  hasCommitted = false;
  #requestOptions: SessionOptions = { baton: "", nextBaton: "" };
  /** True if the session may write, because no other connection does. */
  #hasLock = false;
  /** Returns false if the lock does not cover a database that was attached later. */
  hasAllLocks = (): boolean => true;
  /** True if the last statement has committed something, provided that no transaction is open after it. */
  #mayCommit = false;
  /** True if the snapshot is that of a transaction, which may have ended. */
  #isOfTransaction = false;
  /** The statements that made the transaction's state: BEGIN, savepoints and settings. Null: it has written, or they are too many. */
  #opening: Uint8Array[] | null = [];

  beginRequest(requestOptions: SessionOptions, mayWrite: boolean, hasLock: boolean): void {
    this.#requestOptions = requestOptions;
    this.mayWrite = mayWrite;
    this.#hasLock = hasLock;
    this.hasCommitted = false;
    this.#isOfTransaction = false;
  }

  /** Notes whether the need of a pause was met. */
  resumed(pause: Pause, isMet: boolean): void {
    this.#hasLock = pause === "lock" && isMet;
    if (pause === "commit") this.hasCommitted = true;
    if (pause === "snapshot") this.#isOfTransaction = !isMet;
  }

  /** Also refuses a statement that would commit by itself in a request that may arrive twice. */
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
   * Ends a transaction that has only read, calls `between`, and begins the same one again. SQLite then reads the file's size
   * anew. Returns false, and changes nothing, if that is impossible.
   */
  beginAgain(between: () => void): boolean {
    if (this.#opening === null || !this.context.runWithoutLimit("ROLLBACK").ok) return false;
    between();
    // A statement that fails here has failed before.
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

  /** The engine must get what COMMIT, the RELEASE of the outermost savepoint or a lone statement has committed. */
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
