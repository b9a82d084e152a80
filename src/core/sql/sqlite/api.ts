import type { DatabaseIdentity, Outcome } from "../../base/mod.ts";
import type { StatementKind } from "./statement-kind.ts";

/**
 * Storage of a database's pages. The VFS converts SQLite's byte offsets to pages, so a store only receives whole pages.
 * The page size is 512 to 65536 bytes. A store without pages is an empty database, whose page size the store
 * determines.
 */
export interface PageStore {
  /** True if it uses the same instance of SQLite. WASM memory may grow meanwhile, so it reads into other memory. */
  readonly isNested?: boolean;
  readonly pageSize: number;
  readonly pageCount: number;
  /**
   * Copies page `pgno` (1-based, at most `pageCount`) to `into`. `into` has exactly `pageSize` bytes and is often a
   * view of WASM memory.
   */
  readPage(pgno: number, into: Uint8Array): void;
}

/** The writer's store: receives the pages that a transaction changes. */
export interface WritablePageStore extends PageStore {
  /**
   * Copies `bytes` (a view of WASM memory of `pageSize` bytes). May add any number of pages to the database. Returns false
   * if the disk is full.
   */
  writePage(pgno: number, bytes: Uint8Array): boolean;
  truncate(pageCount: number): void;
}

/** A reader's store, with one pinned snapshot at a time. */
export interface SnapshotStore extends PageStore {
  /** Pins a snapshot until `release`. Called when SQLite takes the SHARED lock. */
  pin(): void;
  release(): void;
  /**
   * A 32-bit number that is different for each snapshot. It replaces the file's change counter, so SQLite drops its
   * page cache exactly when the snapshot has changed.
   */
  readonly stamp: number;
}

/** Pages of an open transaction: those that it has written, over a pinned snapshot. */
export interface TransactionStore extends SnapshotStore, WritablePageStore {}

/** SQLite's error message and extended result code. */
export interface SqlError {
  readonly code: number;
  readonly message: string;
  /** Position in the text, in bytes, of what SQLite can't accept. Absent: it is unknown. */
  readonly offset?: number;
}

/** SQLite's numbers for the five storage classes. */
export const StorageClass = { integer: 1, real: 2, text: 3, blob: 4, null: 5 } as const;

/** A function that replaces the encoded form of a value by the value, which is never longer. It returns the new length. */
export type Decode = (bytes: Uint8Array) => number;

/**
 * A prepared statement. Column values are valid after `step` returned "row", until the next `step` or `reset`. Read the
 * number, names and types of columns after the first `step`: if the schema has changed, SQLite prepares the statement
 * again inside of it.
 */
