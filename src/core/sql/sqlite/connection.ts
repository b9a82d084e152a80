import {
  assert,
  done,
  failed,
  type Hasher,
  joinBytes,
  type Outcome,
  present,
  type TableRules,
} from "../../base/mod.ts";
import {
  IndexedLiterals,
  indexBytesMax,
  parameterize,
  RebuildGuard,
  statementKind,
  wholeSchema,
} from "../words/mod.ts";
import {
  type ChangeCounters,
  type ConnectionOptions,
  type MemoryUse,
  NoMemoryError,
  type PreparedText,
  type SharedMemory,
  type SqlError,
  SqliteCrash,
  type SqlStatement,
  type StatementTape,
  type Tenant,
  type TransactionStore,
} from "./api.ts";
import { Attachments } from "./attachments.ts";
import { Authorizer, type Role } from "./authorizer.ts";
import { LimitId, outOfMemory, preparePersistent, ResultCode, tempIndex, writeTransaction } from "./codes.ts";
import { Settings } from "./connection-settings.ts";
import type { Heap } from "./heap.ts";
import { InnerTableGuard, refreshSearchIndexes } from "./inner-tables.ts";
import type { InstanceState, NativeConnection } from "./instance-state.ts";
import type { ObservedWrites } from "./observed-writes.ts";
import type { PageFile } from "./page-file.ts";
import { Analyses, isAnalyze, ParsedSchema } from "./parsed-schema.ts";
import type { ReplayableFunctions } from "./replayable-functions.ts";
import { ReservedRowIds } from "./reserved-row-ids.ts";
import { SchemaFilter } from "./schema-filter.ts";
import { innerTablePrefixes, isShortRead, isShortWrite, notShort } from "./short-statements.ts";
import { define } from "./sql-functions.ts";
import { SqlWindow } from "./sql-window.ts";
import { Statement } from "./statement.ts";
import { cachedTextBytesMax, StatementCache } from "./statement-cache.ts";
import { hasDeferredViolations, memoryUse, SchemaMemory } from "./status-counters.ts";
import { TableGuard } from "./table-guard.ts";
import { textRows } from "./text-rows.ts";
import type { Watchdog } from "./watchdog.ts";

/** VM steps between two interrupt checks. That is a check every 20 to 50 µs. */
const stepsPerCheck = 2_000;
/** The same on connections for short statements. */
const stepsPerCheckOfShort = 100;
/** Maximum number of internal statements that stay prepared. */
const ownStatementsMax = 64;
const nestedStatementsMax = 256;
/** A page cache up to this size is not worth the PRAGMA that empties it. */
const idleCacheBytes = 64 * 1024;
/** A SQL length limit that just fits quolite's own PRAGMAs and SQLite's definition of its schema table. */
const pragmaBytesMax = 100;

const indexTexts = `SELECT octet_length(sql), iif(octet_length(sql) > ${indexBytesMax}, '', sql) FROM main.sqlite_schema WHERE type = 'index'`;

/**
 * Offsets of `nChange` and `nTotalChange` in the private structure `sqlite3`. SQLite has no setters for them, and a copy of ours could not
 * follow them through a statement's triggers. The tests fail if a new SQLite moves them.
 */
const changesOffset = 104;
const totalChangesOffset = 112;

const decoder = new TextDecoder();
const noText = new Uint8Array(0);
const noMemory: SqlError = { code: ResultCode.noMemory, message: outOfMemory };
const interrupted: SqlError = { code: ResultCode.interrupt, message: "interrupted" };

type Prepared = PreparedText & { readonly statement: Statement | null };

