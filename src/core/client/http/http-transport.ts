import { messageOf } from "../../base/mod.ts";
import type { Timers } from "../../ports/mod.ts";
import { type ClientOrder, limitsOverHttp } from "../../sql/request/mod.ts";
import {
  ConcurrencyLimiter,
  type EventSource,
  encodeStatement,
  eventsOf,
  failure,
  formatOf,
  type HranaRequest,
  hasCode,
  type ImportData,
  type ImportResponse,
  type ImportResult,
  type NodeEvent,
  refusalCode,
  type Transport,
} from "../mod.ts";
import { withDatabase } from "../protocol/mod.ts";
import { kindOf, type RequestKind } from "./repetition.ts";
import { type Order, type Sender, unknown } from "./sender.ts";

const paths = { single: "/v1/execute", pipeline: "/v3/pipeline", cursor: "/v3/cursor" } as const;
/** Each request under way has a connection. The others wait here, as many as in a node. */
const concurrencyLimits = {
  runningMax: 64,
  waitingMax: 16_384,
  stallTimeoutMs: 10_000,
  full: (): Error => failure("UNAVAILABLE", "too many calls are under way"),
};
/** A node sends an event every 15 seconds. */
const eventsTimeouts = { quietMs: 16_000, checksMax: 1 };

const methods = { create: "POST", change: "PATCH", drop: "DELETE" } as const;
const orderCodes: Readonly<Record<number, string>> = {
  401: "UNAUTHORIZED",
  409: "DATABASE_EXISTS",
  500: "OUTCOME_UNKNOWN",
};
/** Only older nodes answer it with a 404. */
const namesPath = "/databases?limit=1&level=none";
const tooOld = "the nodes run a version of quolite without named databases: upgrade them first";

const simpleRead: HranaRequest = { stmt: encodeStatement("SELECT 1", [], false) };

const readJson: Order<unknown>["read"] = (response, node, stop) => node.watch(response.json(), stop);

/** Reads the answer of a route whose errors are plain text. */
const readPlain: Order<ImportResponse>["read"] = async (response, node, stop) => {
  const { status, headers } = response;
  if (response.ok) return { result: (await readJson(response, node, stop)) as ImportResult };
  const message = await node.watch(response.text(), stop);
  // A node's 503 has changed nothing. A proxy's may come after the commit.
  if (status >= 500 && !headers.has("x-rqlite-version")) throw new Error(`status ${status}`);
  return { status, message };
};

function orderOf<T>(request: HranaRequest, signal: AbortSignal | null, read: Order<T>["read"]): Order<T> {
  const init = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(request) };
  return { path: paths[formatOf(request)], init, kind: kindOf(request), signal, errors: "codes", read };
}

/** The name of a database, and the transport of the first one. */
interface Named {
  readonly name: string;
  readonly first: HttpTransport;
}

/** Sends requests to nodes that run elsewhere. */
export class HttpTransport implements Transport {
  readonly direct = null;
  readonly #sender: Sender;
  /** Writes may wait for a transaction of this program. So neither its statements nor reads wait for them. */
  readonly #lines: Readonly<Record<RequestKind, ConcurrencyLimiter | null>>;
  readonly #timers: Pick<Timers, "after">;
  readonly #named: Named | null;
  /** Settles once a node has shown that it knows named databases. */
  #knowsNames: Promise<void> | null = null;

  constructor(sender: Sender, timers: Pick<Timers, "after">, named: Named | null = null) {
    this.#sender = sender;
    this.#timers = timers;
    this.#named = named;
    this.#lines =
      named === null
        ? {
            read: new ConcurrencyLimiter(timers, concurrencyLimits),
            write: new ConcurrencyLimiter(timers, concurrencyLimits),
            continuation: null,
          }
        : named.first.#lines;
  }

