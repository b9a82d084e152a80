import { done, failed, type JsonObject, type Outcome } from "../../base/mod.ts";
import { hasOpenTransaction, isResting } from "../../sql/request/mod.ts";
import { emptyResult, type HranaFormat } from "../../sql/results/mod.ts";
import { readTransactionVerb, WordReader } from "../../sql/words/mod.ts";
import type { Answer, BodyShare } from "../http/mod.ts";
import { AnswerText, cursorEnd, responseTooLarge } from "./answer-text.ts";

/** The JSON text of a response, or of an error. */
export type SocketReply = Outcome<string>;

/** Runs the body of an HTTP request. `always`: also if the client has left. */
export type RunBody = (format: HranaFormat, body: JsonObject, always?: "always") => Promise<Answer>;

/** The text around the result of a pipeline with one request. */
const pipelineHead = '{"base_url":null,"results":[';
const pipelineEnd = '],"baton":';
const okHead = '{"type":"ok","response":';
const errorHead = '{"type":"error","error":';

/** Size of a cursor's entries in one response, after which no more are added. */
const entriesLengthMax = 1024 * 1024;

const encoder = new TextEncoder();

export const errorText = (code: string, message: string): string => JSON.stringify({ message, code });

/**
 * One stream of a WebSocket. It sends each request as an HTTP client would, and keeps the baton. So any node can be the
 * leader, and the same rules apply to both protocols.
 */
export class SocketStream {
  readonly #run: RunBody;
  readonly #responseBytesMax: number;
  #baton: string | null = null;
  #cursor: AnswerText | null = null;
  /** The error with which the server has ended the transaction, or has lost temporary objects. Requests get it until a COMMIT or ROLLBACK. */
  #lost: string | null = null;

  constructor(run: RunBody, responseBytesMax: number) {
    this.#run = run;
    this.#responseBytesMax = responseBytesMax;
  }

  get hasTransaction(): boolean {
    return this.#baton !== null && hasOpenTransaction(this.#baton);
  }

  /** True if a node has a transaction or temporary objects of the stream. */
  get #hasState(): boolean {
    return this.hasTransaction || isResting(this.#baton ?? "");
  }

  /** Answers a request. The previous request must have its answer. `memory` grows by the response. */
  async answer(request: JsonObject, memory: BodyShare): Promise<SocketReply> {
    const { type } = request;
    if (type === "open_cursor") return this.#openCursor(request);
    if (type === "fetch_cursor") return this.#fetch(Number(request["max_count"]));
    if (type === "close_stream") await this.close();
    else if (type === "close_cursor") await this.#closeCursor();
    else if (type !== "open_stream") return this.#execute(request, memory);
    return responseTo(request);
  }

  /** Rolls back what is open. */
  async close(): Promise<void> {
    await this.#closeCursor();
    if (this.#hasState) await this.#run("pipeline", { baton: this.#baton, requests: [{ type: "close" }] }, "always");
    this.#baton = null;
  }

  async #execute(request: JsonObject, memory: BodyShare): Promise<SocketReply> {
    if (this.#lost !== null) return this.#afterLoss(request, this.#lost);
    const pipeline = { baton: this.#baton, requests: [request] };
    const { status, body } = await this.#run("pipeline", pipeline);
    const text = await new AnswerText(body).whole(memory, this.#responseBytesMax);
    // The next baton is lost, too.
    if (text === null)
      return this.#failed(400, JSON.stringify(responseTooLarge(encoder.encode(JSON.stringify(pipeline)))));
    if (status !== 200) {
      const reply = this.#failed(status, text);
      return this.#lost === null ? reply : this.#afterLoss(request, this.#lost);
    }
    const end = text.lastIndexOf(pipelineEnd);
    this.#baton = JSON.parse(text.slice(end + pipelineEnd.length, -1));
    const result = text.slice(pipelineHead.length, end);
    return result.startsWith(okHead)
      ? done(result.slice(okHead.length, -1))
      : failed(result.slice(errorHead.length, -1));
  }

  /** Answers a request on a transaction that the server has ended. */
  #afterLoss(request: JsonObject, lost: string): SocketReply {
    const ending = endingIn(request);
    if (ending !== null) this.#lost = null;
    // Nothing is left to roll back.
    return ending === "rollback" ? done(rolledBack) : failed(lost);
  }

  /** Returns the reply to a request that has failed as a whole. The status 400 ends the stream's state. */
  #failed(status: number, error: string): SocketReply {
    if (status === 400 && this.#hasState) {
      this.#lost = error;
      this.#baton = null;
    }
    return failed(error);
  }

  async #openCursor(request: JsonObject): Promise<SocketReply> {
    await this.#closeCursor();
    if (this.#lost !== null) return failed(this.#lost);
    const { status, body } = await this.#run("cursor", { baton: this.#baton, batch: request["batch"] });
    const text = new AnswerText(body);
    const head = await text.line();
    if (status !== 200 || head === null) return this.#failed(status, (await text.whole()) ?? "");
    this.#baton = JSON.parse(head).baton;
    this.#cursor = text;
    return responseTo(request);
  }

  /** Returns up to `count` entries, and fewer once the response has `entriesLengthMax`. */
  async #fetch(count: number): Promise<SocketReply> {
    if (this.#cursor === null) return failed(errorText("CURSOR_NOT_OPEN", "the cursor is not open"));
    const entries: string[] = [];
    let length = 0;
    let isDone = false;
    while (!isDone && entries.length < count && length < entriesLengthMax) {
      const line = await this.#cursor.line();
      isDone = line === null || line.startsWith(cursorEnd);
      if (line === null || isDone) continue;
      entries.push(line);
      length += line.length;
    }
    return done(`{"type":"fetch_cursor","entries":[${entries.join(",")}],"done":${isDone}}`);
  }

  async #closeCursor(): Promise<void> {
    await this.#cursor?.cancel();
    this.#cursor = null;
  }
}

const responseTo = ({ type }: JsonObject): SocketReply => done(JSON.stringify({ type }));

const rolledBack = JSON.stringify({ type: "execute", result: emptyResult });

/** Returns how a client ends its transaction. Null: the request does something else. */
function endingIn({ type, stmt }: JsonObject): "commit" | "rollback" | null {
  if (type !== "execute" || typeof stmt !== "object" || stmt === null || !("sql" in stmt)) return null;
  const sql = encoder.encode(String(stmt.sql));
  const verb = readTransactionVerb(sql);
  return verb === null || verb.type === "begin" || !new WordReader(sql, verb.end).isAtEnd ? null : verb.type;
}
