/**
 * Prepares a client's SQL, in three layers of which each calls only the next:
 *
 * 1. `prepare` may rewrite the text, to guard a table's rebuild or to use reserved row IDs. It then attaches the table rules and the tape.
 * 2. `#lookUp` finds a text's statement in the cache, for a reader's SELECT and a writer's INSERT also if only its literals differ.
 * 3. `#compileGuarded` compiles it, answers some PRAGMAs itself, hides quolite's tables, and refuses writes to shadow tables.
 */
import { done, failed, joinBytes } from "../../base/mod.ts";
import { ResultCode } from "../bindings/mod.ts";
import {
  IndexedLiterals,
  indexBytesMax,
  type ParameterizedSql,
  parameterizeInsert,
  parameterizeSelect,
  RebuildGuard,
  wholeSchema,
} from "../words/mod.ts";
import type { SqlError, StatementTape } from "./api.ts";
import type { Role } from "./authorizer.ts";
import {
  type Compilation,
  type Compiler,
  type CompilerOwner,
  interrupted,
  type Prepared,
  type Reuse,
} from "./compiler.ts";
import { type InnerTableGuard, refreshSearchIndexes } from "./inner-tables.ts";
import type { InternalSql } from "./internal-sql.ts";
import { isMigration } from "./quoted-names.ts";
import type { ReplayableFunctions } from "./replayable-functions.ts";
import type { ReservedRowIds } from "./reserved-row-ids.ts";
import { innerTablePrefixes, isShortRead, isShortWrite, notShort } from "./short-statements.ts";
import { define } from "./sql-functions.ts";
import type { Statement } from "./statement.ts";
import { cachedTextBytesMax, StatementCache } from "./statement-cache.ts";
import type { TableGuard } from "./table-guard.ts";
import { textRows } from "./text-rows.ts";
import { noMemory } from "./transient-errors.ts";

const indexTexts = `SELECT octet_length(sql), iif(octet_length(sql) > ${indexBytesMax}, '', sql) FROM main.sqlite_schema WHERE type = 'index'`;
const needsOrdinaryConnection: SqlError = { code: ResultCode.auth, message: notShort };

type Tape = StatementTape | null;

interface Owner extends CompilerOwner {
  readonly rowIds: ReservedRowIds;
  tape: Tape;
}

interface Parts {
  readonly role: Role;
  readonly isShort: boolean;
  readonly compiler: Compiler;
  readonly internal: InternalSql;
  readonly innerGuard: InnerTableGuard;
  readonly tableGuard: TableGuard;
}

const statementOf = (prepared: Prepared): Statement | null => (prepared.ok ? prepared.value.statement : null);

/** Makes a replacement end where the client's own statement does. */
const endingAt = (tail: number, replacement: Prepared): Prepared =>
  replacement.ok ? done({ statement: replacement.value.statement, tail }) : replacement;

export class ClientStatements {
  readonly #owner: Owner;
  readonly #parts: Parts;
  readonly #cache = new StatementCache<Statement>();
  /** The `replayableFunctions` that the connection has. They are added on first use, because SQLite's own are faster. */
  readonly #replayable = new Set<string>();
  /** The result of `#indexedLiterals`, with the generation of the schema for which it holds. */
  #indexed: { readonly generation: number; readonly literals: IndexedLiterals } | null = null;
  /** The rule for the statement that is being prepared, which also holds for its rewritten texts. */
  #hasStrictNames = false;

  constructor(owner: Owner, parts: Parts) {
    this.#owner = owner;
    this.#parts = parts;
  }

