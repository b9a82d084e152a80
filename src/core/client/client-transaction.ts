import type { DirectResult } from "../sql/executor/mod.ts";
import { beginSql, hasOpenTransaction, isResting } from "../sql/request/mod.ts";
import { beginsWith } from "../sql/words/mod.ts";
import {
  type BatchResponse,
  type Call,
  type CallOptions,
  type CallParameters,
  closedFailure,
  type Execution,
  encodeExecution,
  encodeScript,
  encodeWithBegin,
  executionOf,
  executionWith,
  failure,
  fromCall,
  type HranaResult,
  hasCode,
  type PipelineResponse,
  type Row,
  resultOf,
  rowsOf,
  type Sql,
  type StreamRequest,
  splitCall,
  statementFailure,
  type Transaction,
  type TransactionAttempt,
  untilAborted,
  withoutBegin,
  withoutKey,
} from "./calls/mod.ts";
import type { Link } from "./link.ts";
import { type Step, TransactionReplay } from "./transaction-replay.ts";
import { type BatonHolder, type RawRun, rawCalls } from "./transport.ts";

/** These statements can't commit, so a request with a BEGIN and one of them is safe to retry. */
const isRowStatement = beginsWith("select", "insert", "replace", "update", "delete", "with");

/** A transaction that stays open between requests. */
export class ClientTransaction implements Transaction {
  readonly #link: Link;
  readonly #attempt: TransactionAttempt;
  readonly #stream: BatonHolder;
  readonly #replay: TransactionReplay;
  /** True if the caller owns the stream, which then outlives the transaction. */
  readonly #keepsStream: boolean;
  /** The most recent request, which the next one waits for. */
  #last: Promise<unknown> = Promise.resolve();
  /** Number of statements that are running or waiting for `#last`. */
  #pending = 0;
  #isOpen = false;
  /** True while the BEGIN of a parallel transaction waits for the first statement, which saves a round trip. */
  #owesBegin = false;
  /** The error that prevents the transaction from continuing. */
  #lost: { readonly error: unknown } | null = null;
  readonly [rawCalls]: RawRun = (signal, request) => this.#runUntil(signal, request);

  constructor(link: Link, attempt: TransactionAttempt, stream: BatonHolder, keepsStream: boolean) {
    this.#link = link;
    this.#attempt = attempt;
    this.#stream = stream;
    this.#replay = new TransactionReplay(link, attempt, this.#stream.baton);
    this.#keepsStream = keepsStream;
  }

  async begin(): Promise<void> {
    this.#link.requireOpen();
    // The other modes promise their lock or snapshot before the application's function runs.
    if (this.#attempt.mode === "parallel") this.#owesBegin = true;
    else await this.#sendBegin(null);
  }

  async #sendBegin(signal: AbortSignal | null): Promise<void> {
    this.#owesBegin = false;
    await this.#send(encodeExecution(beginSql[this.#attempt.mode], [], false), signal);
  }

