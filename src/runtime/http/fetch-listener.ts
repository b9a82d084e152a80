import { Buffer } from "node:buffer";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Http2ServerRequest, Http2ServerResponse } from "node:http2";
import type { Readable, Writable } from "node:stream";
import { isError, joinBytes } from "../../core/base/mod.ts";
import { gather } from "../../core/base/streams/mod.ts";
import { answerRequest, type ConnectionInfo, type HttpApp, type HttpRequest } from "../../core/ports/mod.ts";
import { collectedBytesMax } from "../../core/server/guard/mod.ts";
import { type TcpSocket, timers } from "../shared/mod.ts";
import { escapeTarget } from "./head-repair.ts";
import type { HttpQuirks } from "./quirks.ts";

type Incoming = (IncomingMessage | Http2ServerRequest) & {
  /** If this is set, Hono's adapter takes it as the whole body and doesn't read the stream. */
  rawBody?: Uint8Array;
  /** The client's address, if the request's socket doesn't know it. */
  remoteAddress?: string | undefined;
  /** The target as it was sent, whereas `url` is for the adapter. */
  target?: string;
};
type Listener = (incoming: Incoming, outgoing: ServerResponse | Http2ServerResponse) => void;
type Adapter = HttpQuirks["getRequestListener"];

export class SocketInfo implements ConnectionInfo {
  readonly #socket: TcpSocket;
  readonly #incoming: Incoming | null;

  /** `incoming` is null for requests that have arrived whole. */
  constructor(socket: TcpSocket, incoming: Incoming | null = null) {
    this.#socket = socket;
    this.#incoming = incoming;
  }

  isReceiving(): boolean {
    // Over HTTP/2, a request stays incomplete if its route ignores the body. Only a POST has a long one.
    return this.#incoming?.complete === false && this.#incoming.method === "POST";
  }

  isClosed(evenHalf = false): boolean {
    return this.#socket.destroyed || (evenHalf && this.#socket.readableEnded);
  }

  get remoteAddress(): string {
    return this.#incoming?.remoteAddress ?? this.#socket.remoteAddress ?? "";
  }
}

/** Returns a listener for `node:http` or `node:http2` that passes requests to the app. */
export function fetchListener(quirks: HttpQuirks, app: HttpApp, version: "1.1" | "2.0"): Listener {
  const listen = quirks.getRequestListener(
    // Always async. Otherwise an invalid response header would end the process, since the adapter doesn't catch that error.
    async (request, { incoming, outgoing }) => {
      const { target: raw = "/" }: Incoming = incoming;
      // The adapter has resolved `..`, but rqlite's routes match the path as sent.
      if (!request.url.endsWith(raw)) Object.defineProperty(request, "url", { value: urlOf(raw) });
      if (version === "1.1" && !("rawBody" in incoming) && request.method !== "GET") {
        let body: HttpRequest["body"] = null;
        Object.defineProperty(request, "body", { get: () => (body ??= bodyOf(incoming, outgoing)) });
      }
      return answerRequest(app, request, new SocketInfo(incoming.socket, incoming));
    },
    // The adapter would close the connection half a second after an early response, which a client that is still sending would lose.
    { hostname: "localhost", autoCleanupIncoming: version === "2.0", errorHandler },
  );
  return (incoming, outgoing) => {
    const { rawBody, headers, url = "/" } = incoming;
    incoming.target = url === "*" && incoming.method === "OPTIONS" ? "/" : escapeTarget(url);
    // The adapter rejects encoded dot segments, which are ordinary names to rqlite.
    incoming.url = incoming.target.replace(/%2e/gi, ".");
    // The adapter rejects a host that `URL` would normalize. The app still finds the original among the raw headers.
    if (version === "1.1") headers.host = "localhost";
    else {
      // HTTP/2 sends the host as `:authority`, and the adapter hides pseudo-headers.
      const authority = headers[":authority"];
      if (headers.host === undefined && typeof authority === "string") incoming.rawHeaders.push("host", authority);
      Object.defineProperty(incoming, "authority", { value: "localhost" });
    }
    if (rawBody !== undefined || !(Number(headers["content-length"]) <= collectedBytesMax)) {
      listen(incoming, outgoing);
      return;
    }
    const chunks: Uint8Array[] = [];
    incoming.on("data", (chunk: Uint8Array) => chunks.push(chunk));
    incoming.on("end", () => {
      const [first] = chunks;
      incoming.rawBody = first !== undefined && chunks.length === 1 ? first : Buffer.concat(chunks);
      listen(incoming, outgoing);
    });
  };
}

