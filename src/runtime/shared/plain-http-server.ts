import { type HttpApp, type HttpServer, type HttpServerOptions, listenOn } from "../../core/ports/mod.ts";
import { ConnectionGuard } from "./connection-guard.ts";
import { fetchListener, plainResponse } from "./fetch-listener.ts";
import { opened } from "./net-listening.ts";
import { type HttpCalls, type HttpFault, httpLimits, type OpenServer } from "./node-http.ts";
import { type PeerCalls, tcpOptions } from "./node-net.ts";
import { PartingApp, untilParted } from "./parting.ts";
import { refuseUpgrade, WebSocketUpgrades } from "./web-socket-upgrades.ts";
import { WebSockets } from "./web-sockets.ts";

/** The calls of a runtime for a server of `node:http` that accepts connections itself. */
export interface PlainHttpCalls {
  readonly http: HttpCalls;
  readonly peers: Pick<PeerCalls, "timers" | "lookup">;
  /** Accepts no more connections, but leaves open ones alone. The server's own method would also close idle ones. */
  stopListening(server: OpenServer): void;
  /** Called with the error of each request that is not valid. */
  refused?(fault: HttpFault): void;
}

/** Statuses by the codes of parser errors. All others get a 400. */
const refusals: Readonly<Record<string, string>> = {
  HPE_HEADER_OVERFLOW: "431 Request Header Fields Too Large",
  HPE_CHUNK_EXTENSIONS_OVERFLOW: "413 Payload Too Large",
  ERR_HTTP_REQUEST_TIMEOUT: "408 Request Timeout",
};

/** Serves HTTP without TLS over `node:http`. Rejects with a `listen …` error. */
export async function servePlainHttp(
  calls: PlainHttpCalls,
  app: HttpApp,
  options: HttpServerOptions,
): Promise<HttpServer> {
  const { http, peers } = calls;
  const { timers } = peers;
  let underWay = 0;
  const guard = new ConnectionGuard(options, timers);
  const parting = new PartingApp(app);
  const listen = fetchListener(http, parting);
  const limits = { ...httpLimits(options), ...tcpOptions };
  const ServerResponse = plainResponse(http, http.http.ServerResponse);
  const server = http.http.createServer({ ...limits, ServerResponse }, (incoming, outgoing) => {
    const { socket } = incoming;
    underWay++;
    outgoing.on("close", () => {
      underWay--;
      guard.ended(socket);
    });
    if (guard.begins(socket, incoming, outgoing)) listen(incoming, outgoing);
  });
  const webSockets = new WebSockets(options.webSockets, timers);
  const upgrades = new WebSocketUpgrades(http.loadWebSockets, webSockets, timers);
  server.on("upgrade", (incoming, socket, head) => {
    if (guard.upgraded(incoming.socket, incoming)) void upgrades.upgrade(incoming, socket, head);
    else refuseUpgrade(socket, "503 Service Unavailable");
  });
  // Clients may close their sending side before they have the answer. The property is missing in the types.
  Object.assign(server, { httpAllowHalfOpen: true });
  server.on("connection", (socket) => guard.connected(socket));
  server.on("clientError", (fault, socket) => {
    calls.refused?.(fault);
    guard.broken(socket, refusals[fault.code ?? ""] ?? "400 Bad Request");
  });
  const isShared = options.sharing !== undefined;
  const port = await listenOn(
    options,
    async (name) => (await peers.lookup(name))[0] ?? name,
    // The guard limits connections.
    (host) => opened(server, host, options.port, { backlog: 4096, connectionsMax: Number.POSITIVE_INFINITY, isShared }),
  );
  return {
    port,
    renewTls: () => undefined,
    async close(times) {
      const closed = new Promise<void>((resolve) => server.on("close", resolve));
      webSockets.leave();
      const leaving = {
        app: parting,
        sharing: options.sharing,
        underWay: () => underWay + webSockets.underWay(),
        stopListening: () => calls.stopListening(server),
        closeIdle: () => server.closeIdleConnections(),
      };
      await untilParted(leaving, timers, times);
      server.close();
      server.closeAllConnections();
      webSockets.end();
      await closed;
    },
  };
}
