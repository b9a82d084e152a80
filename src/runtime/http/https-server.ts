import {
  type ClosingTimes,
  type HttpApp,
  type HttpServer,
  type HttpServerOptions,
  type HttpsOptions,
  listenOn,
  type ServerTls,
} from "../../core/ports/mod.ts";
import { type NetCalls, type NetSocket, opened, type PeerCalls, TlsGate, tcpOptions } from "../shared/mod.ts";
import { Http1Server } from "./http1-server.ts";
import { Http2Server } from "./http2-server.ts";
import type { HttpCalls } from "./node-http.ts";

/** Time after which a new connection without data is closed. */
const silenceMs = 10_000;
const backlog = 4096;
/** Number of connections above the limit that are accepted, since only the guard knows which ones are idle. */
const excessMax = 256;

/** First byte of a TLS connection. */
const handshake = 0x16;
const wrongScheme = "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n";

/**
 * Serves HTTPS over HTTP/2 and HTTP/1.1. `node:tls` accepts connections and passes them to a server for each version.
 */
export class HttpsServer implements HttpServer {
  readonly #peers: PeerCalls<NetCalls>;
  readonly #gate: TlsGate;
  readonly #sockets = new Set<NetSocket>();
  readonly #h2: Http2Server;
  readonly #h1: Http1Server;
  #closeFront: () => void = () => {};
  #port = 0;

  private constructor(
    peers: PeerCalls<NetCalls>,
    http: HttpCalls,
    app: HttpApp,
    options: HttpServerOptions,
    { tls, refused }: HttpsOptions,
  ) {
    this.#peers = peers;
    this.#h1 = new Http1Server(http, peers, app, options);
    this.#h2 = new Http2Server(http, peers.timers, app, options);
    this.#gate = new TlsGate(peers, tls, ["h2", "http/1.1"], {
      secured: (socket) => (socket.alpnProtocol === "h2" ? this.#h2 : this.#h1).accept(socket),
      refused,
    });
  }

  /** Rejects with a `listen …` error. */
  static async open(
    peers: PeerCalls<NetCalls>,
    http: HttpCalls,
    app: HttpApp,
    options: HttpServerOptions,
    https: HttpsOptions,
  ): Promise<HttpsServer> {
    const server = new HttpsServer(peers, http, app, options, https);
    await listenOn(
      options,
      async (name) => (await peers.lookup(name))[0] ?? name,
      (host) => server.#listen(host, options),
    );
    return server;
  }

  get port(): number {
    return this.#port;
  }

  renewTls(tls: ServerTls): void {
    this.#gate.secure(tls);
  }

  async close(times: ClosingTimes): Promise<void> {
    this.#h2.drain();
    await this.#h1.close({ inFlight: () => this.#h2.inFlight, stopListening: () => this.#closeFront() }, times);
    for (const socket of this.#sockets) socket.destroy();
  }

  async #listen(host: string, { port, ...limits }: HttpServerOptions): Promise<void> {
    const front = this.#peers.net.createServer(tcpOptions, (socket) => this.#accept(socket));
    const connectionsMax = limits.connectionsMax + excessMax;
    this.#port = await opened(front, host, port, { backlog, connectionsMax, isShared: limits.sharing !== undefined });
    this.#closeFront = () => void front.close();
  }

  /** Answers plain HTTP with an error, and passes TLS connections on. */
  #accept(socket: NetSocket): void {
    this.#sockets.add(socket);
    socket.on("error", () => undefined);
    const cancel = this.#peers.timers.after(silenceMs, () => socket.destroy());
    socket.on("close", () => {
      cancel();
      this.#sockets.delete(socket);
    });
    socket.once("data", (first) => {
      cancel();
      socket.pause();
      if (first[0] !== handshake) {
        socket.end(wrongScheme);
        return;
      }
      socket.unshift(first);
      this.#gate.server.emit("connection", socket);
    });
  }
}