export interface SqlStatement {
  /** `sqlite3_stmt_readonly`. */
  readonly readonly: boolean;
  /** `sqlite3_stmt_isexplain`: 0 no, 1 EXPLAIN, 2 EXPLAIN QUERY PLAN. */
  readonly explain: 0 | 1 | 2;
  /** True for INSERT, UPDATE and DELETE with RETURNING: not read-only, yet with result columns. */
  readonly returning: boolean;
  /**
   * True if the statement can't run inside the transaction of another request, or would affect it: VACUUM, ATTACH, BEGIN,
   * COMMIT, ROLLBACK, SAVEPOINT, RELEASE, and PRAGMAs that have no effect in a transaction or outlive the statement
   * (`foreign_keys`, `defer_foreign_keys`, …).
   */
  readonly outsideTransaction: boolean;
  /** True for a top-level INSERT, UPDATE, DELETE or REPLACE: these set `changes()`. DDL does not. */
  readonly countsChanges: boolean;
  readonly parameterCount: number;
  /** Returns the name of parameter `index` (1-based) with its prefix character, or null for a plain `?`. */
  parameterName(index: number): string | null;
  bindNull(index: number): void;
  bindInteger(index: number, value: number | bigint): void;
  bindReal(index: number, value: number): void;
  /** Copies the UTF-8 bytes. `decode` works on the copy, so a value with escapes needs no further memory. */
  bindText(index: number, utf8: Uint8Array, decode?: Decode): void;
  bindBlob(index: number, bytes: Uint8Array, decode?: Decode): void;
  /** Runs the statement to its next row. After "done" or an error, call `reset` before the next run. */
  step(): "row" | "done" | SqlError;
  reset(): void;
  clearBindings(): void;
  /**
   * Number of times that SQLite has prepared the statement again. While it is the same, so are the columns' number,
   * names and types.
   */
  readonly preparations: number;
  /** Whether the statement has begun at least two runs. */
  readonly isRepeated: boolean;
  /** Returns how many times full scans of tables have gone on to a next row since the last call. */
  takeScanSteps(): number;
  columnCount(): number;
  /** Returns a copy of the UTF-8 bytes; empty if there is no memory. */
  columnName(column: number): Uint8Array;
  /** Returns the type as declared in the schema, or null for expressions. */
  columnDeclaredType(column: number): string | null;
  /** Returns the name of the column's table, or null for expressions. */
  columnTableName(column: number): string | null;
  columnType(column: number): number;
  /** Returns an INTEGER as a double, which is exact for safe integers only. Use `columnBigInt` for others. */
  columnNumber(column: number): number;
  columnBigInt(column: number): bigint;
  /** Returns TEXT or BLOB bytes as a view of WASM memory, valid only until the next call into SQLite. */
  columnBytes(column: number): Uint8Array;
  /** Returns the statement to the connection, which caches or finalizes it. Do not use it afterwards. */
  release(): void;
}

export interface PreparedText {
  /** Null if the rest of the text holds no statement, only blanks, comments or `;`. */
  readonly statement: SqlStatement | null;
  /** Byte offset after the prepared statement (SQLite's `pzTail`). */
  readonly tail: number;
}

/** Values of `last_insert_rowid()` and `changes()`, which responses contain. */
export interface ChangeCounters {
  readonly lastInsertRowid: bigint;
  readonly changes: number;
}

/** The counters of a new connection. */
export const noCounters: ChangeCounters = { lastInsertRowid: 0n, changes: 0 };

/** Values of settings, by the names of their PRAGMAs. */
export type ConnectionSettings = Readonly<Record<string, string>>;

/** The settings of a connection that clients can change. */
export interface ChangeableSettings {
  /** The named database that the connection shows, or 0. */
  identity: DatabaseIdentity;
  /** Returns the settings that SQL has changed and `resetState` would restore. */
  changed(): ConnectionSettings;
  /** Changes settings as SQL can, until `resetState`. Only outside of transactions. Ignores names that are no settings. */
  change(settings: ConnectionSettings): void;
  /** Undoes changes of settings since `changed` has returned `before`. */
  restore(before: ConnectionSettings): void;
  /** Turns foreign keys off, also inside a transaction, where SQLite ignores the PRAGMA. Does nothing if they are off. */
  suspendForeignKeys(): void;
  /** Undoes `suspendForeignKeys`. */
  resumeForeignKeys(): void;
  /** Sets the value to which `resetState` restores `PRAGMA secure_delete`. Also allowed in a transaction. */
  setSecureDelete(isOn: boolean): void;
}

/**
 * A connection, synchronous and used by one thread. An exception of the store leaves the method that led to it
 * unchanged. Any other exception is final: the instance writes nothing more, and every later call throws the same. After
 * a `SqliteCrash` the thread may go on with another instance.
 */
