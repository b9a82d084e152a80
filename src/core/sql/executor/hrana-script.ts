import { done, failed, joinBytes, type Outcome } from "../../base/mod.ts";
import { foreignKeysRefusal } from "../access/mod.ts";
import {
  bindHrana,
  encodeBaton,
  type HranaBody,
  type HranaCondition,
  type HranaRequest,
  type HranaStatement,
  type HranaStep,
  modeOf,
  type ParsedStatement,
  stateOf,
} from "../request/mod.ts";
import {
  entryBytes,
  type Failure,
  failedReply,
  type HranaJson,
  hranaSqlError,
  ignoredRows,
  isInterrupt,
  isSqlError,
  type JsonReply,
  leftOpenError,
  namingLimit,
  type ResultSink,
  type StatementError,
  type StatementOptions,
} from "../results/mod.ts";
import type { SqlError, SqlStatement } from "../sqlite/mod.ts";
import {
  endsAt,
  endsTransaction,
  insertsRows,
  isBlankFrom,
  readTransactionVerb,
  statementEnd,
  type TransactionVerb,
  WordReader,
} from "../words/mod.ts";
import { Halt, noMemoryForEntries } from "./halt.ts";
import { refuse, runStatement, type Steps } from "./run-statement.ts";
import type { Scope } from "./scope.ts";

const authCode = 23;
/** Estimated memory of a step's error besides its message: first its objects, then its JSON. */
const keptErrorBytes = 256;
const resultTooBig: Failure = { code: "RESPONSE_TOO_LARGE", message: "the response is too big" };
const otherDatabase: Failure = {
  code: "STREAM_EXPIRED",
  message: "The stream has expired: it began in another database, or in one that has lost this name",
};
const noStatement: Failure = { code: "SQL_NO_STATEMENT", message: "the text has no SQL statement" };
export const manyStatements: Failure = {
  code: "SQL_MANY_STATEMENTS",
  message: "the text has more than one SQL statement: send one statement at a time",
};

/** Whether the writer rejected a temporary object, which only sessions support. */
const isTemporaryRefused = ({ code, message }: SqlError): boolean =>
  code === authCode && message.startsWith("temporary objects are not supported");

/** SQLite has no code of its own for these. */
const isSyntaxError = ({ message }: SqlError): boolean =>
  /^(?:near ".*": syntax error$|unrecognized token: |incomplete input$)/s.test(message);

/** Prepares SQL that must contain exactly one statement, checks it, and binds its values. */
export function prepareStep(scope: Scope, { sql, parameters }: ParsedStatement): Outcome<SqlStatement, StatementError> {
  // Check before preparing, because some PRAGMAs take effect as soon as they are prepared.
  if (new WordReader(sql).take("pragma") && !endsAt(sql, statementEnd(sql, 0))) return failed(manyStatements);
  const prepared = scope.prepare(sql, 0);
  if (!prepared.ok) return prepared;
  const { statement, tail } = prepared.value;
  if (statement === null) return failed(noStatement);
  const refusal = endsAt(sql, tail) ? (scope.refusal(statement) ?? bindHrana(statement, parameters)) : manyStatements;
  return refusal === null ? done(statement) : failed(refuse(statement, refusal));
}

/**
 * Executes one request body by the rules of Hrana, libSQL's protocol. As a `ResultSink` it collects each statement's
 * statistics, and forwards the rows to the JSON or protobuf sink.
 */
export class HranaScript implements ResultSink {
  readonly #scope: Scope;
  readonly #body: HranaBody;
  readonly #options: StatementOptions;
  readonly #sink: HranaJson;
  // State of the current statement.
  #step: HranaStatement | null = null;
  #startedMs = 0;
  #totalBefore = 0;
  #scanStepsBefore = 0;
  #rowCount = 0;

