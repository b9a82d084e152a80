import { assert, decodeContinuation, present } from "../../base/mod.ts";
import { isStreamFormat, type SqlKind } from "../kinds/mod.ts";
import {
  disallowedPragma,
  type HranaBody,
  type HranaStream,
  newStream,
  type ParseMemory,
  parseBody,
  parseHrana,
  stateOf,
} from "../request/mod.ts";
import { type Failure, failedReply, type JsonReply, type RunLimit, type StatementOptions } from "../results/mod.ts";
import { streamCounters } from "../sqlite/mod.ts";
import { readTransactionVerb } from "../words/mod.ts";
import { countersOf, hasStrictNames } from "./client-rules.ts";
import type { DirectResult, DirectRunner, DirectStatement } from "./direct-runner.ts";
import { reasonOf } from "./halt.ts";
import { HranaScript } from "./hrana-script.ts";
import { RqliteScript } from "./rqlite-script.ts";
import type { RunContext } from "./run-context.ts";
import type { Pause, Steps } from "./run-statement.ts";
import { type SessionOptions, SessionScope, type SessionSettings } from "./session-scope.ts";
import { encodeRecord, type SpilledRecord, type TransactionRecord } from "./transaction-record.ts";

/** A request that opens or continues a session. */
export interface SessionRequest extends SessionOptions {
  readonly kind: SqlKind;
  readonly body: Uint8Array<ArrayBuffer>;
  /** Used by a continuation. */
  readonly options: StatementOptions;
  /** Set for the first request after the session has left the main thread. */
  readonly moved?: MovedSession;
}

/** What a reader thread needs to continue an inline session. All are null before the first request. */
export interface MovedSession {
  readonly stream: HranaStream | null;
  readonly spilled: SpilledRecord | null;
  readonly record: TransactionRecord | null;
}

/** The result of a session's request, or what the request is waiting for. */
export type SessionStep<Pages = never> =
  /** Needs the write lock, also for the `attached` databases. `waitMsMax` is the client's `busy_timeout`, if it set one. */
  | { readonly type: "lock"; readonly waitMsMax?: number; readonly attached?: readonly string[] }
  /** Write conflict: pages that the transaction has read changed before it got the lock. */
  | { readonly type: "outdated" }
  /** Needs its changed pages or its encoded record committed. `body` is null if nothing has changed. */
  | {
      readonly type: "commit";
      readonly body: Pages | Uint8Array<ArrayBuffer> | null;
      readonly attached?: readonly string[];
    }
  /** Needs the newest snapshot, because the transaction has ended. The lock can be released. */
  | { readonly type: "snapshot" }
  /**
   * The response. If the transaction is no longer open, the session ends, unless it is resting: kept without a snapshot
   * because the client's stream still has temporary objects.
   */
  | {
      readonly type: "done";
      readonly reply: JsonReply;
      readonly isOpen: boolean;
      /** True if the open transaction is a new one that began after a COMMIT in this request. */
      readonly isNext?: boolean;
      readonly isResting?: boolean;
      /** Set if a limit or a shortage has rolled the transaction back. If it is still open, it only refuses statements. */
      readonly loss?: Failure;
    }
  /** The body is invalid. The transaction is unaffected. */
  | { readonly type: "refused"; readonly message: string }
  /** The named database does not exist. The session is over. */
  | { readonly type: "missing" }
  /** The request was cancelled. An inline session also stops at a request that has to run in a reader thread. */
  | { readonly type: "stopped" };

const stopped: SessionStep = { type: "stopped" };
export const notMoved: Failure = {
  code: "TRANSACTION_BUSY",
  message: "transaction rolled back: no reader thread could continue it, so try again",
};

/** Whether SQL may follow a commit in this body. An inline session could then neither run that SQL nor move. */
function mayContinueAfterCommit({ requests, statements }: HranaBody): boolean {
  for (const { type } of requests) if (type === "sequence" || type === "describe") return true;
  let left = statements.length;
  for (const { sql } of statements) if (--left > 0 && readTransactionVerb(sql)?.type === "commit") return true;
  return false;
}

const abortedError: Failure = {
  code: "TRANSACTION_TIMEOUT",
  message: "transaction rolled back: a statement did not stop when the database's timeout_ms had passed",
};

