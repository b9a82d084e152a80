/**
 * Each thread sums the runs of its statements, and reports the sums shortly after the first of them, so an idle thread has no timer.
 *
 * Adding a run to an existing sum is almost free. Looking up the summary of a new SQL text, and reporting one more sum, are not. A new
 * summary costs the most, because it also takes a row in the node's table. A thread has an allowance for each of these two kinds of work,
 * and only when one is used up does the thread sample the quick runs that would need it. So counts are exact on a quiet node, and on a busy
 * one whose statements have parameters.
 */
import type { LogFields, RequestId } from "../../base/mod.ts";
import type { Clock, Timers } from "../../ports/mod.ts";
import { type ParsedBody, sqlSummary } from "../request/mod.ts";
import { isOwnSql } from "../results/mod.ts";
import type { SqlConnection, SqlStatement } from "../sqlite/mod.ts";
import { Allowance } from "./allowance.ts";
import type { QueryLog } from "./query-log.ts";
import type { SlowLog } from "./slow-log.ts";
import { addSchemaStatement, type SchemaStatement, type SendNote, type StatementNote } from "./statement-notes.ts";
import type { StatementRow } from "./statement-rows.ts";
import { Summaries, summarize } from "./summaries.ts";

/** How long a thread keeps its sums. */
const reportDelayMs = 100;
/** After this time, a thread has reported what it had run before, unless a long statement occupies it. */
export const reportedWithinMs = 2 * reportDelayMs;
const pendingRowsMax = 256;
/** Estimated CPU time of the work that the allowance covers. */
const costUs = { row: 4, text: 10, textByte: 0.1, textMax: 1000 };
const allowanceUs = { burst: 50_000, perSecond: 5_000 };
/** The burst covers the statements of a large application that has just started. */
const newSummaries = { burst: 600, perSecond: 25 };
/** A run is never sampled if it took this many times as long as recording it does. */
const worthFactor = 50;
const sampleWeight = 64;
/** The node's own SQL counts if it takes this long, because it then delays clients, and because a client can imitate its mark. */
const ownMsMin = 100;
/** Number of runs that can be retracted from an attempt. Consecutive runs of one statement count as one. */
const retractableMax = 4096;

/** A note for the logs, or sums for the node's table. */
export type StatementReport =
  | { readonly type: "note"; readonly request: RequestId | null; readonly note: StatementNote }
  | { readonly type: "statements"; readonly rows: readonly StatementRow[] }
  /** A named database's quota has refused a write. */
  | { readonly type: "quota"; readonly database: string; readonly bytesMax: number };

/** The measurements of one run of a statement. */
export interface StatementRun {
  /** Without pauses for the client or for a lock. */
  elapsedMs: number;
  rows: number;
  /** The position of a queued write in its batch. */
  readonly part: number;
  /** False if an exception has ended the run, after which its connection must not be used. */
  isOrderly: boolean;
}

/** What has been counted for a request that may yet be abandoned and run again. */
export interface Attempt {
  readonly request: RequestId | null;
  /** The schema changes that SQLite has committed, or null if there are none. */
  schemaStatements: SchemaStatement[] | null;
  /** The last `part` with a refusal. Only the first refusal of each is noted. */
  refusedPart: number | null;
  readonly counted: { readonly row: StatementRow; calls: number; rows: number }[];
  statements: number;
  totalMs: number;
  slowestMs: number;
  slowest: StatementRow | null;
}

export class StatementCollector {
  readonly #clock: Clock;
  readonly #timers: Pick<Timers, "after">;
  readonly #report: (rows: readonly StatementRow[]) => void;
  readonly #slowLog: SlowLog | null;
  readonly #slowMs: number;
  readonly #sendNote: SendNote | null;
  readonly #queryLog: QueryLog | null;
  readonly #allowance = new Allowance(allowanceUs.burst, allowanceUs.perSecond);
  readonly #newSummaries = new Allowance(newSummaries.burst, newSummaries.perSecond);
  /** The unreported sums, by summary and database. */
  readonly #pending = new Map<string, Map<string | null, StatementRow>>();
  readonly #summaries = new Summaries();
  #pendingRows = 0;
  #cancelTimer: (() => void) | null = null;
  #attempt: Attempt | null = null;
  /** State of a linear congruential generator. Taking every 64th run would always miss some statements of a loop. */
  #random = 1;

