import type { SqlConnection, WriteObserver } from "./api.ts";
import { ResultCode } from "./codes.ts";
import type { Heap } from "./heap.ts";
import { HookedRow } from "./row-change.ts";
import type { Statement } from "./statement.ts";
import { savepointTable } from "./write-hooks.ts";

/** First byte of `main`. Without an ATTACH, SQLite's other databases are `temp` and those of VACUUM. */
const mainInitial = 0x6d;
const savepointInitial = savepointTable.charCodeAt(0);
/** Changes nothing, but SQLite tells the table about all savepoints from then on. */
const joinTransaction = `DELETE FROM ${savepointTable} WHERE 0`;

/** Reports a connection's writes to its observer. */
export class ObservedWrites {
  readonly #connection: SqlConnection;
  readonly #heap: Heap;
  readonly observer: WriteObserver;
  readonly #row: HookedRow;
  /** True if SQLite reports the savepoints of the open transaction. */
  #isJoined = false;
  /** The client's statement that is running, or null. */
  #running: Statement | null = null;
  /** False while no reports are needed. */
  isOn = true;
  /** True while the observer, or this class, runs statements itself. They are not reported. */
  isPaused = false;

  /** `outPointer` points to a word for results of C functions. */
  constructor(connection: SqlConnection, heap: Heap, database: number, outPointer: number, observer: WriteObserver) {
    this.#connection = connection;
    this.#heap = heap;
    this.observer = observer;
    this.#row = new HookedRow(heap, database, outPointer);
  }

  /** Returns whether a name, which may be null, is that of the virtual table. Clients can't use it. */
  hides(name: number): boolean {
    return name !== 0 && this.#heap.bytes[name] === savepointInitial && this.#heap.string(name) === savepointTable;
  }

  beforeStep(statement: Statement): void {
    if (!this.isOn || this.isPaused || this.#running !== null || statement.readonly) return;
    this.#running = statement;
    this.isPaused = true;
    if (!this.#isJoined && this.#connection.inTransaction) {
      const counters = this.#connection.counters();
      const joined = this.#connection.run(joinTransaction);
      this.#connection.restoreCounters(counters);
      // With `query_only` the statement can't write either.
      if (!joined.ok && joined.error.code !== ResultCode.readOnly) this.observer.fail(joined.error.message);
    }
    this.observer.beforeStatement(this.#connection, statement);
    this.isPaused = false;
  }

  /** Called when the statement has ended. */
  ended(statement: Statement): void {
    if (this.isPaused || this.#running !== statement) return;
    this.#running = null;
    this.isPaused = true;
    this.observer.afterStatement(this.#connection, statement);
    this.isPaused = false;
    if (!this.#connection.inTransaction) this.observer.commit();
  }

  // Calls of `WriteHooks`.

  /** `databaseName` and `tableName` are pointers. */
  rowChanges(operation: number, databaseName: number, tableName: number, oldRowId: bigint, newRowId: bigint): void {
    if (this.isPaused) return;
    const { attached } = this.#connection;
    const name = attached.size === 0 ? null : this.#heap.string(databaseName);
    const isMain = name === null ? this.#heap.bytes[databaseName] === mainInitial : name === "main";
    if (!isMain && (name === null || !attached.has(name))) return;
    this.#row.alias = isMain ? null : name;
    this.#row.set(operation, tableName, oldRowId, newRowId);
    this.observer.rowChanges(this.#row);
  }

  /** The virtual table takes part in the transaction from now on. */
  joined(): void {
    this.#isJoined = true;
  }

  committed(): void {
    this.#isJoined = false;
    this.observer.commit();
  }

  rolledBack(): void {
    this.#isJoined = false;
    this.observer.rollback();
  }
}
