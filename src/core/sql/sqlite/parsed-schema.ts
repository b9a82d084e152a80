/**
 * The rule for everything that a connection remembers about a schema: **a parsed schema is valid only for the pages against which it was last
 * checked, and whatever was derived from it, such as a cached statement, only for its `generation`.**
 *
 * SQLite's own check is too weak for us. It runs only when a statement opens a table, which a view of constants, a PRAGMA and an EXPLAIN
 * don't. It also compares only version numbers, and once a change was undone, another connection can give its number to another schema.
 * So the schema is checked at two moments:
 *
 * - before it is used, if the connection has been shown other pages or has set the version itself (`verify`);
 * - right after anything that may have undone the connection's own change, while that number is still unused (`mayHaveRolledBack`).
 *
 * Numbers mean nothing if the pages don't continue the history that SQLite has seen: in another database, after a load, or after a commit
 * that the cluster has refused. Whoever shows such pages must compare the schema's bytes, and call `relocate` or `forget` if they differ.
 */
import type { Outcome } from "../../base/mod.ts";
import { Action, type Heap, isTransientCode, ResultCode, type SnapshotStore } from "../bindings/mod.ts";
import { ParsedTrees, type Placement } from "../placement/mod.ts";
import { quotedName, WordReader } from "../words/mod.ts";
import type { SqlConnection, SqlError } from "./api.ts";
import type { NativeConnection } from "./instance-state.ts";
import { mayBeReserved } from "./own-tables.ts";

const encoder = new TextEncoder();
/** A missing table makes SQLite compare its schema version with the file's. No client can create this table. */
const missingTable = encoder.encode("SELECT 1 FROM main.sqlite_missing");
const reset = "PRAGMA writable_schema=RESET";

/** Offsets in SQLite's private structures `sqlite3`, `Db` and `Schema`. The tests fail if a new SQLite moves them. */
const at = {
  databases: 16,
  databaseCount: 20,
  databaseBytes: 16,
  schema: 12,
  version: 0,
  resets: 4,
  tables: 16,
} as const;

interface Owner extends NativeConnection {
  failure(code: number): SqlError;
}

/** The schema that a connection holds in memory. Except for `load`, these calls leave no lock or snapshot behind. */
export class ParsedSchema {
  readonly #owner: Owner;
  readonly #pages: Pick<SnapshotStore, "view">;
  /** The `view` of the pages against which it was last checked. `due` asks for a check, and `unknown` for a reset. */
  #checkedView: number | "due" | "unknown" = "due";
  /** True from a statement that changes the schema until the end of its transaction. */
  #isUncommitted = false;
  #generation = 0;
  /** SQLite's version and count of resets for each database, as of `#generation`. */
  readonly #marks: number[] = [];
  #relocationCount = 0;
  /** The result of the last search for the trees, and the `definitionGeneration` for which it holds. */
  #located: { readonly generation: number; readonly trees: ParsedTrees | null } | null = null;

  constructor(owner: Owner, pages: Pick<SnapshotStore, "view">) {
    this.#owner = owner;
    this.#pages = pages;
  }

  /** Changes whenever SQLite has changed or discarded the parsed schema of any database, for whatever reason. */
  get generation(): number {
    const { heap } = this.#owner;
    const marks = this.#marks;
    const count = this.databaseCount;
    let isSame = marks.length === 2 * count;
    for (let index = 0; index < count; index++) {
      const schema = this.#schemaOf(index);
      const version = heap.word(schema + at.version);
      const resets = heap.word(schema + at.resets);
      isSame &&= marks[2 * index] === version && marks[2 * index + 1] === resets;
      marks[2 * index] = version;
      marks[2 * index + 1] = resets;
    }
    if (isSame) return this.#generation;
    marks.length = 2 * count;
    return ++this.#generation;
  }

  /** Like `generation`, for what doesn't depend on root pages or statistics. */
  get definitionGeneration(): number {
    return this.generation - this.#relocationCount;
  }

