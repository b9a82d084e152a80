/** The bucket, the webhook and the clients' route to the node. Each counts its requests, and can lose an answer. */
import { once } from "node:events";
import {
  createServer,
  request as httpRequest,
  type IncomingMessage,
  type OutgoingHttpHeaders,
  type Server,
} from "node:http";
import { buffer } from "node:stream/consumers";
import { freePort } from "../../../support/free-port.ts";

interface Answer {
  readonly status: number;
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: Buffer | string;
}
type Handler = (request: IncomingMessage, body: Buffer) => Answer | Promise<Answer>;

/** The sender notices a `reset` of its connection at once, and `silence` only by a timeout. */
export type Loss = "reset" | "silence";

type LossState =
  | { readonly type: "none" }
  | { readonly type: "planned"; readonly loss: Loss }
  | { readonly type: "lost"; readonly atMs: number; readonly deadServer: Server | null }
  | { readonly type: "retried"; readonly afterMs: number };

const largeBytesMin = 500_000;

/** Timers make a client probe its nodes and ask for the members, so these requests aren't counted. */
const isProbe = ({ url = "" }: IncomingMessage): boolean => /^\/(v3|nodes)(\?|$)/.test(url);

export class Mock {
  requestCount = 0;
  readonly #handle: Handler;
  readonly #servers: Server[] = [];
  #state: LossState = { type: "none" };

  constructor(handle: Handler) {
    this.#handle = handle;
  }

  /** Opens one more address, and returns its URL. A `serial` one handles a request at a time, so that no commits share a log entry by chance. */
  async listen(mode: "concurrent" | "serial" = "concurrent"): Promise<string> {
    let previous: Promise<unknown> = Promise.resolve();
    const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
      const answered = previous
        .then(() => this.#answer(server, request))
        .then(
          (answer) => answer && response.writeHead(answer.status, answer.headers).end(answer.body),
          () => response.destroy(),
        );
      if (mode === "serial") previous = answered;
    });
    this.#servers.push(server);
    const port = await freePort();
    await once(server.listen(port, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${port}`;
  }

  /** Carries out the next large request, but loses its answer. One of several addresses stays silent until the retry, like a dead node. */
  loseAnswer(loss: Loss): void {
    this.#state = { type: "planned", loss };
  }

  /** The time from the lost answer to the next large request, or null if none has come yet. */
  get retryMs(): number | null {
    return this.#state.type === "retried" ? this.#state.afterMs : null;
  }

  close(): void {
    for (const server of this.#servers) server.close().closeAllConnections();
  }

  async #answer(server: Server, request: IncomingMessage): Promise<Answer | null> {
    // Requests inside a WebSocket could not be counted.
    if (request.headers.upgrade !== undefined) return { status: 501 };
    const body = await buffer(request);
    const state = this.#state;
    if (state.type === "lost" && state.deadServer === server) return null;
    if (!isProbe(request)) this.requestCount++;
    const atMs = performance.now();
    const isLarge = body.length >= largeBytesMin;
    if (isLarge && state.type === "lost") this.#state = { type: "retried", afterMs: atMs - state.atMs };
    if (!isLarge || state.type !== "planned") return this.#handle(request, body);
    const dies = state.loss === "silence" && this.#servers.length > 1;
    this.#state = { type: "lost", atMs, deadServer: dies ? server : null };
    await this.#handle(request, body);
    if (state.loss === "reset") request.socket.destroy();
    return null;
  }
}

export const proxyTo = (url: string): Mock =>
  new Mock(async ({ method, url: path, headers }, body) => {
    const answer = await new Promise<IncomingMessage>((resolve, reject) => {
      httpRequest(url, { method, path, headers, agent: false }, resolve).on("error", reject).end(body);
    });
    return { status: answer.statusCode ?? 502, headers: answer.headers, body: await buffer(answer) };
  });

export class Webhook {
  /** The events as JSON, without the repetitions that a retry causes. */
  readonly events = new Set<string>();
  readonly mock: Mock = new Mock((_, body) => {
    for (const { events } of JSON.parse(body.toString()).payload)
      for (const event of events) this.events.add(JSON.stringify(event));
    return { status: 200 };
  });
}

interface StoredObject {
  readonly body: Buffer;
  readonly date: Date;
  readonly headers: OutgoingHttpHeaders;
}

const refusal = (status: number, code: string): Answer => ({ status, body: `<Error><Code>${code}</Code></Error>` });

/** As much of S3 as the continuous backup of a small database needs. */
export class Bucket {
  /** As under a spending cap on downloads. */
  refusesReads = false;
  readonly mock: Mock = new Mock((request, body) => this.#answer(request, body));
  readonly #objects = new Map<string, StoredObject>();

  #answer(request: IncomingMessage, body: Buffer): Answer {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://localhost");
    const key = decodeURIComponent(pathname).split("/").slice(2).join("/");
    switch (request.method) {
      case "PUT":
        return this.#put(key, request, body);
      case "DELETE":
        this.#objects.delete(key);
        return { status: 204 };
      case "GET":
      case "HEAD":
        if (this.refusesReads) return refusal(403, "AccessDenied");
        return key === "" ? this.#list(searchParams) : this.#get(key, request.headers.range);
      default:
        return refusal(501, "NotImplemented");
    }
  }

  #put(key: string, request: IncomingMessage, body: Buffer): Answer {
    if (request.headers["if-none-match"] === "*" && this.#objects.has(key)) return refusal(412, "PreconditionFailed");
    const date = new Date();
    const etag = `"${this.mock.requestCount}"`;
    const metadata = Object.entries(request.headers).filter(([name]) => name.startsWith("x-amz-meta-"));
    const headers = { ...Object.fromEntries(metadata), etag, "last-modified": date.toUTCString() };
    this.#objects.set(key, { body, date, headers });
    return { status: 200, headers: { etag } };
  }

  #get(key: string, range = ""): Answer {
    const object = this.#objects.get(key);
    if (object === undefined) return refusal(404, "NoSuchKey");
    const [, first = "0", last] = /(\d+)-(\d+)?/.exec(range) ?? [];
    const body = object.body.subarray(Number(first), Number(last ?? object.body.length) + 1);
    const headers = { ...object.headers, "content-length": body.length };
    if (range === "") return { status: 200, headers, body };
    const part = `bytes ${first}-${Number(first) + body.length - 1}/${object.body.length}`;
    return { status: 206, headers: { ...headers, "content-range": part }, body };
  }

  #list(query: URLSearchParams): Answer {
    const items = [...this.#objects]
      .filter(([key]) => key.startsWith(query.get("prefix") ?? "") && key > (query.get("start-after") ?? ""))
      .map(
        ([key, { date, body }]) =>
          `<Contents><Key>${key}</Key><LastModified>${date.toISOString()}</LastModified><Size>${body.length}</Size></Contents>`,
      );
    return { status: 200, body: `<ListBucketResult>${items.toSorted().join("")}</ListBucketResult>` };
  }
}