export interface SqlConnection {
  /**
   * Prepares the first statement of `sql` (UTF-8) at byte offset `from`. Caches statements by their text. Fails with a
   * reason for SQL that is not allowed here (ATTACH, files, PRAGMAs of the engine, …). To prepare the next statement,
   * pass the same unchanged bytes and `tail`. A PRAGMA may take effect here already.
   */
  prepare(sql: Uint8Array, from: number): Outcome<PreparedText, SqlError>;
  /**
   * Runs SQL of quolite itself to its end and ignores its rows. The authorizer does not apply. Short texts stay
   * prepared.
   */
  run(sql: string): Outcome<null, SqlError>;
  /** Reads with SQL of quolite itself. Calls `onRow` for each row, whose values are valid only then. */
  read(sql: string, onRow: (row: SqlStatement) => void): Outcome<null, SqlError>;
  /**
   * Runs one of a fixed set of quolite's own statements to its first row, and returns what `read` makes of that. Null: there is
   * no row. The observer gets no report. Another connection may be in the middle of a statement, but not this one.
   */
  runNested<T>(
    sql: string,
    bind: (statement: SqlStatement) => void,
    read: (row: SqlStatement) => T,
  ): Outcome<T | null, SqlError>;
  /** Returns the first column of all rows, as text. The list is empty if the query fails. */
  firstColumn(sql: string): readonly string[];
  /**
   * Does the same as `run` for SQL that writes to the schema table. The connection itself sees such a change only after
   * `PRAGMA writable_schema=RESET`, and other connections only if SQL also changes `schema_version`.
   */
  runOnSchema(sql: string): Outcome<null, SqlError>;
  /** Names of the attached databases, by their aliases. It is another map after each ATTACH and DETACH. */
  readonly attached: ReadonlyMap<string, string>;
  /** True inside BEGIN … COMMIT or a SAVEPOINT (`!sqlite3_get_autocommit`). */
  readonly inTransaction: boolean;
  /**
   * Memory shared with other instances, for code that copies values from this connection; null if memory is not
   * limited.
   */
  readonly memory: SharedMemory | null;
  /** The named database whose share of `memory` it uses now. Null: the first database. */
  readonly tenant: Tenant | null;
  counters(): ChangeCounters;
  /** Makes `counters()` and SQL's functions return these values until a statement changes them. */
  restoreCounters(counters: ChangeCounters): void;
  /** Result of SQL's `total_changes()`. It can be set to where a client's stream has left off. */
  totalChanges: number;
  readonly settings: ChangeableSettings;
  /**
   * Returns whether virtual tables of an extension's module keep their content in tables with this ending after `_`. False for unknown
   * modules and SQLite's own. Null stands for any module.
   */
  isShadowName(module: string | null, ending: string): boolean;
  /** True while a COMMIT would fail because of a deferred foreign key (`SQLITE_DBSTATUS_DEFERRED_FKS`). */
  readonly hasDeferredViolations: boolean;
  memoryUse(): MemoryUse;
  /**
   * Enforces foreign keys or not, also after `resetState`; null: as the connection was opened. Only outside of
   * transactions. A change makes SQLite prepare all statements again.
   */
  setForeignKeys(isOn: boolean | null): void;
  /**
   * Stops running and later statements with SQLITE_INTERRUPT once `due()` returns true; null removes the check.
   * SQLite's progress handler calls `due` every few thousand steps of the VM. A statement that runs on for
   * `SqlitePorts.graceMs` is aborted. `isWatchdog` is true for the calls that decide about an abort.
   */
  setInterrupt(due: ((isWatchdog: boolean) => boolean) | null): void;
  /**
   * True after an abort in an instance that `survivesAborts`. The connection's transaction is lost, and all its statements
   * fail with SQLITE_INTERRUPT.
   */
  readonly isAborted: boolean;
  /**
   * Rolls back an open transaction, detaches databases, and restores every setting that SQL can change, but not the counters.
   * Costs little if nothing was changed. Returns true if a transaction was open.
   */
  resetState(): boolean;
  /** Makes SQLite read the schema again, even if its version is the same. */
  forgetSchema(): void;
  /**
   * Forgets all pages, because the store has changed. Only for writers, outside of transactions. The schema stays in
   * use while its version is the same. Returns false if a running statement still needs the old pages.
   */
  refresh(): boolean;
  /** Begins or ends reports to the observer. Only while the open transaction, if there is one, has changed nothing. */
  reportChanges(isOn: boolean): void;
  close(): void;
}