  inDatabase(name: string): Transport {
    return new HttpTransport(this.#sender, this.#timers, { name, first: this });
  }

  /** Sends a request in this transport's database. */
  #send<T>(order: Order<T>): Promise<T> {
    if (this.#named === null) return this.#sender.send(order);
    const path = withDatabase(order.path, this.#named.name);
    return this.#named.first.#requireNames().then(() => this.#sender.send({ ...order, path }));
  }

  /** Rejects if the nodes are too old: they would ignore a name, and use the first database. */
  #requireNames(): Promise<void> {
    const ask = async (): Promise<void> => {
      const order = { path: namesPath, init: {}, kind: "read", signal: null, errors: null, read: readPlain } as const;
      const answer = await this.#sender.send(order);
      if ("status" in answer && answer.status === 404) throw failure("FAILED", tooOld);
    };
    this.#knowsNames ??= ask().catch((error: unknown) => {
      this.#knowsNames = null;
      throw error;
    });
    return this.#knowsNames;
  }

  async order(order: ClientOrder): Promise<void> {
    await this.#requireNames();
    const limits = order.type === "drop" || order.limits === undefined ? undefined : limitsOverHttp(order.limits);
    const name = order.type === "change" ? order.newName : undefined;
    const from = order.type === "create" && order.from !== undefined ? `?from=${order.from}` : "";
    const init = { method: methods[order.type], body: JSON.stringify({ name, limits }) };
    const path = `/databases/${order.name}${from}`;
    const answer = await this.#sender.send({ path, init, kind: "write", signal: null, errors: null, read: readPlain });
    if ("result" in answer) return;
    const { status, message } = answer;
    throw failure(orderCodes[status] ?? refusalCode(status, message), message.trim());
  }

  /** Finds a node that accepts the credentials, and learns the others. */
  async open(): Promise<void> {
    if (Object(await this.send(simpleRead, null)).result === undefined)
      throw new Error("the answer is as from no node of quolite");
    await this.#sender.learn();
  }

  send(request: HranaRequest, signal: AbortSignal | null): Promise<unknown> {
    const order = orderOf(request, signal, readJson);
    const sent = (): Promise<unknown> => this.#send(order);
    return this.#lines[order.kind]?.run(sent) ?? sent();
  }

  stream(request: HranaRequest, signal: AbortSignal | null): Promise<ReadableStream<Uint8Array>> {
    // Another node would begin with the first row again, and at another moment.
    const broken = (reason: string): Error =>
      kindOf(request) === "write" ? unknown(reason) : failure("UNAVAILABLE", `the rows have ended early: ${reason}`);
    return this.#send(orderOf(request, signal, async (...answer) => this.#sender.bodyOf(...answer, broken)));
  }

  /** Goes on behind the last event, on any node, for as long as it takes. */
  async *events(source: EventSource, signal: AbortSignal | null): AsyncGenerator<readonly NodeEvent[], void> {
    const [sender, path] = [this.#sender, eventsPath(source)];
    let lastId: string | null = null;
    for (let failures = 0; !sender.isClosed; failures++) {
      try {
        const { body, node, stop } = await this.#openEvents(path, source, lastId, signal);
        for await (const events of eventsOf(body, signal)) {
          // A node that is cut off from the others goes on with its heartbeats, but it fails a read.
          if (lastId !== null && events.length > 0 && events.every(({ type }) => type === "position"))
            void sender.probe(node, orderOf(simpleRead, null, readJson), stop);
          const kept = events.filter((event) => event.type !== "end" || event.reason === "denied");
          lastId = kept.findLast(({ id }) => id !== undefined)?.id ?? lastId;
          if (kept.some(({ type }) => type !== "position")) failures = 0;
          // A program that has no event yet would wait in vain for a node that can't record changes.
          yield lastId === null ? events.filter((event) => event.type !== "end" || event.reason !== "stopping") : kept;
        }
        sender.leave(node);
      } catch (error) {
        signal?.throwIfAborted();
        if (sender.isClosed) return;
        if (!(hasCode(error, "UNAVAILABLE") || (lastId !== null && hasCode(error, "FAILED")))) throw error;
      }
      await sender.pause(failures, signal);
    }
  }

  async #openEvents(path: string, source: EventSource, lastId: string | null, signal: AbortSignal | null) {
    // After a read, the node has all that was committed before. So a live query does not go back in time.
    // The read fails if the query's table was dropped meanwhile.
    if (source.type === "watch" && lastId !== null)
      await this.send({ stmt: encodeStatement(`EXPLAIN ${source.sql}`, [], false) }, signal);
    const headers = { accept: "application/x-ndjson", ...(lastId !== null && { "last-event-id": lastId }) };
    const broken = (reason: string): Error => failure("UNAVAILABLE", reason);
    return this.#send({
      path,
      init: { headers },
      kind: "read",
      signal,
      errors: "codes",
      read: async (response, node, stop) => ({
        body: this.#sender.bodyOf(response, node, stop, broken, eventsTimeouts),
        node,
        stop,
      }),
    });
  }

  async import(path: string, data: ImportData, signal: AbortSignal | null): Promise<ImportResponse> {
    const init = { method: "POST", body: await blobOf(data, signal) };
    return this.#send({ path, init, kind: "write", signal, errors: null, read: readPlain });
  }

  answer(asked: Request | URL | string, options: RequestInit = {}): Promise<Response> {
    const isAddress = typeof asked === "string" || asked instanceof URL;
    const init = isAddress ? options : passedOn(asked);
    const kind = /^(?:GET|HEAD)$/i.test(init.method ?? "GET") ? "read" : "write";
    const path = pathOf(isAddress ? asked : asked.url);
    return this.#send({
      path,
      init,
      kind,
      signal: init.signal ?? null,
      errors: null,
      read: async (response) => (isAddress ? response : withRelativeLocation(response, path)),
    });
  }

  async close(): Promise<void> {
    this.#sender.close();
  }
}

