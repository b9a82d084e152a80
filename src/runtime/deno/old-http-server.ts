import { lookup } from "node:dns/promises";
import {
  answerRequest,
  asksForWebSocket,
  type ClosingTimes,
  type ConnectionInfo,
  listenOn,
  type ServeHttp,
} from "../../core/ports/mod.ts";
import { DrainingApp, untilParted, WebSockets } from "../http/mod.ts";
import { timers } from "./clock.ts";
import { ListeningSocket } from "./listening-socket.ts";
import { tooOld } from "./old-deno.ts";
import { peerCalls } from "./peers.ts";
import { openSocketCalls } from "./system-calls.ts";
import { upgrade } from "./web-sockets.ts";

type Server = Deno.HttpServer<Deno.NetAddr>;
type Info = Deno.ServeHandlerInfo<Deno.NetAddr>;

/** Pause before connections are accepted again after the system's limit was reached. */
const restMs = 1_000;
const shutdownMsMax = 1_000;

/**
 * Serves HTTP on Deno before 2.8, whose `node:http` is only a wrapper of `Deno.serve`. That server limits a request's head to 64 KiB and
 * 100 headers, but not the number and the age of connections. At the system's limit it ends, and another server takes
 * its place. URLs arrive as sent. The program needs `no-legacy-abort` (deno.json). Without it, Deno marks answered
 * requests as aborted.
 */
export const serveHttp: ServeHttp = async (app, options) => {
  const { https } = options;
  // `Deno.serve` shares a port only with `--unstable-net`.
  if (options.sharing !== undefined) throw tooOld("-http-threads");
  if (https?.tls.verifiesClients === true) throw tooOld("-http-verify-client");
  const keyFault = https === null ? null : peerCalls.pairFault(https.tls.cert, https.tls.key);
  if (keyFault !== null) throw new Error(keyFault);
  const socketCalls = openSocketCalls();
  return listenOn(
    options,
    async (name) => (await lookup(name, { order: "ipv4first" })).address,
    (hostname) => {
      const force = new AbortController();
      const draining = new DrainingApp(app);
      const webSockets = new WebSockets(options.webSockets, timers);
      let inFlight = 0;
      let closing = false;
      /** The server's. Null: it could not be found. */
      let socket: ListeningSocket | null = null;
      const ended = (): void => {
        inFlight--;
      };
      const handle = (request: Request, info: Info): Response | Promise<Response> => {
        if (closing && socket === null) return refused();
        mergeLengths(request);
        if (asksForWebSocket(request)) return upgrade(request, info.remoteAddr.hostname, webSockets);
        inFlight++;
        info.completed.then(ended, ended);
        const connection = new Connection(request, info);
        const response = answerRequest(draining, request, connection);
        // Deno never reports a disconnection from before the first check, and the client's statement would keep running.
        if (response instanceof Promise) connection.isClosed();
        return response;
      };
      const serve = (port: number): Server => {
        const server = Deno.serve(
          {
            hostname,
            port,
            ...(https !== null && { cert: https.tls.cert, key: https.tls.key }),
            tcpBacklog: 4096,
            signal: force.signal,
            onListen: () => undefined,
            onError: () => new Response(null, { status: 500 }),
          },
          handle,
        );
        socket = ListeningSocket.probing(socketCalls, Deno.build.os, server.addr.port);
        return server;
      };
      let server = serve(options.port);
      const { port } = server.addr;
      /** Starts another server. Open connections do not need the old one. */
      const replace = (): void => {
        if (closing) return;
        try {
          server = serve(port);
          server.finished.catch(rest);
        } catch {
          rest();
        }
      };
      const rest = (): void => void setTimeout(replace, restMs);
      server.finished.catch(rest);
      const close = async (times: ClosingTimes): Promise<void> => {
        const stopListening = (): void => {
          closing = true;
          // `shutdown` also closes the connections of clients that are about to send a request.
          if (socket?.close() !== true) socket = null;
        };
        webSockets.leave();
        // `shutdown` cuts off the bodies of requests in progress, so it has to wait for them.
        const parted = {
          app: draining,
          inFlight: () => inFlight + webSockets.inFlight(),
          hasArrivals: () => socket?.hasArrivals === true,
          stopListening,
          closeIdle: () => undefined,
        };
        await untilParted(parted, timers, times);
        webSockets.end();
        if (inFlight === 0) return shutDown(server);
        force.abort();
        return server.finished;
      };
      const renewTls = (): void => {
        throw tooOld("a new certificate without a restart");
      };
      return { port, renewTls, close };
    },
  );
};

/** Closes an idle server. Deno 2.5 would wait for ever for a client that has connected and sends nothing. */
async function shutDown(server: Server): Promise<void> {
  const late = Promise.withResolvers<void>();
  const cancel = timers.after(shutdownMsMax, late.resolve);
  await Promise.race([server.shutdown(), late.promise]).finally(cancel);
}

/** Deno accepts a repeated `Content-Length` if the values are equal, but reports them as a list. */
function mergeLengths(request: Request): void {
  const length = request.headers.get("content-length");
  if (length === null || !length.includes(",")) return;
  const headers = new Headers(request.headers);
  headers.set("content-length", length.slice(0, length.indexOf(",")));
  Object.defineProperty(request, "headers", { value: headers });
}

/** Returns the answer of a closing server that can't stop listening. */
const refused = (): Response => new Response(null, { status: 503, headers: { connection: "close" } });

class Connection implements ConnectionInfo {
  readonly #request: Request;
  readonly #info: Info;

  constructor(request: Request, info: Info) {
    this.#request = request;
    this.#info = info;
  }

  /** The first call only starts to watch the connection. That costs as much as a whole request. */
  isClosed(): boolean {
    return this.#request.signal.aborted;
  }

  get remoteAddress(): string {
    return this.#info.remoteAddr.hostname;
  }
}