  /** Changes whenever SQLite has freed a parsed schema. */
  get resetCount(): number {
    let count = 0;
    for (let index = 0; index < this.databaseCount; index++)
      count += this.#owner.heap.word(this.#schemaOf(index) + at.resets);
    return count;
  }

  /** Call before the schema is used. Discards it if another connection has changed it. Returns false if there is no memory for that. */
  verify(): boolean {
    const { view } = this.#pages;
    if (view === this.#checkedView) return true;
    const isChecked = (this.#checkedView !== "unknown" && this.#compareVersions()) || this.#owner.run(reset).ok;
    this.#checkedView = isChecked ? view : "unknown";
    return isChecked;
  }

  /** Parses the schema if necessary. Call it before work that can't be interrupted, because parsing can take any time. */
  load(): Outcome<null, SqlError> {
    return this.#owner.run("SELECT 1 FROM main.sqlite_schema WHERE 0");
  }

  /** Call before a statement runs that may change the schema. */
  beforeChange(): void {
    this.#isUncommitted = true;
  }

  /** Call after a statement has failed, and after each one that ends a transaction or a savepoint. */
  mayHaveRolledBack(): void {
    if (!this.#isUncommitted) return;
    this.#isUncommitted = this.#owner.inTransaction;
    this.requireCheck();
    this.verify();
  }

  /** Makes the next `verify` compare the versions. Call it after a PRAGMA that writes, which may have set the stored version. */
  requireCheck(): void {
    if (this.#checkedView !== "unknown") this.#checkedView = "due";
  }

  /** Makes the next `verify` discard the schema, and with it the state of all virtual tables. */
  forgetBeforeUse(): void {
    this.#checkedView = "unknown";
  }

  /** Makes SQLite read the schema again, even if its version is the same. */
  forget(): void {
    this.#owner.mustRun(reset);
  }

  /**
   * Turns the parsed schema of one database into that of another with the same definitions. Returns false, and changes nothing, if that
   * is not possible. No transaction may be open.
   */
  relocate(from: Placement, to: Placement): boolean {
    const { heap, isAborted } = this.#owner;
    const schema = this.#schemaOf(0);
    if (isAborted || this.firstTableOf(0) === 0 || heap.word(schema + at.version) !== from.version) return false;
    const generation = this.definitionGeneration;
    if (this.#located?.generation !== generation)
      this.#located = { generation, trees: ParsedTrees.find(heap, this.firstTableOf(0), from) };
    if (this.#located.trees?.write(to) !== true) return false;
    heap.setWord(schema + at.version, to.version);
    // SQLite prepares a statement again if this count has changed, just as if it had parsed the schema anew.
    heap.setWord(schema + at.resets, heap.word(schema + at.resets) + 1);
    this.#relocationCount = this.generation - generation;
    return true;
  }

  /** Counts `main`, `temp` and the attached databases. */
  get databaseCount(): number {
    return this.#owner.heap.word(this.#owner.database + at.databaseCount);
  }

  /** Returns a pointer to the first entry in a database's hash of tables, or 0 if its schema is not parsed. */
  firstTableOf(index: number): number {
    const schema = this.#schemaOf(index);
    return schema === 0 ? 0 : this.#owner.heap.word(schema + at.tables);
  }

  /** Whether the table exists, and has `column` unless that is null. Views don't count. */
  has(table: string, column: string | null = null): boolean {
    const { heap, database, shared } = this.#owner;
    this.verify();
    const code = this.#call(encoder.encode(`${table}\0${column ?? ""}`), (name) => {
      const columnName = column === null ? 0 : heap.bytes.indexOf(0, name) + 1;
      return heap.exports.sqlite3_table_column_metadata(database, 0, name, columnName, 0, 0, 0, 0, shared.outPointer);
    });
    return code === ResultCode.ok;
  }

  /** Whether a table has AUTOINCREMENT. Null if it has no row IDs. */
  isAutoincrement(table: string): boolean | null {
    const { heap, shared } = this.#owner;
    return this.has(table, "_rowid_") ? heap.word(shared.outPointer) !== 0 : null;
  }

  #schemaOf(index: number): number {
    const { heap, database } = this.#owner;
    return heap.word(heap.word(database + at.databases) + index * at.databaseBytes + at.schema);
  }

  /** Makes SQLite discard each schema whose version differs from the stored one. Returns false if it could not tell. */
  #compareVersions(): boolean {
    const { heap, database, shared } = this.#owner;
    // The comparison would first parse a missing schema, which can take long, and which the next statement may not need.
    if (!this.#isAnyParsed()) return true;
    const prepare = (sql: number): number =>
      heap.exports.sqlite3_prepare_v3(database, sql, -1, 0, shared.outPointer, 0);
    return this.#call(missingTable, prepare) === ResultCode.error;
  }

  #isAnyParsed(): boolean {
    for (let index = 0; index < this.databaseCount; index++) if (this.firstTableOf(index) !== 0) return true;
    return false;
  }

  /** Calls SQLite with a pointer to the text, and returns its result code. */
  #call(text: Uint8Array, work: (pointer: number) => number): number {
    const owner = this.#owner;
    if (owner.isAborted) return ResultCode.interrupt;
    const pointer = owner.shared.bindScratch.takeText(text);
    const code = pointer === 0 ? ResultCode.noMemory : owner.heap.enter(owner, () => work(pointer));
    // The connection must note a transient error, because the callers take any error for an answer.
    return isTransientCode(code) ? owner.failure(code).code : code;
  }
}

type Analyzer = Pick<SqlConnection, "run" | "firstColumn" | "uninterrupted"> & { readonly heap: Heap };

export const isAnalyze = (sql: Uint8Array, from: number): boolean => new WordReader(sql, from).take("analyze");

/**
 * A connection reads the planner's statistics together with the schema, but ANALYZE doesn't change the schema's version, so other connections
 * would keep their old plans. Raising that version after each analysis makes all of them reload, through SQLite's own check.
 */
export class Analyses {
  isForbidden = false;
  readonly #owner: Analyzer;
  /** Those that the client's statement analyzes. `PRAGMA optimize` decides that only while it runs. */
  readonly #databases = new Set<string>();

