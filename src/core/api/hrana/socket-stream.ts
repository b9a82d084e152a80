import { done, failed, isBytes, joinBytes, type Outcome, type Reservation } from "../../base/mod.ts";
import type { HranaFormat } from "../../sql/kinds/mod.ts";
import {
  decodeBaton,
  encodeBaton,
  hasOpenTransaction,
  isResting,
  newStream,
  settingsIn,
  textOf,
  textsLengthMax,
} from "../../sql/request/mod.ts";
import { emptyResult } from "../../sql/results/mod.ts";
import { readTransactionVerb, WordReader } from "../../sql/words/mod.ts";
import type { ApiResponse, Bytes } from "../http/mod.ts";
import { type ClientRequest, type Pause, withTexts } from "./client-message.ts";
import { bufferResponse, cursorEnd, ResponseText, responseTooLarge } from "./response-text.ts";
import { noTexts } from "./stored-texts.ts";

/** The JSON of a response, as a string or in UTF-8, or the JSON of an error. */
export type SocketResponse = Outcome<string | Uint8Array>;

/** Runs the body of an HTTP request. With `always`, it runs even if the client has disconnected. */
export type RunBody = (format: HranaFormat, body: Bytes, always?: "always") => ApiResponse | Promise<ApiResponse>;

/** A request with the stored SQL texts that it names, and its memory, which grows by the response. */
export interface SocketRequest {
  readonly request: ClientRequest;
  readonly texts: ReadonlyMap<unknown, string>;
  readonly memory: Reservation;
}

/** The text around the result of a pipeline with one request. */
const pipelineHead = '{"base_url":null,"results":[';
const pipelineEnd = '],"baton":';
const okHead = '{"type":"ok","response":';
const errorHead = '{"type":"error","error":';

/** Size of a cursor's entries in one response, after which no more are added. */
const entriesLengthMax = 1024 * 1024;
/** Longest request in which a BEGIN, COMMIT or ROLLBACK is recognised after the transaction was lost. */
const verbBytesMax = 64 * 1024;

const encoder = new TextEncoder();

export const errorText = (code: string, message: string): string => JSON.stringify({ message, code });

/**
 * One stream of a WebSocket. It submits each request as an HTTP client would and keeps the baton, so that it works wherever the leader
 * is, and both transports follow the same rules.
 */
export class SocketStream {
  readonly #run: RunBody;
  readonly #pause: Pause;
  readonly #responseBytesMax: number;
  #baton: string | null = null;
  /** The last baton that carried the whole state of the stream. */
  #statelessBaton: string | null = null;
  #cursor: ResponseText | null = null;
  /** IDs of the SQL texts that are stored on the stream itself (`#storeTexts`). */
  #textIds: readonly unknown[] = [];
  /** The error with which the server has ended the transaction, or has lost temporary objects. Requests get it until a COMMIT, ROLLBACK or BEGIN. */
  #lost: string | null = null;

  constructor(run: RunBody, pause: Pause, responseBytesMax: number) {
    this.#run = run;
    this.#pause = pause;
    this.#responseBytesMax = responseBytesMax;
  }

  get hasTransaction(): boolean {
    return this.#baton !== null && hasOpenTransaction(this.#baton);
  }

  /** True if a node holds a transaction or temporary objects for the stream. */
  get #hasState(): boolean {
    return this.hasTransaction || isResting(this.#baton ?? "");
  }

  /** Length of the cursor's entries that wait to be fetched. */
  get cursorLength(): number {
    return this.#cursor?.bufferedLength ?? 0;
  }

  /** Handles a request. The previous request must have finished. */
  async handle(asked: SocketRequest): Promise<SocketResponse> {
    const { request } = asked;
    const { type } = request;
    if (type === "fetch_cursor")
      return this.#fetch(typeof request.max_count === "symbol" ? 0 : Number(request.max_count));
    if (type === "close_stream") await this.close();
    else if (type === "close_cursor") await this.#closeCursor();
    else if (type !== "open_stream") return await this.#runSql(asked);
    return responseTo(type);
  }