/** A row that a statement is about to insert, update or delete. */
export interface RowChange {
  readonly operation: "insert" | "update" | "delete";
  /** Alias of the attached database. Null: the main one. */
  readonly alias: string | null;
  readonly tableName: string;
  /** Both are 0 in tables without row IDs. An insert has only the new one, a delete only the old one. */
  readonly oldRowId: number | bigint;
  readonly newRowId: number | bigint;
  /** Reads a value. Returns null if there is none: the column is VIRTUAL, or memory is exhausted. */
  oldValue(column: number): ChangedValue | null;
  newValue(column: number): ChangedValue | null;
}

/** A value of a changed row, valid until the next one is read. */
export interface ChangedValue {
  /** See `StorageClass`. */
  readonly type: number;
  /** An INTEGER as a double, which is exact for safe integers only. */
  readonly number: number;
  readonly bigInt: bigint;
  /** TEXT or BLOB: `length` bytes of `memory` from `start` on, which must be read first. */
  readonly start: number;
  readonly length: number;
  readonly memory: Uint8Array;
}

/** A statement of the writer that is not read-only. */
export interface WritingStatement extends Pick<SqlStatement, "countsChanges"> {
  readonly kind: StatementKind;
  /** The statement's own text. */
  readonly sql: string;
}

/**
 * Receives what the writer's statements change. SQLite reports a change before it may undo it again: by a rollback, or
 * because the statement fails.
 */
export interface WriteObserver {
  /** Called before a statement. May read the database through the connection. */
  beforeStatement(connection: SqlConnection, statement: WritingStatement): void;
  /** Called in the middle of a statement. Must not use the connection. */
  rowChanges(change: RowChange): void;
  /** Called after a statement, even if it has failed. May read the database through the connection. */
  afterStatement(connection: SqlConnection, statement: WritingStatement): void;
  /** Begins a savepoint. A later one may have the same number. The outermost may have the number -1. */
  savepoint(number: number): void;
  /** Undoes everything since the savepoint. If `savepoint` was not called for it: since the last `commit`. */
  rollbackTo(number: number): void;
  commit(): void;
  /** Undoes everything since the last `commit`. */
  rollback(): void;
  /** Handles an error because of which the transaction's changes are incomplete. */
  fail(reason: string): void;
}

export interface ConnectionOptions {
  /** Enforces foreign keys (`-fk`). */
  readonly foreignKeys: boolean;
  /** Length limit of a statement's text. Default: SQLite's own limit. */
  readonly sqlBytesMax?: number;
  /**
   * Size limit of the page cache, and of a sort's memory before it uses a temporary file. Default: 64 MiB for the
   * writer, 16 MiB for a reader. With a limit, a reader pins a snapshot while it opens, because SQLite reads pages to set
   * the limit.
   */
  readonly cacheBytes?: number;
  /**
   * Set on a thread that must not be blocked. Refuses statements that SQLite might run for long without an interrupt
   * check (`short-statements.ts`), and checks more often. Allows a reader short reads only, and the writer short writes
   * only.
   */
  readonly isShort?: boolean;
  /** Called after each page that SQLite reads from a store that is not nested. It may end the statement by an exception. */
  readonly onPageRead?: () => void;
  /**
   * Set to check a database from elsewhere by `PRAGMA quick_check`. The connection has no virtual tables. Any collation
   * exists, but can't sort. These unknown functions return NULL.
   */
  readonly check?: { readonly unknownFunctions: readonly string[] };
  /** Receives the changes of a writer. */
  readonly observer?: WriteObserver;
  /** Set for a named database. Returns the pages of the one that an ATTACH names, or the reason for a refusal. */
  readonly attach?: (name: string) => TransactionStore | string;
  /** Set for a named database. Returns the one whose share of the memory and of the temporary space it uses. */
  readonly tenant?: () => Tenant;
  /** Set for a session's connection that serves one request after the other. It refuses temporary objects. */
  readonly isShared?: boolean;
  /** False saves the 48 kB of SQLite's lookaside allocator, where hundreds of connections may be open. Default: true. */
  readonly hasLookaside?: boolean;
  /** Returns the reason why a VACUUM may not run, or null. */
  readonly vacuumRefusal?: (connection: SqlConnection) => string | null;
}

