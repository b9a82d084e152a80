import { assert } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import { bindValues } from "../request/mod.ts";
import {
  type DirectRow,
  ignoredRows,
  isConstraint,
  isSqlError,
  ObjectSink,
  plainFailure,
  type StatementError,
  type TransactionScope,
} from "../results/mod.ts";
import { callCounters, noCounters, type SqlConnection, type SqlError } from "../sqlite/mod.ts";
import type { StatementCollector } from "../statistics/mod.ts";
import { insertsRows, isBlankFrom } from "../words/mod.ts";
import { Halt } from "./halt.ts";
import { RunContext } from "./run-context.ts";
import { refuse, runStatement } from "./run-statement.ts";
import { GroupScope, Scope } from "./scope.ts";

/** The effect of a direct write, or the constraint violation that stopped it. */
export type DirectEffect =
  | { readonly type: "done"; readonly changes: number; readonly lastInsertRowid: bigint | null }
  | { readonly type: "constraint"; readonly error: SqlError };

/** An INSERT, UPDATE or DELETE from the embedding application, with JavaScript values instead of a JSON body. */
export interface DirectWrite {
  readonly sql: string;
  readonly values: readonly unknown[];
  /** Approximate size. */
  readonly bytes: number;
}

/** A statement of the embedding application's open transaction. */
export interface DirectStatement extends Pick<DirectWrite, "sql" | "values"> {
  readonly wantsRows: boolean;
}

/** `rows` is empty unless they were wanted, and `lastInsertRowid` is null unless the statement inserts. */
export interface DirectResult {
  readonly rows: DirectRow[];
  readonly changes: number;
  readonly lastInsertRowid: bigint | null;
}

interface KnownSql {
  readonly utf8: Uint8Array;
  readonly isInsert: boolean;
}

type Scopes = Readonly<Record<TransactionScope, Scope>>;

/** Maximum number of SQL strings whose UTF-8 encoding is cached. */
const textsMax = 256;
const unsuitable = plainFailure("this statement needs a request");
const encoder = new TextEncoder();

/**
 * Runs single statements for the embedding application: values are bound directly, and rows come back as objects. Constraint
 * violations are reported here, because applications routinely rely on them. After any other failure the statement is rerun
 * as an ordinary request, which reports the error. The caller must set the connection's interrupt handler.
 */
export class DirectRunner {
  readonly #clock: Clock;
  readonly #collector: StatementCollector | undefined;
  readonly #texts = new Map<string, KnownSql>();
  readonly #scopes = new WeakMap<SqlConnection, Scopes>();
  readonly #sink = new ObjectSink();

  constructor(clock: Clock, collector?: StatementCollector) {
    this.#collector = collector;
    this.#clock = clock;
  }

  /** Returns null if the statement fails or is not a read. The connection must serve nothing but direct reads. */
  read(connection: SqlConnection, sql: string, values: readonly unknown[]): DirectRow[] | null {
    const { rows } = this.#sink;
    connection.restoreCounters(callCounters);
    try {
      return this.#run(this.#scopesOf(connection).alone, this.#textOf(sql), values, true) === null ? rows : null;
    } finally {
      this.#sink.rows = [];
      // A PRAGMA may have changed a setting.
      connection.resetState();
    }
  }

  /**
   * Runs a write like a request on a new stream, whose change counters start at zero, and leaves them as the write has set them.
   * Returns null if it can't run directly. It may have had an effect then, so the caller must close the connection.
   */
  write(connection: SqlConnection, { sql, values }: DirectWrite, kind: TransactionScope): DirectEffect | null {
    const scope = this.#scopesOf(connection)[kind];
    const text = this.#textOf(sql);
    connection.transientErrors.watch();
    connection.restoreCounters(callCounters);
    connection.rowIds.release();
    try {
      const error = this.#run(scope, text, values, false);
      if (error !== null) {
        scope.failed(error);
        return isSqlError(error) && isConstraint(error.code) ? { type: "constraint", error } : null;
      }
    } catch (thrown) {
      if (thrown instanceof Halt) return null;
      throw thrown;
    }
    const { changes, lastInsertRowid } = connection.counters();
    return { type: "done", changes, lastInsertRowid: text.isInsert ? lastInsertRowid : null };
  }

  /** Runs a statement in a session. Returns null if it fails or would have to wait, and may have had an effect then. */
  runIn(scope: Scope, { sql, values, wantsRows }: DirectStatement): DirectResult | null {
    const { utf8, isInsert } = this.#textOf(sql);
    scope.connection.hasStrictNames = true;
    const prepared = scope.prepare(utf8, 0);
    const statement = prepared.ok ? prepared.value.statement : null;
    if (statement === null) return null;
    if (scope.refusal(statement) !== null || scope.needsLock(statement, utf8) || !bindValues(statement, values)) {
      statement.release();
      return null;
    }
    const { rows } = this.#sink;
    try {
      if (runStatement(scope, statement, utf8, wantsRows ? this.#sink : ignoredRows).next(null).value !== null)
        return null;
    } finally {
      this.#sink.rows = [];
    }
    const { changes, lastInsertRowid } = statement.countsChanges ? scope.connection.counters() : noCounters;
    return { rows, changes, lastInsertRowid: isInsert ? lastInsertRowid : null };
  }

  #run(scope: Scope, text: KnownSql, values: readonly unknown[], isRead: boolean): StatementError | null {
    const { connection } = scope;
    connection.hasStrictNames = true;
    const prepared = connection.prepare(text.utf8, 0);
    connection.hasStrictNames = false;
    const { statement, tail } = prepared.ok ? prepared.value : { statement: null, tail: 0 };
    if (statement === null) return unsuitable;
    const isOfKind = isRead ? statement.readonly && !statement.outsideTransaction : statement.countsChanges;
    if (!isOfKind || !isBlankFrom(text.utf8, tail) || !bindValues(statement, values))
      return refuse(statement, unsuitable);
    const sink = isRead ? this.#sink : ignoredRows;
    const step = runStatement(scope, statement, text.utf8, sink).next(null);
    assert(step.done === true, "a direct statement does not pause");
    return step.value;
  }

  #scopesOf(connection: SqlConnection): Scopes {
    const known = this.#scopes.get(connection);
    if (known !== undefined) return known;
    const context = new RunContext(connection, this.#clock, undefined, this.#collector);
    const scopes = { alone: new Scope(context, "alone", true), group: new GroupScope(context, "group", true) };
    this.#scopes.set(connection, scopes);
    return scopes;
  }

  #textOf(sql: string): KnownSql {
    const known = this.#texts.get(sql);
    if (known !== undefined) return known;
    if (this.#texts.size >= textsMax) this.#texts.clear();
    const utf8 = encoder.encode(sql);
    const text = { utf8, isInsert: insertsRows(utf8) };
    this.#texts.set(sql, text);
    return text;
  }
}
