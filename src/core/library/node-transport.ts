import { type LeaseId, logIndex, logWord, protocolTexts, withoutSecrets } from "../base/mod.ts";
import { interleave, streamOf } from "../base/streams/mod.ts";
import {
  type Consistency,
  type CopyStatus,
  closedFailure,
  type DatabaseError,
  type DirectCalls,
  type EventSource,
  type Execution,
  encodeStatement,
  eventsOf,
  executionOf,
  failure,
  formatOf,
  type HranaRequest,
  type ImportData,
  type ImportResponse,
  type NodeEvent,
  openMountResponse,
  type RejectionRequest,
  refusalCode,
  rejectionFailure,
  type SendOptions,
  type SqlParameters,
  sendable,
  staleFailure,
  statementFailure,
  type TokenRequest,
  type Transport,
  tokenFailure,
} from "../client/mod.ts";
import { backoffMs, retryMs, withDatabase } from "../client/protocol/mod.ts";
import { delay, type Logger, type RuntimePorts, unlessAborted } from "../ports/mod.ts";
import type { NodeServer, RestartingNode } from "../server/mod.ts";
import type {
  Caller,
  DirectWrite,
  EventsReply,
  OutboxCall,
  OutboxReply,
  Refusal,
  Reply,
  RequestOptions,
  ServiceCall,
  StatementCall,
} from "../service/mod.ts";
import { kinds } from "../sql/kinds/mod.ts";
import type { ClientCommand, LeaseRequest, PastState } from "../sql/request/mod.ts";
import {
  idempotencyKeyOf,
  liftedTimeoutMs,
  optionsOf,
  plainOptions,
  withKey,
  withTimeout,
} from "../sql/results/mod.ts";
import { directBytes, directWrite, executionOfDirect } from "./direct-write.ts";

/**
 * Returns the request with a copy of its body. The HTTP API frees the buffers that it reads, but the application or a
 * clone of the request may still need them.
 */
function withOwnBody(request: Request): Request {
  const { url, method, headers, signal, body } = request;
  if (body === null) return request;
  // `slice` of a Buffer would be a view.
  const copy = new TransformStream<Uint8Array, Uint8Array>({
    transform(chunk, controller) {
      // Copying a string would silently give an empty chunk.
      if (typeof chunk !== "object") throw new TypeError("the stream's chunks must be Uint8Arrays");
      controller.enqueue(new Uint8Array(chunk));
    },
  });
  const options = { method, headers, signal, body: body.pipeThrough(copy), duplex: "half" } as const;
  return new Request(url, options);
}

const requestOptions: RequestOptions = Object.freeze({
  options: plainOptions,
  level: "linearizable",
  freshnessMs: 0,
  freshnessStrict: false,
  linearizableTimeoutMs: 10_000,
  timeoutMs: 30_000,
  redirect: false,
});
/** The same as the API's `lift_timeout`. */
const withLiftedTimeout = (given: RequestOptions): RequestOptions => ({
  ...given,
  timeoutMs: 600_000,
  options: withTimeout(given.options, liftedTimeoutMs),
});
/** The minimum interval between two runs of a live query, the same as over HTTP. */
const liveIntervalMs = 100;
/** Belongs to no history, so a change stream that resumes after it begins with a reset. */
const foreignEventId = "superseded";
const noLeaderText = "the cluster has no leader, or this node can't reach it";
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];
const encode = (request: object): Uint8Array<ArrayBuffer> => encoder.encode(JSON.stringify(request));

const directTerms = {
  requestOptions,
  encode: ({ sql, values }: DirectWrite) =>
    callOf({ stmt: encodeStatement(sql, values as SqlParameters, false) }, requestOptions),
};

type NodeRun = Pick<
  NodeServer,
  "copyStatus" | "directReads" | "ownerAuthorization" | "httpApp" | "isSuperseded" | "mayBeMounted" | "runDirect"
> & {
  readonly service: Pick<
    NodeServer["service"],
    "writeValues" | "changes" | "lease" | "outbox" | "rejections" | "submit" | "tokens" | "watch"
  >;
};

