import type { Clock } from "../../ports/mod.ts";
import {
  type BatchPart,
  bindParameters,
  disallowedPragma,
  encodeFaults,
  notBegun,
  notEnough,
  type ParsedBody,
  type ParsedStatement,
  type Statements,
} from "../request/mod.ts";
import {
  changeByQuery,
  type EntryKind,
  entryBytes,
  faultMessage,
  firstStepOnly,
  interrupted,
  isInterrupt,
  isSqlError,
  type JsonReply,
  namingLimit,
  type RunLimit,
  type StatementEndpoint,
  type StatementError,
  type StatementOptions,
  type StopReason,
  statementFault,
  type TransactionScope,
} from "../results/mod.ts";
import type { SqlStatement } from "../sqlite/mod.ts";
import { isBlankFrom, readTransactionVerb } from "../words/mod.ts";
import { Halt, noMemoryForEntries } from "./halt.ts";
import type { RunContext } from "./run-context.ts";
import { refuse, runStatement, type Steps } from "./run-statement.ts";
import { isPlainRead, type Scope } from "./scope.ts";

/**
 * Time limit of each request in a batch, by scope. All other writes wait for it, and no client's timeout ends it. The
 * limit in a group is short, because a timeout undoes the whole group. The batch then runs alone, with the long limit.
 */
const requestMsMax: Readonly<Record<TransactionScope, number>> = { group: 5_000, alone: 30_000 };
/** Lower bound of the limit, which is halved after each request that exceeds it. */
const requestMsMin = 1_000;

/** Time limit of a batch and of each request in it. */
class BatchLimit implements RunLimit {
  readonly #batch: RunLimit;
  readonly #clock: Clock;
  readonly #partMsMax: number;
  /** Time from which no further request begins. Null before the first one. */
  #endMs: number | null = null;
  #requestMs: number;
  #dueMs = 0;
  #isOver = false;

  /** `partMsMax`: see `ParsedBody`. */
  constructor(batch: RunLimit, clock: Clock, scope: TransactionScope, partMsMax = Number.POSITIVE_INFINITY) {
    this.#batch = batch;
    this.#clock = clock;
    this.#partMsMax = partMsMax;
    this.#requestMs = requestMsMax[scope];
  }

  /** Restarts the time for the next request. Returns false if the batch has no time left. */
  startRequest(): boolean {
    if (this.#isOver) this.#requestMs = Math.max(requestMsMin, this.#requestMs / 2);
    this.#isOver = false;
    const nowMs = this.#clock.monotonicMs();
    this.#dueMs = nowMs + Math.min(this.#requestMs, this.#partMsMax);
    this.#endMs ??= nowMs + this.#partMsMax;
    return nowMs <= this.#endMs;
  }

  stopReason(): StopReason | null {
    const due = this.#batch.stopReason();
    if (due !== null) return due;
    this.#isOver ||= this.#clock.monotonicMs() >= this.#dueMs;
    return this.#isOver ? "timeout" : null;
  }
}

const leftOpen =
  "transaction left open at the end of the request: rolled back (POST /db/transaction begins one that stays open)";
/** rqlite's error for a request whose time was over before its first statement. */
const deadlineExceeded = "context deadline exceeded";
/** rqlite's error at the end of a read's transaction whose time is over. */
const endedEarly = "sql: transaction has already been committed or rolled back";
const endedElsewhere = statementFault("use /db/transaction/commit or /db/transaction/rollback to end the transaction");
const severalStatements = statementFault("each statement of an open transaction needs a text of its own");
const rolledBack = statementFault("an earlier error has rolled the transaction back");

/** The rules of rqlite's API for one body: each text gets an entry in the response, and the texts after an error still run. */
export class RqliteScript {
  readonly #scope: Scope;
  readonly #context: RunContext;
  readonly #endpoint: StatementEndpoint;
  readonly #options: StatementOptions;
  /** True if the texts run in a transaction that this script begins and ends. */
  readonly #hasTransaction: boolean;
  #isBatch = false;
  #hasTimedOut = false;
  /** False if a rollback of the request's transaction undoes all changes. The texts may end that transaction themselves. */
  #mayHaveCommitted = false;
  /** Kind of the current entry. */
  #kind: EntryKind = "write";

  constructor(scope: Scope, endpoint: StatementEndpoint, options: StatementOptions) {
    this.#scope = scope;
    scope.earlierKeys = options.earlierKeys ?? null;
    this.#context = scope.context;
    this.#endpoint = endpoint;
    this.#options = options;
    this.#hasTransaction = options.transaction && endpoint !== "load" && scope.kind !== "session";
  }