  constructor(owner: Analyzer) {
    this.#owner = owner;
  }

  /** Call before a statement is prepared. */
  begin(): void {
    this.isForbidden = false;
    if (this.#databases.size > 0) this.#databases.clear();
  }

  /** Records one authorizer call. `table` and `database` are pointers. */
  note(action: number, table: number, database: number): void {
    const { heap } = this.#owner;
    // `ANALYZE sqlite_schema`, which loads statistics that were edited by hand, only shows as this deletion.
    const isReload = action === Action.delete && mayBeReserved(heap, table) && heap.string(table) === "sqlite_stat1";
    if (action === Action.analyze || isReload) this.#databases.add(heap.string(database));
  }

  /** Call when an ANALYZE or a PRAGMA has succeeded. Its request has yet to become a log entry, so both changes are committed together. */
  publish(): SqlError | null {
    if (this.isForbidden) return null;
    for (const name of this.#databases) {
      const error = this.#owner.uninterrupted(() => this.#raiseVersion(quotedName(name)));
      if (error !== null) return error;
    }
    return null;
  }

  #raiseVersion(schema: string): SqlError | null {
    const [version] = this.#owner.firstColumn(`PRAGMA ${schema}.schema_version`);
    if (version === undefined) return null;
    // The savepoint makes FTS5 write out its buffered changes, which reloading the schema would hide from this transaction.
    const raised = this.#owner.run(
      `SAVEPOINT analyzed; RELEASE analyzed; PRAGMA ${schema}.schema_version=${(Number(version) + 1) | 0}`,
    );
    // The analysis has taken effect, so a transient error must stay unreported, which undoes the request.
    return raised.ok || isTransientCode(raised.error.code) ? null : raised.error;
  }
}