/**
 * Thrown after a trap of WASM or an overflow of its stack, also one that an extension has caused, and after a failure of a
 * nested store. The instance and its open transactions are lost, but nothing else.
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

/** Thrown if a connection can't be opened because other instances use all memory. */
export class NoMemoryError extends Error {
  override readonly name = "NoMemoryError";
}

/** An instance of SQLite's WASM build. It serves one thread and any number of connections. */
export interface Sqlite {
  readonly version: string;
  readonly compileOptions: readonly string[];
  /**
   * True if the instance has grown so much that a new one should replace it. WASM memory never shrinks, so only `retire` and
   * `abandon` release what it has reserved from `SqlitePorts.memory`.
   */
  readonly isLarge: boolean;
  /**
   * Opens the writer: exclusive, with a temporary journal, without syncs. Changed pages go to the store. Throws an
   * error with SQLite's message if the database can't be opened.
   */
  openWriter(store: WritablePageStore, options: ConnectionOptions): SqlConnection;
  /** Opens a reader (`query_only`). Each transaction pins one snapshot of the store. Throws NoMemoryError. */
  openReader(store: SnapshotStore, options: ConnectionOptions): SqlConnection;
  /**
   * Opens a connection for an open transaction on a snapshot. At its COMMIT the store has all changed pages. It may
   * create temporary objects. Throws NoMemoryError.
   */
  openSession(store: TransactionStore, options: ConnectionOptions): SqlConnection;
  /** Releases the reserved memory once the last connection is closed, and then calls `released`. Do not open connections afterwards. */
  retire(released?: () => void): void;
  /** Releases all resources of an instance that an exception left in an undefined state. Do not use it afterwards. */
  abandon(): void;
}

/** The last check before an instance grows for a large value or schema. */
export interface GrowthCheck {
  /** Returns false if the process has no room for `bytes` more. `isKept`: they outlast the statement. */
  admit(bytes: number, isKept: boolean): boolean;
  /** Reports that the memory of a large instance was freed. */
  freed(): void;
}

/** Memory limit that several instances share. */
export interface SharedMemory {
  /** Default: no check. */
  readonly growth?: GrowthCheck | undefined;
  /** Bytes that each instance may use without a reservation. */
  readonly unsharedBytes: number;
  /** Size up to which an instance is kept. An instance with a reservation is never kept. */
  readonly keptBytes: number;
  /**
   * Reserves bytes for a database (null: the first one) before an instance or a buffer grows. Returns false if its share is
   * exhausted; SQLite then fails with "out of memory".
   */
  reserve(bytes: number, database: string | null): boolean;
  release(bytes: number, database: string | null): void;
}

/** The memory that SQLite has allocated. */
export interface MemoryUse {
  /** Total of all connections of the instance, without the stack. */
  readonly instanceBytes: number;
  /** Returns the memory of the connection's page caches. */
  cacheBytes(): number;
  /** Measures the connection's parsed schemas and prepared statements, by walking them. */
  schemaBytes(): number;
}

/** A named database as a user of temporary space. */
export interface Tenant {
  readonly name: string;
  /** Size limit for the temporary tables of all its connections to one instance. */
  readonly tableBytesMax?: number | undefined;
}