  prepare(sql: Uint8Array, from: number, tape: Tape): Prepared {
    const owner = this.#owner;
    const { role, isShort, tableGuard } = this.#parts;
    if (owner.isAborted) return failed(interrupted);
    if (!owner.schema.verify()) {
      tape?.spoil();
      return failed(owner.isAborted ? interrupted : noMemory);
    }
    if (tape !== null && !(this.#define("random") && (isShort || this.#define("randomblob")))) tape.spoil();
    this.#hasStrictNames = tape?.original?.hasStrictNames ?? (owner.hasStrictNames && !isMigration(sql));
    if (tape !== null) tape.record.hasStrictNames = this.#hasStrictNames;
    let prepared = this.#lookUpWithRebuildGuard(sql, from, tape);
    if (role !== "reader") prepared = this.#withRowIds(prepared, sql, from, tape);
    if (tableGuard.rights !== null) prepared = this.#withTableGuard(prepared);
    if (tape !== null) this.#record(prepared, sql, from, tape);
    return prepared;
  }

  describing<T>(work: () => T): T {
    this.#owner.authorizer.isDescribing = true;
    try {
      return work();
    } finally {
      this.#owner.authorizer.isDescribing = false;
    }
  }

  /** Caches or finalizes a statement that is idle again. */
  release(statement: Statement): void {
    statement.tape = this.#owner.tape = null;
    statement.reset();
    statement.guard?.released(statement);
    statement.guard = null;
    this.#owner.rowIds.ended();
    statement.clearBindings();
    const evicted = statement.text.length > 0 ? this.#cache.put(statement) : [statement];
    for (const one of evicted) this.#parts.compiler.finalize(one);
  }

  /** Counts the statements that were ever cached. */
  get cachedCount(): number {
    return this.#cache.addedCount;
  }

  /** Returns false if there was nothing to free. */
  emptyCache(): boolean {
    const evicted = this.#cache.trim(0);
    for (const statement of evicted) this.#parts.compiler.finalize(statement);
    return evicted.length > 0;
  }

  #record(prepared: Prepared, sql: Uint8Array, from: number, tape: StatementTape): void {
    if (prepared.ok) tape.prepared(sql.subarray(from, prepared.value.tail), null);
    else tape.prepared(sql.subarray(from), prepared.error);
    const statement = statementOf(prepared);
    if (statement !== null) statement.tape = this.#owner.tape = tape;
  }

  #withTableGuard(prepared: Prepared): Prepared {
    const statement = statementOf(prepared);
    if (statement === null) return prepared;
    statement.guard = this.#parts.tableGuard;
    // A statement that is only described has no first step.
    const refusal = this.#owner.authorizer.isDescribing ? statement.guard.admit(statement) : null;
    if (refusal === null) return prepared;
    statement.release();
    return failed(refusal);
  }