/** A `sqlite3` object, opened and configured by `loadSqlite`. */
export class Connection implements NativeConnection {
  static #openedCount = 0;
  /** Unlike `number`, this is never reused. */
  readonly #serial = Connection.#openedCount++;
  readonly heap: Heap;
  readonly memory: SharedMemory | null;
  readonly settings: Settings;
  readonly watchdog: Watchdog;
  readonly shared: InstanceState;
  readonly database: number;
  readonly number: number;
  readonly hasher: Hasher;
  readonly rowIds: ReservedRowIds;
  readonly schemaFilter: SchemaFilter = new SchemaFilter(this);
  tape: StatementTape | null = null;
  closed = false;
  isAborted = false;
  /** Null if this connection has no observer. */
  observed: ObservedWrites | null = null;
  readonly #options: ConnectionOptions;
  readonly #role: Role;
  /** The `replayableFunctions` that it has. They are added on first use, because SQLite's own are faster. */
  readonly #replayable = new Set<string>();
  readonly #window: SqlWindow;
  readonly schema: ParsedSchema;
  readonly #guard: InnerTableGuard;
  readonly #tableGuard: TableGuard = new TableGuard(this);
  readonly authorizer: Authorizer;
  readonly #cache = new StatementCache<Statement>();
  readonly #own = new Map<string, Statement>();
  readonly #nested = new Map<string, Statement>();
  /** Pointers to all statements that are not yet finalized. A Set would leave 30 bytes of old-generation garbage per statement. */
  readonly #statements: number[] = [];
  readonly #attachments: Attachments;
  /** True during `describing`. */
  #isDescribing = false;
  /** The result of `#indexedLiterals`, with the generation of the schema for which it holds. */
  #indexed: { readonly generation: number; readonly literals: IndexedLiterals } | null = null;
  readonly analyses: Analyses = new Analyses(this);
  readonly #schemaMemory = new SchemaMemory();
  #interruptCheck: ((isWatchdog: boolean) => boolean) | null = null;

  constructor(
    shared: InstanceState,
    database: number,
    number: number,
    role: Role,
    file: PageFile,
    options: ConnectionOptions,
  ) {
    this.heap = shared.heap;
    this.memory = shared.memory;
    this.shared = shared;
    this.database = database;
    this.number = number;
    this.#options = options;
    this.settings = new Settings(this, options.foreignKeys);
    this.#attachments = new Attachments(this, options.attach);
    this.#window = new SqlWindow(shared.heap);
    this.schema = new ParsedSchema(this, file);
    this.#guard = new InnerTableGuard(this, this.schema);
    this.authorizer = new Authorizer(this, role, options, this.#guard, this.#tableGuard);
    this.#role = role;
    this.hasher = shared.hasher;
    this.rowIds = new ReservedRowIds(this, this.schema);
    if (role === "writer") this.rowIds.source = "shared";
    this.watchdog = shared.createWatchdog();
  }

  reportChanges(isOn: boolean): void {
    this.observed?.report(isOn);
  }

  get hasCompiledExtensions(): boolean {
    return this.shared.extensions !== null;
  }

  setTableRules(rules: TableRules | undefined): void {
    this.#tableGuard.setRules(rules);
  }

  get hasTableRules(): boolean {
    return this.#tableGuard.rights !== null;
  }

  prepare(sql: Uint8Array, from: number, tape: StatementTape | null = null): Outcome<PreparedText, SqlError> {
    if (this.isAborted) return failed(interrupted);
    if (!this.schema.verify()) {
      tape?.spoil();
      return failed(this.isAborted ? interrupted : noMemory);
    }
    this.authorizer.createsTemporary = false;
    if (tape !== null && !(this.#define("random") && (this.#options.isShort === true || this.#define("randomblob"))))
      tape.spoil();
    let prepared = this.#prepareWithRebuildGuard(sql, from);
    if (prepared.ok && this.#role !== "reader")
      prepared = this.#withRowIds(prepared.value, sql.subarray(from, prepared.value.tail), tape);
    if (this.hasTableRules) prepared = this.#withTableGuard(prepared);
    if (tape === null) return prepared;
    if (this.authorizer.createsTemporary) tape.spoil();
    tape.prepared(
      sql.subarray(from, prepared.ok ? prepared.value.tail : sql.length),
      prepared.ok ? null : prepared.error,
    );
    if (prepared.ok && prepared.value.statement !== null) prepared.value.statement.tape = this.tape = tape;
    return prepared;
  }

  #withTableGuard(prepared: Outcome<Prepared, SqlError>): Outcome<Prepared, SqlError> {
    const statement = prepared.ok ? prepared.value.statement : null;
    if (statement === null) return prepared;
    statement.guard = this.#tableGuard;
    // A statement that is only described has no first step.
    const refusal = this.#isDescribing ? this.#tableGuard.admit(statement) : null;
    if (refusal === null) return prepared;
    statement.release();
    return failed(refusal);
  }

  /** Tells `rowIds` about a statement that is about to run, and returns that statement or its replacement. */
  #withRowIds(plain: Prepared, sql: Uint8Array, tape: StatementTape | null): Outcome<Prepared, SqlError> {
    if (plain.statement !== null) this.rowIds.note(plain.statement, sql, tape);
    if (plain.statement?.countsChanges !== true) return done(plain);
    const prepared = this.rowIds.watch(tape) ? this.#withReservedIds(plain, sql, tape) : done(plain);
    if (prepared.ok) this.rowIds.follow(tape);
    return prepared;
  }

  /** Replaces an INSERT by one that takes its row IDs from a sequence, where that is needed and possible. */
  #withReservedIds(plain: Prepared, sql: Uint8Array, tape: StatementTape | null): Outcome<Prepared, SqlError> {
    const rewritten = plain.statement && this.rowIds.rewrite(plain.statement, sql, tape);
    if (rewritten === null) return done(plain);
    const { insert } = this.rowIds;
    this.authorizer.reservedTable = insert?.table ?? null;
    const prepared = this.#define("rowId") ? this.#prepareWithRebuildGuard(rewritten, 0) : failed(noMemory);
    this.authorizer.reservedTable = null;
    // A statement that has only become too long for a short connection gets its IDs in another thread.
    const isReplaced = prepared.ok || this.#options.isShort === true;
    if (isReplaced) plain.statement?.release();
    this.rowIds.insert = prepared.ok ? insert : null;
    if (!isReplaced) return done(plain);
    return prepared.ok ? done({ statement: prepared.value.statement, tail: plain.tail }) : prepared;
  }

  /** Returns false if there is no memory for the function. */
  #define(name: keyof ReplayableFunctions): boolean {
    if (this.#replayable.has(name)) return true;
    const definition = this.shared.replayables()[name];
    const isDefined =
      this.shared.isOverridden(name, definition.parameters) ||
      define(this.heap, this.database, definition, this.number) === ResultCode.ok;
    if (isDefined) this.#replayable.add(name);
    return isDefined;
  }

  #prepareWithRebuildGuard(sql: Uint8Array, from: number): Outcome<Prepared, SqlError> {
    const plain = this.#prepareGuarded(sql, from);
    return plain.ok && plain.value.statement?.info.rebuildsTable === true
      ? this.#guardRebuild(plain.value, sql.subarray(from, plain.value.tail))
      : plain;
  }