  async execute(sql: string | Sql<object>, ...parameters: CallParameters): Promise<Execution> {
    try {
      const call = withoutKey(splitCall(sql, parameters));
      const direct = this.#runDirect(call, false);
      if (direct === null) return executionOf(await this.#run(call, false));
      await this.#link.direct?.yieldToEventLoop();
      return executionWith(direct.changes, direct.lastInsertRowid);
    } catch (error) {
      throw fromCall(this.execute, error);
    }
  }

  async query<T extends object = Row>(sql: string | Sql<T>, ...parameters: CallParameters): Promise<T[]> {
    try {
      const call = withoutKey(splitCall(sql, parameters));
      const direct = this.#runDirect(call, true);
      if (direct === null) return rowsOf(await this.#run(call, true)) as T[];
      await this.#link.direct?.yieldToEventLoop();
      return direct.rows as T[];
    } catch (error) {
      throw fromCall(this.query, error);
    }
  }

  async exec(sql: string, options: CallOptions = {}): Promise<void> {
    try {
      await this.#runUntil(withoutKey(options).signal ?? null, encodeScript(sql));
    } catch (error) {
      throw fromCall(this.exec, error);
    }
  }

  /** Does nothing if the application has run COMMIT or ROLLBACK itself. */
  async commit(): Promise<void> {
    await this.#last;
    this.#owesBegin = false;
    if (this.#lost !== null) {
      await this.rollback();
      throw this.#lost.error;
    }
    if (!this.#isOpen) return;
    try {
      const committing = this.#send(encodeExecution("COMMIT", [], false));
      this.#last = committing.catch(() => undefined);
      await committing;
    } catch (error) {
      // With `ANSWER_LOST` the transaction is in the log, so the commit has succeeded.
      if (!hasCode(error, "ANSWER_LOST")) throw error;
    } finally {
      await this.rollback();
    }
  }

  /** Does nothing if the transaction has ended. */
  async rollback(): Promise<void> {
    await this.#last;
    this.#owesBegin = false;
    // Temporary tables may have outlived the transaction.
    const { baton } = this.#stream;
    if (!this.#isOpen && (this.#keepsStream || !isResting(baton ?? ""))) return;
    this.#isOpen = false;
    this.#stream.baton = null;
    const end = this.#keepsStream ? encodeExecution("ROLLBACK", [], false) : ({ type: "close" } as const);
    // Errors are ignored, because the node either has ended the transaction or will time it out.
    const response = await this.#link.sendAlways({ baton, requests: [end] }).catch(() => undefined);
    this.#stream.baton = Object(response).baton ?? null;
  }

  /** Rolls back once the statement in flight has finished, because the database is closing. */
  async close(): Promise<void> {
    this.#lost ??= { error: closedFailure() };
    await this.rollback();
  }

  /** Runs a statement at once and without JSON, if the node is in this process and no earlier statement is waiting. */
  #runDirect({ text, values, signal }: Call, wantsRows: boolean): DirectResult | null {
    const isReady = this.#isOpen && this.#pending === 0 && this.#lost === null && signal?.aborted !== true;
    if (!isReady || typeof text !== "string") return null;
    return this.#link.direct?.inTransaction(this.#stream.baton ?? "", text, values, wantsRows) ?? null;
  }

  async #run({ text, values, signal }: Call, wantsRows: boolean): Promise<HranaResult> {
    return await this.#runUntil(signal, encodeExecution(text, values, wantsRows));
  }

  async #runUntil(signal: AbortSignal | null, request: StreamRequest): Promise<HranaResult> {
    try {
      return await untilAborted(signal, () => this.#runNext(request, signal));
    } catch (error) {
      // The cancelled statement may still have run, so the application can't know what it would commit.
      if (signal?.aborted === true && error === signal.reason) this.#lost ??= { error };
      throw error;
    }
  }

  async #runNext(request: StreamRequest, signal: AbortSignal | null): Promise<HranaResult> {
    const last = this.#last;
    const ended = Promise.withResolvers<void>();
    this.#last = ended.promise;
    this.#pending++;
    // Every call is awaited so that an error's async stack trace reaches the application's function.
    try {
      await last;
      if (this.#lost !== null) throw this.#lost.error;
      signal?.throwIfAborted();
      if (this.#owesBegin && !(request.type === "execute" && isRowStatement(request.stmt.sql)))
        await this.#sendBegin(signal);
      if (!this.#isOpen && !this.#owesBegin) throw failure("TRANSACTION_CLOSED", "the transaction has ended");
      return await this.#send(request, signal);
    } finally {
      this.#pending--;
      ended.resolve();
    }
  }

  async #send(request: StreamRequest, signal: AbortSignal | null = null): Promise<HranaResult> {
    const first = this.#owesBegin && request.type === "execute" ? encodeWithBegin(request.stmt) : null;
    this.#owesBegin = false;
    const send: Step["send"] = async (baton, until) =>
      first === null
        ? await this.#link.send<PipelineResponse>({ baton, requests: [request] }, until)
        : withoutBegin(await this.#link.send<BatchResponse>({ baton, requests: [first] }, until));
    let response: PipelineResponse;
    try {
      response = await this.#replay.send({ request, send }, this.#stream.baton, signal);
    } catch (error) {
      this.#lost ??= { error };
      this.#isOpen = false;
      this.#stream.baton = null;
      throw error;
    }
    this.#stream.baton = response.baton;
    this.#isOpen = hasOpenTransaction(response.baton ?? "");
    const [result] = response.results;
    if (result.type === "error" && result.error.extended_code === "SQLITE_BUSY_SNAPSHOT")
      this.#attempt.hasConflict = true;
    // Some errors roll back the whole transaction (ON CONFLICT ROLLBACK), and the application may catch them and go on.
    if (result.type === "error" && !this.#isOpen)
      this.#lost ??= {
        error: failure(
          "TRANSACTION_CLOSED",
          `an error has ended the transaction: ${statementFailure(result.error).message}`,
        ),
      };
    return resultOf(response);
  }
}