  /** Tells `rowIds` about a statement that is about to run, and returns that statement or its replacement. */
  #withRowIds(plain: Prepared, sql: Uint8Array, from: number, tape: Tape): Prepared {
    if (!plain.ok || plain.value.statement === null) return plain;
    const { rowIds } = this.#owner;
    const { statement, tail } = plain.value;
    const text = from === 0 && tail === sql.length ? sql : sql.subarray(from, tail);
    rowIds.note(statement, text, tape);
    if (!statement.countsChanges) return plain;
    const replacement = rowIds.watch(tape) ? this.#withReservedIds(statement, text, tape) : null;
    const prepared = replacement === null ? plain : endingAt(tail, replacement);
    if (prepared.ok) rowIds.follow(tape);
    return prepared;
  }

  /** Replaces an INSERT by one that takes its row IDs from a sequence. Returns null where that is not needed or not possible. */
  #withReservedIds(plain: Statement, sql: Uint8Array, tape: Tape): Prepared | null {
    const { rowIds, authorizer } = this.#owner;
    const rewritten = rowIds.rewrite(plain, sql, tape);
    if (rewritten === null) return null;
    const { insert } = rowIds;
    authorizer.reservedTable = insert?.table ?? null;
    const prepared = this.#define("rowId") ? this.#lookUpWithRebuildGuard(rewritten, 0, tape) : failed(noMemory);
    authorizer.reservedTable = null;
    // A statement that has only become too long for a short connection gets its IDs in another thread.
    const isReplaced = prepared.ok || this.#parts.isShort;
    if (isReplaced) plain.release();
    rowIds.insert = prepared.ok ? insert : null;
    return isReplaced ? prepared : null;
  }

  #lookUpWithRebuildGuard(sql: Uint8Array, from: number, tape: Tape): Prepared {
    const plain = this.#lookUp(sql, from, tape);
    if (!plain.ok || plain.value.statement?.info.facts.rebuildsTable !== true) return plain;
    const { statement, tail } = plain.value;
    const guard = new RebuildGuard(sql.subarray(from, tail));
    if (!guard.isNeeded) return plain;
    statement.release();
    if (!this.#define("fail")) return failed(noMemory);
    while (!this.#owner.shouldInterrupt()) {
      const guarded = this.#lookUp(joinBytes(guard.pieces()), 0, tape);
      if (guarded.ok) return endingAt(tail, guarded);
      const { code, message, offset = -1 } = guarded.error;
      if (!guard.postpone(message, offset)) return failed({ code, message });
    }
    return failed(interrupted);
  }

  /** Returns false if there is no memory for the function. */
  #define(name: keyof ReplayableFunctions): boolean {
    if (this.#replayable.has(name)) return true;
    const { shared, heap, database, number } = this.#owner;
    const definition = shared.replayables()[name];
    const isDefined =
      shared.isOverridden(name, definition.parameters) || define(heap, database, definition, number) === ResultCode.ok;
    if (isDefined) this.#replayable.add(name);
    return isDefined;
  }

  #lookUp(sql: Uint8Array, from: number, tape: Tape): Prepared {
    if (sql.length - from > cachedTextBytesMax || this.#owner.authorizer.isDescribing)
      return this.#compileGuarded(sql, from, "never", tape);
    const idle = this.#takeCached(sql, from);
    if (idle !== null) return done({ statement: idle, tail: from + idle.info.length });
    const shared = from === 0 && tape === null ? this.#lookUpParameterized(sql) : null;
    if (shared !== null) return done({ statement: shared, tail: sql.length });
    return this.#compileGuarded(sql, from, this.#reuse, tape);
  }

  #takeCached(sql: Uint8Array, from: number): Statement | null {
    const idle = this.#cache.take(sql, from, this.#hasStrictNames);
    if (idle === null) return null;
    if (idle.info.schemaGeneration === this.#owner.schema.generation) return idle;
    this.#parts.compiler.finalize(idle);
    return null;
  }

  /** For the SQL that has just missed the cache. */
  get #reuse(): Reuse {
    return this.#cache.wouldRefuse ? "unlikely" : "likely";
  }

  /** Returns the statement that a text shares with those that differ only in literals, or null to use the client's own text, also for errors. */
  #lookUpParameterized(sql: Uint8Array): Statement | null {
    const parameterized = this.#parts.role === "reader" ? this.#parameterizeSelect(sql) : parameterizeInsert(sql);
    if (parameterized === null) return null;
    const { text, literals } = parameterized;
    const statement = this.#takeCached(text, 0) ?? statementOf(this.#compileGuarded(text, 0, this.#reuse, null));
    if (statement === null) return null;
    if (statement.text.length === 0 || statement.isPreparedEachRun) {
      statement.release();
      return null;
    }
    statement.bindLiterals(literals);
    return statement;
  }

  #parameterizeSelect(sql: Uint8Array): ParameterizedSql | null {
    const parameterized = parameterizeSelect(sql);
    const indexed = parameterized && this.#indexedLiterals();
    return parameterized === null || indexed === null || parameterized.literals.some(indexed.has)
      ? null
      : parameterized;
  }

  /** Returns null if they are unknown. */
  #indexedLiterals(): IndexedLiterals | null {
    const owner = this.#owner;
    if (owner.attached.size > 0) return null;
    if (this.#indexed?.generation === owner.schema.definitionGeneration) return this.#indexed.literals;
    if (!owner.schema.load().ok) return null;
    const literals = new IndexedLiterals();
    // If the search could be interrupted, every read would begin it again.
    const { ok } = owner.uninterrupted(() =>
      owner.read(indexTexts, (row) => literals.add(row.columnNumber(0), row.columnBytes(1))),
    );
    this.#indexed = ok ? { generation: owner.schema.definitionGeneration, literals } : null;
    return ok ? literals : null;
  }

  #compileGuarded(sql: Uint8Array, from: number, reuse: Reuse, tape: Tape): Prepared {
    const { compiler, innerGuard, isShort } = this.#parts;
    if (this.#owner.isAborted) return failed(interrupted);
    if (isShort && !this.#admitShort(sql, from)) return failed(needsOrdinaryConnection);
    const first = this.#compile(sql, from, reuse, tape);
    const suspect = statementOf(first);
    if (suspect === null || suspect.readonly || !innerGuard.suspects(suspect.info.facts.guardedChanges)) return first;
    // The writes may come from a virtual table's module, which prepares its own statements on first use. So compile again.
    compiler.finalize(suspect);
    const second = this.#compile(sql, from, reuse, tape);
    const statement = statementOf(second);
    if (statement === null || statement.readonly) return second;
    const refusal = innerGuard.refusal(statement.info.facts.guardedChanges);
    if (refusal === null) return second;
    compiler.finalize(statement);
    return failed(refusal);
  }

  /** Returns whether the text suits a connection for short statements, and fetches what the authorizer needs to judge the rest. */
  #admitShort(sql: Uint8Array, from: number): boolean {
    const { role } = this.#parts;
    const { authorizer } = this.#owner;
    if (role === "reader") return isShortRead(sql, from);
    if (!isShortWrite(sql, from) && (role === "writer" || !isShortRead(sql, from))) return false;
    const rows = authorizer.innerPrefixes === null ? textRows(this.#owner, innerTablePrefixes) : null;
    if (rows?.ok) authorizer.innerPrefixes = rows.value.flat();
    return true;
  }

  #compile(sql: Uint8Array, from: number, reuse: Reuse, tape: Tape): Prepared {
    const { compiler, internal } = this.#parts;
    const compiled = compiler.compile(sql, from, reuse, this.#hasStrictNames ? "error" : "string");
    const { source, facts } = compiled;
    const tail = from + compiled.length;
    // A replay would apply a setting to the writer, even if the PRAGMA was only described, or has a syntax error after its value.
    if (facts.writesTemporary || facts.setsPragma) tape?.spoil();
    if (compiled.pointer === 0) return compiler.adopt(compiled);
    if (source.kind === "pragma" && facts.answer !== null) {
      compiler.discard(compiled);
      return endingAt(tail, internal.prepareAnswer(facts.answer));
    }
    if (facts.searchesRows) this.#owner.schemaFilter.noteJoins(facts, sql.subarray(from, tail));
    const { listedDatabases } = facts;
    const prepared =
      listedDatabases === null ? compiler.adopt(compiled) : this.#adoptFiltered(compiled, listedDatabases);
    if (prepared.ok && facts.checksIntegrity) refreshSearchIndexes(this.#owner);
    return prepared;
  }

  /** Compiles a statement that reads a schema table again, if that has tables to hide. */
  #adoptFiltered(compiled: Compilation, databases: ReadonlySet<string>): Prepared {
    const { heap, schemaFilter } = this.#owner;
    const { compiler, isShort } = this.#parts;
    const isWhole = heap.string(heap.exports.sqlite3_sql(compiled.pointer)).includes(wholeSchema);
    const index = isWhole ? null : schemaFilter.target(databases);
    if (index === null) return compiler.adopt(compiled);
    if (isShort) {
      compiler.discard(compiled);
      return failed(needsOrdinaryConnection);
    }
    const filtered = schemaFilter.during(index, () => compiler.recompile(compiled));
    if (this.#owner.isAborted) return failed(interrupted);
    // SQL that only works with the real table, such as `sqlite_master.name FROM sqlite_schema`, keeps working.
    return filtered === null ? compiler.adopt(compiled) : compiler.adopt(filtered, index);
  }
}