/** The parts of the node that the database uses. */
export type DatabaseNode = Pick<RestartingNode, "ended" | "restarting" | "stop"> & {
  readonly current: NodeRun;
};

type OpenReply = Exclude<Reply, { type: "not-open" }>;
type TransportPorts = Pick<RuntimePorts, "clock" | "timers"> & { readonly log: Logger };

/** Sends requests to the node in this process. */
export class NodeTransport implements Transport {
  readonly consistency: Consistency;
  readonly #node: DatabaseNode;
  readonly #removeFiles: () => void;
  readonly #ports: TransportPorts;
  /** One stream for each event subscription. Closing it ends the subscriber's loop. */
  readonly #subscriptions: Set<TransformStream<Uint8Array, Uint8Array>>;
  /** The transport of the default database, which may be this one. */
  readonly #root: NodeTransport;
  readonly #name: string | null;
  readonly #requestOptions: RequestOptions;
  /** The error message for calls while the node is not open. */
  #closedReason = "the database is not open";
  #isClosed = false;
  /** Direct writes support only the default database. */
  readonly direct: DirectCalls = {
    query: (sql, values) =>
      this.#node.current.directReads.query(sql, values, this.#name ?? undefined, this.#requestOptions),
    inTransaction: (baton, sql, values, wantsRows) =>
      directBytes(sql, values) === null ? null : this.#node.current.runDirect(baton, { sql, values, wantsRows }),
    yieldToEventLoop: () => this.#node.current.directReads.turn(),
    write: (sql, values, signal) => {
      const write = this.#name === null && !this.#node.current.isSuperseded ? directWrite(sql, values) : null;
      return write === null ? null : this.#write(write, signal);
    },
  };

  /** The node must be running. `removeFiles` is called after it stops. */
  constructor(
    node: DatabaseNode,
    removeFiles: () => void,
    ports: TransportPorts,
    consistency: Consistency,
    named: { readonly name: string; readonly root: NodeTransport } | null = null,
  ) {
    this.#node = node;
    this.#ports = ports;
    this.#removeFiles = removeFiles;
    this.#root = named?.root ?? this;
    this.#name = named?.name ?? null;
    this.consistency = consistency;
    const options = named === null ? plainOptions : optionsOf({ database: named.name });
    this.#requestOptions = { ...requestOptions, ...consistency, options };
    this.#subscriptions = named === null ? new Set() : named.root.#subscriptions;
    if (named !== null) return;
    node.ended.then((end) => {
      if (!end.ok) this.#closedReason = `the database has failed: ${end.error.message}`;
    });
  }

  inDatabase(name: string): Transport {
    return new NodeTransport(this.#node, this.#removeFiles, this.#ports, this.consistency, { name, root: this });
  }

  async copyStatus(): Promise<CopyStatus> {
    await this.#node.restarting();
    const status = this.#node.current.copyStatus();
    if (status === null) throw this.#notOpen();
    return status;
  }

  async command(command: ClientCommand): Promise<Partial<PastState>> {
    const reply = await this.#reply(() => ({ kind: kinds.catalog, body: encode(command), requestOptions }), null);
    this.#audit(`${command.type} database`, command.name, reply.type === "json" && reply.failure === null);
    if (reply.type === "text" && reply.status === 409) throw failure("DATABASE_EXISTS", reply.message);
    return JSON.parse(await textOf(reply)).past ?? {};
  }

  #notOpen(): Error {
    return failure("UNAVAILABLE", this.#node.current.copyStatus()?.problem ?? this.#root.#closedReason);
  }

  /** Returns a caller that the node considers disconnected once the signal is aborted. */
  #callerUntil(signal: AbortSignal | null): Caller {
    const authorization = this.#node.current.ownerAuthorization();
    return { isClosed: () => signal?.aborted === true, remoteAddress: "this process", authorization, isEmbedded: true };
  }

