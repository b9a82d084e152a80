import { assert, done, failed, isJsonObject, type JsonObject, messageOf } from "../../base/mod.ts";
import {
  delay,
  type WebSocketApp,
  type WebSocketListener,
  type WebSocketMessage,
  type WebSocketPeer,
} from "../../ports/mod.ts";
import { storeText } from "../../sql/request/mod.ts";
import { type Api, BodyShare, type Parameters } from "../http/mod.ts";
import { AnswerText } from "./answer-text.ts";
import { MessageDecoder } from "./message-decoder.ts";
import { protobufResultBytesMax, requestBytesMax } from "./message-limits.ts";
import { jsonToProtobuf } from "./protobuf-encoder.ts";
import { hasRequest, serverMessage } from "./protobuf-schema.ts";
import { errorText, type RunBody, type SocketReply, SocketStream } from "./socket-stream.ts";
import { withStoredTexts } from "./stored-texts.ts";
import { accessOf, errorAnswer, type HranaContext, submitBody } from "./submit-hrana.ts";

/** Subprotocols in the order of preference. */
const subprotocols = ["hrana3", "hrana3-protobuf", "hrana2", "hrana1"];
/** Limit for the streams of one WebSocket. A node has the same limit for requests under way. */
const streamsMax = 16_384;
/** Limit for unanswered requests. Each stream may exceed it by one request to open and one to close. */
const unansweredMax = 2 * streamsMax;
/** Memory of a waiting request besides its text. */
const requestBytes = 1024;
/** Size of unsent responses above which the next requests wait. */
const unsentBytesMax = 1024 * 1024;
const unsentCheckMs = 20;
/** Longest time for open transactions once the node stops. */
const leaveMsMax = 5_000;

/** Codes with which a WebSocket ends. */
const closing = { leaving: 1001, wrongKind: 1003, unreadable: 1007, misused: 1008, broken: 1011 } as const;

const encoder = new TextEncoder();

/** Serves libSQL's clients over WebSockets. */
export const hranaWebSockets = (api: Api): WebSocketApp => ({
  messageBytesMax: Math.min(requestBytesMax, api.config.bodyBytesMax),
  subprotocolFor(headers) {
    // Browsers let any page open a WebSocket. So the node itself has to keep foreign pages out.
    if (api.guard.pageAtPort(headers).type === "foreign") return null;
    const offered = headers.get("sec-websocket-protocol")?.split(/\s*,\s*/);
    return offered === undefined ? "" : (subprotocols.find((name) => offered.includes(name)) ?? null);
  },
  connected(peer) {
    // The path names a database in the same way as a pipeline's path.
    const { parameters } = api.targets.read(peer.url.replace(/\/?(?=\?|$)/, "/v3/pipeline"));
    // The URL's other parameters have no effect.
    const database = parameters.ok ? parameters.value.database : null;
    const own = api.targets.read(`http://localhost/${database === null ? "" : `?db=${database}`}`).parameters;
    assert(own.ok, "the name was checked");
    const mayNameOne = /\/dev\/|[?&]db\b/.test(peer.url);
    return new HranaWebSocket(api, peer, own.value, !parameters.ok && mayNameOne ? parameters.error : null);
  },
});

/** A request that waits for its stream, or runs. */
interface Waiting {
  readonly id: number;
  readonly request: JsonObject;
  readonly memory: BodyShare;
}

interface OpenStream {
  readonly stream: SocketStream;
  readonly waiting: Waiting[];
  isBusy: boolean;
  /** The client's number for the cursor. A stream has one at most. Null: there is none. */
  cursorId: unknown;
}

/** One client's WebSocket. Its streams run beside one another, the requests of each in order. */
class HranaWebSocket implements WebSocketListener {
  readonly #api: Api;
  readonly #peer: WebSocketPeer;
  /** The reason why the client is refused at its `hello`, or null. */
  readonly #urlFault: string | null;
  readonly #isProtobuf: boolean;
  readonly #decoder: MessageDecoder;
  readonly #version: number;
  readonly #parameters: Parameters;
  /** SQL texts that the client has stored under numbers of its choice, for all streams. */
  readonly #texts = new Map<unknown, string>();
  /** Streams by the client's numbers, and by those of their cursors. */
  readonly #streams = new Map<unknown, OpenStream>();
  readonly #cursors = new Map<unknown, OpenStream>();
  /** Number of streams that answer requests. */
  #busyStreams = 0;
  /** Number of messages without an answer. */
  #unanswered = 0;
  /** Settles once the client has taken its responses. Null: nothing waits for that. */
  #taking: Promise<void> | null = null;
  #authorization: string | null = null;
  /** Settles once the last `hello` is answered. Null: there was none. */
  #greeted: Promise<void> | null = null;
  #isClosed = false;
  #isLeaving = false;