  #guardRebuild(plain: Prepared, sql: Uint8Array): Outcome<Prepared, SqlError> {
    const guard = new RebuildGuard(sql);
    if (!guard.isNeeded) return done(plain);
    plain.statement?.release();
    if (!this.#define("fail")) return failed(noMemory);
    while (!this.shouldInterrupt()) {
      const guarded = this.#prepareGuarded(joinBytes(guard.pieces()), 0);
      if (guarded.ok) return done({ statement: guarded.value.statement, tail: plain.tail });
      const { code, message, offset = -1 } = guarded.error;
      if (!guard.postpone(message, offset)) return failed({ code, message });
    }
    return failed(interrupted);
  }

  #prepareGuarded(sql: Uint8Array, from: number): Outcome<Prepared, SqlError> {
    const cacheable = sql.length - from <= cachedTextBytesMax && !this.#isDescribing;
    if (cacheable) {
      const idle = this.#cache.take(sql, from);
      if (idle !== null) {
        if (idle.info.schemaGeneration === this.schema.generation)
          return done({ statement: idle, tail: from + idle.info.length });
        this.#finalize(idle);
      }
      const statement = from === 0 && this.#role === "reader" ? this.#prepareParameterized(sql) : null;
      if (statement !== null) return done({ statement, tail: sql.length });
    }
    const first = this.#prepare(sql, from, cacheable);
    const statement = first.ok ? first.value.statement : null;
    if (statement === null || statement.readonly || !this.#guard.suspects(statement.info.guardedChanges)) return first;
    // The writes may come from a virtual table's module, which prepares its own statements on first use. So prepare again.
    this.#finalize(statement);
    const second = this.#prepare(sql, from, cacheable);
    if (!second.ok || second.value.statement?.readonly !== false) return second;
    const refusal = this.#guard.refusal(second.value.statement.info.guardedChanges);
    if (refusal === null) return second;
    this.#finalize(second.value.statement);
    return failed(refusal);
  }

