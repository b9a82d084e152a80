import { done, failed, type Outcome } from "../../base/mod.ts";
import { preparePersistent, ResultCode } from "../bindings/mod.ts";
import { type StatementKind, statementKind } from "../words/mod.ts";
import type { ConnectionOptions, PreparedText, SqlError } from "./api.ts";
import type { Authorizer } from "./authorizer.ts";
import { isAnalyze } from "./parsed-schema.ts";
import {
  isRequotable,
  mayHaveRequotedNames,
  requote,
  TableUse,
  withQuotingHint,
  writtenNamesOf,
} from "./quoted-names.ts";
import { SqlWindow } from "./sql-window.ts";
import { Statement, type StatementOwner } from "./statement.ts";
import { isReusableKind, StatementFacts, traitsOf } from "./statement-facts.ts";
import { noMemory } from "./transient-errors.ts";

export const interrupted: SqlError = { code: ResultCode.interrupt, message: "interrupted" };
const noText = new Uint8Array(0);

export type Prepared = Outcome<PreparedText & { readonly statement: Statement | null }, SqlError>;

/**
 * Whether a statement is going to be cached. With `likely`, it leaves SQLite's fast lookaside memory to others, which would make a
 * short INSERT that runs only once 20 % slower.
 */
export type Reuse = "never" | "unlikely" | "likely";

/**
 * What an unknown name in double quotes is: a `string` as in SQLite, or an `error`. A definition gets that error only when it runs, from
 * a `check` of its parts, which must not run themselves.
 */
export type UnknownNames = "string" | "error" | "check";

/** The first statement in `sql` at or after the offset `from`. */
interface Source {
  readonly sql: Uint8Array;
  readonly from: number;
  readonly kind: StatementKind;
  readonly reuse: Reuse;
  readonly hasStrictNames: boolean;
  /** True if SQLite gets backticks in place of the double quotes. */
  readonly isRequoted: boolean;
}

/** SQLite's result for a source. Unless it has failed, pass it to `adopt` or `discard` before anything else is compiled. */
export interface Compilation {
  readonly source: Source;
  readonly error: SqlError | null;
  /** The `sqlite3_stmt`. It is 0 after an error, and if only spaces and comments were left. */
  readonly pointer: number;
  /** Where the text is in WASM memory, and how many bytes of it SQLite has consumed. */
  readonly place: number;
  readonly length: number;
  readonly facts: StatementFacts;
  /** True if SQLite has got another text than the source's. */
  readonly isChanged: boolean;
  /** The column names of the source's text, by those of the changed text. Absent if they are the same. */
  readonly writtenNames?: ReadonlyMap<string, Uint8Array>;
}

export interface CompilerOwner extends StatementOwner {
  readonly authorizer: Authorizer;
}

const uncompiled = (source: Source, error: SqlError): Compilation => ({
  source,
  error,
  pointer: 0,
  place: 0,
  length: 0,
  facts: new StatementFacts(),
  isChanged: false,
});

/** Turns SQL into the statements of one connection, and owns them until they are finalized. It changes nothing but their quotes. */
export class Compiler {
  readonly window: SqlWindow;
  readonly #owner: CompilerOwner;
  readonly #options: ConnectionOptions;
  /** Pointers to all statements that are not yet finalized. A Set would leave 30 bytes of old-generation garbage per statement. */
  readonly #statements: number[] = [];

  constructor(owner: CompilerOwner, options: ConnectionOptions) {
    this.window = new SqlWindow(owner.heap);
    this.#owner = owner;
    this.#options = options;
  }

