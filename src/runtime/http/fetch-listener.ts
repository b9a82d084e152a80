import { answerRequest, type HttpApp, type HttpRequest } from "../../core/ports/mod.ts";
import { collectedBytesMax } from "./connection-guard.ts";
import { escapeTarget } from "./head-repair.ts";
import type { HttpCalls, HttpListener, IncomingRequest, OutgoingResponse, ResponseClass } from "./node-http.ts";
import { SocketInfo } from "./socket-info.ts";

/** Returns a listener for `node:http` or `node:http2` that passes requests to the app. */
export function fetchListener(calls: HttpCalls, app: HttpApp, version: "1.1" | "2.0"): HttpListener {
  const listen = calls.requestListener(
    // Always a promise. Otherwise a header that can't be sent would end the process, since the adapter does not catch
    // it.
    async (request, { incoming, outgoing }) => {
      const raw = incoming.url ?? "/";
      // The adapter has resolved `..`, but rqlite's routes match the path as sent.
      if (!request.url.endsWith(raw)) Object.defineProperty(request, "url", { value: urlOf(raw) });
      if (version === "1.1" && incoming.rawBody === undefined && request.method !== "GET") {
        let body: HttpRequest["body"] = null;
        Object.defineProperty(request, "body", { get: () => (body ??= bodyOf(incoming, outgoing)) });
      }
      return answerRequest(app, request, new SocketInfo(incoming.socket));
    },
    // The adapter would close a connection half a second after an early answer. Clients that are still sending would lose it.
    { hostname: "localhost", autoCleanupIncoming: version === "2.0", errorHandler },
  );
  return (incoming, outgoing) => {
    const { rawBody, headers, url = "/" } = incoming;
    incoming.url = url === "*" && incoming.method === "OPTIONS" ? "/" : escapeTarget(url);
    // The adapter refuses a host that `URL` would write differently. The app still finds the original among the raw headers.
    if (version === "1.1") headers.host = "localhost";
    else Object.defineProperty(incoming, "authority", { value: "localhost" });
    if (rawBody !== undefined || !(Number(headers["content-length"]) <= collectedBytesMax)) {
      listen(incoming, outgoing);
      return;
    }
    const chunks: Uint8Array[] = [];
    incoming.on("data", (chunk) => chunks.push(chunk));
    incoming.on("end", () => {
      const [first] = chunks;
      incoming.rawBody = first !== undefined && chunks.length === 1 ? first : calls.Buffer.concat(chunks);
      listen(incoming, outgoing);
    });
  };
}

/**
 * Returns a body whose chunks the app may free. The adapter's stream would copy each one, and leave the first as garbage. The body
 * fails once the answer is sent.
 */
function bodyOf(incoming: IncomingRequest, outgoing: OutgoingResponse): ReadableStream<Uint8Array> {
  let isOver = false;
  const start = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
    const end = (isWhole: boolean): void => {
      if (!isOver && isWhole) controller.close();
      else if (!isOver) controller.error(new Error("the client has left"));
      isOver = true;
    };
    incoming.pause();
    incoming.on("data", ({ buffer, byteOffset, length }) => {
      if (isOver) return;
      incoming.pause();
      controller.enqueue(new Uint8Array(buffer, byteOffset, length));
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
  error instanceof Error && error.name === "RequestError"
    ? new Response(`malformed HTTP request: ${error.message}\n`, { status: 400, headers: {} })
    : new Response(null, { status: 500, headers: {} });

const urlOf = (raw: string): string => (raw.startsWith("/") ? `http://localhost${raw}` : raw);

/** Returns a subclass of a module's response class that corrects how the adapter sends heads and bodies. */
export function plainResponse(Response: ResponseClass): ResponseClass {
  return class extends Response {
    #isStream = false;

    /** Writes header names as `Content-Type`: `Headers` objects have them in lower case. */
    override writeHead(status: number, ...rest: readonly unknown[]): this {
      const named = rest.map((given) =>
        typeof given === "object" && given !== null && !Array.isArray(given)
          ? Object.fromEntries(Object.entries(given).map(([name, value]) => [capitalized(name), value]))
          : given,
      );
      return Reflect.apply(super.writeHead, this, [status, ...named]);
    }

    /** Called by the adapter before the first chunk of a stream. */
    override flushHeaders(): void {
      this.#isStream = true;
      super.flushHeaders?.();
    }

    override end(...rest: unknown[]): this {
      const [body] = rest;
      // If a stream fails, the adapter would append the error's text and end the response normally. Close the
      // connection instead.
      if (this.#isStream && body !== undefined) {
        this.destroy(new Error("the response has broken off"));
        return this;
      }
      return Reflect.apply(super.end, this, rest);
    }
  };
}

const capitalized = (name: string): string => name.replace(/^www|(?:^|-)[a-z]/g, (start) => start.toUpperCase());
