import { andThen, assert, Budget, done, failed, messageOf, Reservation } from "../../base/mod.ts";
import {
  delay,
  guestSubprotocol,
  type WebSocketApp,
  type WebSocketListener,
  type WebSocketMessage,
  type WebSocketPeer,
  yieldToEvents,
} from "../../ports/mod.ts";
import type { HranaFormat } from "../../sql/kinds/mod.ts";
import {
  type Api,
  type ApiResponse,
  type Bytes,
  ordinaryBodyBytes,
  type Parameters,
  type Target,
} from "../http/mod.ts";
import { type ClientMessage, type ClientRequest, invalid, type Pause } from "./client-message.ts";
import { MessageDecoder } from "./message-decoder.ts";
import { protobufResultBytesMax, requestBytesMax } from "./message-limits.ts";
import { PipelineSocket, pipelineSubprotocol } from "./pipeline-socket.ts";
import { jsonToProtobufInPieces } from "./protobuf-encoder.ts";
import { hasRequest, serverMessage } from "./protobuf-schema.ts";
import { ResponseText } from "./response-text.ts";
import {
  anonymous,
  Backpressure,
  closing,
  responseBytes,
  type SocketBudgets,
  unreservedBytes,
} from "./socket-limits.ts";
import {
  enclosed,
  errorText,
  type RunBody,
  type SocketRequest,
  type SocketResponse,
  SocketStream,
} from "./socket-stream.ts";
import { noTexts, SocketTexts } from "./stored-texts.ts";
import { accessOf, errorResponse, type HranaContext, submitBody } from "./submit-hrana.ts";

/** Subprotocols in the order of preference. */
const subprotocols = ["hrana3", "hrana3-protobuf", "hrana2", "hrana1"];
/** Limit on the streams of one WebSocket. A node has the same limit on requests in flight. */
const streamsMax = 16_384;
/** Limit on pending requests. Each stream may exceed it by one request to open and one to close. */
const pendingMax = 2 * streamsMax;
/** Memory of a waiting request besides its text. */
const requestBytes = 1024;
/** Memory of an open stream, and of a message that awaits its response. */
const entryBytes = 768;
const mebibyte = 1024 * 1024;
/** Limit for one response in JSON, unless `-http-body-max` is higher. */
const responseBytesMax = 256 * mebibyte;
/** Grace period for open transactions when the node shuts down. */
const leaveMsMax = 5_000;

const encoder = new TextEncoder();
const [noJson, noIds] = [new Uint8Array(0), new Set<never>()];
const otherDatabase = failed(
  errorText("UNAUTHORIZED", "the stream belongs to the database of an earlier hello: open a new stream"),
);
const noMemory = failed(errorText("UNAVAILABLE", "too many requests in progress"));

/** Serves libSQL's clients and our own over WebSockets. */
export function hranaWebSockets(api: Api): WebSocketApp {
  const bytes = Math.min(api.config.bodiesBytesMax, 256 * mebibyte) + 8 * mebibyte;
  const options = { processMemory: api.config.processMemory };
  const state = new Budget(bytes, { ...options, ordinaryBytes: ordinaryBodyBytes });
  return appOf(api, { state, responses: new Budget(Math.ceil(bytes / 2), options) });
}

/** The path of a WebSocket names a database in the same way as a pipeline's path. */
const pipelineTarget = (api: Api, url: string): Target => api.targets.read(url.replace(/\/?(?=\?|$)/, "/v3/pipeline"));

