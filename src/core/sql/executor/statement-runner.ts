import { assert, type RequestId } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import { abandonedDump, beginsAsDump, DumpLoad, keepLeases, leasesIn, MigrationHistory } from "../dump/mod.ts";
import { kinds, type RequestKind, type SqlKind } from "../kinds/mod.ts";
import { foreignKeysFor, type ParsedBody } from "../request/mod.ts";
import {
  changedError,
  commitResult,
  failedReply,
  type GroupRunResult,
  hranaSqlError,
  isInterrupt,
  type JsonReply,
  noMemoryForResponse,
  plainFailure,
  type ReadRun,
  type ReadStep,
  type Rerun,
  type RunLimit,
  type RunTally,
  rerun,
  type StatementOptions,
  type TransactionScope,
  withLoadWarning,
} from "../results/mod.ts";
import type { ChangeCounters, SqlConnection, SqlStatement } from "../sqlite/mod.ts";
import type { StatementCollector } from "../statistics/mod.ts";
import { endsAt, readStatement, readTransactionVerb, scriptEffect } from "../words/mod.ts";
import { hasStrictNames, initialCounters } from "./client-rules.ts";
import { noMemoryForEntries, reasonOf } from "./halt.ts";
import { HranaScript } from "./hrana-script.ts";
import { RqliteScript } from "./rqlite-script.ts";
import { RunContext } from "./run-context.ts";
import type { Steps } from "./run-statement.ts";
import { GroupScope, isWrite, Scope, SnapshotScope } from "./scope.ts";
import { replay, type TransactionRecord } from "./transaction-record.ts";

/** A replay that takes longer counts as a conflict. Its statements were quick, so the data must have changed a lot. */
const replayMsMax = 2_000;
const optimizeMask = { dryRun: 0x1, default: 0xfffe } as const;
const mayNotLoad = plainFailure("not authorized: this token may not load a database");

/** Runs requests on one connection, one at a time, and writes their responses. */
export class StatementRunner {
  readonly #context: RunContext;
  /** The scope of the last write. */
  #last: Scope;

  /** Uses the connection's interrupt while it runs statements. `resultBytesMax` limits a response that is not streamed. */
  constructor(connection: SqlConnection, clock: Clock, resultBytesMax?: number, collector?: StatementCollector) {
    this.#context = new RunContext(connection, clock, resultBytesMax, collector);
    this.#last = new Scope(this.#context, "alone", true);
  }

  /** Frees a grown output buffer before an idle time. No run may be in progress. */
  shrink(): void {
    this.#context.output.shrink();
  }

  /** False if the last `runWrite` certainly changed nothing. */
  get mayHaveChanged(): boolean {
    return this.#last.mayHaveChanged;
  }

  /** True if all statements of the last `runWrite` were successful reads. */
  get hasOnlyRead(): boolean {
    return !this.#last.wrote && this.#last.tally.faults === 0;
  }

  /** True if a statement of the last `runWrite` has failed because of a limit or a shortage. */
  get hasTransientError(): boolean {
    return this.#last.transientError !== null;
  }

  /** Like `mayHaveChanged`, but false after transient errors that have undone everything. Only valid for a request that ran alone. */
  get hasEffects(): boolean {
    return this.#last.effects.remain;
  }

  /** If the last `runWrite` has timed out in a group, the number of statements that it has to run again, to commit what they did. */
  get keptCount(): number {
    return this.#last instanceof GroupScope ? this.#last.keptCount : 0;
  }

  /** Counts of the last `runWrite`. */
  get tally(): RunTally {
    return this.#last.tally;
  }

  /** Index, within its batch, of the queued write that ran last. */
  get batchIndex(): number {
    return this.#context.batchIndex;
  }

  /**
   * Runs a request on the writer's connection. A read-only kind is for reads that pass through the log. After a request that
   * ran alone, the connection's state is the same as before, except for its counters.
   */
  runWrite(
    requestKind: RequestKind,
    body: ParsedBody,
    options: StatementOptions,
    kind: TransactionScope,
    limit: RunLimit,
  ): GroupRunResult {
    const context = this.#context;
    const isQuery = requestKind.isReadOnly && body.hrana === undefined;
    const scope = kind === "group" ? new GroupScope(context, kind, !isQuery) : new Scope(context, kind, !isQuery);
    this.#last = scope;
    scope.statementsInTime = body.statementsInTime ?? Number.POSITIVE_INFINITY;
    // A load runs some of its statements without the authorizer.
    if (requestKind.isLoad && options.target.tableRules !== undefined)
      return { type: "done", result: failedReply(mayNotLoad) };
    if (kind === "group" && !mayShare(requestKind, body)) return rerun("cannot_share");
    if (kind === "alone") context.connection.resetState();
    // This makes SQLite reject the same statements as on a read-only connection.
    if (isQuery) context.connection.mustRun("PRAGMA query_only=1");
    const run = (): GroupRunResult =>
      requestKind.isLoad
        ? load(scope, body, options, limit)
        : new Run(scope, requestKind, body, options, limit).write();
    const outcome =
      kind === "alone" && isDump(requestKind, body) ? withHistory(scope, requestKind, body, limit, run) : run();
    if (isQuery) context.connection.mustRun("PRAGMA query_only=0");
    return outcome;
  }

