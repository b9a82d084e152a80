import { type HttpApp, type HttpServer, type HttpServerOptions, listenOn } from "../../core/ports/mod.ts";
import type { ClientSocket } from "../shared/mod.ts";
import { type NetServer, opened, type PeerCalls, type TcpOptions, tcpOptions } from "../shared/mod.ts";
import { Http1Server } from "./http1-server.ts";
import { Http2Server } from "./http2-server.ts";
import type { HttpCalls } from "./node-http.ts";

/** The calls of a runtime that accept the connections of clients. */
export interface PlainHttpCalls extends Pick<PeerCalls, "timers" | "lookup" | "pause"> {
  readonly net: {
    createServer(options: TcpOptions & { allowHalfOpen: true }, accept: (socket: ClientSocket) => void): NetServer;
  };
}

/** Serves HTTP without TLS. Rejects with a `listen …` error. */
export async function servePlainHttp(
  peers: PlainHttpCalls,
  http: HttpCalls,
  app: HttpApp,
  options: HttpServerOptions,
): Promise<HttpServer> {
  let h2: Http2Server | undefined;
  const acceptHttp2 = (socket: ClientSocket): void => {
    h2 ??= new Http2Server(http, peers.timers, app, options);
    h2.accept(socket);
  };
  const server = new Http1Server(http, peers, app, options, http.rewind === undefined ? null : acceptHttp2);
  const front = peers.net.createServer({ ...tcpOptions, allowHalfOpen: true }, (socket) => server.accept(socket));
  const isShared = options.sharing !== undefined;
  const port = await listenOn(
    options,
    async (name) => (await peers.lookup(name))[0] ?? name,
    // The guard limits connections.
    (host) => opened(front, host, options.port, { backlog: 4096, connectionsMax: Number.POSITIVE_INFINITY, isShared }),
  );
  return {
    port,
    renewTls: () => undefined,
    close(times) {
      h2?.drain();
      return server.close({ inFlight: () => h2?.inFlight ?? 0, stopListening: () => front.close() }, times);
    },
  };
}