/** A temporary file on disk. Closing deletes it. */
export interface ScratchDisk {
  /** Returns the number of bytes read. */
  readAt(into: Uint8Array, position: number): number;
  /** Returns false if the disk is full. */
  writeAt(from: Uint8Array, position: number): boolean;
  truncate(sizeBytes: number): void;
  close(): void;
}

/**
 * An argument of a function. A text or a number has as `bytes` the UTF-8 text that SQL makes of it. NULL has none.
 */
export interface SqlArgument {
  /** See `StorageClass`. */
  readonly type: number;
  /** The value as a REAL; 0 if it is no number. */
  readonly number: number;
  /** A view of WASM memory, valid until another argument is read or the function returns. */
  readonly bytes: Uint8Array;
}

/** A function's result. A bigint or boolean becomes an INTEGER, a number a REAL. */
export type SqlResult = bigint | boolean | number | string | Uint8Array | null;

/** Services for a running function. */
export interface FunctionContext {
  nowMs(): number;
  /** Returns 1 to 16 bytes, which come from the same source as SQL's `random()`. */
  randomBytes(length: number): Uint8Array;
  /** Ends the function by an exception if the statement has to stop. Call it in loops that may take long. */
  checkInterrupt(): void;
}

/** A function for SQL that SQLite doesn't have itself. */
export interface SqlFunction {
  readonly name: string;
  /** Number of arguments; null: any. */
  readonly parameters: number | null;
  /** True if the result depends on nothing but the arguments, so that an index may contain it. */
  readonly isDeterministic: boolean;
  /** Fails the statement by throwing an error, whose message the client gets. */
  call(values: readonly SqlArgument[], context: FunctionContext): SqlResult;
  /** Returns a function of WASM that SQLite calls instead: with a context, the arguments' number and their place. */
  readonly inWasm?: (imports: WasmImports) => CFunction;
}

/** A function whose parameters are pointers and ints. */
export type CFunction = (...values: readonly number[]) => unknown;

/** Imports for a function in WASM. */
export interface WasmImports {
  /** SQLite's functions in C, and its memory. */
  readonly sqlite: Readonly<Record<string, CFunction | WebAssembly.Memory>>;
  /** Runs `SqlFunction.call`, for arguments that the function leaves to it. Takes what SQLite gives the function. */
  readonly call: CFunction;
  /**
   * Returns a function that converts an argument, and keeps the result as long as SQL gives the same one
   * (`sqlite3_get_auxdata`). It takes a context, the argument's number and its value. It returns a place with the
   * length, in 4 bytes, before the bytes. It returns 0 if `convert` returns null or memory is exhausted.
   */
  converting(convert: (value: SqlArgument) => Uint8Array | null): CFunction;
}

/** An aggregate of numbers, also for windows. It skips all other values. */
export interface SqlAggregate {
  readonly name: string;
  /** Adds a number to the group's state: three numbers, at first 0. */
  add(state: Float64Array, value: number): void;
  /** Undoes `add` for a row that has left the window. */
  remove(state: Float64Array, value: number): void;
  /** Returns null for NULL. */
  result(state: Float64Array): number | null;
}

/** `value` returns a window's result so far. `final` returns the group's result, and comes last, even after an error. */
export type GroupStep = "step" | "inverse" | "value" | "final";

/** A group of rows. `values` are those of a new row (`step`), or of one that has left the window (`inverse`). */
export type SqlGroup = (step: GroupStep, values: readonly SqlArgument[], context: FunctionContext) => SqlResult;

/** An aggregate of any values. */
export interface SqlGroupFunction extends Omit<SqlFunction, "call" | "inWasm"> {
  /** Whether it also works in windows. */
  readonly isWindow: boolean;
  begin(): SqlGroup;
}

export type AddedFunction = SqlFunction | SqlAggregate | SqlGroupFunction;
