import { assert } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import { bindValues } from "../request/mod.ts";
import {
  type DirectRow,
  ignoredRows,
  isConstraint,
  isSqlError,
  mayLeaveRows,
  ObjectSink,
  plainFailure,
  type StatementError,
} from "../results/mod.ts";
import { callCounters, noCounters, type SqlConnection, type SqlError } from "../sqlite/mod.ts";
import type { StatementCollector } from "../statistics/mod.ts";
import { insertsRows, isBlankFrom } from "../words/mod.ts";
import { RunContext } from "./run-context.ts";
import { refuse, runStatement } from "./run-statement.ts";
import { Scope } from "./scope.ts";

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
  readonly #scopes = new WeakMap<SqlConnection, Scope>();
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
      return this.#run(connection, this.#textOf(sql), values, true) === null ? rows : null;
    } finally {
      this.#sink.rows = [];
      // A PRAGMA may have changed a setting.
      connection.resetState();
    }
  }

  /**
   * Runs writes in the connection's open transaction, or a single write in autocommit mode. Stops at a write that
   * can't run directly. The caller must roll back unless every write has an effect.
   */
  write(connection: SqlConnection, writes: readonly DirectWrite[]): readonly DirectEffect[] {
    const before = connection.counters();
    const { inTransaction } = connection;
    const effects: DirectEffect[] = [];
    connection.transientErrors.watch();
    for (const write of writes) {
      // Each write must satisfy deferred foreign keys on its own.
      if (effects.length > 0 && connection.hasDeferredViolations) break;
      const text = this.#textOf(write.sql);
      // Each write behaves like a request on a new stream, whose counters start at zero.
      connection.restoreCounters(callCounters);
      connection.rowIds.release();
      const error = this.#run(connection, text, write.values, false);
      if (error !== null && inTransaction && mayLeaveRows(error)) break;
      if (error === null) {
        const { changes, lastInsertRowid } = connection.counters();
        effects.push({ type: "done", changes, lastInsertRowid: text.isInsert ? lastInsertRowid : null });
      } else if (isSqlError(error) && isConstraint(error.code) && connection.inTransaction === inTransaction)
        effects.push({ type: "constraint", error });
      // Any other error, or OR ROLLBACK has also undone the earlier writes.
      else break;
    }
    connection.restoreCounters(before);
    return effects;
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

  #run(connection: SqlConnection, text: KnownSql, values: readonly unknown[], isRead: boolean): StatementError | null {
    connection.hasStrictNames = true;
    const prepared = connection.prepare(text.utf8, 0);
    connection.hasStrictNames = false;
    const { statement, tail } = prepared.ok ? prepared.value : { statement: null, tail: 0 };
    if (statement === null) return unsuitable;
    const isOfKind = isRead ? statement.readonly && !statement.outsideTransaction : statement.countsChanges;
    if (!isOfKind || !isBlankFrom(text.utf8, tail) || !bindValues(statement, values))
      return refuse(statement, unsuitable);
    const sink = isRead ? this.#sink : ignoredRows;
    const step = runStatement(this.#scopeOf(connection), statement, text.utf8, sink).next(null);
    assert(step.done === true, "a direct statement does not pause");
    return step.value;
  }

  #scopeOf(connection: SqlConnection): Scope {
    const known = this.#scopes.get(connection);
    if (known !== undefined) return known;
    const scope = new Scope(new RunContext(connection, this.#clock, undefined, this.#collector), "alone", true);
    this.#scopes.set(connection, scope);
    return scope;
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