const appOf = (api: Api, budgets: SocketBudgets): WebSocketApp => ({
  messageBytesMax: Math.min(requestBytesMax, api.config.bodyBytesMax),
  subprotocolFor(headers) {
    // Browsers let any page open a WebSocket, so the node itself must reject foreign pages.
    const page = api.guard.pageAtPort(headers);
    if (page.type === "foreign" || page.type === "reader") return null;
    const offered = headers
      .get("sec-websocket-protocol")
      ?.split(",")
      .map((name) => name.trim());
    if (offered?.includes(guestSubprotocol)) return guestSubprotocol;
    // Credentials that a proxy or a browser adds would apply to HTTP requests, but not to messages.
    if (offered?.includes(pipelineSubprotocol))
      return headers.get("authorization") === null && headers.get("cookie") === null ? pipelineSubprotocol : null;
    return offered === undefined ? "" : (subprotocols.find((name) => offered.includes(name)) ?? null);
  },
  urlOf: (url, headers) => api.namespaces.urlOf(url, headers, pipelineTarget(api, url)),
  connected(peer) {
    if (peer.subprotocol === pipelineSubprotocol) return new PipelineSocket(api, budgets, peer);
    const { parameters, impliedNames } = pipelineTarget(api, peer.url);
    // The URL's other parameters have no effect.
    const database = parameters.ok ? parameters.value.database : null;
    const own = api.targets.read(`http://localhost/${database === null ? "" : `?db=${database}`}`).parameters;
    assert(own.ok, "the name was checked");
    const mayNameOne = /\/dev\/|[?&]db\b/.test(peer.url);
    const error = !parameters.ok && mayNameOne ? parameters.error : null;
    return new HranaWebSocket(api, budgets, peer, { parameters: own.value, impliedNames, error });
  },
});

/** What the URL of a WebSocket says about its database. */
interface SocketTarget extends Pick<Target, "impliedNames"> {
  readonly parameters: Parameters;
  /** The reason why the client is refused at its `hello`, or null. */
  readonly error: string | null;
}

/** What an accepted `hello` has established. */
interface Login {
  readonly authorization: string | null;
  readonly database: string | null;
}

/**
 * A `hello`, which governs the requests between itself and the next one. It settles once it has its response, and is null if it or an
 * earlier one was refused.
 */
type Greeting = Promise<Login | null>;

/** A request that is queued on its stream or running. */
interface Waiting extends SocketRequest {
  readonly id: number;
  readonly greeting: Greeting;
}

interface OpenStream {
  readonly stream: SocketStream;
  readonly waiting: Waiting[];
  isBusy: boolean;
  /** The login of the stream's latest request, or null before the first. Its database never changes. */
  login: Login | null;
  /** The client's ID for the stream's only cursor, or null if it has none. */
  cursorId: unknown;
  cursorMemory: Reservation | null;
}

/** One client's WebSocket. Its streams run concurrently, and the requests of each stream run in order. */
class HranaWebSocket implements WebSocketListener {
  readonly #api: Api;
  readonly #peer: WebSocketPeer;
  readonly #target: SocketTarget;
  readonly #isProtobuf: boolean;
  readonly #decoder: MessageDecoder;
  readonly #version: number;
  readonly #budgets: SocketBudgets;
  /** The database whose share of the budgets the client uses. It is known once `hello` has been accepted. */
  #database: string | null = anonymous;
  #memory: Reservation;
  #textMemory: Reservation;
  readonly #texts = new SocketTexts(() => this.#textMemory);
  /** Received bytes of the next message. */
  #incompleteBytes = 0;
  /** Size of the messages that `#decoder` has yet to finish. */
  #undecodedBytes = 0;
  /** Number of requests that run SQL, and the streams that wait for memory to run theirs. */
  #running = 0;
  readonly #blocked: (() => void)[] = [];
  /** Streams by their client-assigned IDs, and by the IDs of their cursors. */
  readonly #streams = new Map<unknown, OpenStream>();
  readonly #cursors = new Map<unknown, OpenStream>();
  /** Number of streams that are processing requests. */
  #busyStreams = 0;
  /** Number of messages that await a response. */
  #pending = 0;
  readonly #backpressure: Backpressure;
  /** The last `hello` that has arrived. Null before the first. */
  #greeting: Greeting | null = null;
  /** The last `hello` that was accepted. */
  #login: Login | null = null;
  /** Resolves once no stream is busy, while a refused `hello` waits for that. */
  #idle: PromiseWithResolvers<void> | null = null;
  #unwatch = (): void => undefined;
  #isClosed = false;
  #isLeaving = false;

