import { present } from "../../base/mod.ts";
import { type Heap, NoMemoryError, ResultCode } from "../bindings/mod.ts";
import type { SqlStatement, WriteObserver, WritingStatement } from "./api.ts";
import type { NativeConnection, WriteHooks } from "./instance-state.ts";
import { HookedRow } from "./row-change.ts";

/** Name of the virtual table that reports savepoints. SQLite lets no client create a table with this prefix. */
export const savepointTable = "sqlite_savepoints";

/** A `sqlite3_vtab`, followed by its connection's number. */
const vtab = { number: 12, bytes: 16 } as const;

/** Version and size of the `sqlite3_module`, and the indexes of its methods. SQLite never calls the others here. */
const moduleVersion = 2;
const moduleWords = 25;
const at = {
  ...{ version: 0, connect: 2, bestIndex: 3, disconnect: 4 },
  ...{ update: 13, begin: 14, commit: 16, rollback: 17, savepoint: 20, rollbackTo: 22 },
} as const;

/** The parts of a connection that share its pre-update hook. */
interface Hooked {
  readonly observed: ObservedWrites | null;
  readonly rowIds: { rowChanges(operation: number, tableName: number, oldRowId: bigint, newRowId: bigint): void };
}

/** Creates an instance's hooks. `connectionOf` finds a connection by its number. */
export function makeWriteHooks(heap: Heap, connectionOf: (number: number) => Hooked): WriteHooks {
  const find = (number: number): ObservedWrites =>
    present(connectionOf(number).observed, "only observed connections have these hooks");
  const declaration = heap.permanentString("CREATE TABLE x(a)");
  const hook = (signature: string, work: (...values: never[]) => unknown): number =>
    heap.installGuarded(signature, ResultCode.error, work);
  const receiver = (table: number): ObservedWrites => find(heap.word(table + vtab.number));
  const connect = (database: number, number: number, _count: number, _arguments: number, result: number): number => {
    const table = heap.allocate(vtab.bytes);
    if (table === 0) return ResultCode.noMemory;
    heap.view(table, vtab.bytes).fill(0);
    heap.setWord(table + vtab.number, number);
    heap.setWord(result, table);
    return heap.exports.sqlite3_declare_vtab(database, declaration);
  };
  return {
    preupdate: hook(
      "v(ppippjj)",
      (number: number, _: number, action: number, database: number, table: number, oldId: bigint, newId: bigint) => {
        const { observed, rowIds } = connectionOf(number);
        rowIds.rowChanges(action, table, oldId, newId);
        observed?.rowChanges(action, database, table, oldId, newId);
      },
    ),
    rollback: hook("v(p)", (number: number) => find(number).rolledBack()),
    name: heap.permanentString(savepointTable),
    module: heap.permanentWords(moduleWords, {
      [at.version]: moduleVersion,
      [at.connect]: hook("i(ppippp)", connect),
      [at.bestIndex]: hook("i(pp)", () => ResultCode.ok),
      [at.disconnect]: hook("i(p)", (table: number) => heap.exports.sqlite3_free(table)),
      [at.update]: hook("i(pipp)", () => ResultCode.error),
      [at.begin]: hook("i(p)", (table: number) => receiver(table).joined()),
      [at.commit]: hook("i(p)", (table: number) => receiver(table).committed()),
      [at.rollback]: hook("i(p)", (table: number) => receiver(table).rolledBack()),
      [at.savepoint]: hook("i(pi)", (table: number, number: number) => receiver(table).observer.savepoint(number)),
      [at.rollbackTo]: hook("i(pi)", (table: number, number: number) => receiver(table).observer.rollbackTo(number)),
    }),
  };
}

/** First byte of `main`. Without an ATTACH, SQLite's other databases are `temp` and those of VACUUM. */
const mainInitial = 0x6d;
const savepointInitial = savepointTable.charCodeAt(0);
/** Changes nothing, but enrols the virtual table in the transaction, so that SQLite tells it about all later savepoints. */
const joinTransaction = `DELETE FROM ${savepointTable} WHERE 0`;

/** Reports a connection's writes to its observer. */
export class ObservedWrites {
  readonly #connection: NativeConnection;
  readonly observer: WriteObserver;
  readonly #row: HookedRow;
  /** True if SQLite reports the savepoints of the open transaction. */
  #isJoined = false;
  /** The client's statement that is running, or null. */
  #running: WritingStatement | null = null;
  /** False while no reports are needed. */
  #isOn = true;
  /** True while the observer, or this class, runs statements itself. They are not reported. */
  isPaused = false;

  /** No write may have been prepared earlier, because it could delete rows without calling the pre-update hook. */
  constructor(connection: NativeConnection, observer: WriteObserver) {
    this.#connection = connection;
    this.observer = observer;
    this.#row = new HookedRow(connection);
    const { heap, database, number, shared } = connection;
    const { preupdate, rollback, name, module } = shared.writeHooks();
    if (heap.exports.sqlite3_create_module(database, name, module, number) !== ResultCode.ok) throw new NoMemoryError();
    heap.exports.sqlite3_preupdate_hook(database, preupdate, number);
    heap.exports.sqlite3_rollback_hook(database, rollback, number);
  }

  get isOn(): boolean {
    return this.#isOn;
  }

  /** Turns reports on or off. SQLite is faster with them off. */
  report(isOn: boolean): void {
    if (this.#isOn === isOn) return;
    this.#isOn = isOn;
    const { heap, database, number, shared } = this.#connection;
    heap.exports.sqlite3_preupdate_hook(database, isOn ? shared.writeHooks().preupdate : 0, number);
    // Setting the authorizer makes SQLite re-prepare all statements. Older ones could delete rows without calling the hook.
    heap.exports.sqlite3_set_authorizer(database, shared.authorizerFunction, number);
  }

  /** Whether `name`, a pointer or 0, names the savepoint table, which clients may not use. */
  hides(name: number): boolean {
    const { heap } = this.#connection;
    return name !== 0 && heap.bytes[name] === savepointInitial && heap.string(name) === savepointTable;
  }

  beforeStep(statement: WritingStatement & Pick<SqlStatement, "readonly">): void {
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
  ended(statement: WritingStatement, hasFailed: boolean): void {
    if (this.isPaused || this.#running !== statement) return;
    this.#running = null;
    this.isPaused = true;
    this.observer.afterStatement(this.#connection, statement, hasFailed);
    this.isPaused = false;
    if (!this.#connection.inTransaction) this.observer.commit();
  }

  // Calls of the `WriteHooks`.

  /** `databaseName` and `tableName` are pointers. */
  rowChanges(operation: number, databaseName: number, tableName: number, oldRowId: bigint, newRowId: bigint): void {
    if (!this.#isOn || this.isPaused) return;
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