/** A client's open transaction, on a dedicated connection. Its changes are private until the engine has committed them. */
export class HranaSession<Pages> {
  /** False if no SQL can follow a commit in the current request. */
  hasMoreSql = true;
  readonly #context: RunContext;
  readonly #scope: SessionScope;
  readonly #takeChanges: () => Pages | null;
  readonly #memory: ParseMemory;
  /** State of the client's stream after the last request. Null before the first. */
  #stream: HranaStream | null = null;
  #texts = newStream.texts;
  #steps: Steps<JsonReply> | null = null;
  #pause: Pause | null = null;
  /** True if temporary objects may keep the session alive after the current request. */
  #mayRest = false;
  /** True if the current request closes the stream. That ends the session even if SQLite has no memory for the ROLLBACK. */
  #isClosing = false;
  readonly #isInline: boolean;
  /** The record, and the number of its statements, after the last complete request. */
  #settled: { readonly record: TransactionRecord | null; readonly length: number } = { record: null, length: 0 };

  /** The context's connection comes from `openSession`. `takeChanges` returns the changes that SQLite has committed. */
  constructor(
    context: RunContext,
    settings: SessionSettings,
    takeChanges: () => Pages | null,
    memory: ParseMemory = {},
  ) {
    this.#memory = memory;
    context.connection.transientErrors.watch();
    context.connection.setForeignKeys(settings.foreignKeys);
    context.connection.setTableRules(settings.tableRules);
    context.connection.restoreCounters(streamCounters);
    this.#context = context;
    this.#scope = new SessionScope(context, settings);
    this.#isInline = settings.isInline === true;
    this.#takeChanges = takeChanges;
  }

  /** The state of an inline session after its last complete request. It does not depend on the connection, which may be broken. */
  get moved(): MovedSession {
    const { record, length } = this.#settled;
    return {
      stream: this.#stream,
      spilled: this.#scope.spilled,
      record: record && { ...record, statements: record.statements.slice(0, length) },
    };
  }

  /** Whether the connection is as good as new, once its transaction is rolled back. */
  get leavesNoTrace(): boolean {
    return (
      this.#steps === null && !this.#scope.isAltered && !this.#scope.isSuspect && !this.#context.connection.isAborted
    );
  }