  /** Returns the statement that a `SELECT` shares with those that differ only in literals, or null to use the client's own text, also for errors. */
  #prepareParameterized(sql: Uint8Array): Statement | null {
    const parameterized = parameterize(sql);
    const indexed = parameterized && this.#indexedLiterals();
    if (parameterized === null || indexed === null || parameterized.literals.some(indexed.has)) return null;
    const prepared = this.#prepareGuarded(parameterized.text, 0);
    const statement = prepared.ok ? prepared.value.statement : null;
    if (statement === null) return null;
    if (statement.text.length === 0 || statement.isPreparedEachRun) {
      statement.release();
      return null;
    }
    statement.bindLiterals(parameterized.literals);
    return statement;
  }

  /** Returns null if they are unknown. */
  #indexedLiterals(): IndexedLiterals | null {
    if (this.attached.size > 0) return null;
    if (this.#indexed?.generation === this.schema.definitionGeneration) return this.#indexed.literals;
    if (!this.schema.load().ok) return null;
    const literals = new IndexedLiterals();
    // If the search could be interrupted, every read would begin it again.
    const { ok } = this.uninterrupted(() =>
      this.read(indexTexts, (row) => literals.add(row.columnNumber(0), row.columnBytes(1))),
    );
    this.#indexed = ok ? { generation: this.schema.definitionGeneration, literals } : null;
    return ok ? literals : null;
  }

  describing<T>(work: () => T): T {
    this.#isDescribing = true;
    try {
      return work();
    } finally {
      this.#isDescribing = false;
    }
  }

  uninterrupted<T>(work: () => T): T {
    const interruptCheck = this.#interruptCheck;
    this.#interruptCheck = null;
    try {
      return work();
    } finally {
      this.#interruptCheck = interruptCheck;
    }
  }

  unreported(work: () => void): void {
    const wasOn = this.observed?.isOn === true;
    this.reportChanges(false);
    try {
      work();
    } finally {
      if (!this.heap.broken && !this.isAborted) this.reportChanges(wasOn);
    }
  }

  get mayIndexVectors(): boolean {
    return this.shared.mayIndexVectors();
  }

  run(sql: string): Outcome<null, SqlError> {
    return this.#trust(() => {
      const known = this.#own.get(sql);
      return known === undefined ? this.#runText(sql) : this.#runToEnd(known);
    });
  }

  runNested<T>(
    sql: string,
    bind: (statement: SqlStatement) => void,
    read: (row: SqlStatement) => T,
    writable: "own-tables" | "all-tables" = "own-tables",
  ): Outcome<T | null, SqlError> {
    const { running } = this.heap;
    // The outer statement's time limit must not abort this connection's work.
    this.heap.running = this;
    this.authorizer.trusted = true;
    this.authorizer.isNested = writable === "own-tables";
    if (this.observed !== null) this.observed.isPaused = true;
    try {
      let statement = this.#nested.get(sql);
      if (statement === undefined) {
        const prepared = this.#prepare(new TextEncoder().encode(sql), 0, true);
        if (!prepared.ok) return prepared;
        statement = present(prepared.value.statement, "the text has a statement");
        if (this.#nested.size === nestedStatementsMax) {
          for (const old of this.#nested.values()) this.#finalize(old);
          this.#nested.clear();
        }
        this.#nested.set(sql, statement);
      }
      bind(statement);
      const step = statement.step();
      const value = step === "row" ? read(statement) : null;
      statement.reset();
      return typeof step === "object" ? failed(step) : done(value);
    } finally {
      this.authorizer.trusted = this.authorizer.isNested = false;
      if (this.observed !== null) this.observed.isPaused = false;
      this.heap.running = running;
    }
  }

  runOnSchema(sql: string): Outcome<null, SqlError> {
    try {
      return this.run(`PRAGMA writable_schema=ON; ${sql}`);
    } finally {
      this.mustRun("PRAGMA writable_schema=OFF");
    }
  }

  /**
   * Runs PRAGMAs that would normally load the schema, without loading it. This lets a connection open whatever the
   * schema contains, so that only its statements can fail.
   */
  runWithoutSchema(sql: string): Outcome<null, SqlError> {
    const { exports } = this.heap;
    // With `writable_schema`, SQLite skips schema objects that it can't parse. This length limit makes it skip nearly all of them.
    const sqlBytesMax = exports.sqlite3_limit(this.database, LimitId.sqlLength, pragmaBytesMax);
    const result = this.run(`PRAGMA writable_schema=ON; ${sql}`);
    exports.sqlite3_limit(this.database, LimitId.sqlLength, sqlBytesMax);
    this.forgetSchema();
    return result;
  }

  read(sql: string | Uint8Array, onRow: (row: SqlStatement) => void): Outcome<null, SqlError> {
    return this.#trust(() => {
      this.schema.verify();
      const prepared = this.#prepare(typeof sql === "string" ? new TextEncoder().encode(sql) : sql, 0, false);
      if (!prepared.ok) return prepared;
      const { statement } = prepared.value;
      if (statement === null) return done(null);
      // Explaining a write resets `changes()`, which the client's next statement may read.
      const counters = statement.explain === 0 ? null : this.counters();
      const result = this.#runToEnd(statement, onRow);
      this.#finalize(statement);
      if (counters !== null) this.restoreCounters(counters);
      return result;
    });
  }

  firstColumn(sql: string): readonly string[] {
    return this.#readColumn(sql) ?? [];
  }

  #readColumn(sql: string): readonly string[] | null {
    const rows = textRows(this, sql);
    return rows.ok ? rows.value.map(([first = ""]) => first) : null;
  }

  hasTable(name: string): boolean {
    return this.schema.has(name);
  }

  hasColumn(table: string, column: string): boolean {
    return this.uninterrupted(() => this.schema.has(table, column));
  }

  get schemaKey(): string {
    return `${this.#serial} ${this.schema.definitionGeneration}`;
  }

  get attached(): ReadonlyMap<string, string> {
    return this.#attachments.names;
  }

  get inTransaction(): boolean {
    return !this.isAborted && this.heap.exports.sqlite3_get_autocommit(this.database) === 0;
  }

  get writesTemporary(): boolean {
    const { exports } = this.heap;
    return (
      exports.sqlite3_txn_state(this.database, exports.sqlite3_db_name(this.database, tempIndex)) === writeTransaction
    );
  }

  counters(): ChangeCounters {
    return {
      lastInsertRowid: this.heap.exports.sqlite3_last_insert_rowid(this.database),
      changes: this.heap.exports.sqlite3_changes(this.database),
      totalChanges: this.totalChanges,
    };
  }

  restoreCounters(counters: ChangeCounters): void {
    this.heap.exports.sqlite3_set_last_insert_rowid(this.database, counters.lastInsertRowid);
    this.heap.setInt64(this.database + changesOffset, counters.changes);
    this.heap.setInt64(this.database + totalChangesOffset, counters.totalChanges);
  }

  get totalChanges(): number {
    return Number(this.heap.exports.sqlite3_total_changes64(this.database));
  }

  isShadowName(module: string | null, ending: string): boolean {
    return this.shared.extensions?.isShadowName(module, ending) === true;
  }

  get hasDeferredViolations(): boolean {
    return hasDeferredViolations(this.shared, this.database);
  }

  memoryUse(): MemoryUse {
    return memoryUse(this.shared, this.database);
  }

  get tenant(): Tenant | null {
    return this.#options.tenant?.() ?? null;
  }

  setForeignKeys(isOn: boolean | null): void {
    this.settings.setForeignKeys(isOn ?? this.#options.foreignKeys);
  }

  setInterrupt(due: ((isWatchdog: boolean) => boolean) | null): void {
    if (due === null && this.#interruptCheck === null) return;
    this.watchdog.reset();
    if ((due === null) !== (this.#interruptCheck === null)) {
      const handler = due === null ? 0 : this.shared.progressFunction;
      const steps = this.#options.isShort === true ? stepsPerCheckOfShort : stepsPerCheck;
      this.heap.exports.sqlite3_progress_handler(this.database, steps, handler, this.number);
    }
    this.#interruptCheck = due;
  }

  resetState(): boolean {
    if (this.isAborted) return false;
    const open = this.inTransaction;
    if (open) this.mustRun("ROLLBACK");
    this.settings.reset();
    // Changing `temp_store` makes SQLite discard the `temp` database.
    if (this.authorizer.isTempChanged) this.mustRun("PRAGMA temp_store=MEMORY; PRAGMA temp_store=FILE");
    this.authorizer.isTempChanged = false;
    if (!this.#attachments.detachAll()) throw new SqliteCrash("a database can't be detached");
    return open;
  }

  forgetSchema(): void {
    this.schema.forget();
    this.authorizer.innerPrefixes = null;
    // A transaction may have changed statistics that its rollback restores.
    this.authorizer.mayHaveLoaded &&= this.inTransaction;
  }

  get mayHoldContent(): boolean {
    return this.authorizer.mayHaveLoaded;
  }

  shrink(bytesMax: number): number {
    const use = this.memoryUse();
    this.#window.free();
    if (use.cacheBytes() > idleCacheBytes) this.run("PRAGMA shrink_memory");
    const schemaMemory = this.#schemaMemory;
    const isMeasured = schemaMemory.update(use, this.schema.definitionGeneration, this.#cache.addedCount);
    const evicted = isMeasured && schemaMemory.bytes > bytesMax ? this.#cache.trim(0) : [];
    for (const statement of evicted) this.#finalize(statement);
    if (evicted.length > 0) schemaMemory.measure(use);
    return schemaMemory.bytes + use.cacheBytes();
  }

  refresh(): boolean {
    // SQLite releases its lock after the next read, and validates its page cache when it takes the lock again.
    this.mustRun("PRAGMA locking_mode=NORMAL; PRAGMA schema_version");
    this.mustRun("PRAGMA locking_mode=EXCLUSIVE");
    return !this.#isLocked;
  }

  close(): void {
    this.rowIds.release();
    if (this.closed) return;
    this.closed = true;
    if (this.heap.broken) return;
    const { exports } = this.heap;
    // `sqlite3_next_stmt` would also return statements that belong to virtual tables, which finalize them themselves.
    for (const statement of this.#statements.splice(0)) exports.sqlite3_finalize(statement);
    this.#window.free();
    this.shared.extensions?.closing(this.database);
    exports.sqlite3_close_v2(this.database);
    this.shared.onClosed(this.number);
    this.heap.rethrow();
  }

  // Methods for statements and for the instance's callbacks.

  /** Returns the error of the last call, which returned `code`. */
  failure(code: number): SqlError {
    if (this.isAborted) return interrupted;
    this.watchdog.rolledBack();
    const refusal = this.authorizer.refusal;
    this.authorizer.refusal = null;
    const isRefused = (code & 0xff) === ResultCode.auth || code === ResultCode.cantOpen;
    if (refusal !== null && isRefused) return { code, message: refusal };
    if ((code & 0xff) === ResultCode.noMemory) return noMemory;
    return { code, message: this.heap.string(this.heap.exports.sqlite3_errmsg(this.database)) };
  }

  /** Returns the pages of the database that a running ATTACH opens, or null if that is not allowed. */
  attach(name: string): TransactionStore | null {
    const store = this.#attachments.open(name);
    if (typeof store !== "string") return store;
    this.authorizer.refusal = store;
    return null;
  }

  /** Called before each step of a statement of kind "vacuum" or "attach", and of any write if observed. */
  beforeStep(statement: Statement): void {
    if (statement.kind === "vacuum") this.authorizer.vacuuming = true;
    this.observed?.beforeStep(statement);
  }

  /** Called after the same steps. */
  afterStep(statement: Statement, result: "row" | "done" | SqlError): void {
    if (this.isAborted) return;
    if (statement.kind === "vacuum") this.authorizer.vacuuming = false;
    else if (statement.kind === "attach" && !this.#attachments.update()) throw new SqliteCrash(outOfMemory);
    if (result !== "row") this.observed?.ended(statement, result !== "done");
  }

  /** Called after a step that has failed, or that may have ended a transaction or a savepoint. */
  mayHaveRolledBack(statement: Statement): void {
    if (this.isAborted || this.heap.broken) return;
    // If a write fails while R-Tree has a node open, SQLite keeps its lock, and so its snapshot, until another read has ended.
    if (!statement.readonly && !this.inTransaction && this.#isLocked) this.run("PRAGMA schema_version");
    this.schema.mayHaveRolledBack();
  }

  get #isLocked(): boolean {
    return this.heap.exports.sqlite3_txn_state(this.database, 0) !== 0;
  }

  /** Caches or finalizes a statement that is idle again. */
  releaseStatement(statement: Statement): void {
    statement.tape = this.tape = null;
    statement.reset();
    statement.guard?.released(statement);
    statement.guard = null;
    this.rowIds.ended();
    statement.clearBindings();
    for (const out of statement.text.length > 0 ? this.#cache.put(statement) : [statement]) this.#finalize(out);
  }

  /** SQLite's progress handler. Returns true to interrupt the statement. */
  shouldInterrupt(isWatchdog = false): boolean {
    if (this.#interruptCheck === null || (this.observed?.isPaused === true && this.#options.isShort !== true))
      return false;
    return this.#interruptCheck(isWatchdog);
  }

  mustAbort(): boolean {
    return this.watchdog.mustAbort(this.shouldInterrupt(true));
  }

  /** After an abort, this connection's C structures are inconsistent and not even safe to close. They leak until the instance ends. */
  abandon(): boolean {
    if (!this.shared.isolate(this, this.#options.survivesAborts)) return false;
    this.isAborted = true;
    this.closed = true;
    this.#statements.length = 0;
    this.shared.onClosed(this.number);
    return true;
  }

  #prepare(sql: Uint8Array, from: number, cacheable: boolean): Outcome<Prepared, SqlError> {
    const { heap, outPointer } = this.shared;
    if (this.isAborted) return failed(interrupted);
    if (this.#options.isShort === true && !this.authorizer.trusted) {
      const isShort =
        (this.#role !== "reader" && isShortWrite(sql, from)) || (this.#role !== "writer" && isShortRead(sql, from));
      if (!isShort) return failed({ code: ResultCode.auth, message: notShort });
      if (this.#role !== "reader") this.authorizer.innerPrefixes ??= this.#readColumn(innerTablePrefixes);
    }
    const kind = statementKind(sql, from);
    const refusal = kind === "vacuum" ? this.#options.vacuumRefusal?.(this) : null;
    if (typeof refusal === "string") return failed({ code: ResultCode.error, message: refusal });
    // A PRAGMA may take effect while it is prepared, so a cached one would do nothing.
    const kept = cacheable && (kind === "change" || kind === "with" || kind === "transaction" || kind === "other");
    const flags = this.#prepareFlags(kept);
    let previousError = "";
    for (let place = this.#window.place(sql, from); place !== 0; place = this.#window.grow(sql, from)) {
      this.authorizer.begin();
      const compile = (): number =>
        heap.enter(this, () =>
          heap.exports.sqlite3_prepare_v3(this.database, place, -1, flags, outPointer, outPointer + 4),
        );
      const code = compile();
      const guardedChanges = this.#guard.end();
      if (this.isAborted) return failed(interrupted);
      const pointer = heap.word(outPointer);
      const length = heap.word(outPointer + 4) - place;
      const whole = this.#window.end === sql.length;
      if (code !== ResultCode.ok) {
        const offset = heap.exports.sqlite3_error_offset(this.database);
        const error = offset < 0 ? this.failure(code) : { ...this.failure(code), offset: from + offset };
        // The error may only be due to the window cutting the statement short. If a larger window gives the same error, it is real.
        const thisError = `${length} ${error.message}`;
        if (whole || thisError === previousError) return failed(error);
        previousError = thisError;
        continue;
      }
      if (!whole && from + length >= this.#window.end) {
        heap.exports.sqlite3_finalize(pointer);
        continue;
      }
      if (pointer === 0) return done({ statement: null, tail: sql.length });
      if (kind === "pragma" && this.authorizer.answer !== null) {
        heap.exports.sqlite3_finalize(pointer);
        const query = new TextEncoder().encode(this.authorizer.answer);
        const answer = this.#trust(() => this.#prepare(query, 0, false));
        return answer.ok ? done({ statement: answer.value.statement, tail: from + length }) : answer;
      }
      if (this.authorizer.searchesRows) this.schemaFilter.noteJoins(decoder.decode(sql.subarray(from, from + length)));
      const listsTables = this.schemaFilter.isRead;
      const found = listsTables ? this.#filtered(pointer, compile) : { pointer, filteredSchema: null };
      if (found === null) return failed(this.isAborted ? interrupted : { code: ResultCode.auth, message: notShort });
      this.#window.advance(from, from + length);
      this.#statements.push(found.pointer);
      // The guard must see each change of the schema.
      const changesSchema = kind === "other" && heap.exports.sqlite3_stmt_readonly(found.pointer) === 0;
      // With `...found` in front, V8 would add each further property on its slow path.
      const statement = new Statement(this, {
        pointer: found.pointer,
        filteredSchema: found.filteredSchema,
        kind,
        text: kept && !changesSchema && !listsTables && !this.authorizer.checksIntegrity ? sql.slice(from) : noText,
        length,
        outsideTransaction:
          kind === "transaction" || kind === "vacuum" || kind === "attach" || this.authorizer.setsPragma,
        searchesRows: this.authorizer.searchesRows,
        callsChanges: this.authorizer.callsChanges,
        mayAnalyze: !this.authorizer.trusted && (kind === "pragma" || (changesSchema && isAnalyze(sql, from))),
        rebuildsTable: this.authorizer.rebuildsTable,
        guardedChanges,
        changesSchema,
        schemaGeneration: this.schema.generation,
      });
      if (this.authorizer.checksIntegrity) refreshSearchIndexes(this);
      return done({ statement, tail: from + length });
    }
    return failed(noMemory);
  }

  /** A persistent statement leaves SQLite's fast lookaside memory to others, which makes a short INSERT that runs once 20 % slower. */
  #prepareFlags(mayBeKept: boolean): number {
    return mayBeKept && (this.authorizer.trusted || !this.#cache.wouldRefuse) ? preparePersistent : 0;
  }

  /** Compiles a statement that reads a schema table again, if that has tables to hide. Returns null if this connection can't. */
  #filtered(pointer: number, compile: () => number): Pick<Statement["info"], "pointer" | "filteredSchema"> | null {
    const { heap, outPointer } = this.shared;
    const isWhole = heap.string(heap.exports.sqlite3_sql(pointer)).includes(wholeSchema);
    const index = isWhole ? null : this.schemaFilter.target();
    if (index === null) return { pointer, filteredSchema: null };
    const isShort = this.#options.isShort === true;
    const code = isShort ? ResultCode.auth : this.schemaFilter.during(index, compile);
    if (this.isAborted) return null;
    // SQL that only works with the real table, such as `sqlite_master.name FROM sqlite_schema`, keeps working.
    if (!isShort && code !== ResultCode.ok) return { pointer, filteredSchema: null };
    const filtered = { pointer: heap.word(outPointer), filteredSchema: index };
    heap.exports.sqlite3_finalize(pointer);
    return isShort ? null : filtered;
  }

  /** Runs `work` while the authorizer allows all SQL. Calls may nest, because an observer runs SQL during a statement. */
  #trust<T>(work: () => T): T {
    const before = this.authorizer.trusted;
    this.schemaFilter.reveal();
    this.authorizer.trusted = true;
    try {
      return work();
    } finally {
      this.authorizer.trusted = before;
    }
  }

  #runText(sql: string): Outcome<null, SqlError> {
    const bytes = new TextEncoder().encode(sql);
    for (let from = 0; ; ) {
      const prepared = this.#prepare(bytes, from, true);
      if (!prepared.ok) return prepared;
      const { statement, tail } = prepared.value;
      if (statement === null) return done(null);
      const result = this.#runToEnd(statement);
      const isWhole = tail === bytes.length && statement.text.length === bytes.length;
      if (result.ok && isWhole && this.#own.size < ownStatementsMax) this.#own.set(sql, statement);
      else this.#finalize(statement);
      if (!result.ok) return result;
      from = tail;
    }
  }

  #runToEnd(statement: Statement, onRow?: (row: SqlStatement) => void): Outcome<null, SqlError> {
    let step = statement.step();
    for (; step === "row"; step = statement.step()) onRow?.(statement);
    statement.reset();
    return step === "done" ? done(null) : failed(step);
  }

  /** Runs SQL that can only fail for lack of memory. */
  mustRun(sql: string): void {
    const result = this.run(sql);
    if (this.isAborted) return;
    // Other instances may use all of the shared memory.
    if (!result.ok && (result.error.code & 0xff) === ResultCode.noMemory) throw new NoMemoryError(sql);
    assert(result.ok, `${sql} works: ${result.ok ? "" : result.error.message}`);
  }

  #finalize(statement: Statement): void {
    const place = this.#statements.lastIndexOf(statement.pointer);
    if (place < 0) return;
    const last = this.#statements.pop();
    if (last !== undefined && last !== statement.pointer) this.#statements[place] = last;
    this.heap.exports.sqlite3_finalize(statement.pointer);
    this.heap.rethrow();
  }
}
