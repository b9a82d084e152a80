import { lookup } from "node:dns/promises";
import http from "node:http";
import {
  answerRequest,
  asksForWebSocket,
  type ConnectionInfo,
  type HttpAnswer,
  type HttpApp,
  type HttpServerOptions,
  listenOn,
  type ServeHttp,
} from "../../core/ports/mod.ts";
import { PartingApp, WebSockets } from "../shared/mod.ts";
import { timers } from "./clock.ts";
import { Listeners, type Server } from "./listeners.ts";
import { socketHandler, upgrade } from "./web-sockets.ts";

/** Longest timeout that Bun accepts. */
const idleSecondsMax = 255;

const toSeconds = (delayMs: number): number => Math.min(Math.ceil(delayMs / 1000), idleSecondsMax);

/**
 * Serves HTTP. Bun resolves `..` segments, replaces `\` by `/` and non-ASCII bytes by `%EF%BF%BD`, and does not expose
 * the raw target. So `/db/execute/../query` is `/db/query` here. Bun closes connections that use pipelining.
 */
export const serveHttp: ServeHttp = async (app, options) => {
  if (options.https !== null) return (await import("./https-server.ts")).serveHttps(app, options, options.https);
  // Bun's server reads its limit from this property.
  Object.assign(http, { maxHeaderSize: options.headerBytesMax });
  return listenOn(
    options,
    async (name) => (await lookup(name, { order: "ipv4first" })).address,
    (hostname) => {
      const parting = new PartingApp(app);
      const webSockets = new WebSockets(options.webSockets, timers);
      const open = (port: number): Server => listen(parting, webSockets, options, hostname, port);
      const listeners = new Listeners(parting, webSockets, open, options);
      return { port: listeners.port, renewTls: () => undefined, close: (times) => listeners.close(times) };
    },
  );
};

function listen(
  app: HttpApp,
  webSockets: WebSockets,
  { headMsMax, idleMsMax, port, sharing }: HttpServerOptions,
  hostname: string,
  knownPort: number,
): Server {
  const idleSeconds = toSeconds(idleMsMax);
  const server: Server = Bun.serve({
    hostname,
    port: knownPort || port,
    reusePort: sharing !== undefined,
    idleTimeout: toSeconds(headMsMax),
    maxRequestBodySize: Number.MAX_SAFE_INTEGER,
    websocket: socketHandler(webSockets),
    fetch(request) {
      if (asksForWebSocket(request)) return upgrade(request, server, webSockets);
      const answer = answerRequest(app, absolute(request), new Connection(request, server), responseOf);
      const isLate = answer instanceof Promise;
      // The app itself limits the time for an answer.
      server.timeout(request, isLate ? 0 : idleSeconds);
      if (isLate && idleSeconds > 0) {
        const limitIdle = (): void => server.timeout(request, idleSeconds);
        answer.then(limitIdle, limitIdle);
      }
      return answer;
    },
    error: () => new Response(null, { status: 500 }),
  });
  return server;
}

/** `Headers` by the object that answers share. Bun copies them in a third of the time. */
const headersKnown = new WeakMap<HttpAnswer["headers"], Headers>();

function responseOf({ status, headers, body }: HttpAnswer): Response {
  let known = headersKnown.get(headers);
  if (known === undefined) {
    known = new Headers(headers);
    headersKnown.set(headers, known);
  }
  return new Response(body, { status, headers: known });
}

/** Makes the URL absolute. Without a valid `Host`, Bun's URL is only the target. */
function absolute(request: Request): Request {
  if (request.url.charCodeAt(0) === 47)
    Object.defineProperty(request, "url", { value: `http://localhost${request.url}` });
  return request;
}

class Connection implements ConnectionInfo {
  readonly #request: Request;
  readonly #server: Server;

  constructor(request: Request, server: Server) {
    this.#request = request;
    this.#server = server;
  }

  isClosed(): boolean {
    return this.#request.signal.aborted;
  }

  get remoteAddress(): string {
    return this.#server.requestIP(this.#request)?.address ?? "";
  }
}