  constructor(api: Api, budgets: SocketBudgets, peer: WebSocketPeer, target: SocketTarget) {
    this.#target = target;
    this.#api = api;
    this.#peer = peer;
    this.#backpressure = new Backpressure(peer, api.config.timers, () => this.#isClosed);
    this.#isProtobuf = peer.subprotocol === "hrana3-protobuf";
    this.#decoder = new MessageDecoder(this.#isProtobuf, this.#pause, {
      decoded: (message) => this.#decoded(message),
      failed: this.#broken,
      busy: (isBusy) => peer.pause?.(isBusy),
    });
    // Clients that request no subprotocol speak version 1.
    this.#version = Number(/\d/.exec(peer.subprotocol)?.[0] ?? 1);
    this.#budgets = budgets;
    this.#memory = this.#reservation();
    this.#textMemory = this.#reservation();
  }

  receiving(bytes: number): boolean {
    this.#incompleteBytes = bytes;
    return this.#account();
  }

  received(given: WebSocketMessage, isText = typeof given === "string"): void {
    const bytes = typeof given === "string" ? encoder.encode(given) : given;
    this.#incompleteBytes = 0;
    if (this.#isProtobuf === isText)
      this.#peer.close(closing.wrongKind, `messages must be ${this.#isProtobuf ? "binary" : "text"}`);
    else if (++this.#pending > pendingMax) this.#misused("too many pending requests");
    else this.#decode(bytes);
  }

  #decode(bytes: Uint8Array): void {
    const { length } = bytes;
    this.#undecodedBytes += length;
    if (!this.#account()) return;
    void andThen(this.#decoder.decode(bytes), () => {
      this.#undecodedBytes -= length;
      this.#account();
    });
  }

  readonly #pause: Pause = () => yieldToEvents(this.#api.config.timers);

  #decoded(message: ClientMessage | null): void {
    const { type, request_id: id, request } = message ?? {};
    if (message === null) this.#peer.close(closing.unreadable, "the message can't be decoded");
    else if (type === "hello" && (this.#greeting === null || this.#version > 1)) this.#greet(message.jwt);
    else if (type !== "request" || !request) this.#misused("unknown message");
    else if (this.#greeting === null) this.#misused("the first message must be hello");
    else if (!hasRequest(this.#version, request.type))
      this.#misused(`version ${this.#version} of the protocol has no such request`);
    else if (id === invalid || request.sql === invalid) this.#misused("request_id must be a number, and sql a string");
    else this.#request(Number(id), request, this.#greeting);
  }

  #reservation(budget = this.#budgets.state): Reservation {
    return new Reservation(budget, this.#database);
  }

  /** Reserves memory for the streams, the pending messages and those not yet decoded. Closes the connection if there is none. */
  #account(): boolean {
    const messageBytes = this.#incompleteBytes + this.#undecodedBytes;
    const neededBytes = (this.#streams.size + this.#pending) * entryBytes + messageBytes - unreservedBytes;
    const bytes = this.#isClosed ? 0 : Math.max(0, neededBytes);
    const fits = this.#memory.covers(bytes);
    if (fits) this.#memory.resize(bytes);
    else this.#peer.close(closing.overloaded, "not enough memory for this connection's streams and messages");
    return fits;
  }

  /** Moves the reservations to the share of the database that the client has authenticated for. */
  #chargeTo(database: string | null): void {
    if (database === this.#database) return;
    this.#database = database;
    const moved = (old: Reservation): Reservation => {
      const reservation = this.#reservation();
      reservation.resize(old.bytes);
      old.resize(0);
      return reservation;
    };
    this.#memory = moved(this.#memory);
    this.#textMemory = moved(this.#textMemory);
  }

  leave(): void {
    this.#isLeaving = true;
    this.#leaveWhenIdle();
    this.#api.config.timers.after(leaveMsMax, () => this.#peer.close(closing.leaving, "the node stops"));
  }

  closed(): void {
    this.#isClosed = true;
    this.#unwatch();
    this.#decoder.end();
    this.#account();
    this.#texts.closeAll();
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

  /** Checks a client's token. Later requests wait for the result. */
  #greet(token: unknown): void {
    const authorization = typeof token === "string" ? `Bearer ${token}` : null;
    const before = this.#greeting;
    const greet = async (): Greeting => {
      if (before !== null && (await before) === null) return null;
      const access = await this.#accessOf(this.#contextOf(authorization));
      if (!access.ok) {
        this.#refuse(access.error).catch(this.#broken);
        return null;
      }
      const login = { authorization, database: access.value.parameters.database };
      this.#login = login;
      this.#watchToken(authorization);
      this.#chargeTo(login.database);
      await this.#send(encoder.encode('{"type":"hello_ok"}'));
      return login;
    };
    this.#greeting = greet().catch((error: unknown) => {
      this.#broken(error);
      return null;
    });
  }

  /** Answers a refused `hello` and closes the connection, once the requests before it have their responses. */
  async #refuse({ status, body }: ApiResponse): Promise<void> {
    const error = await new ResponseText(body).whole();
    if (this.#busyStreams > 0) {
      this.#idle = Promise.withResolvers();
      await this.#idle.promise;
    }
    await this.#send(encoder.encode(`{"type":"hello_error","error":${error}}`));
    if (status === 503) this.#peer.close(closing.overloaded, "the token can't be checked yet: try again");
    else this.#misused("unauthorized");
  }

  #watchToken(authorization: string | null): void {
    this.#unwatch();
    const end = (): void => this.#misused("unauthorized: the token is no longer valid");
    if (!this.#isClosed) this.#unwatch = this.#api.config.revocations.watch(authorization, end);
  }

  #request(id: number, request: ClientRequest, greeting: Greeting): void {
    const { type, sql_id: textId, sql } = request;
    if (type === "store_sql") {
      const error = this.#texts.store(textId, String(sql));
      this.#replyLater(id, error === null ? done('{"type":"store_sql"}') : failed(JSON.stringify(error)));
    } else if (type === "close_sql") {
      this.#texts.close(textId);
      this.#replyLater(id, done('{"type":"close_sql"}'));
    } else {
      const open = this.#streamOf(request);
      const memory = this.#reservation(this.#api.bodyMemory);
      if (open === null) this.#misused("the ID of the stream or cursor is unknown or in use, or too many are open");
      else if (type === "open_stream" || type === "close_stream") {
        open.waiting.push({ id, greeting, request: { type, json: noJson, textIds: noIds }, texts: noTexts, memory });
        this.#wake(open);
      } else if (memory.add(request.json.length + requestBytes)) {
        // A short message may be a view of a much longer buffer, which it would keep alive.
        if (request.json.buffer.byteLength > request.json.length + requestBytes)
          request.json = new Uint8Array(request.json);
        open.waiting.push({ id, greeting, request, texts: this.#texts.retain(request.textIds), memory });
        this.#wake(open);
      } else this.#replyLater(id, noMemory);
    }
  }

  /** Returns the stream for a request, or null if the client has used an invalid ID. */
  #streamOf({ type, stream_id: id, cursor_id: cursorId }: ClientRequest): OpenStream | null {
    if (type === "fetch_cursor" || type === "close_cursor") {
      const open = this.#cursors.get(cursorId) ?? null;
      if (type === "close_cursor") this.#cursors.delete(cursorId);
      return open;
    }
    const known = this.#streams.get(id) ?? null;
    if (type === "open_stream") {
      if (known !== null || this.#streams.size === streamsMax) return null;
      const stream = new SocketStream(
        (format, body, always) => this.#run(open, format, body, always),
        this.#pause,
        this.#isProtobuf ? protobufResultBytesMax : Math.max(this.#api.config.bodyBytesMax, responseBytesMax),
      );
      const open: OpenStream = { stream, waiting: [], isBusy: false, login: null, cursorId: null, cursorMemory: null };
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

  /** Processes a stream's queued requests. Rolls back any open transaction if the client has disconnected. */
  async #work(open: OpenStream): Promise<void> {
    const { stream, waiting } = open;
    open.isBusy = true;
    this.#busyStreams++;
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
      const login = await next.greeting;
      if (login !== null) await this.#handle(open, next, login);
      this.#texts.release(next.texts);
      next.memory.resize(0);
    }
    if (this.#isClosed) {
      open.cursorMemory?.resize(0);
      await stream.close();
    }
    open.isBusy = false;
    if (--this.#busyStreams === 0) this.#idle?.resolve();
    this.#leaveWhenIdle();
  }

  /** Runs a request as soon as there is memory for its response. The memory stays reserved until the client reads it. */
  async #handle(open: OpenStream, next: Waiting, login: Login): Promise<void> {
    const { stream } = open;
    const { type, json } = next.request;
    const isSameDatabase = open.login === null || open.login.database === login.database;
    if (isSameDatabase) open.login = login;
    const response = this.#reservation(this.#budgets.responses);
    // Running requests may be waiting for the lock of this stream's transaction.
    const mayWait = json !== noJson && !stream.hasTransaction;
    while (mayWait && this.#running > 0 && !response.add(responseBytes))
      await new Promise<void>((resume) => this.#blocked.push(resume));
    this.#running++;
    if (response.bytes > 0) this.#blocked.shift()?.();
    if (this.#backpressure.isOn) await this.#backpressure.untilOff();
    if (!this.#isClosed) {
      open.cursorMemory ??= this.#reservation();
      const isClosing = type === "close_stream" || type === "close_cursor";
      if (!isSameDatabase && !isClosing) await this.#reply(next.id, otherDatabase);
      // The length of a cursor's entries is known only after its statements have run.
      else if (type === "open_cursor" && !open.cursorMemory.add(entryBytes)) await this.#reply(next.id, noMemory);
      else await this.#reply(next.id, await stream.handle(next).catch(brokenOff));
      open.cursorMemory.resize(stream.cursorLength);
      if (this.#backpressure.isOn) await this.#backpressure.untilOff();
    }
    response.resize(0);
    this.#running--;
    this.#blocked.shift()?.();
  }

  #run({ login }: OpenStream, format: HranaFormat, body: Bytes, always?: "always"): ReturnType<RunBody> {
    assert(login !== null, "a stream runs requests only after a hello");
    // The stream's own token may have expired, and the rollback of its transaction must not fail for that.
    const { authorization } = always !== undefined && this.#login?.database === login.database ? this.#login : login;
    const context = this.#contextOf(authorization, always);
    context.config.metrics.http.requests++;
    // Every request is authorized, because a token may expire and a user may lose a permission.
    return andThen(this.#accessOf(context), (access) =>
      access.ok ? submitBody(format, body, access.value, context, this.#isProtobuf) : access.error,
    );
  }

  #accessOf(context: HranaContext): ReturnType<typeof accessOf> {
    const { error } = this.#target;
    return error === null ? accessOf(context) : failed(errorResponse(400, error));
  }

  #contextOf(authorization: string | null, always?: "always"): HranaContext {
    const { service, config } = this.#api;
    const isClosed = (): boolean => this.#isClosed && always === undefined;
    const caller = { authorization, remoteAddress: this.#peer.remoteAddress, isClosed };
    return { service, config, parameters: this.#target.parameters, target: this.#target, caller };
  }

  /** Sends a reply, but not before the response to `hello`, and not after a refusal. */
  #replyLater(id: number, reply: SocketResponse): void {
    this.#greeting
      ?.then(async (login) => {
        if (login === null) return;
        await this.#backpressure.untilOff();
        await this.#reply(id, reply);
      })
      .catch(this.#broken);
  }

  #reply(id: number, reply: SocketResponse): void | Promise<void> {
    const head = `{"type":"response_${reply.ok ? "ok" : "error"}","request_id":${id},"${reply.ok ? "response" : "error"}":`;
    const value = reply.ok ? reply.value : reply.error;
    return this.#send(typeof value === "string" ? encoder.encode(`${head}${value}}`) : enclosed(head, value, "}"));
  }

  /** Sends the response to one message. */
  #send(json: Bytes): void | Promise<void> {
    const pause = (): Promise<void> => delay(this.#api.config.timers, 0);
    return andThen(this.#isProtobuf ? jsonToProtobufInPieces(serverMessage, json, pause) : json, (message) => {
      this.#pending--;
      this.#account();
      this.#peer.send(message, !this.#isProtobuf);
    });
  }
}

/** Returns the reply for a long read that failed midway. */
const brokenOff = (error: unknown): SocketResponse => failed(errorText("FAILED", messageOf(error)));