  /** Commits an optimistic transaction by replaying it. If any result differs, it changes nothing and fails with a conflict. */
  runRecord(record: TransactionRecord, kind: TransactionScope, limit: RunLimit): GroupRunResult {
    const context = this.#context;
    const { connection, clock } = context;
    this.#last = new Scope(context, kind, true);
    if (record.identity !== connection.settings.identity) return { type: "done", result: commitResult(changedError) };
    const before = connection.counters();
    const dueMs = clock.monotonicMs() + replayMsMax;
    context.setLimit({ stopReason: () => limit.stopReason() ?? (clock.monotonicMs() < dueMs ? null : "timeout") });
    let outcome = context.runWatched("SAVEPOINT quolite_replay");
    connection.setTableRules(record.tableRules);
    const different = outcome.ok ? replay(context, record, "newer") : null;
    connection.setTableRules(undefined);
    const isSame = outcome.ok && different === null && !connection.hasDeferredViolations;
    if (isSame) outcome = context.runWatched("RELEASE quolite_replay");
    context.setLimit(null);
    connection.restoreCounters(before);
    this.#last.mayHaveChanged = isSame && outcome.ok;
    if (this.#last.mayHaveChanged) return { type: "done", result: commitResult(null) };
    const accident = outcome.ok ? (different?.accident ?? connection.transientErrors.unreported) : outcome.error;
    if (accident && isInterrupt(accident)) connection.transientErrors.reported();
    const result = commitResult(accident && !isInterrupt(accident) ? hranaSqlError(accident) : changedError);
    if (kind === "alone") return { type: "undone", result };
    // The savepoint is gone if `OR ROLLBACK` or an interrupt has ended the group's transaction.
    const isUndone =
      context.runWithoutLimit("ROLLBACK TO quolite_replay").ok && context.runWithoutLimit("RELEASE quolite_replay").ok;
    return isUndone ? { type: "done", result } : rerun("cannot_share", true);
  }

  /** Commits the transaction that the writes of a group have shared. Returns false if that fails. */
  commit(limit: RunLimit): boolean {
    this.#context.setLimit(limit);
    const { ok } = this.#context.runKeepingChanges("COMMIT");
    this.#context.setLimit(null);
    return ok;
  }

  /** Starts a read. A `request` that contains a write is redirected to the writer before anything has run. */
  startRead(
    requestKind: SqlKind,
    body: ParsedBody,
    options: StatementOptions,
    limit: RunLimit,
  ): ReadRun | Rerun<"writer"> {
    const context = this.#context;
    const { connection } = context;
    connection.setForeignKeys(foreignKeysFor(body, options));
    connection.setTableRules(options.target.tableRules);
    connection.hasStrictNames = hasStrictNames(body, options);
    context.setLimit(limit);
    // Preparing can be slow too. A request that times out meanwhile fails here instead of occupying the writer.
    if (requestKind.isMixed && !body.disallowedPragma && !onlyReads(connection, body) && limit.stopReason() === null) {
      context.setLimit(null);
      connection.setTableRules(undefined);
      connection.hasStrictNames = false;
      connection.resetState();
      return rerun("read_writes");
    }
    // If `onlyReads` has prepared a PRAGMA, its setting must not apply to the statements before it.
    connection.settings.reset();
    const scope =
      body.hrana === undefined ? new Scope(context, "read", false) : new SnapshotScope(context, "read", false);
    return new Run(scope, kinds.query.json, body, options, limit);
  }
}

/** The execution of one request, from its first statement until it releases the connection. */
class Run implements ReadRun {
  readonly #scope: Scope;
  readonly #steps: Steps<JsonReply>;
  /** The connection's own counters, saved while the client's are in effect. */
  readonly #before: ChangeCounters | null = null;
  /** When the latest pause began. Null until the first chunk has been sent. */
  #pausedAtMs: number | null = null;
  #isClosed = false;
  #request: RequestId | null = null;