  /** Runs all texts. Returns the part of the response that no pause has taken. */
  run(body: ParsedBody, limit: RunLimit): Steps<JsonReply> {
    if (body.parts !== undefined) return this.#batch(body.parts, limit, body.partMsMax);
    return this.#request(body.statements, body.disallowedPragma ? disallowedPragma : null);
  }

  /** Runs each request of a batch as if it were alone. The result contains only the errors. */
  *#batch(parts: readonly BatchPart[], limit: RunLimit, partMsMax?: number): Steps<JsonReply> {
    const context = this.#context;
    const { connection, response } = context;
    const isGrouped = this.#scope.kind === "group";
    const each = new BatchLimit(limit, context.clock, isGrouped ? "group" : "alone", partMsMax);
    context.setLimit(each);
    this.#isBatch = true;
    const faults = new Map<string, number[]>();
    const first = parts.findIndex(({ statements }) => statements.length > 0);
    for (const [place, part] of parts.entries()) {
      context.batchPlace = place;
      if (part.fault === notBegun || (!each.startRequest() && place > first)) {
        faults.set(notBegun, [...parts.keys()].slice(place));
        break;
      }
      yield* this.#request(part.statements, part.fault);
      const fault = response.firstFault;
      if (fault !== null && faults.get(fault)?.push(place) === undefined) faults.set(fault, [place]);
      if (!isGrouped) connection.resetState();
    }
    return { type: "json", body: encodeFaults(faults), failed: false };
  }