  /** Makes a call at once, or after the restart during which the node would refuse it. Waiting calls keep their order. */
  #whenServing<T>(signal: AbortSignal | null, call: () => T | Promise<T>): T | Promise<T> {
    const restarting = this.#node.restarting();
    if (restarting === null) return call();
    return unlessAborted(signal ?? new AbortController().signal, restarting).then(() =>
      this.#whenServing(signal, call),
    );
  }

  async tokens(request: TokenRequest): Promise<unknown> {
    const reply = await this.#whenServing(null, () =>
      this.#node.current.service.tokens({ ...request, timeoutMs: requestOptions.timeoutMs }, this.#callerUntil(null)),
    );
    if (request.type !== "list") this.#audit(`${request.type} token`, request.name, reply.type === "done");
    if (reply.type === "done") return reply.value;
    if (reply.type === "text") throw tokenFailure(request, reply.status, withoutSecrets(reply.message));
    throw reply.type === "not-open" ? this.#notOpen() : failureOf(reply);
  }

  async rejections(request: RejectionRequest): Promise<unknown> {
    const { options, timeoutMs } = this.#requestOptions;
    const given =
      request.type === "retry"
        ? { ...request, body: request.body === null ? null : new TextEncoder().encode(request.body) }
        : request;
    const call = { ...given, ...options.target, timeoutMs };
    const reply = await this.#whenServing(null, () =>
      this.#node.current.service.rejections(call, this.#callerUntil(null)),
    );
    if (request.type !== "list") this.#audit(`${request.type} rejected write`, request.id, reply.type === "done");
    if (reply.type === "done") return reply.value;
    if (reply.type === "text") throw rejectionFailure(reply.code, reply.message);
    throw reply.type === "not-open" ? this.#notOpen() : failureOf(reply);
  }

  /** `Value` is what the node answers to this type of call. A call that a restart has kept from having an effect is repeated after it. */
  async outbox<Value>(call: OutboxCall): Promise<Value> {
    const submit = (): Promise<OutboxReply> => this.#node.current.service.outbox(call, this.#callerUntil(null));
    for (;;) {
      if (this.#root.#isClosed) throw closedFailure();
      const reply = await this.#whenServing(null, submit);
      if (reply.type === "done") return reply.value as Value;
      const isRefused = reply.type === "not-open" || reply.code === "UNAVAILABLE";
      if (isRefused && this.#node.restarting() !== null) continue;
      if (reply.type === "not-open") throw this.#notOpen();
      throw failure(reply.code === "INVALID_REQUEST" ? "ARGS_INVALID" : reply.code, reply.message);
    }
  }

  #audit(action: string, name: string, isDone: boolean): void {
    this.#ports.log.log("audit", `this process ${action} ${logWord(name)} outcome=${isDone ? "ok" : "error"}`);
  }

  async lease(request: LeaseRequest, signal: AbortSignal): Promise<LeaseId | null> {
    const { options, timeoutMs } = this.#requestOptions;
    const submit = () =>
      this.#node.current.service.lease({ request, timeoutMs, ...options.target }, this.#callerUntil(signal));
    const reply = await this.#whenServing(signal, submit);
    if (reply.type === "done") return reply.id;
    if (reply.type === "taken" || (reply.type === "text" && reply.code === "NO_SUCH_LEASE")) return null;
    if (reply.type === "not-open") throw this.#notOpen();
    throw reply.type === "no-leader" ? failure("UNAVAILABLE", this.#noLeaderText) : failureOf(reply);
  }

  async send(
    request: HranaRequest,
    signal: AbortSignal | null,
    key?: string,
    { liftsTimeout, consistency }: SendOptions = {},
  ): Promise<unknown> {
    const usual = consistency === undefined ? this.#requestOptions : { ...this.#requestOptions, ...consistency };
    const options = liftsTimeout ? withLiftedTimeout(usual) : usual;
    return JSON.parse(await textOf(await this.#reply(() => callOf(request, options, key), signal)));
  }

  async stream(request: HranaRequest, signal: AbortSignal | null, key?: string): Promise<ReadableStream<Uint8Array>> {
    const reply = await this.#reply(() => callOf(request, this.#requestOptions, key), signal);
    return reply.type === "stream" ? reply.body : streamOf(await textOf(reply));
  }

  /** Runs a write, if possible without JSON. */
  async #write(write: DirectWrite, signal: AbortSignal | null): Promise<Execution> {
    signal?.throwIfAborted();
    const running = this.#node.current.service.writeValues(write, directTerms, this.#callerUntil(signal));
    // Awaiting null would let later calls overtake this one.
    const first = running && (await running);
    if (first?.type === "done" || first?.type === "constraint") return executionOfDirect(first);
    const reply = await this.#reply(
      () => ({ ...directTerms.encode(write), requestOptions: this.#requestOptions }),
      signal,
      first?.type === "not-leader" ? null : first,
    );
    return executionOf(JSON.parse(await textOf(reply)).result);
  }

  /** Retries while the cluster lacks a leader. Each attempt needs a new call, because the node takes ownership of its body. */
  async #reply(call: () => ServiceCall, signal: AbortSignal | null, first: Reply | null = null): Promise<OpenReply> {
    const { clock, timers } = this.#ports;
    const submit = () => this.#node.current.service.submit(call(), this.#callerUntil(signal));
    for (let failures = 0, endMs = 0; ; failures++) {
      const given = failures === 0 ? first : null;
      if (given === null) signal?.throwIfAborted();
      const reply = given ?? (await this.#whenServing(signal, submit));
      if (reply.type === "not-open" && this.#node.restarting() !== null) continue;
      if (reply.type === "not-open") throw this.#notOpen();
      const isRefused =
        "message" in reply &&
        ((reply.type === "error" && reply.code === "UNAVAILABLE") || protocolTexts.lacksLeader(reply.message));
      if (!isRefused && reply.type !== "no-leader") return reply;
      // The node has already waited for as long as an election takes, and this application expects to be offline for longer.
      if (reply.type === "no-leader" && this.consistency.level === "none") return this.#explained(reply);
      endMs ||= clock.monotonicMs() + retryMs;
      if (clock.monotonicMs() >= endMs) return this.#explained(reply);
      await delay(timers, backoffMs(failures), signal ?? undefined);
    }
  }

  /** The application may only have wanted to read. */
  #explained(reply: OpenReply): OpenReply {
    if (reply.type !== "no-leader") return reply;
    const mayReadCopy = this.consistency.level !== "none" && this.#node.current.copyStatus()?.problem !== undefined;
    const advice = mayReadCopy ? '. To read the local copy meanwhile, open it with level: "none"' : "";
    return { type: "error", code: "UNAVAILABLE", message: this.#noLeaderText + advice };
  }

  /** A guest or read replica knows why it has no leader. */
  get #noLeaderText(): string {
    const problem = this.#node.current.copyStatus()?.problem;
    return problem === undefined ? noLeaderText : `this node can't reach the leader: ${problem}`;
  }

  async *events(source: EventSource, signal: AbortSignal | null): AsyncGenerator<readonly NodeEvent[], void> {
    let isSuperseded = yield* this.#eventsOfRun(source, null, signal);
    while (isSuperseded && !this.#root.#isClosed)
      isSuperseded = yield* this.#eventsOfRun(source, foreignEventId, signal);
  }

  /** Returns whether the stream has ended because the node restarts with other data. */
  async *#eventsOfRun(
    source: EventSource,
    lastEventId: string | null,
    signal: AbortSignal | null,
  ): AsyncGenerator<readonly NodeEvent[], boolean> {
    // Stopping the node can't end the stream, because it keeps running if another `open` shares it.
    const closing = new TransformStream<Uint8Array, Uint8Array>();
    this.#subscriptions.add(closing);
    try {
      const { run, reply } = await this.#whenServing(signal, async () => ({
        run: this.#node.current,
        reply: await this.#openEvents(source, lastEventId),
      }));
      if (reply.type === "not-open") throw this.#notOpen();
      if (reply.type !== "stream") throw failureOf(reply);
      for await (const events of eventsOf(interleave([reply.body, closing.readable]), signal)) {
        if (run.isSuperseded) break;
        yield events;
      }
      // A node that has failed to restart would end each new stream at once.
      await this.#whenServing(signal, () => undefined);
      if (run.isSuperseded && run === this.#node.current) throw this.#notOpen();
      return run.isSuperseded;
    } finally {
      this.#subscriptions.delete(closing);
    }
  }

  #openEvents(source: EventSource, lastEventId: string | null): Promise<EventsReply> {
    const { service } = this.#node.current;
    const call = { format: "ndjson", lastEventId, isAllowed: async () => true } as const;
    if (source.type === "changes") {
      const since = source.since === null ? null : logIndex(source.since);
      return service.changes(
        {
          ...call,
          ...this.#requestOptions.options.target,
          since,
          tables: source.tables,
          rowIdsOnly: false,
          exact: true,
        },
        this.#callerUntil(null),
      );
    }
    const { target } = this.#requestOptions.options;
    const options = optionsOf({ ...target, exact: true, isStrict: true, settings: source.settings });
    const pace = { intervalMs: liveIntervalMs, refreshMs: null };
    return service.watch(
      { ...call, ...pace, queries: [source.sql], options, hasPositions: true, patch: false },
      this.#callerUntil(null),
    );
  }

  async import(path: string, data: ImportData, signal: AbortSignal | null): Promise<ImportResponse> {
    const findApp = () => this.#node.current.httpApp();
    const options = { method: "POST", body: await sendable(data), signal, duplex: "half" } as RequestInit;
    const own = withOwnBody(new Request(`http://localhost${withDatabase(path, this.#name)}`, options));
    const app = await this.#whenServing(signal, findApp);
    const { status, body } = await app.importAs(this.#callerUntil(signal), own);
    return status === 200 ? { result: JSON.parse(String(body)) } : { status, message: String(body) };
  }

  async handle(input: Request | URL | string, options?: RequestInit): Promise<Response> {
    // Frameworks pass extra arguments after the `Request`; ignore them.
    const isAddress = typeof input === "string" || input instanceof URL;
    const given = isAddress ? new Request(new URL(input, "http://localhost"), options) : input;
    const request = this.#name === null ? given : new Request(withDatabase(given.url, this.#name), given);
    await this.#node.restarting();
    if (!isAddress && !this.#node.current.mayBeMounted) return openMountResponse();
    return (await this.#node.current.httpApp()).fetch(withOwnBody(request));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const end = await this.#node.stop();
    for (const { writable } of this.#subscriptions) writable.close().catch(() => undefined);
    this.#removeFiles();
    if (!end.ok) throw failure("FAILED", end.error.message);
  }
}

const callOf = (request: HranaRequest, given: RequestOptions, key?: string): StatementCall => ({
  kind: kinds.request[formatOf(request)],
  body: encode(request),
  requestOptions: key === undefined ? given : withKey(given, idempotencyKeyOf("", key, null)),
});

async function textOf(reply: OpenReply): Promise<string> {
  switch (reply.type) {
    case "json":
      if (reply.failure === null) return decoder.decode(reply.body);
      throw statementFailure({ ...reply.failure, extended_code: reply.failure.extendedCode });
    case "stream":
      return new Response(reply.body).text();
    case "error":
      throw reply.message === protocolTexts.staleRead ? staleFailure() : failure(reply.code, reply.message);
    default:
      throw failureOf(reply);
  }
}

function failureOf(refusal: Exclude<Refusal, { type: "not-open" }>): DatabaseError {
  if (refusal.type !== "text") return failure("UNAVAILABLE", noLeaderText);
  const { code, status, message } = refusal;
  if (message === protocolTexts.staleRead) return staleFailure();
  return failure(code.startsWith("IDEMPOTENCY_") ? code : refusalCode(status, message), message);
}