  /** Memory used by the record, and by the SQL strings that the client has stored with `store_sql`. */
  get textBytes(): number {
    let length = 0;
    for (const text of this.#texts.values()) length += text.length;
    return 2 * length + this.#scope.recordBytes;
  }

  get hasOptimisticWrites(): boolean {
    return this.#scope.hasOptimisticWrites;
  }

  get isInTransaction(): boolean {
    return !this.#scope.isAutocommit;
  }

  /** Replays the next part of a moved session's record, ahead of its request. Returns false if that fails. */
  adopt(request: SessionRequest, hasLock: boolean, part: TransactionRecord): boolean {
    this.#scope.beginRequest(request, !request.kind.isReadOnly, hasLock);
    return this.#scope.adopt(part);
  }

  /** Starts a request. `hasLock` is true if the session holds the write lock. */
  begin(request: SessionRequest, hasLock: boolean, limit: RunLimit): SessionStep<Pages> {
    const { kind, body, options, moved } = request;
    const scope = this.#scope;
    scope.beginRequest(request, !kind.isReadOnly, hasLock);
    if (moved?.stream) [this.#stream, this.#texts] = [moved.stream, moved.stream.texts];
    if (kind.isContinuation) {
      const continuation = decodeContinuation(body);
      if (continuation === null)
        return {
          type: "refused",
          message: "expected a transaction's baton and format in the first line of the request",
        };
      const parsed = parseBody(continuation.format, continuation.body, this.#memory);
      if (!parsed.ok) return { type: "refused", message: parsed.error };
      if (parsed.value.disallowedPragma) return { type: "refused", message: disallowedPragma };
      this.#mayRest = false;
      scope.connection.hasStrictNames = hasStrictNames(parsed.value, options);
      this.#steps = new RqliteScript(scope, kind, options).run(parsed.value, limit);
    } else {
      const parsed = parseHrana(
        isStreamFormat(kind.format) ? kind.format : "pipeline",
        body,
        this.#stream,
        this.#memory,
      );
      if (!parsed.ok)
        return { type: "done", reply: failedReply({ code: "INVALID_REQUEST", message: parsed.error }), isOpen: false };
      const { stream, texts, isClosed, statements } = parsed.value;
      this.hasMoreSql = (!this.#isInline && statements.length > 1) || mayContinueAfterCommit(parsed.value);
      if (this.#isInline && (this.hasMoreSql || Object.keys(stream.settings).length > 0)) return stopped;
      if (this.#stream === null) {
        scope.connection.restoreCounters(countersOf(parsed.value));
        scope.connection.settings.change(stream.settings);
      }
      scope.connection.hasStrictNames = hasStrictNames({ hrana: parsed.value, statements }, options);
      this.#texts = texts;
      this.#mayRest = !isClosed;
      this.#isClosing = isClosed;
      this.#steps = new HranaScript(scope, parsed.value, options).run();
    }
    this.#context.setLimit(limit);
    this.#pause = null;
    return this.resume(null);
  }

  /** Runs a statement of an inline session without JSON. After a null result, the session must move. */
  runDirect(runner: DirectRunner, statement: DirectStatement, limit: RunLimit): DirectResult | null {
    const scope = this.#scope;
    if (scope.record === null) return null;
    this.#context.setLimit(limit);
    // An exception, or a missed deadline, may leave the connection in any state.
    scope.isSuspect = true;
    const result = runner.runIn(scope, statement);
    scope.isSuspect = result === null && limit.stopReason() !== null;
    this.#context.setLimit(null);
    return result !== null && this.#settle() ? result : null;
  }

  /** Notes the state to which an inline session returns if it moves. Returns false if it could not move from this state. */
  #settle(): boolean {
    this.#scope.spillIfLong();
    const { record } = this.#scope;
    if (record !== null) this.#settled = { record, length: record.statements.length };
    return record !== null;
  }

  /** Continues after a step that asked for a lock, commit or snapshot. `error` says why that failed, or is null. */
  resume(error: Failure | null): SessionStep<Pages> {
    const isPageCommit = this.#pause === "commit" && this.#scope.toReplay === null;
    if (this.#pause !== null) this.#scope.resumed(this.#pause, error === null);
    // SQLite believes in a commit that the engine has refused. An inline session can't have changed the schema or a virtual table.
    if (isPageCommit && error !== null && !this.#isInline) this.#context.connection.forgetSchema();
    try {
      const step = present(this.#steps, "a session continues what it has begun").next(error);
      // Unlike an interrupt, an abort ends the transaction even during a read. The stream must not silently continue in autocommit.
      const { hasCommitted, hasBegunSinceCommit } = this.#scope;
      if (this.#context.connection.isAborted && (!hasCommitted || hasBegunSinceCommit)) return this.#aborted();
      this.#scope.requireReported();
      return step.done === true ? this.#finish(step.value) : this.#need(step.value);
    } catch (thrown) {
      const reason = reasonOf(thrown);
      if (this.#isInline) return this.#leave();
      assert(reason === "stopped" || !("to" in reason), "a session has a transaction of its own");
      this.#context.setLimit(null);
      return reason === "stopped" ? { type: reason } : lostStep(reason);
    }
  }

  /** Abandons an inline request, and releases its statement so that the connection can serve other sessions. */
  #leave(): SessionStep {
    this.#steps?.return(failedReply(notMoved));
    this.#steps = null;
    this.#context.setLimit(null);
    return stopped;
  }

  #aborted(): SessionStep {
    const isStopped = this.#context.stopReason() === "stopped";
    return isStopped ? { type: "stopped" } : lostStep(abortedError);
  }

  #need(pause: Pause): SessionStep<Pages> {
    assert(pause !== "output", "a session does not pause for its output");
    this.#pause = pause;
    const { toReplay } = this.#scope;
    if (toReplay !== null) return { type: "commit", body: toReplay === "nothing" ? null : encodeRecord(toReplay) };
    if (pause === "commit") return { type: pause, body: this.#takeChanges() };
    if (this.#isInline) return this.#leave();
    const timeout = pause === "lock" ? this.#context.connection.settings.changed().busy_timeout : undefined;
    return timeout === undefined ? { type: pause } : { type: "lock", waitMsMax: Number(timeout) };
  }

  #finish({ body }: JsonReply): SessionStep {
    const scope = this.#scope;
    this.#context.setLimit(null);
    this.#context.output.shrink();
    const isOpen = this.isInTransaction && !this.#isClosing;
    if (this.#isInline && isOpen && !this.#settle()) return stopped;
    this.#stream = { ...stateOf(scope.connection), texts: this.#texts };
    this.#steps = null;
    if (!isOpen) scope.connection.rowIds.release();
    const isResting = !isOpen && this.#mayRest && scope.keptBaton() !== null;
    const reply: JsonReply = { type: "json", body, failure: null, statements: 1 };
    const step = { type: "done", reply, isOpen, isNext: isOpen && scope.hasCommitted, isResting } as const;
    return scope.loss === null ? step : { ...step, loss: scope.loss };
  }

  beginAgain(between: () => void): boolean {
    return this.#scope.beginAgain(between);
  }

  /** Keeps the connection from serving another session. */
  distrust(): void {
    this.#scope.isSuspect = true;
  }

  /** Frees the memory of an unfinished response. The connection's owner ends the transaction. */
  close(): void {
    this.#context.clearOutput();
  }
}

/** Returns the last step of a session that can't go on. The stream's later requests get the same error. */
export const lostStep = (loss: Failure): SessionStep => ({
  type: "done",
  reply: failedReply(loss),
  isOpen: false,
  loss,
});
