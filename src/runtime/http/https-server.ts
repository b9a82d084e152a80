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
import { refuseSlow } from "./connection-guard.ts";
import { fetchListener, plainResponse } from "./fetch-listener.ts";
import { Http1Server } from "./http1-server.ts";
import type { GuardedListener, HttpCalls, HttpListener, HttpSession } from "./node-http.ts";

/** Time after which a new connection without data is closed. */
const silenceMs = 10_000;
/** Time for a client to read why its request was refused. */
const refusalMs = 1_000;
const backlog = 4096;
/** Number of connections above the limit that are accepted, since only the guard knows which ones are idle. */
const excessMax = 256;
/** Most requests in progress on one HTTP/2 connection. */
const streamsMax = 256;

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
  /** Connections over HTTP/2. */
  readonly #sessions = new Set<HttpSession>();
  readonly #h1: Http1Server;
  #closeFront: () => void = () => {};
  #port = 0;
  /** Requests over HTTP/2. */
  #underWay = 0;

  private constructor(
    peers: PeerCalls<NetCalls>,
    http: HttpCalls,
    app: HttpApp,
    options: HttpServerOptions,
    { tls, refused }: HttpsOptions,
  ) {
    const { headerBytesMax, headMsMax, idleMsMax } = options;
    this.#peers = peers;
    this.#h1 = new Http1Server(http, peers, app, options);
    this.#gate = new TlsGate(peers, tls, ["h2", "http/1.1"], {
      secured: (socket) =>
        void (socket.alpnProtocol === "h2" ? h2.emit("connection", socket) : this.#h1.accept(socket)),
      refused,
    });
    const settings = { maxConcurrentStreams: streamsMax, maxHeaderListSize: headerBytesMax };
    const Http2ServerResponse = plainResponse(http.http2.Http2ServerResponse);
    const listener = this.#timed(this.#counted(fetchListener(http, app, "2.0")), headMsMax);
    const h2 = http.http2.createServer({ Http2ServerResponse, settings }, listener);
    h2.on("sessionError", () => undefined);
    h2.on("session", (session) => {
      this.#sessions.add(session);
      session.on("close", () => this.#sessions.delete(session));
      http.closeWhenStill(session, idleMsMax);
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
    for (const session of this.#sessions) session.close();
    await this.#h1.close({ underWay: () => this.#underWay, stopListening: () => this.#closeFront() }, times);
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

  /** Limits the time for a request on HTTP/2. The guard cannot do that, since the requests share a connection. */
  #timed(listener: HttpListener, limitMs: number): GuardedListener {
    return (incoming, outgoing) => {
      if (limitMs > 0 && !incoming.complete) {
        const { timers } = this.#peers;
        let cancel = timers.after(limitMs, () => {
          if (!refuseSlow(incoming, outgoing)) return;
          // Otherwise the client could keep the stream half open for ever.
          cancel = timers.after(refusalMs, () => void outgoing.destroy(new Error("request timeout")));
        });
        outgoing.on("close", () => cancel());
      }
      listener(incoming, outgoing);
    };
  }

  #counted(listener: HttpListener): HttpListener {
    const ended = (): void => {
      this.#underWay--;
    };
    return (incoming, outgoing) => {
      this.#underWay++;
      outgoing.on("close", ended);
      listener(incoming, outgoing);
    };
  }
}