  /** Writes an entry for each text. `refusal` is the error of a request that may not run. */
  *#request(statements: Statements, refusal: string | null): Steps<JsonReply> {
    const scope = this.#scope;
    const { output, response } = this.#context;
    this.#mayHaveCommitted = scope.mayHaveChanged;
    response.open(this.#options);
    if (refusal !== null) return response.close(refusal);
    if (scope.checkLimit() !== null && !this.#isBatch)
      return response.close(namingLimit(deadlineExceeded, this.#options));
    this.#hasTimedOut = false;
    if (this.#hasTransaction) scope.change("begin");
    for (const text of statements) {
      if (text.sql.length === 0) continue;
      if (this.#isBatch) output.length = 0;
      if (scope.kind !== "read" && !output.reserveShared(entryBytes)) throw new Halt(noMemoryForEntries);
      if (scope.checkLimit() !== null) this.#timeOut();
      this.#kind = this.#endpoint === "query" ? "rows" : "write";
      response.beginEntry();
      const { takes } = output;
      const mayLeaveOpen = scope.kind === "alone" && scope.isAutocommit;
      const error = this.#hasTimedOut ? interrupted : yield* this.#text(text);
      if (error !== null) {
        // A text that fails must leave no transaction of its own open.
        if (mayLeaveOpen) scope.rollback();
        this.#failEntry(error, takes !== output.takes);
        if (this.#hasTransaction && this.#endpoint !== "query") return this.#undo(null);
      }
      if (scope.hasChunk) yield "output";
    }
    if (!this.#hasTransaction) return response.close(scope.kind === "session" || scope.isAutocommit ? null : leftOpen);
    if (scope.kind === "read" && this.#hasTimedOut) return response.close(endedEarly);
    const error = scope.change("commit");
    return error === null ? response.close(null) : this.#undo(error.message);
  }

  /** Rolls back the request's transaction, and ends the response. */
  #undo(error: string | null): JsonReply {
    this.#scope.rollback();
    this.#scope.mayHaveChanged &&= this.#mayHaveCommitted;
    return this.#context.response.close(error);
  }

  /** Fails all further texts of the request. An interrupt may roll back everything, so a group can't go on. */
  #timeOut(): void {
    if (this.#scope.kind === "group") throw new Halt("alone");
    this.#hasTimedOut = true;
  }

  /** Replaces the current entry by an error. `isSent`: parts of the entry have left, so the response can't be completed. */
  #failEntry(error: StatementError, isSent: boolean): void {
    this.#scope.failed(error);
    if (isInterrupt(error)) this.#timeOut();
    const timeout = this.#kind === "rows" ? "query timeout" : "execute timeout";
    const message = isInterrupt(error) ? namingLimit(timeout, this.#options) : faultMessage(error);
    if (isSent) throw new Halt(statementFault(message));
    this.#context.response.failEntry(message, this.#kind);
  }

  /**
   * Runs one text and writes its entry. As in rqlite, a text for rows runs only its last statement; those before it take their
   * parameters from the list. Any other text runs all statements, and its entry has the counters of the last one.
   */
  *#text({ sql, parameters, nameFault }: ParsedStatement): Steps<StatementError | null> {
    const scope = this.#scope;
    const { response, rows } = this.#context;
    const isSession = scope.kind === "session";
    if (nameFault !== null) return statementFault(nameFault);
    if (isSession && scope.isAutocommit) return rolledBack;
    if (isSession && readTransactionVerb(sql) !== null) return endedElsewhere;
    let isForRows = false;
    for (let from = 0, start = 0; ; ) {
      const prepared = scope.prepare(sql, from);
      if (!prepared.ok) return prepared.error;
      const { statement, tail } = prepared.value;
      if (from === 0) isForRows = this.#choosesRows(statement);
      if (statement === null) {
        if (isForRows) rows.emptyEntry();
        else response.endWriteEntry(null);
        return null;
      }
      const isLast = isBlankFrom(sql, tail);
      if (isSession && !isLast) return refuse(statement, severalStatements);
      const count = statement.parameterCount;
      const left = parameters.length - start;
      // rqlite lets some statements without a list of parameters run with NULLs.
      const isCounted = parameters.length > 0 || (!isSession && (isForRows || this.#options.dbTimeoutMs > 0));
      if (isCounted && left < count)
        return refuse(statement, statementFault(notEnough(count, isForRows ? left : parameters.length)));
      if (isForRows && !isLast) statement.release();
      else {
        const misspelt = bindParameters(statement, parameters, start, start === 0 && isLast);
        const refusal = misspelt === null ? this.#refusal(statement) : statementFault(misspelt);
        if (refusal !== null) return refuse(statement, refusal);
        this.#mayHaveCommitted ||= statement.outsideTransaction;
        const own = from === 0 ? sql : sql.subarray(from);
        if (isForRows && statement.returning) return yield* this.#returning(statement, own);
        const error = yield* runStatement(scope, statement, own, isForRows ? rows : isLast ? response : firstStepOnly);
        if (error !== null || isLast) return error;
        if (scope.checkLimit() !== null) return interrupted;
      }
      start += count;
      from = tail;
    }
  }

  /** Decides by a text's first statement whether its entry has rows. */
  #choosesRows(first: SqlStatement | null): boolean {
    const endpoint = this.#endpoint;
    const isSession = this.#scope.kind === "session";
    if (endpoint === "load" || (isSession && first === null)) return false;
    if (endpoint === "query") return true;
    if (first?.returning === true) {
      if (endpoint === "execute") this.#scope.tally.forcedQueries++;
      return true;
    }
    if (endpoint !== "request" || first?.readonly === false) return false;
    if (!isSession) this.#kind = "rows";
    return true;
  }

  /** Returns a session's reason to refuse a statement, or null. Elsewhere SQLite's `query_only` refuses the writes of a query. */
  #refusal(statement: SqlStatement): StatementError | null {
    if (this.#scope.kind !== "session") return null;
    return this.#endpoint === "query" && !isPlainRead(statement) ? changeByQuery : this.#scope.refusal(statement);
  }

  /**
   * Runs a write for its rows. It has made all changes when its first row comes (sqlite.org/lang_returning.html §2.1). They must
   * be undone if the rows can't be reported.
   */
  *#returning(statement: SqlStatement, sql: Uint8Array): Steps<StatementError | null> {
    const scope = this.#scope;
    const context = this.#context;
    const { rows } = context;
    const isGuarded = scope.kind === "alone" && !this.#hasTransaction;
    if (isGuarded) context.runWatched("SAVEPOINT quolite_statement");
    rows.count = 0;
    const error = yield* runStatement(scope, statement, sql, rows);
    const isUnreported = error !== null && rows.count > 0 && !isInterrupt(error);
    if (isUnreported && scope.kind === "group" && !this.#hasTransaction) throw new Halt("alone");
    if (isUnreported && scope.kind === "session" && !isSqlError(error))
      throw new Halt({ code: "RESPONSE_TOO_LARGE", message: error.message });
    // A rollback of the transaction has removed the savepoint.
    if (!isGuarded || scope.isAutocommit) return error;
    const released = isUnreported ? null : context.runWatched("RELEASE quolite_statement");
    if (released?.ok === true) return error;
    context.runWithoutLimit("ROLLBACK TO quolite_statement; RELEASE quolite_statement");
    return released?.error ?? error;
  }
}
