import { logIndex } from "../base/mod.ts";
import { interleave } from "../base/streams/mod.ts";
import {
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
  refusalCode,
  type SqlParameters,
  statementFailure,
  type Transport,
} from "../client/mod.ts";
import { withDatabase } from "../client/protocol/mod.ts";
import type { NodeServer } from "../server/mod.ts";
import type {
  Caller,
  DirectWrite,
  EventsReply,
  Refusal,
  Reply,
  RequestOptions,
  Service,
  StatementCall,
} from "../service/mod.ts";
import type { ClientOrder } from "../sql/request/mod.ts";
import { choiceOf, plainOptions } from "../sql/results/mod.ts";
import { directWrite, executionOfDirect } from "./direct-write.ts";

/**
 * Returns the request with a copy of its body. The HTTP API frees the memory of what it reads, but the program may still need
 * those bytes, or a clone of the request may.
 */
function withOwnBody(request: Request): Request {
  const { url, method, headers, signal, body } = request;
  if (body === null) return request;
  // `slice` of a Buffer would be a view.
  const copy = new TransformStream<Uint8Array, Uint8Array>({
    transform(chunk, controller) {
      // The copy of a text would be empty.
      if (typeof chunk !== "object") throw new TypeError("a stream must have bytes");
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
/** Shortest time between two runs of a live query, as over HTTP. */
const liveIntervalMs = 100;
const caller = callerUntil(null);
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];
const encode = (request: object): Uint8Array<ArrayBuffer> => encoder.encode(JSON.stringify(request));

/** A write whose JSON is made only if somebody needs it. Copies of it must name the `body`. */
class DirectCall implements StatementCall {
  readonly endpoint = "request";
  readonly format = "single";
  readonly direct: DirectWrite;
  readonly requestOptions = requestOptions;
  readonly #request: () => object;
  #body: Uint8Array<ArrayBuffer> | null = null;

  constructor(direct: DirectWrite, request: () => object) {
    this.direct = direct;
    this.#request = request;
  }

  get body(): Uint8Array<ArrayBuffer> {
    this.#body ??= encode(this.#request());
    return this.#body;
  }

  set body(returned: Uint8Array<ArrayBuffer>) {
    this.#body = returned;
  }
}

/** The parts of the node that the database uses. */
export type DatabaseNode = Pick<NodeServer, "directReads" | "ended" | "httpApp" | "stop"> & {
  readonly service: Pick<Service, "changes" | "submit" | "watch">;
};

/** Sends requests to the node in this process. */
export class NodeTransport implements Transport {
  readonly #node: DatabaseNode;
  readonly #removeFiles: () => void;
  /** A stream for each loop over events, whose end ends the loop. */
  readonly #following: Set<TransformStream<Uint8Array, Uint8Array>>;
  /** The transport of the first database, which may be this one. */
  readonly #first: NodeTransport;
  readonly #name: string | null;
  readonly #requestOptions: RequestOptions;
  /** The reason why the node is not open. */
  #fault = "the database is not open";
  /** Direct reads and writes know only the first database. */
  readonly direct: DirectCalls = {
    query: (sql, values) => (this.#name === null ? this.#node.directReads.query(sql, values) : Promise.resolve(null)),
    turn: () => this.#node.directReads.turn(),
    write: (sql, values, signal) => {
      const write = this.#name === null ? directWrite(sql, values) : null;
      return write === null ? null : this.#write(write, signal);
    },
  };

  /** The node has started. `removeFiles` is called after its end. */
  constructor(
    node: DatabaseNode,
    removeFiles: () => void,
    named: { readonly name: string; readonly first: NodeTransport } | null = null,
  ) {
    this.#node = node;
    this.#removeFiles = removeFiles;
    this.#first = named?.first ?? this;
    this.#name = named?.name ?? null;
    this.#requestOptions =
      named === null ? requestOptions : { ...requestOptions, options: { ...plainOptions, database: named.name } };
    this.#following = named === null ? new Set() : named.first.#following;
    if (named !== null) return;
    node.ended.then((end) => {
      if (!end.ok) this.#fault = `the database has failed: ${end.error.message}`;
    });
  }

  inDatabase(name: string): Transport {
    return new NodeTransport(this.#node, this.#removeFiles, { name, first: this });
  }

  async order(order: ClientOrder): Promise<void> {
    const reply = await this.#reply(
      { endpoint: "execute", format: "databases", body: encode(order), requestOptions },
      null,
    );
    if (reply.type === "text" && reply.status === 409) throw failure("DATABASE_EXISTS", reply.message);
    await textOf(reply);
  }

  async send(request: HranaRequest, signal: AbortSignal | null): Promise<unknown> {
    return JSON.parse(await textOf(await this.#reply(callOf(request, this.#requestOptions), signal)));
  }

  async stream(request: HranaRequest, signal: AbortSignal | null): Promise<ReadableStream<Uint8Array>> {
    const reply = await this.#reply(callOf(request, this.#requestOptions), signal);
    return reply.type === "stream" ? reply.body : new Blob([await textOf(reply)]).stream();
  }

  /** Runs a write, if possible without JSON. */
  async #write(
    write: DirectWrite & { readonly values: SqlParameters },
    signal: AbortSignal | null,
  ): Promise<Execution> {
    const request = (): object => ({ stmt: encodeStatement(write.sql, write.values, false) });
    const reply = await this.#reply(new DirectCall(write, request), signal);
    return isEmpty(reply) ? executionOfDirect(write) : executionOf(JSON.parse(await textOf(reply)).result);
  }

  async #reply(call: StatementCall, signal: AbortSignal | null): Promise<Exclude<Reply, { type: "not-open" }>> {
    signal?.throwIfAborted();
    const reply = await this.#node.service.submit(call, signal === null ? caller : callerUntil(signal));
    if (reply.type === "not-open") throw failure("UNAVAILABLE", this.#first.#fault);
    return reply;
  }

  async *events(source: EventSource, signal: AbortSignal | null): AsyncGenerator<readonly NodeEvent[], void> {
    // The node goes on if another `open` shares it.
    const closing = new TransformStream<Uint8Array, Uint8Array>();
    this.#following.add(closing);
    try {
      const reply = await this.#openEvents(source);
      if (reply.type === "not-open") throw failure("UNAVAILABLE", this.#first.#fault);
      if (reply.type !== "stream") throw failureOf(reply);
      yield* eventsOf(interleave([reply.body, closing.readable]), signal);
    } finally {
      this.#following.delete(closing);
    }
  }

  #openEvents(source: EventSource): Promise<EventsReply> {
    const { service } = this.#node;
    const call = { format: "ndjson", lastEventId: null, isAllowed: async () => true } as const;
    if (source.type === "changes") {
      const since = source.since === null ? null : logIndex(source.since);
      return service.changes(
        {
          ...call,
          ...choiceOf(this.#requestOptions.options),
          since,
          tables: source.tables,
          rowIdsOnly: false,
          exact: true,
        },
        caller,
      );
    }
    const options = { ...this.#requestOptions.options, exact: true };
    const pace = { intervalMs: liveIntervalMs, refreshMs: null };
    return service.watch(
      { ...call, ...pace, queries: [source.sql], options, hasPositions: true, patch: false },
      caller,
    );
  }

  async import(path: string, data: ImportData, signal: AbortSignal | null): Promise<ImportResponse> {
    const options = { method: "POST", body: data, signal, duplex: "half" } as RequestInit;
    const own = withOwnBody(new Request(`http://localhost${withDatabase(path, this.#name)}`, options));
    const { status, body } = await (await this.#node.httpApp()).importAs(callerUntil(signal), own);
    return status === 200 ? { result: JSON.parse(String(body)) } : { status, message: String(body) };
  }

  async answer(asked: Request | URL | string, options?: RequestInit): Promise<Response> {
    // Servers give other things behind a request.
    const isAddress = typeof asked === "string" || asked instanceof URL;
    const given = isAddress ? new Request(new URL(asked, "http://localhost"), options) : asked;
    const request = this.#name === null ? given : new Request(withDatabase(given.url, this.#name), given);
    return (await this.#node.httpApp()).fetch(withOwnBody(request));
  }

  async close(): Promise<void> {
    const end = await this.#node.stop();
    for (const { writable } of this.#following) writable.close().catch(() => undefined);
    this.#removeFiles();
    if (!end.ok) throw failure("FAILED", end.error.message);
  }
}

const callOf = (request: HranaRequest, requestOptions: RequestOptions): StatementCall => ({
  endpoint: "request",
  format: formatOf(request),
  body: encode(request),
  requestOptions,
});

/** Returns a caller that the node takes for disconnected once the signal is aborted. */
function callerUntil(signal: AbortSignal | null): Caller {
  return { isClosed: () => signal?.aborted === true, remoteAddress: "this process", authorization: null };
}

/** Returns whether the reply is that to a write which has its effect already. */
const isEmpty = (reply: Reply): boolean => reply.type === "json" && reply.body.length === 0;

async function textOf(reply: Exclude<Reply, { type: "not-open" }>): Promise<string> {
  switch (reply.type) {
    case "json": {
      const text = decoder.decode(reply.body);
      if (!reply.failed) return text;
      throw statementFailure(JSON.parse(text));
    }
    case "stream":
      return new Response(reply.body).text();
    case "error":
      throw failure(reply.code ?? "FAILED", reply.message);
    default:
      throw failureOf(reply);
  }
}

function failureOf(refusal: Exclude<Refusal, { type: "not-open" }>): DatabaseError {
  if (refusal.type !== "text") return failure("UNAVAILABLE", "the cluster has no leader");
  return failure(refusalCode(refusal.status, refusal.message), refusal.message);
}