  constructor(scope: Scope, requestKind: RequestKind, body: ParsedBody, options: StatementOptions, limit: RunLimit) {
    const { connection, context } = scope;
    const { hrana } = body;
    this.#scope = scope;
    connection.setTableRules(options.target.tableRules);
    connection.hasStrictNames = !requestKind.isLoad && hasStrictNames(body, options);
    const counters = initialCounters(body, options);
    if (counters !== null) {
      this.#before = connection.counters();
      connection.restoreCounters(counters);
    }
    if (hrana !== undefined) {
      if (scope.kind !== "group") connection.settings.change(hrana.stream.settings);
    } else if (options.local.settings !== undefined) connection.settings.change(options.local.settings);
    context.setLimit(limit);
    context.rows.isStreamed = scope.kind === "read";
    this.#steps =
      hrana === undefined
        ? new RqliteScript(scope, requestKind, options).run(body, limit)
        : new HranaScript(scope, hrana, options, options.local.protobufRows).run();
  }

  get tally(): RunTally {
    return this.#scope.tally;
  }

  /** Runs a write to its end, and closes the run. */
  write(): GroupRunResult {
    let outcome: GroupRunResult;
    try {
      const step = this.#steps.next(null);
      assert(step.done === true, "a write does not pause");
      outcome = { type: "done", result: step.value };
    } catch (thrown) {
      // Free the output first, because `close` is not reached if SQLite has crashed.
      this.#scope.context.clearOutput();
      outcome = halted(this.#scope, reasonOf(thrown));
    }
    this.close();
    return outcome;
  }

  next(bytesMax: number): ReadStep {
    const scope = this.#scope;
    const { clock, output, collector } = scope.context;
    const hasSent = this.#pausedAtMs !== null;
    if (this.#pausedAtMs !== null) scope.pausedMs += clock.monotonicMs() - this.#pausedAtMs;
    // Other requests run between the chunks.
    if (hasSent) collector?.begin(this.#request);
    else this.#request = collector?.request ?? null;
    scope.pauseBytes = bytesMax;
    try {
      const step = this.#steps.next(null);
      if (step.done === true) return hasSent ? { type: "chunk", bytes: step.value.body, state: "done" } : step.value;
      this.#pausedAtMs = clock.monotonicMs();
      return hasSent ? { type: "chunk", bytes: output.take(), state: "more" } : { type: "stream", body: output.take() };
    } catch (thrown) {
      const reason = reasonOf(thrown);
      if (reason === "stopped") return { type: reason };
      assert(!("to" in reason), "a read needs no transaction of its own");
      return hasSent ? { type: "broken", reason: reason.message } : failedReply(reason);
    }
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    const { connection, context, kind } = this.#scope;
    // A read that has paused still holds its statement.
    if (this.#pausedAtMs !== null) this.#steps.return(failedReply(plainFailure("the read was closed")));
    context.setLimit(null);
    context.clearOutput();
    connection.setTableRules(undefined);
    connection.hasStrictNames = false;
    if (kind !== "group") connection.resetState();
    if (this.#before !== null) connection.restoreCounters(this.#before);
  }
}

/** Returns the result of a write that has halted. */
function halted(scope: Scope, reason: ReturnType<typeof reasonOf>): GroupRunResult {
  if (reason === "stopped") return { type: reason };
  if (scope instanceof GroupScope) return rerun("cannot_share", !scope.withdraw());
  assert(!("to" in reason), "a request by itself runs to its end");
  return { type: "undone", result: reason === noMemoryForEntries ? noMemoryForResponse : failedReply(reason) };
}

/** The shell's `.read` and a client's `exec` send a dump as an ordinary write. */
function isDump(requestKind: RequestKind, { statements }: ParsedBody): boolean {
  if (requestKind.isLoad) return true;
  for (const { sql } of statements) if (beginsAsDump(sql)) return true;
  return false;
}

/** Runs a dump, and makes the database's migration history follow its tables. */
function withHistory(
  scope: Scope,
  requestKind: RequestKind,
  body: ParsedBody,
  limit: RunLimit,
  run: () => GroupRunResult,
): GroupRunResult {
  const { connection, context } = scope;
  const texts = Array.from(body.statements, ({ sql }) => sql);
  context.setLimit(limit);
  const history = new MigrationHistory(texts, connection);
  context.setLimit(null);
  const outcome = run();
  if (outcome.type !== "done" || outcome.result.type !== "json" || !scope.mayHaveChanged) return outcome;
  const { result } = outcome;
  const counters = connection.counters();
  context.setLimit(limit);
  const followed = history.followTables(scope.tally.faults === 0 && result.failure === null);
  const isStopped = context.stopReason() === "stopped";
  context.setLimit(null);
  connection.restoreCounters(counters);
  if (isStopped) return { type: "stopped" };
  if (!followed.ok) return { type: "undone", result: failedReply(plainFailure(followed.error)) };
  if (followed.value === null || !requestKind.isLoad) return outcome;
  return { ...outcome, result: { ...result, body: withLoadWarning(result.body, followed.value) } };
}

/** Loads all of a SQL text, such as a `sqlite3` dump, or nothing. Verifies that the database is consistent afterwards. */
function load(scope: Scope, body: ParsedBody, options: StatementOptions, limit: RunLimit): GroupRunResult {
  const { connection, context } = scope;
  const { response } = context;
  const dumpLoad = new DumpLoad(connection);
  const [text] = body.statements;
  if (text !== undefined) dumpLoad.begin(text.sql);
  context.setLimit(limit);
  const leases = leasesIn(connection);
  context.dumpLoad = dumpLoad;
  const outcome = new Run(scope, kinds.load.text, body, options, limit).write();
  context.dumpLoad = null;
  scope.mayHaveChanged ||= dumpLoad.hasRun;
  if (outcome.type !== "done") return outcome;
  if (response.firstError !== null || (outcome.result.type === "json" && outcome.result.failure !== null))
    return { ...outcome, type: "undone" };
  const counters = connection.counters();
  context.setLimit(limit);
  const problem = dumpLoad.finish() ?? (keepLeases(connection, leases, true) && keepLeases(connection, leases, false));
  const isStopped = context.stopReason() === "stopped";
  context.setLimit(null);
  connection.restoreCounters(counters);
  if (isStopped) return { type: "stopped" };
  const error =
    problem ??
    Array.from(body.statements, ({ sql }) => abandonedDump(sql)).find((found) => found !== null) ??
    dumpLoad.forgetKeys();
  if (error === null) return outcome;
  response.open(options);
  response.beginEntry();
  response.failEntry(plainFailure(error), "write");
  return { type: "undone", result: response.close(null) };
}

/** Returns false for a request that certainly can't run in the transaction of a group. */
function mayShare(requestKind: RequestKind, { hrana }: ParsedBody): boolean {
  // A load may end in a full rollback.
  if (hrana === undefined) return !requestKind.isLoad;
  // Some settings can't change inside a transaction. `busy_timeout` is exempt: applications routinely set it, and it affects no result.
  return Object.keys(hrana.stream.settings).every((name) => name === "busy_timeout");
}

/**
 * Whether a reader can run a body. SQL that fails to prepare counts as a write, because an earlier statement may create its table.
 * On rqlite's routes only the first statement of each string is prepared, and keywords decide about a string that has more.
 */
function onlyReads(connection: SqlConnection, { statements, hrana }: ParsedBody): boolean {
  for (const { sql } of statements) if (!textOnlyReads(connection, sql, hrana !== undefined)) return false;
  return true;
}

function textOnlyReads(connection: SqlConnection, sql: Uint8Array, isHrana: boolean): boolean {
  for (let from = 0; from < sql.length;) {
    const verb = isHrana ? readTransactionVerb(sql, from) : null;
    if (verb !== null) {
      from = verb.end;
      continue;
    }
    const prepared = connection.prepare(sql, from);
    if (!prepared.ok) return false;
    const { statement, tail } = prepared.value;
    if (statement === null) break;
    statement.release();
    if (isWrite(statement) || wouldAnalyze(connection, statement, sql, from)) return false;
    if (!isHrana) return endsAt(sql, tail) || scriptEffect(sql) !== "write";
    if (statement.outsideTransaction) return false;
    from = tail;
  }
  return true;
}

/** SQLite calls `PRAGMA optimize` a read if it has only one table to check, so a dry run has to tell whether it would write. */
function wouldAnalyze(connection: SqlConnection, { kind }: SqlStatement, sql: Uint8Array, from: number): boolean {
  const words = kind === "pragma" ? readStatement(sql, from) : null;
  if (words?.type !== "pragma" || words.name !== "optimize") return false;
  const mask = Number(words.argument ?? optimizeMask.default);
  if ((mask & optimizeMask.dryRun) !== 0) return false;
  return connection.firstColumn(`PRAGMA optimize=${mask | optimizeMask.dryRun}`).length > 0;
}