  constructor(
    ports: { readonly clock: Clock; readonly timers: Pick<Timers, "after">; readonly queryLog?: QueryLog | null },
    report: (rows: readonly StatementRow[]) => void,
    slowLog: SlowLog | null = null,
    sendNote: SendNote | null = null,
  ) {
    this.#clock = ports.clock;
    this.#timers = ports.timers;
    this.#queryLog = ports.queryLog ?? null;
    this.#report = report;
    this.#slowLog = slowLog;
    this.#sendNote = sendNote;
    this.#slowMs = slowLog?.slowMs ?? Number.POSITIVE_INFINITY;
  }

  /** Records a run, before its statement is released. `sql` starts with the statement's text. */
  ran(connection: SqlConnection, statement: SqlStatement, sql: Uint8Array, run: StatementRun): void {
    const { elapsedMs } = run;
    const { scanSteps, vmSteps, autoIndexRows } = statement.takeWork();
    const isSlow = elapsedMs >= this.#slowMs;
    const db = connection.tenant?.name ?? null;
    const isUsable = run.isOrderly && !connection.isAborted && !connection.closed;
    this.#queryLog?.ran({ attempt: this.#attempt, sql, statement: isUsable ? statement : null, db, elapsedMs });
    if (elapsedMs < ownMsMin && isOwnSql(sql)) return;
    if (this.#attempt !== null) {
      this.#attempt.statements++;
      this.#attempt.totalMs += elapsedMs;
    }
    const known = statement.summary === null ? undefined : this.#pending.get(statement.summary)?.get(db);
    const isExact = known !== undefined || isSlow || !isUsable || this.#admits(connection, statement, sql, elapsedMs);
    const weight = isExact ? 1 : this.#sample();
    if (weight === 0) return;
    if (isUsable) statement.summary ??= this.#summaries.findOrAdd(connection, statement, sql);
    const row = known ?? this.#rowOf(statement.summary ?? summarize(sql), db);
    row.calls += weight;
    row.totalMs += weight * elapsedMs;
    row.maxMs = Math.max(row.maxMs, elapsedMs);
    row.rowsReturned += weight * run.rows;
    row.rowsScanned += weight * scanSteps;
    row.vmSteps += weight * vmSteps;
    row.autoIndexes += weight * autoIndexRows;
    row.isEstimated ||= weight > 1;
    if (this.#attempt !== null) note(this.#attempt, row, weight, run);
    if (isSlow) this.#logSlow(elapsedMs, row.sql, { db, scanned: `${scanSteps}` }, run.part);
  }

  /** Records that table rules have refused a statement. */
  refused(db: string | null, part: number, reason: string): void {
    if (this.#attempt === null || this.#attempt.refusedPart === part) return;
    this.#attempt.refusedPart = part;
    this.#sendNote?.(this.#attempt.request, { type: "refusal", db, part, reason });
  }

  /** Records the schema changes of a transaction that SQLite has committed. `end` reports them. */
  changedSchema(statements: readonly SchemaStatement[]): void {
    if (this.#attempt === null) return;
    this.#attempt.schemaStatements ??= [];
    for (const statement of statements) addSchemaStatement(this.#attempt.schemaStatements, statement);
  }

  /** Takes back the schema changes of an attempt that was rolled back as a whole. */
  undone(attempt: Attempt | null = this.#attempt): void {
    if (attempt === null || attempt.schemaStatements === null) return;
    attempt.schemaStatements = null;
    this.#sendNote?.(attempt.request, { type: "schema", statements: [] });
  }

  /** The request of the current attempt. */
  get request(): RequestId | null {
    return this.#attempt?.request ?? null;
  }

  /** Begins an attempt, to which all runs belong until the next one begins. */
  begin(request: RequestId | null = null): Attempt {
    this.#attempt = {
      request,
      schemaStatements: null,
      refusedPart: null,
      counted: [],
      statements: 0,
      totalMs: 0,
      slowestMs: 0,
      slowest: null,
    };
    return this.#attempt;
  }

  /** Takes back the calls and returned rows of an attempt whose request will run again. Its time and work were spent, so they stay. */
  retract(attempt: Attempt | null = this.#attempt): void {
    this.undone(attempt);
    if (attempt !== null) this.#queryLog?.retract(attempt);
    for (const { row, calls, rows } of attempt?.counted.splice(0) ?? []) {
      // If `row` has been reported, the next report corrects it.
      const pending = this.#rowOf(row.sql, row.db);
      pending.calls -= calls;
      pending.rowsReturned -= rows;
    }
  }

  /**
   * Reports the current attempt's schema changes, and logs it if it was slow although none of its statements was. `elapsedMs` also covers
   * preparing them, which may have failed.
   */
  end(elapsedMs: number = this.#attempt?.totalMs ?? 0, body?: ParsedBody, database?: string): void {
    const changes = this.#attempt?.schemaStatements;
    if (changes) this.#sendNote?.(this.request, { type: "schema", statements: changes });
    if (this.#attempt === null || elapsedMs < this.#slowMs) return;
    const { slowest, slowestMs, statements } = this.#attempt;
    const [first] = body?.statements ?? [];
    const summary = slowest?.sql ?? (first && sqlSummary(first.sql));
    if (summary === undefined || slowestMs >= this.#slowMs) return;
    const rest = statements > 1 ? `, slowest of ${statements} statements` : "";
    this.#logSlow(elapsedMs, `${summary}${rest}`, { db: slowest?.db ?? database ?? null }, null);
  }

  #logSlow(elapsedMs: number, summary: string, fields: LogFields, part: number | null): void {
    const slow = this.#slowLog?.noteOf(elapsedMs, summary, fields, part);
    if (slow) this.#sendNote?.(this.request, slow);
  }

  /** Reports the pending sums, and leaves no timer behind. */
  flush(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
    const rows = [...this.#pending.values()].flatMap((byDatabase) => [...byDatabase.values()]);
    this.#pending.clear();
    this.#pendingRows = 0;
    if (rows.length > 0) this.#report(rows);
  }

  /** Returns whether the thread can afford to record a run that has no pending sum. Gives the statement its summary if that is cached. */
  #admits(connection: SqlConnection, statement: SqlStatement, sql: Uint8Array, elapsedMs: number): boolean {
    const textUs = Math.min(costUs.textMax, costUs.text + sql.length * costUs.textByte);
    const us = costUs.row + (statement.summary === null ? textUs : 0);
    if (elapsedMs * 1000 >= worthFactor * us) return true;
    const nowMs = this.#clock.monotonicMs();
    if (!this.#allowance.take(us, nowMs)) return false;
    statement.summary ??= this.#summaries.find(connection, sql);
    return statement.summary !== null || this.#newSummaries.take(1, nowMs);
  }

  /** Returns the number of runs for which a run stands, or 0 to skip it. */
  #sample(): number {
    this.#random = (Math.imul(this.#random, 1664525) + 1013904223) >>> 0;
    return this.#random < 2 ** 32 / sampleWeight ? sampleWeight : 0;
  }

  #rowOf(sql: string, db: string | null): StatementRow {
    const known = this.#pending.get(sql)?.get(db);
    if (known !== undefined) return known;
    if (this.#pendingRows === pendingRowsMax) this.flush();
    const row: StatementRow = {
      sql,
      db,
      calls: 0,
      totalMs: 0,
      maxMs: 0,
      rowsReturned: 0,
      rowsScanned: 0,
      vmSteps: 0,
      autoIndexes: 0,
      firstSeenMs: this.#clock.nowMs(),
      isEstimated: false,
    };
    this.#pending.set(sql, (this.#pending.get(sql) ?? new Map<string | null, StatementRow>()).set(db, row));
    this.#pendingRows++;
    this.#cancelTimer ??= this.#timers.after(reportDelayMs, () => this.flush(), "background");
    return row;
  }
}

function note(attempt: Attempt, row: StatementRow, calls: number, run: StatementRun): void {
  const { counted } = attempt;
  const last = counted.at(-1);
  if (last?.row === row) {
    last.calls += calls;
    last.rows += calls * run.rows;
  } else if (counted.length < retractableMax) counted.push({ row, calls, rows: calls * run.rows });
  if (run.elapsedMs < attempt.slowestMs) return;
  attempt.slowestMs = run.elapsedMs;
  attempt.slowest = row;
}
