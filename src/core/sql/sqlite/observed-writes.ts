import { assert } from "../../base/mod.ts";
import type { WriteObserver } from "./api.ts";
import { ResultCode } from "./codes.ts";
import type { Connection } from "./connection.ts";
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
  readonly #connection: Connection;
  readonly observer: WriteObserver;
  readonly #row: HookedRow;
  /** True if SQLite reports the savepoints of the open transaction. */
  #isJoined = false;
  /** The client's statement that is running, or null. */
  #running: Statement | null = null;
  /** False while no reports are needed. */
  #isOn = true;
  /** True while the observer, or this class, runs statements itself. They are not reported. */
  isPaused = false;

  /** No statement that writes may be prepared before, because it might delete rows unseen. */
  constructor(connection: Connection, observer: WriteObserver) {
    this.#connection = connection;
    this.observer = observer;
    this.#row = new HookedRow(connection);
    const { heap, database, number, shared } = connection;
    const { preupdate, rollback, name, module } = shared.writeHooks();
    heap.exports.sqlite3_preupdate_hook(database, preupdate, number);
    heap.exports.sqlite3_rollback_hook(database, rollback, number);
    const code = heap.exports.sqlite3_create_module(database, name, module, number);
    assert(code === ResultCode.ok, `SQLite takes the module: ${code}`);
  }

  /** Begins or ends reports. SQLite is faster without. */
  report(isOn: boolean): void {
    if (this.#isOn === isOn) return;
    this.#isOn = isOn;
    const { heap, database, number, shared } = this.#connection;
    heap.exports.sqlite3_preupdate_hook(database, isOn ? shared.writeHooks().preupdate : 0, number);
    // SQLite then prepares all statements again. Older statements might delete rows unseen.
    heap.exports.sqlite3_set_authorizer(database, shared.authorizerFunction, number);
  }

  /** Returns whether a name, which may be null, is that of the virtual table. Clients can't use it. */
  hides(name: number): boolean {
    const { heap } = this.#connection;
    return name !== 0 && heap.bytes[name] === savepointInitial && heap.string(name) === savepointTable;
  }

  beforeStep(statement: Statement): void {
    if (!this.#isOn || this.isPaused || this.#running !== null || statement.readonly) return;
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

  // Calls of the `WriteHooks`.

  /** `databaseName` and `tableName` are pointers. */
  rowChanges(operation: number, databaseName: number, tableName: number, oldRowId: bigint, newRowId: bigint): void {
    if (this.isPaused) return;
    const { attached, heap } = this.#connection;
    const name = attached.size === 0 ? null : heap.string(databaseName);
    const isMain = name === null ? heap.bytes[databaseName] === mainInitial : name === "main";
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
