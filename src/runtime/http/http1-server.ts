import type { ClosingTimes, HttpApp, HttpServerOptions } from "../../core/ports/mod.ts";
import type { ClientSocket } from "../shared/mod.ts";
import { ConnectionGuard, type GuardedRequest, refusalText, say } from "./connection-guard.ts";
import { DrainingApp, type DrainingServer, untilParted } from "./draining.ts";
import { fetchListener, plainResponse } from "./fetch-listener.ts";
import { Http1Connection, type Http1Parts } from "./http1-connection.ts";
import { type GuardedListener, type HttpCalls, type HttpFault, httpOptions } from "./node-http.ts";
import { WebSocketUpgrades } from "./web-socket-upgrades.ts";
import { WebSockets } from "./web-sockets.ts";

/** Returns the status and the message for an error of the parser. */
function refusalOf({ code, reason, message }: HttpFault, headerBytesMax: number): [status: string, cause: string] {
  if (code === "HPE_HEADER_OVERFLOW")
    return [
      "431 Request Header Fields Too Large",
      `the URL and the headers exceed ${headerBytesMax} bytes: see -http-header-max`,
    ];
  const status = code === "HPE_CHUNK_EXTENSIONS_OVERFLOW" ? "413 Payload Too Large" : "400 Bad Request";
  const hint = code === "HPE_INVALID_CONSTANT" ? " (write a space in a URL as %20)" : "";
  return [status, `malformed HTTP request: ${reason ?? message}${hint}`];
}

/** Returns the status and the message if the headers rule a request out. */
function headerRefusalOf({ httpVersion, headers }: GuardedRequest): [status: 400 | 417, cause: string] | null {
  if (httpVersion === "1.1" && headers.host === undefined)
    return [400, "malformed HTTP request: HTTP/1.1 requires a Host header"];
  const isMet = httpVersion !== "1.1" || !headers.expect || /\b100-continue\b/i.test(headers.expect);
  return isMet ? null : [417, "the header Expect must be empty or 100-continue"];
}

/** Serves HTTP/1.1 and WebSockets on the connections that it is given, with or without TLS. */
export class Http1Server {
  readonly #parts: Http1Parts & { readonly app: DrainingApp };
  readonly #sharing: HttpServerOptions["sharing"];
  readonly #webSockets: WebSockets;

  constructor(
    http: HttpCalls,
    peers: Http1Parts["peers"],
    served: HttpApp,
    options: HttpServerOptions,
    acceptHttp2: Http1Parts["acceptHttp2"] = null,
  ) {
    const { timers } = peers;
    const app = new DrainingApp(served);
    const guard = new ConnectionGuard(options, timers);
    const connections: Http1Parts["connections"] = new WeakMap();
    const connectionOf = (stream: object): Http1Connection => connections.get(stream) as Http1Connection;
    const listen = fetchListener(http, app, "1.1");
    const guarded: GuardedListener = (incoming, outgoing) => {
      const connection = connectionOf(incoming.socket);
      const { socket } = connection;
      outgoing.on("close", () => {
        // Drops the rest of the body.
        incoming.resume();
        guard.ended(socket);
        connection.answered();
      });
      connection.began(incoming);
      if (!guard.begins(socket, incoming, outgoing)) return;
      const refusal = headerRefusalOf(incoming);
      if (refusal === null) listen(incoming, outgoing);
      else say(outgoing, ...refusal);
    };
    const ServerResponse = plainResponse(http.http.ServerResponse);
    const library = http.http.createServer({ ...httpOptions(options), ServerResponse }, guarded);
    // Clients may close their sending side before they have the answer. The property is missing in the types.
    Object.assign(library, { httpAllowHalfOpen: true });
    library.on("checkExpectation", guarded);
    library.on("connect", (_, stream) =>
      guard.broken(connectionOf(stream).socket, "405 Method Not Allowed", "this is a database, not a proxy"),
    );
    this.#webSockets = new WebSockets(options.webSockets, timers);
    const upgrades = new WebSocketUpgrades(http.loadWebSockets, this.#webSockets, timers);
    library.on("upgrade", (incoming, stream, head) => {
      const connection = connectionOf(stream);
      connection.upgraded();
      if (guard.upgraded(connection.socket, incoming)) void upgrades.upgrade(incoming, stream, head);
      else stream.end(refusalText("503 Service Unavailable", "too many connections"));
    });
    library.on("clientError", (fault, stream) => {
      http.refused?.(fault);
      guard.broken(connectionOf(stream).socket, ...refusalOf(fault, options.headerBytesMax));
    });
    this.#parts = {
      http,
      peers,
      app,
      guard,
      library,
      connections,
      acceptHttp2,
      collecting: new Set(),
      headerBytesMax: options.headerBytesMax,
    };
    this.#sharing = options.sharing;
  }

  accept(socket: ClientSocket): void {
    new Http1Connection(this.#parts, socket);
    this.#parts.guard.connected(socket);
  }

  /** Lets clients leave, and then closes all connections. `front` is the owner of the port, with its own requests. */
  async close(front: Pick<DrainingServer, "inFlight" | "stopListening">, times: ClosingTimes): Promise<void> {
    const { app, guard, peers } = this.#parts;
    this.#webSockets.leave();
    const draining = {
      app,
      sharing: this.#sharing,
      inFlight: () => front.inFlight() + guard.inFlight() + this.#webSockets.inFlight(),
      stopListening: front.stopListening,
      closeIdle: () => guard.closeIdle(),
    };
    await untilParted(draining, peers.timers, times);
    this.#webSockets.end();
    guard.closeAll();
  }
}