  constructor(scope: Scope, body: HranaBody, options: StatementOptions, protobufRows = false) {
    this.#options = options;
    this.#scope = scope;
    scope.earlierForeignKeys = options.local.earlierForeignKeys ?? null;
    this.#body = body;
    this.#sink = protobufRows ? scope.context.hranaProtobuf : scope.context.hranaJson;
  }

  /** Runs all requests in the body. Returns the part of the response that has not been streamed yet. */
  *run(): Steps<JsonReply> {
    const scope = this.#scope;
    const sink = this.#sink;
    const { output } = scope.context;
    const { form, requests, isClosed } = this.#body;
    const { identity } = scope.connection.settings;
    if ((this.#body.stream.identity ?? identity) !== identity) throw new Halt(otherDatabase);
    sink.open(form);
    // A read's first chunk may be sent before it finishes. The baton is known already, because reads don't change the stream.
    if (form === "cursor" && scope.kind === "read") output.raw(sink.cursorHead(this.#baton()));
    let error: Failure | null = null;
    for (const request of requests) {
      scope.checkLimit();
      if (this.#mustPause(0)) yield "output";
      const { takes } = output;
      sink.beginRequest(request.type);
      error = request.type === "store_sql" ? request.error : this.#counted(yield* this.#request(request));
      // A sequence stops at an error, so its own COMMIT or ROLLBACK never comes.
      if (request.type === "sequence" && scope.loss !== null && endsTransaction(request.sql)) scope.rollback();
      // An error can't replace a result that has been partly sent.
      if (error !== null && takes !== output.takes) throw new Halt(error);
      sink.endRequest(error);
    }
    // Without a stream, no statement can follow.
    if (form === "single" && scope.loss !== null) scope.rollback();
    if (!scope.isAutocommit && scope.kind !== "session") throw new Halt(leftOpenError);
    if (form === "single" && error !== null) return failedReply(error);
    sink.close(form !== "pipeline" || isClosed ? null : this.#baton());
    const lacksHead = form === "cursor" && scope.kind !== "read";
    const body = lacksHead ? joinBytes([sink.cursorHead(this.#baton()), output.take()]) : output.take();
    return { type: "json", body, failure: null };
  }

  #baton(): string {
    const scope = this.#scope;
    const kept = scope.keptBaton();
    if (kept !== null) return kept;
    const { texts, stream } = this.#body;
    const state = stateOf(scope.connection);
    // A group's connection neither has nor changes the stream's settings, so keep those that came with the request.
    return encodeBaton({ ...state, settings: scope.kind === "group" ? stream.settings : state.settings, texts });
  }

  *#request(request: HranaRequest): Steps<StatementError | null> {
    switch (request.type) {
      case "execute":
        return yield* this.#statement(request.statement);
      case "batch":
        return yield* this.#batch(request.steps);
      case "sequence":
        return yield* this.#sequence(request.sql);
      case "describe":
        return this.#describe(request.sql);
      case "get_autocommit":
        this.#sink.autocommit(this.#scope.isAutocommit);
        return null;
      case "close":
        this.#scope.rollback();
        return null;
      case "store_sql":
      case "close_sql":
        return null;
    }
  }

  /**
   * Undoes the whole request if a step that has failed or was skipped is not one well-formed statement. A check in advance would miss
   * some, because SQLite stops parsing at a name that only an earlier step frees or creates.
   */
  #requireWellFormed({ sql }: HranaStatement): void {
    const scope = this.#scope;
    if (endsAt(sql, 0)) throw new Halt(noStatement);
    if (!endsAt(sql, statementEnd(sql, 0))) throw new Halt(manyStatements);
    if (readTransactionVerb(sql) !== null || scope.checkLimit() !== null) return;
    const prepared = scope.connection.describing(() => scope.prepare(sql, 0));
    if (prepared.ok) prepared.value.statement?.release();
    else if (isSyntaxError(prepared.error)) throw new Halt(hranaSqlError({ offset: sql.length, ...prepared.error }));
  }

  /** Runs the steps whose conditions hold. */
  *#batch(steps: Iterable<HranaStep>): Steps<null> {
    const { output } = this.#scope.context;
    const succeeded: boolean[] = [];
    const isCursor = this.#body.form === "cursor";
    let errorBytes = 0;
    for (const { condition, statement } of steps) {
      if (this.#mustPause(errorBytes)) yield "output";
      const { takes } = output;
      this.#sink.beginStep(succeeded.length);
      const runs = condition === null || this.#holds(condition, succeeded);
      const error = runs ? this.#counted(yield* this.#statement(statement)) : null;
      if (this.#body.checksSyntax && (!runs || error !== null)) this.#requireWellFormed(statement);
      // libSQL's `migrate()` begins this way. It would ignore the step's error and go on, and then crash on an unhandled rejection.
      if (succeeded.length === 0 && error?.message.endsWith(foreignKeysRefusal)) throw new Halt(error);
      // In a cursor, an error follows its step's rows. Otherwise it replaces them, and is buffered until the batch ends.
      if (error !== null && !isCursor) {
        if (takes !== output.takes) throw new Halt(error);
        errorBytes += keptErrorBytes + error.message.length;
      }
      this.#sink.endStep(runs, error);
      succeeded.push(runs && error === null);
    }
    return null;
  }

  /** Reserves memory for a result without rows plus `errorBytes`, or halts. Returns whether a read has a full chunk to send. */
  #mustPause(errorBytes: number): boolean {
    if (!this.#scope.context.output.reserveShared(entryBytes + errorBytes)) throw new Halt(noMemoryForEntries);
    return this.#scope.hasChunk;
  }

  /** Returns whether a condition holds. A step that was skipped counts as failed. */
  #holds(condition: HranaCondition, succeeded: readonly boolean[]): boolean {
    switch (condition.type) {
      case "ok":
        return succeeded[condition.step] === true;
      case "error":
        return succeeded[condition.step] !== true;
      case "not":
        return !this.#holds(condition.condition, succeeded);
      case "and":
        return condition.conditions.every((each) => this.#holds(each, succeeded));
      case "or":
        return condition.conditions.some((each) => this.#holds(each, succeeded));
      case "is-autocommit":
        return this.#scope.isAutocommit;
    }
  }

  /** Runs SQL that must contain exactly one statement. */
  *#statement(step: HranaStatement): Steps<StatementError | null> {
    const scope = this.#scope;
    const { sql } = step;
    const barred = scope.enter(sql, 0) ?? (scope.needsSnapshot() ? yield "snapshot" : null);
    if (barred !== null) return barred;
    this.#step = step;
    this.#startedMs = this.#runningMs();
    const verb = readTransactionVerb(sql);
    if (verb !== null) {
      const error = endsAt(sql, verb.end) ? yield* this.#change(verb) : manyStatements;
      if (error !== null) return error;
      const durationMs = this.#runningMs() - this.#startedMs;
      this.#sink.begin(null);
      this.#sink.end({ changes: 0, lastInsertRowid: null, rowsRead: 0, rowsWritten: 0, durationMs });
      return null;
    }
    const prepared = prepareStep(scope, step);
    if (!prepared.ok) return prepared.error;
    const statement = prepared.value;
    this.#totalBefore = statement.countsChanges ? scope.connection.totalChanges : 0;
    this.#scanStepsBefore = statement.scanSteps;
    return yield* runStatement(scope, statement, sql, this);
  }

  /** Runs all statements in `sql`, stopping at the first error, which it returns. */
  *#sequence(sql: Uint8Array): Steps<StatementError | null> {
    const scope = this.#scope;
    let error: StatementError | null = null;
    for (let from = 0; error === null && !isBlankFrom(sql, from);) {
      const barred = scope.enter(sql, from) ?? (scope.needsSnapshot() ? yield "snapshot" : null);
      if (barred !== null) return barred;
      const verb = readTransactionVerb(sql, from);
      if (verb !== null) {
        error = yield* this.#change(verb);
        from = verb.end;
        continue;
      }
      const prepared = scope.prepare(sql, from);
      if (!prepared.ok) return prepared.error;
      const { statement, tail } = prepared.value;
      if (statement === null) return null;
      const refusal = scope.refusal(statement) ?? bindHrana(statement, []);
      if (refusal !== null) return refuse(statement, refusal);
      error = yield* runStatement(scope, statement, sql.subarray(from, tail), ignoredRows);
      from = tail;
    }
    return error;
  }

  #describe(sql: Uint8Array): StatementError | null {
    const { connection } = this.#scope;
    if (readTransactionVerb(sql) !== null) {
      this.#sink.description(null);
      return null;
    }
    const prepared = connection.describing(() => this.#scope.prepare(sql, 0));
    if (!prepared.ok) return prepared.error;
    const { statement } = prepared.value;
    if (statement === null) return noStatement;
    this.#sink.description(statement);
    statement.release();
    return null;
  }

  /** Begins or ends a transaction. */
  *#change(verb: TransactionVerb): Steps<StatementError | null> {
    const scope = this.#scope;
    const conflict = verb.type === "commit" && scope.needsLockToCommit() ? yield "lock" : null;
    if (conflict !== null) {
      scope.rollback();
      // The session already sees its rival's commit, which may have taken the version number of the undone schema.
      scope.connection.forgetSchema();
      return conflict;
    }
    const mode = verb.type === "begin" ? modeOf(verb) : "deferred";
    const error = (scope.needsLockToBegin(mode) ? yield "lock" : null) ?? scope.change(verb.type, mode);
    return error ?? (scope.needsCommit() ? yield "commit" : null);
  }

  /** Counts an error and converts it to Hrana's format. Halts if the request can't continue. */
  #counted(error: StatementError | null): Failure | null {
    if (error === null) return null;
    // A read has nothing to undo.
    if (error === resultTooBig && this.#scope.kind !== "read") throw new Halt(resultTooBig);
    this.#scope.failed(error);
    if (!isSqlError(error)) return error;
    if (this.#body.form !== "single" && isTemporaryRefused(error)) throw new Halt(leftOpenError);
    if (!isInterrupt(error)) return hranaSqlError(error);
    const timeout = (this.#scope.kind === "session" ? this.#scope.loss : null) ?? hranaSqlError(error);
    return { ...timeout, message: namingLimit(timeout.message, this.#options) };
  }

  #runningMs(): number {
    return this.#scope.context.clock.monotonicMs() - this.#scope.pausedMs;
  }

  // The `ResultSink` of the current statement.

  begin(statement: SqlStatement): void {
    this.#rowCount = 0;
    this.#sink.begin(statement);
  }

  row(statement: SqlStatement): Failure | null {
    const isFirst = this.#rowCount++ === 0;
    return this.#step?.wantsRows !== true || this.#sink.row(statement, isFirst) ? null : resultTooBig;
  }

  end(statement: SqlStatement): void {
    const { connection } = this.#scope;
    const { countsChanges } = statement;
    const { lastInsertRowid, changes } = connection.counters();
    const scanSteps = (statement.scanSteps - this.#scanStepsBefore) >>> 0;
    this.#sink.end({
      changes: countsChanges ? changes : 0,
      lastInsertRowid: countsChanges && this.#step !== null && insertsRows(this.#step.sql) ? lastInsertRowid : null,
      // SQLite does not count a step for the first row of a scan.
      rowsRead: Math.max(this.#rowCount, scanSteps === 0 ? 0 : scanSteps + 1),
      rowsWritten: countsChanges ? connection.totalChanges - this.#totalBefore : 0,
      durationMs: this.#runningMs() - this.#startedMs,
    });
  }
}