/** Shorter chunks that wait together are joined, because a read of the stream costs as much as copying many kilobytes. */
const joinedBytesMax = 1024;

/**
 * Returns a body whose chunks the app may free, whereas the adapter's stream would copy each chunk and leave the original as garbage.
 * The stream fails once the response has been sent.
 */
function bodyOf(incoming: Readable, outgoing: Writable): ReadableStream<Uint8Array> {
  let isOver = false;
  const waiting: Uint8Array[] = [];
  const start = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
    const end = (isWhole: boolean): void => {
      if (!isOver && isWhole) controller.close();
      else if (!isOver) controller.error(new Error("the client has disconnected"));
      isOver = true;
    };
    incoming.pause();
    incoming.on("data", ({ buffer, byteOffset, length }) => {
      if (isOver) return;
      const chunk = new Uint8Array(buffer, byteOffset, length);
      waiting.push(chunk);
      if (length < joinedBytesMax && incoming.readableLength > 0) return;
      incoming.pause();
      const joined = waiting.length === 1 ? chunk : joinBytes(waiting);
      waiting.length = 0;
      controller.enqueue(joined);
    });
    incoming.on("end", () => end(true));
    incoming.on("close", () => end(false));
    outgoing.on("close", () => end(false));
    if (incoming.destroyed) end(false);
  };
  const cancel = (): void => {
    isOver = true;
  };
  return new ReadableStream({ start, pull: async () => void incoming.resume(), cancel }, { highWaterMark: 0 });
}

const errorHandler = (error: unknown): Response =>
  isError(error) && error.name === "RequestError"
    ? new Response(`malformed HTTP request: ${error.message}\n`, { status: 400, headers: {} })
    : new Response(null, { status: 500, headers: {} });

const urlOf = (raw: string): string => (raw.startsWith("/") ? `http://localhost${raw}` : raw);

/** Returns a subclass of a response class that corrects how the adapter sends headers. */
export function plainResponse<Class extends typeof ServerResponse | typeof Http2ServerResponse>(Base: Class): Class {
  return class extends (Base as typeof ServerResponse) {
    /** Writes header names as `Content-Type`: `Headers` objects have them in lower case. */
    override writeHead(status: number, ...rest: readonly unknown[]): this {
      const named = rest.map((given) =>
        typeof given === "object" && given !== null && !Array.isArray(given)
          ? Object.fromEntries(Object.entries(given).map(([name, value]) => [capitalized(name), value]))
          : given,
      );
      return Reflect.apply(super.writeHead, this, [status, ...named]);
    }
  } as typeof ServerResponse as Class;
}

const capitalized = (name: string): string => name.replace(/^www|(?:^|-)[a-z]/g, (start) => start.toUpperCase());

/**
 * Keeps Hono's adapter from replacing the global `Request` and `Response`, because an application's own server on Bun or Deno accepts
 * only the runtime's classes.
 */
export const withNativeResponses =
  (adapter: Adapter): Adapter =>
  (handle, options) =>
    adapter(async (request, bindings) => withLength((await handle(request, bindings)) as Response, request.method), {
      ...options,
      overrideGlobalObjects: false,
    });

/** Sets `Content-Length` if the body is ready. The adapter only does that for its own `Response`, and would send chunks. */
async function withLength(response: Response, method: string): Promise<Response> {
  if (method === "HEAD" || response.status === 204 || response.status === 304) return response;
  const body = response.body === null ? null : await gather(response.body, timers);
  const measured = new Response(body, response);
  if (!(body instanceof ReadableStream)) measured.headers.set("Content-Length", String(body?.length ?? 0));
  return measured;
}
