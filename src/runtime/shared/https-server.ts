import {
  type ClosingTimes,
  type HttpApp,
  type HttpServer,
  type HttpServerOptions,
  type HttpsOptions,
  listenOn,
  type ServerTls,
} from "../../core/ports/mod.ts";
import { ConnectionGuard, refuseSlow } from "./connection-guard.ts";
import { fetchListener, plainResponse } from "./fetch-listener.ts";
import { opened } from "./net-listening.ts";
import {
  type GuardedListener,
  type HandedServer,
  type HttpCalls,
  type HttpListener,
  type HttpSession,
  httpLimits,
} from "./node-http.ts";
import { type NetCalls, type NetSocket, type PeerCalls, tcpOptions } from "./node-net.ts";
import { PartingApp, untilParted } from "./parting.ts";
import { TlsGate } from "./tls-gate.ts";
import { refuseUpgrade, WebSocketUpgrades } from "./web-socket-upgrades.ts";
import { WebSockets } from "./web-sockets.ts";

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
 * Serves HTTPS over HTTP/2 and HTTP/1.1. `node:tls` accepts connections and passes them to servers of `node:http2` and
 * `node:http`, which do not listen themselves.
 */
export class HttpsServer implements HttpServer {
  readonly #peers: PeerCalls<NetCalls>;
  readonly #gate: TlsGate;
  readonly #guard: ConnectionGuard;
  readonly #sockets = new Set<NetSocket>();
  /** Connections over HTTP/2. */
  readonly #sessions = new Set<HttpSession>();
  readonly #sharing: HttpServerOptions["sharing"];
  readonly #h1App: PartingApp;
  readonly #webSockets: WebSockets;
  readonly #servers: { readonly h1: HandedServer; readonly h2: HandedServer };
  #closeFront: () => void = () => {};
  #port = 0;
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
    this.#sharing = options.sharing;
    this.#h1App = new PartingApp(app);
    this.#guard = new ConnectionGuard(options, peers.timers);
    this.#webSockets = new WebSockets(options.webSockets, peers.timers);
    this.#gate = new TlsGate(peers, tls, ["h2", "http/1.1"], {
      secured: (socket) => {
        const { h1, h2 } = this.#servers;
        const isH1 = socket.alpnProtocol !== "h2";
        if (isH1) this.#guard.connected(socket);
        (isH1 ? h1 : h2).emit("connection", socket);
      },
      refused,
    });
    const settings = { maxConcurrentStreams: streamsMax, maxHeaderListSize: headerBytesMax };
    const h1Listener = this.#guarded(this.#counted(fetchListener(http, this.#h1App)));
    const h2Listener = this.#timed(this.#counted(fetchListener(http, app)), headMsMax);
    const ServerResponse = plainResponse(http, http.http.ServerResponse);
    const Http2ServerResponse = plainResponse(http, http.http2.Http2ServerResponse);
    const h1 = http.http.createServer({ ...httpLimits(options), ServerResponse }, h1Listener);
    const h2 = http.http2.createServer({ Http2ServerResponse, settings }, h2Listener);
    this.#servers = { h1, h2 };
    h1.emit("listening");
    const upgrades = new WebSocketUpgrades(http.loadWebSockets, this.#webSockets, peers.timers);
    h1.on("upgrade", (request, socket, head) => {
      if (this.#guard.upgraded(request.socket, request)) void upgrades.upgrade(request, socket, head);
      else refuseUpgrade(socket, "503 Service Unavailable");
    });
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
    this.#webSockets.leave();
    const parting = {
      app: this.#h1App,
      sharing: this.#sharing,
      underWay: () => this.#underWay + this.#webSockets.underWay(),
      stopListening: () => this.#closeFront(),
      closeIdle: () => this.#guard.closeIdle(),
    };
    await untilParted(parting, this.#peers.timers, times);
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

  #guarded(listener: HttpListener): GuardedListener {
    return (incoming, outgoing) => {
      const { socket } = incoming;
      outgoing.on("close", () => this.#guard.ended(socket));
      if (this.#guard.begins(socket, incoming, outgoing)) listener(incoming, outgoing);
    };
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