  constructor(api: Api, peer: WebSocketPeer, parameters: Parameters, urlFault: string | null) {
    this.#urlFault = urlFault;
    this.#api = api;
    this.#peer = peer;
    this.#isProtobuf = peer.subprotocol === "hrana3-protobuf";
    this.#decoder = new MessageDecoder(api, (json) => this.#read(json), this.#broken);
    // Clients that name no subprotocol speak the first version.
    this.#version = Number(/\d/.exec(peer.subprotocol)?.[0] ?? 1);
    this.#parameters = parameters;
  }

  received(given: WebSocketMessage): void {
    if (this.#isProtobuf === (typeof given === "string"))
      this.#peer.close(closing.wrongKind, `messages must be ${this.#isProtobuf ? "binary" : "text"}`);
    else if (++this.#unanswered > unansweredMax) this.#misused("too many requests without an answer");
    else if (typeof given === "string") this.#read(given);
    else if (!this.#decoder.decode(given)) this.#misused("too many requests under way");
  }

  /** Reads a message in JSON. */
  #read(text: string): void {
    if (this.#isClosed) return;
    const message = parsed(text);
    if (message === null) this.#peer.close(closing.unreadable, "the message can't be decoded");
    else if (message["type"] === "hello" && (this.#greeted === null || this.#version > 1)) this.#greet(message["jwt"]);
    else if (message["type"] !== "request" || !isJsonObject(message["request"])) this.#misused("unknown message");
    else if (this.#greeted === null) this.#misused("the first message must be hello");
    else if (!hasRequest(this.#version, message["request"]["type"]))
      this.#misused(`version ${this.#version} of the protocol has no such request`);
    // `Number` and `String` throw for some objects.
    else if (message["request_id"] instanceof Object || message["request"]["sql"] instanceof Object)
      this.#misused("request_id must be a number, and sql a string");
    else this.#request(Number(message["request_id"]), message["request"], text.length);
  }

  leave(): void {
    this.#isLeaving = true;
    this.#leaveWhenIdle();
    this.#api.config.timers.after(leaveMsMax, () => this.#peer.close(closing.leaving, "the node stops"));
  }

  closed(): void {
    this.#isClosed = true;
    this.#decoder.end();
    for (const open of this.#streams.values()) this.#wake(open);
  }

  #misused(reason: string): void {
    this.#peer.close(closing.misused, reason);
  }

  readonly #broken = (error: unknown): void => {
    this.#api.config.failed(error);
    this.#peer.close(closing.broken, "internal error");
  };

  #leaveWhenIdle(): void {
    if (!this.#isLeaving || this.#busyStreams > 0) return;
    for (const { stream } of this.#streams.values()) if (stream.hasTransaction) return;
    this.#peer.close(closing.leaving, "the node stops");
  }

  /** Checks a client's token. Requests behind it wait. */
  #greet(token: unknown): void {
    this.#authorization = typeof token === "string" ? `Bearer ${token}` : null;
    const before = this.#greeted;
    const answer = async (): Promise<void> => {
      await before;
      const access = await this.#accessOf(this.#contextOf());
      if (access.ok) return this.#send('{"type":"hello_ok"}');
      const error = await new AnswerText(access.error.body).whole();
      this.#send(`{"type":"hello_error","error":${error}}`);
      this.#misused("unauthorized");
    };
    this.#greeted = answer().catch(this.#broken);
  }

  #request(id: number, request: JsonObject, length: number): void {
    const { type, sql_id: textId, sql } = request;
    if (type === "store_sql") {
      const error = storeText(this.#texts, textId, String(sql));
      this.#replyLater(id, error === null ? done('{"type":"store_sql"}') : failed(JSON.stringify(error)));
    } else if (type === "close_sql") {
      this.#texts.delete(textId);
      this.#replyLater(id, done('{"type":"close_sql"}'));
    } else {
      const open = this.#streamOf(request);
      const memory = new BodyShare(this.#api.bodyMemory);
      if (open === null) this.#misused("the number of a stream or cursor is unknown or taken, or there are too many");
      else if (memory.add(length + requestBytes) || type === "open_stream" || type === "close_stream") {
        open.waiting.push({ id, request: withStoredTexts(request, this.#texts), memory });
        this.#wake(open);
      } else this.#replyLater(id, failed(errorText("UNAVAILABLE", "too many requests under way")));
    }
  }

  /** Returns the stream for a request. Null: the client has used a wrong number. */
  #streamOf({ type, stream_id: id, cursor_id: cursorId }: JsonObject): OpenStream | null {
    if (type === "fetch_cursor" || type === "close_cursor") {
      const open = this.#cursors.get(cursorId) ?? null;
      if (type === "close_cursor") this.#cursors.delete(cursorId);
      return open;
    }
    const known = this.#streams.get(id) ?? null;
    if (type === "open_stream") {
      if (known !== null || this.#streams.size === streamsMax) return null;
      const stream = new SocketStream(this.#run, this.#isProtobuf ? protobufResultBytesMax : Number.POSITIVE_INFINITY);
      const open = { stream, waiting: [], isBusy: false, cursorId: null };
      this.#streams.set(id, open);
      return open;
    }
    if (known === null) return null;
    if (type === "close_stream" || type === "open_cursor") this.#cursors.delete(known.cursorId);
    if (type === "close_stream") this.#streams.delete(id);
    if (type === "open_cursor") {
      if (this.#cursors.has(cursorId)) return null;
      this.#cursors.set(cursorId, known);
      known.cursorId = cursorId;
    }
    return known;
  }

  #wake(open: OpenStream): void {
    if (!open.isBusy) this.#work(open).catch(this.#broken);
  }

  /** Answers the waiting requests of a stream. Rolls back what is open if the client has left. */
  async #work(open: OpenStream): Promise<void> {
    const { stream, waiting } = open;
    open.isBusy = true;
    this.#busyStreams++;
    await this.#greeted;
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
      await this.#untilTaken();
      if (!this.#isClosed) this.#reply(next.id, await stream.answer(next.request, next.memory).catch(brokenOff));
      next.memory.shrink(0);
    }
    if (this.#isClosed) await stream.close();
    open.isBusy = false;
    this.#busyStreams--;
    this.#leaveWhenIdle();
  }

  /** Waits until the client has read enough of its pending responses. */
  async #untilTaken(): Promise<void> {
    if (this.#peer.unsentBytes <= unsentBytesMax) return;
    this.#taking ??= this.#watchTaking();
    await this.#taking;
  }

  async #watchTaking(): Promise<void> {
    while (this.#peer.unsentBytes > unsentBytesMax && !this.#isClosed)
      await delay(this.#api.config.timers, unsentCheckMs);
    this.#taking = null;
  }

  readonly #run: RunBody = async (format, body, always) => {
    const context = this.#contextOf(always);
    context.config.metrics.http.requests++;
    const access = await this.#accessOf(context);
    if (!access.ok) return access.error;
    return submitBody(format, encoder.encode(JSON.stringify(body)), access.value, context, this.#isProtobuf);
  };

  #accessOf(context: HranaContext): ReturnType<typeof accessOf> {
    return this.#urlFault === null ? accessOf(context) : Promise.resolve(failed(errorAnswer(400, this.#urlFault)));
  }

  #contextOf(always?: "always"): HranaContext {
    const { service, config } = this.#api;
    const isClosed = (): boolean => this.#isClosed && always === undefined;
    const caller = { authorization: this.#authorization, remoteAddress: this.#peer.remoteAddress, isClosed };
    return { service, config, parameters: this.#parameters, caller };
  }

  /** Sends a reply after the answer to `hello`. */
  #replyLater(id: number, reply: SocketReply): void {
    this.#greeted
      ?.then(() => this.#untilTaken())
      .then(() => this.#reply(id, reply))
      .catch(this.#broken);
  }

  #reply(id: number, reply: SocketReply): void {
    this.#send(
      reply.ok
        ? `{"type":"response_ok","request_id":${id},"response":${reply.value}}`
        : `{"type":"response_error","request_id":${id},"error":${reply.error}}`,
    );
  }

  /** Sends the answer to one message. */
  #send(json: string): void {
    this.#unanswered--;
    this.#peer.send(this.#isProtobuf ? jsonToProtobuf(serverMessage, JSON.parse(json)) : json);
  }
}

/** Returns the reply to a long read that has broken off. */
const brokenOff = (error: unknown): SocketReply => failed(errorText("FAILED", messageOf(error)));

function parsed(text: string): JsonObject | null {
  try {
    const message: unknown = JSON.parse(text);
    return isJsonObject(message) ? message : null;
  } catch {
    return null;
  }
}
