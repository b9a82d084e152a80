import type { HttpApp, HttpServerOptions, Timers } from "../../core/ports/mod.ts";
import type { ClientSocket } from "../shared/mod.ts";
import { refuseSlow } from "./connection-guard.ts";
import { fetchListener, plainResponse } from "./fetch-listener.ts";
import type { GuardedListener, HandedHttp2Server, HttpCalls, HttpListener, HttpSession } from "./node-http.ts";

/** Time for a client to read why its request was refused. */
const refusalMs = 1_000;
/** Most requests in progress on one connection. */
const streamsMax = 256;

/** Serves HTTP/2 on the connections that it is given, with or without TLS. */
export class Http2Server {
  readonly #timers: Pick<Timers, "after">;
  readonly #library: HandedHttp2Server;
  readonly #sessions = new Set<HttpSession>();
  #inFlight = 0;

  constructor(http: HttpCalls, timers: Pick<Timers, "after">, app: HttpApp, options: HttpServerOptions) {
    const { headerBytesMax, headMsMax, idleMsMax } = options;
    this.#timers = timers;
    const settings = { maxConcurrentStreams: streamsMax, maxHeaderListSize: headerBytesMax };
    const Http2ServerResponse = plainResponse(http.http2.Http2ServerResponse);
    const listener = this.#timed(this.#counted(fetchListener(http, app, "2.0")), headMsMax);
    this.#library = http.http2.createServer({ Http2ServerResponse, settings }, listener);
    this.#library.on("sessionError", () => undefined);
    this.#library.on("session", (session) => {
      this.#sessions.add(session);
      session.on("close", () => this.#sessions.delete(session));
      http.closeWhenStill(session, idleMsMax);
    });
  }

  /** Number of requests in progress. */
  get inFlight(): number {
    return this.#inFlight;
  }

  accept(socket: ClientSocket): void {
    this.#library.emit("connection", socket);
  }

  /** Closes each connection after its requests in progress. */
  drain(): void {
    for (const session of this.#sessions) session.close();
  }

  /** Limits the time for a request on HTTP/2. The guard cannot do that, since the requests share a connection. */
  #timed(listener: HttpListener, limitMs: number): GuardedListener {
    return (incoming, outgoing) => {
      if (limitMs > 0 && !incoming.complete) {
        let cancel = this.#timers.after(limitMs, () => {
          if (!refuseSlow(incoming, outgoing)) return;
          // Otherwise the client could keep the stream half open for ever.
          cancel = this.#timers.after(refusalMs, () => void outgoing.destroy(new Error("request timeout")));
        });
        outgoing.on("close", () => cancel());
      }
      listener(incoming, outgoing);
    };
  }

  #counted(listener: HttpListener): HttpListener {
    const ended = (): void => {
      this.#inFlight--;
    };
    return (incoming, outgoing) => {
      this.#inFlight++;
      outgoing.on("close", ended);
      listener(incoming, outgoing);
    };
  }
}