  compile(sql: Uint8Array, from: number, reuse: Reuse, unknownNames: UnknownNames = "string"): Compilation {
    const kind = statementKind(sql, from);
    const source: Source = {
      sql,
      from,
      kind,
      reuse: isReusableKind(kind) ? reuse : "never",
      hasStrictNames: unknownNames !== "string",
      isRequoted: unknownNames === "check" || (unknownNames === "error" && isRequotable(kind, sql, from)),
    };
    if (this.#owner.isAborted) return uncompiled(source, interrupted);
    const refusal = kind === "vacuum" ? this.#options.vacuumRefusal?.(this.#owner) : null;
    if (typeof refusal === "string") return uncompiled(source, { code: ResultCode.error, message: refusal });
    const compiled = this.#compileWhole(source, null);
    const { error } = compiled;
    if (!compiled.isChanged) return compiled;
    if (error === null) return this.#withWrittenNames(compiled);
    if (error.code !== ResultCode.error) return compiled;
    // The text as it was written tells whether the quotes are the cause, and gives other errors their usual words.
    const tableUse = new TableUse();
    const written = this.#compileWhole({ ...source, isRequoted: false }, tableUse);
    // A table's rebuild is a migration, and has a guard of its own.
    if (written.error !== null || tableUse.isOnlySqlite || written.facts.rebuildsTable) return written;
    this.discard(written);
    return { ...compiled, error: withQuotingHint(error, sql.subarray(from, from + written.length)) };
  }

  #withWrittenNames(compiled: Compilation): Compilation {
    const { heap } = this.#owner;
    const { source, pointer } = compiled;
    if (!mayHaveRequotedNames(heap, pointer)) return compiled;
    const written = this.#compileWhole({ ...source, reuse: "never", isRequoted: false }, null);
    if (this.#owner.isAborted) return written;
    const writtenNames = written.error === null ? writtenNamesOf(heap, pointer, written.pointer) : null;
    this.discard(written);
    // The window may have moved.
    if (writtenNames !== null) return { ...compiled, place: written.place, writtenNames };
    this.discard(compiled);
    return uncompiled(source, written.error ?? noMemory);
  }

  #compileWhole(source: Source, tableUse: TableUse | null): Compilation {
    const { sql, from } = source;
    let previous: Compilation | null = null;
    for (let place = this.window.place(sql, from); place !== 0; place = this.window.grow(sql, from)) {
      const attempt = this.#compileAt(place, source, tableUse);
      if (!this.#mayBeCutOff(attempt, previous)) return attempt;
      this.discard(attempt);
      previous = attempt;
    }
    return uncompiled(source, this.#owner.failure(ResultCode.noMemory));
  }

  #compileAt(place: number, source: Source, tableUse: TableUse | null): Compilation {
    const { heap, shared, authorizer } = this.#owner;
    const facts = new StatementFacts();
    facts.tableUse = tableUse;
    const changedBytes = this.#requote(place, source);
    const code = authorizer.collect(facts, () => this.#callSqlite(place, source, changedBytes));
    if (this.#owner.isAborted) return uncompiled(source, interrupted);
    const pointer = heap.word(shared.outPointer);
    const length = heap.word(shared.outPointer + 4) - place;
    return {
      source,
      error: code === ResultCode.ok ? null : this.#failure(code, source),
      pointer,
      place,
      length,
      facts,
      isChanged: changedBytes > 0,
    };
  }

  /** Returns how many bytes at `place` may now differ from the source. */
  #requote(place: number, { from, isRequoted }: Source): number {
    return isRequoted ? requote(this.#owner.heap.view(place, this.window.end - from)) : 0;
  }

  /** Afterwards restores the `changedBytes`, because the window may be used for the same text again. */
  #callSqlite(place: number, { sql, from, reuse }: Source, changedBytes: number): number {
    const { heap, database } = this.#owner;
    const { outPointer } = this.#owner.shared;
    const flags = reuse === "likely" ? preparePersistent : 0;
    const code = heap.enter(this.#owner, () =>
      heap.exports.sqlite3_prepare_v3(database, place, -1, flags, outPointer, outPointer + 4),
    );
    if (changedBytes > 0) heap.bytes.set(sql.subarray(from, from + changedBytes), place);
    return code;
  }

  #failure(code: number, { from }: Source): SqlError {
    const offset = this.#owner.heap.exports.sqlite3_error_offset(this.#owner.database);
    const error = this.#owner.failure(code);
    return offset < 0 ? error : { ...error, offset: from + offset };
  }

  /** An error may only be due to the end of the window. If a larger window gives the same error, it is real. */
  #mayBeCutOff({ source, error, length }: Compilation, previous: Compilation | null): boolean {
    if (this.#owner.isAborted || this.window.end === source.sql.length) return false;
    if (error === null) return source.from + length >= this.window.end;
    return previous?.length !== length || previous.error?.message !== error.message;
  }

  /** Compiles the same text again. Returns the result in place of `compiled`, or null if that fails. */
  recompile(compiled: Compilation): Compilation | null {
    const { heap, shared } = this.#owner;
    const { place, source } = compiled;
    const code = this.#callSqlite(place, source, this.#requote(place, source));
    if (code !== ResultCode.ok || this.#owner.isAborted) return null;
    const pointer = heap.word(shared.outPointer);
    this.discard(compiled);
    return { ...compiled, pointer };
  }

  discard({ pointer }: Compilation): void {
    this.#owner.heap.exports.sqlite3_finalize(pointer);
  }

  /** Makes the statement of a compilation, or passes on its error. */
  adopt(compiled: Compilation, filteredSchema: number | null = null): Prepared {
    const { source, error, pointer, length, facts, isChanged, writtenNames = null } = compiled;
    const { sql, from, kind, reuse, hasStrictNames } = source;
    if (error !== null) return failed(error);
    if (pointer === 0) return done({ statement: null, tail: sql.length });
    const { heap, authorizer, schema } = this.#owner;
    this.window.advance(from, from + length);
    this.#statements.push(pointer);
    const isReadonly = heap.exports.sqlite3_stmt_readonly(pointer) !== 0;
    const { outsideTransaction, changesSchema, isReusable } = traitsOf(kind, isReadonly, facts);
    const text = isReusable && reuse !== "never" ? sql.slice(from) : noText;
    const statement = new Statement(this.#owner, {
      pointer,
      kind,
      text,
      length,
      hasStrictNames,
      written: isChanged ? (text === noText ? sql.subarray(from) : text) : null,
      writtenNames,
      facts,
      isReadonly,
      outsideTransaction,
      changesSchema,
      isInternal: authorizer.author !== "client",
      mayAnalyze: authorizer.author === "client" && (kind === "pragma" || (changesSchema && isAnalyze(sql, from))),
      schemaGeneration: schema.generation,
      filteredSchema,
    });
    return done({ statement, tail: from + length });
  }

  finalize({ pointer }: Statement): void {
    const place = this.#statements.lastIndexOf(pointer);
    // The statements of an aborted connection are not safe to touch.
    if (place < 0 || this.#owner.isAborted) return;
    const last = this.#statements.pop();
    if (last !== undefined && last !== pointer) this.#statements[place] = last;
    this.#owner.heap.exports.sqlite3_finalize(pointer);
    this.#owner.heap.rethrow();
  }

  close(): void {
    // `sqlite3_next_stmt` would also return statements that belong to virtual tables, which finalize them themselves.
    for (const pointer of this.#statements.splice(0)) this.#owner.heap.exports.sqlite3_finalize(pointer);
    this.window.free();
  }
}
