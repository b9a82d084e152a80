import type { Socket } from "node:net";
import {
  type HttpApp,
  type HttpServer,
  type HttpServerOptions,
  type HttpsOptions,
  listenOn,
  type ServeHttp,
} from "../../core/ports/mod.ts";
import { excessMax, HeartbeatApp } from "../../core/server/guard/mod.ts";
import {
  createNetServer,
  createTcpServer,
  listen,
  lookupFirst,
  type TcpServer,
  type TcpSocket,
  TlsGate,
  tcpOptions,
  timers,
} from "../shared/mod.ts";
import { Http1Server } from "./http1-server.ts";
import { Http2Server } from "./http2-server.ts";
import type { HttpQuirks } from "./quirks.ts";
import { sliceClock, TimeSlices } from "./time-slices.ts";

/** How long a new HTTPS connection may stay silent. */
const silenceMsMax = 10_000;
/** The first byte of a TLS connection. */
const handshake = 0x16;
const wrongScheme = "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n";

/** Returns the port `ServeHttp`. A TCP server accepts the connections, and hands each to the server for its version of HTTP. */
export const createServeHttp =
  (quirks: HttpQuirks): ServeHttp =>
  (served, options) => {
    const app = new HeartbeatApp(served, timers);
    return options.https === null ? servePlain(quirks, app, options) : serveHttps(quirks, app, options, options.https);
  };

const listenForClients = (server: TcpServer, options: HttpServerOptions): Promise<number> =>
  listenOn(options, lookupFirst, (host) =>
    listen(server, { host, port: options.port, backlog: 4096, reusePort: options.sharing !== undefined }),
  );

async function servePlain(quirks: HttpQuirks, app: HttpApp, options: HttpServerOptions): Promise<HttpServer> {
  const slices = new TimeSlices(sliceClock, timers, options.unparsedBytesMax);
  let h2: Http2Server | undefined;
  const acceptHttp2 = (socket: TcpSocket): void => {
    h2 ??= new Http2Server(quirks, app, options, slices);
    h2.accept(socket);
  };
  const h1 = new Http1Server(quirks, app, options, slices, quirks.acceptsPlainHttp2 ? acceptHttp2 : null);
  const front = createTcpServer(quirks, { ...tcpOptions, allowHalfOpen: true }, (socket) => h1.accept(socket));
  return {
    port: await listenForClients(front, options),
    renewTls: () => undefined,
    close(times) {
      h2?.drain();
      return h1.close({ inFlight: () => h2?.inFlight ?? 0, stopListening: () => front.close() }, times);
    },
  };
}

async function serveHttps(
  quirks: HttpQuirks,
  app: HttpApp,
  options: HttpServerOptions,
  { tls, refused }: HttpsOptions,
): Promise<HttpServer> {
  const slices = new TimeSlices(sliceClock, timers, options.unparsedBytesMax);
  const h1 = new Http1Server(quirks, app, options, slices, null);
  const h2 = new Http2Server(quirks, app, options, slices);
  const gate = new TlsGate(quirks, tls, ["h2", "http/1.1"], {
    secured: (socket) => (socket.alpnProtocol === "h2" ? h2 : h1).accept(socket),
    refused,
  });
  const sockets = new Set<Socket>();
  const front = createNetServer(quirks, tcpOptions, (socket) => {
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket));
    awaitHandshake(socket, gate);
  });
  // The guard sees a connection only after its handshake.
  front.maxConnections = options.connectionsMax + excessMax;
  return {
    port: await listenForClients(front, options),
    renewTls: (renewed) => gate.renew(renewed),
    async close(times) {
      h2.drain();
      await h1.close({ inFlight: () => h2.inFlight, stopListening: () => front.close() }, times);
      for (const socket of sockets) socket.destroy();
    },
  };
}

/** Hands a TLS connection to the gate, and tells a client that speaks plain HTTP about its mistake. */
function awaitHandshake(socket: Socket, gate: TlsGate): void {
  const cancel = timers.after(silenceMsMax, () => socket.destroy());
  socket.on("error", () => undefined);
  socket.on("close", cancel);
  socket.once("data", (first: Uint8Array) => {
    cancel();
    socket.pause();
    if (first[0] !== handshake) {
      socket.end(wrongScheme);
      return;
    }
    socket.unshift(first);
    gate.server.emit("connection", socket);
  });
}