  /** Rolls back any open transaction. */
  async close(): Promise<void> {
    await this.#closeCursor();
    if (this.#hasState) await this.#run("pipeline", this.#pipelineOf(encoder.encode('{"type":"close"}')), "always");
    this.#baton = null;
  }

  /** Copies stored texts into the request. If it names them too often for that, the stream stores them while it runs. */
  async #runSql({ request, texts, memory }: SocketRequest): Promise<SocketResponse> {
    if (!this.#hasState) this.#statelessBaton = this.#baton;
    const isCursor = request.type === "open_cursor";
    if (isCursor) await this.#closeCursor();
    const inlined = texts.size === 0 ? request.json : await withTexts(request.json, texts, textsLengthMax, this.#pause);
    const json = inlined ?? request.json;
    if (this.#lost !== null && startsWithBegin(json)) this.#lost = null;
    if (this.#lost !== null) return this.#afterLoss(json, this.#lost);
    const refusal =
      inlined === null || this.#textIds.length > 0 ? await this.#storeTexts(inlined ? noTexts : texts) : null;
    if (refusal !== null) return refusal;
    const reply = await (isCursor ? this.#openCursor(json) : this.#execute(json, memory));
    if (inlined === null) await this.#storeTexts(noTexts);
    return reply;
  }

  /** Replaces the texts that are stored on the stream. Returns the error, or null. */
  async #storeTexts(texts: SocketRequest["texts"]): Promise<SocketResponse | null> {
    const requests = [
      ...this.#textIds.map((id) => ({ type: "close_sql", sql_id: id })),
      ...[...texts].map(([id, sql]) => ({ type: "store_sql", sql_id: id, sql })),
    ];
    const { status, body } = await this.#run(
      "pipeline",
      encoder.encode(JSON.stringify({ baton: this.#baton, requests })),
    );
    const text = await new ResponseText(body).whole();
    if (status !== 200) return this.#failed(status, text);
    this.#baton = JSON.parse(text).baton;
    this.#textIds = [...texts.keys()];
    return null;
  }

  #pipelineOf(request: Uint8Array): Bytes {
    return enclosed(`{"baton":${JSON.stringify(this.#baton)},"requests":[`, request, "]}");
  }

  async #execute(request: Uint8Array, memory: Reservation): Promise<SocketResponse> {
    const { status, body } = await this.#run("pipeline", this.#pipelineOf(request));
    const json = isBytes(body) ? body : await bufferResponse(body, memory, this.#responseBytesMax);
    // The next baton is lost, too.
    if (json === null) return this.#failed(400, JSON.stringify(responseTooLarge(this.#pipelineOf(request))));
    if (status !== 200) {
      const reply = this.#failed(status, textOf(json));
      return this.#lost === null ? reply : this.#afterLoss(request, this.#lost);
    }
    const end = json.findLastIndex((byte, at) => byte === 0x5d && hasAt(json, at, pipelineEnd));
    this.#baton = JSON.parse(textOf(json.subarray(end + pipelineEnd.length, -1)));
    const result = json.subarray(pipelineHead.length, end - 1);
    return hasAt(result, 0, okHead)
      ? done(result.subarray(okHead.length))
      : failed(textOf(result.subarray(errorHead.length)));
  }

  /** Handles a request in a transaction that the server has ended. */
  #afterLoss(request: Uint8Array, lost: string): SocketResponse {
    const ending = endingIn(request);
    if (ending !== null) this.#lost = null;
    // Nothing is left to roll back.
    return ending === "rollback" ? done(rolledBack) : failed(lost);
  }

  /** Returns the reply to a request that has failed as a whole. The status 400 ends the stream's state, except for its settings. */
  #failed(status: number, error: string): SocketResponse {
    if (status === 400 && this.#hasState) {
      this.#lost = error;
      const earlier = decodeBaton(this.#statelessBaton ?? "");
      const settings = settingsIn(this.#baton ?? "") ?? (earlier.ok ? earlier.value.settings : {});
      this.#baton = Object.keys(settings).length === 0 ? null : encodeBaton({ ...newStream, settings });
    }
    return failed(error);
  }

  async #openCursor(request: Uint8Array): Promise<SocketResponse> {
    // The request has the batch. The baton comes first, where the node looks for it, and last, to override one of the client.
    const baton = `"baton":${JSON.stringify(this.#baton)}`;
    const members = request.subarray(request.indexOf(0x7b) + 1, -1);
    const { status, body } = await this.#run("cursor", enclosed(`{${baton},`, members, `,${baton}}`));
    const text = new ResponseText(body);
    const head = await text.line();
    if (status !== 200 || head === null) return this.#failed(status, await text.whole());
    this.#baton = JSON.parse(head).baton;
    this.#cursor = text;
    return responseTo("open_cursor");
  }

  /** Returns up to `count` entries, and fewer once the response has `entriesLengthMax`. */
  async #fetch(count: number): Promise<SocketResponse> {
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

function hasAt(bytes: Uint8Array, at: number, ascii: string): boolean {
  let same = 0;
  while (same < ascii.length && bytes[at + same] === ascii.charCodeAt(same)) same++;
  return same === ascii.length;
}

/** Returns UTF-8 JSON with a prefix and a suffix. */
export function enclosed(head: string, middle: Uint8Array, end: string): Bytes {
  // Allocations cost more than the copying, and ASCII needs only one.
  if (/[^ -~]/.test(head + end)) return joinBytes([encoder.encode(head), middle, encoder.encode(end)]);
  const bytes = new Uint8Array(head.length + middle.length + end.length);
  encoder.encodeInto(head, bytes);
  bytes.set(middle, head.length);
  for (let at = 0; at < end.length; at++) bytes[head.length + middle.length + at] = end.charCodeAt(at);
  return bytes;
}

const responseTo = (type: string): SocketResponse => done(JSON.stringify({ type }));

const rolledBack = JSON.stringify({ type: "execute", result: emptyResult });

/** Returns how a request ends its transaction, or null if it doesn't. */
function endingIn(request: Uint8Array): "commit" | "rollback" | null {
  if (request.length > verbBytesMax) return null;
  const { type, stmt } = JSON.parse(textOf(request));
  if (type !== "execute" || typeof stmt?.sql !== "string") return null;
  const sql = encoder.encode(stmt.sql);
  const verb = readTransactionVerb(sql);
  return verb === null || verb.type === "begin" || !new WordReader(sql, verb.end).isAtEnd ? null : verb.type;
}

/** Returns whether a BEGIN is certainly the first statement that a request runs. */
function startsWithBegin(request: Uint8Array): boolean {
  if (request.length > verbBytesMax) return false;
  const sql = firstSqlOf(textOf(request));
  return typeof sql === "string" && readTransactionVerb(encoder.encode(sql))?.type === "begin";
}

function firstSqlOf(request: string): unknown {
  const { type, stmt, sql, batch } = JSON.parse(request);
  if (type === "sequence") return sql;
  if (type === "execute") return stmt?.sql;
  const step = batch?.steps?.[0];
  return step?.condition ? null : step?.stmt?.sql;
}
