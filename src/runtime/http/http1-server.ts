import type { ClosingTimes, HttpApp, HttpServerOptions } from "../../core/ports/mod.ts";
import type { ClientSocket } from "../shared/mod.ts";
import { ConnectionGuard } from "./connection-guard.ts";
import { fetchListener, plainResponse } from "./fetch-listener.ts";
import { Http1Connection, type Http1Parts } from "./http1-connection.ts";
import { type GuardedListener, type HttpCalls, httpOptions } from "./node-http.ts";
import { PartingApp, type PartingServer, untilParted } from "./parting.ts";
import { refuseUpgrade, WebSocketUpgrades } from "./web-socket-upgrades.ts";
import { WebSockets } from "./web-sockets.ts";

/** Statuses by the codes of parser errors. All others get a 400. */
const refusals: Readonly<Record<string, string>> = {
  HPE_HEADER_OVERFLOW: "431 Request Header Fields Too Large",
  HPE_CHUNK_EXTENSIONS_OVERFLOW: "413 Payload Too Large",
};

/** Serves HTTP/1.1 and WebSockets on the connections that it is given, with or without TLS. */
export class Http1Server {
  readonly #parts: Http1Parts & { readonly app: PartingApp };
  readonly #sharing: HttpServerOptions["sharing"];
  readonly #webSockets: WebSockets;

  constructor(http: HttpCalls, peers: Http1Parts["peers"], served: HttpApp, options: HttpServerOptions) {
    const { timers } = peers;
    const app = new PartingApp(served);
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
      if (guard.begins(socket, incoming, outgoing)) listen(incoming, outgoing);
    };
    const ServerResponse = plainResponse(http.http.ServerResponse);
    const library = http.http.createServer({ ...httpOptions(options), ServerResponse }, guarded);
    // Clients may close their sending side before they have the answer. The property is missing in the types.
    Object.assign(library, { httpAllowHalfOpen: true });
    this.#webSockets = new WebSockets(options.webSockets, timers);
    const upgrades = new WebSocketUpgrades(http.loadWebSockets, this.#webSockets, timers);
    library.on("upgrade", (incoming, stream, head) => {
      const connection = connectionOf(stream);
      connection.upgraded();
      if (guard.upgraded(connection.socket, incoming)) void upgrades.upgrade(incoming, stream, head);
      else refuseUpgrade(stream, "503 Service Unavailable");
    });
    library.on("clientError", (fault, stream) => {
      http.refused?.(fault);
      guard.broken(connectionOf(stream).socket, refusals[fault.code ?? ""] ?? "400 Bad Request");
    });
    this.#parts = { http, peers, app, guard, library, connections, headerBytesMax: options.headerBytesMax };
    this.#sharing = options.sharing;
  }

  accept(socket: ClientSocket): void {
    new Http1Connection(this.#parts, socket);
    this.#parts.guard.connected(socket);
  }

  /** Lets clients leave, and then closes all connections. `front` is the owner of the port, with its own requests. */
  async close(front: Pick<PartingServer, "underWay" | "stopListening">, times: ClosingTimes): Promise<void> {
    const { app, guard, peers } = this.#parts;
    this.#webSockets.leave();
    const parting = {
      app,
      sharing: this.#sharing,
      underWay: () => front.underWay() + guard.underWay() + this.#webSockets.underWay(),
      stopListening: front.stopListening,
      closeIdle: () => guard.closeIdle(),
    };
    await untilParted(parting, peers.timers, times);
    this.#webSockets.end();
    guard.closeAll();
  }
}