/** Returns data that can be sent to one node after another. Besides, browsers send no stream over HTTP/1.1. */
async function blobOf(data: ImportData, signal: AbortSignal | null): Promise<Blob> {
  if (data instanceof Blob) return data;
  if (!(data instanceof ReadableStream)) return new Blob([data as string | Uint8Array<ArrayBuffer>]);
  const parts: Blob[] = [];
  const write = (chunk: Uint8Array): void => {
    if (typeof chunk !== "object") throw new TypeError("a stream must have bytes");
    parts.push(new Blob([chunk as Uint8Array<ArrayBuffer>]));
  };
  await data.pipeTo(new WritableStream({ write }), signal === null ? {} : { signal }).catch((error: unknown) => {
    throw failure("FILE_INVALID", `the data can't be read: ${messageOf(error)}`);
  });
  return new Blob(parts);
}

function eventsPath(source: EventSource): string {
  if (source.type === "watch") return `/db/watch?exact&${new URLSearchParams({ q: source.sql })}`;
  const query = new URLSearchParams();
  if (source.since !== null) query.set("since", String(source.since));
  if (source.tables?.some((name) => /,|^\s|\s$/.test(name)) === true)
    throw failure("ARGS_INVALID", "with a url, a name in tables can't have a comma, or a space at an end");
  // Without a name, the node would send the changes of all tables. No table of a program can have this one.
  if (source.tables !== null) query.set("tables", source.tables.join() || "sqlite_");
  return `/db/changes?exact&${query}`;
}

function pathOf(address: URL | string): string {
  const { pathname, search } = new URL(address, "http://localhost");
  // Without its slash, the path of `name:1` would become a part of the node's host.
  return pathname.replace(/^\/?/, "/") + search;
}

/** Returns the options for a request that the program's own server has received. It keeps its own credentials. */
function passedOn({ url, method, headers: given, body, signal }: Request): RequestInit {
  const headers = new Headers(given);
  for (const name of ["host", "connection", "keep-alive", "transfer-encoding", "expect", "upgrade"])
    headers.delete(name);
  headers.set("authorization", given.get("authorization") ?? "");
  headers.set("x-forwarded-host", new URL(url).host);
  // `fetch` would unpack the answer, and keep its header.
  headers.set("accept-encoding", "identity");
  return { method, headers, body, signal, duplex: "half" } as RequestInit;
}

/** Makes a redirection relative, since the program's server may offer the API below a path. */
function withRelativeLocation(response: Response, path: string): Response {
  const location = response.headers.get("location");
  if (location?.startsWith("/") !== true) return response;
  const relative = new Response(response.body, response);
  const depth = path.replace(/\?.*/, "").split("/").length - 2;
  relative.headers.set("location", "../".repeat(depth) + location.slice(1));
  return relative;
}
