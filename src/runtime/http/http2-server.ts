import type { Http2ServerRequest, Http2ServerResponse, Http2Session, Http2Server as Server } from "node:http2";
import process from "node:process";
import type { HttpApp, HttpServerOptions } from "../../core/ports/mod.ts";
import { refuseSlow } from "../../core/server/guard/mod.ts";
import { type TcpSocket, timers } from "../shared/mod.ts";
import { fetchListener, plainResponse } from "./fetch-listener.ts";
import { Http2Feed } from "./http2-feed.ts";
import type { HttpQuirks } from "./quirks.ts";
import type { TimeSlices } from "./time-slices.ts";

/** How long a client has to read why its request was rejected. */
const refusalMs = 1_000;
/** The limit for concurrent requests on one connection. */
const streamsMax = 256;

/** Serves HTTP/2 on the connections that it is given, with or without TLS. */
export class Http2Server {
  readonly #quirks: HttpQuirks;
  readonly #slices: TimeSlices;
  readonly #server: Server;
  /** The open sessions and their clients' addresses, which Node hides when a session reads from a stream instead of a socket. */
  readonly #sessions = new Map<Http2Session, string | undefined>();
  #inFlight = 0;

  constructor(
    quirks: HttpQuirks,
    app: HttpApp,
    { headerBytesMax, headMsMax, idleMsMax }: HttpServerOptions,
    slices: TimeSlices,
  ) {
    this.#quirks = quirks;
    this.#slices = slices;
    const http2 = process.getBuiltinModule("node:http2");
    const settings = { maxConcurrentStreams: streamsMax, maxHeaderListSize: headerBytesMax };
    const listener = fetchListener(quirks, app, "2.0");
    this.#server = http2.createServer({ Http2ServerResponse: plainResponse(http2.Http2ServerResponse), settings });
    this.#server.on("request", (incoming, outgoing) => {
      if (headMsMax > 0 && !incoming.complete) limitTime(incoming, outgoing, headMsMax);
      this.#inFlight++;
      outgoing.on("close", () => this.#inFlight--);
      const { session } = incoming.stream;
      listener(Object.assign(incoming, { remoteAddress: session && this.#sessions.get(session) }), outgoing);
    });
    this.#server.on("sessionError", () => undefined);
    this.#server.on("session", (session) => {
      session.on("close", () => this.#sessions.delete(session));
      session.setTimeout(idleMsMax, () => session.close());
    });
  }

  get inFlight(): number {
    return this.#inFlight;
  }

  accept(socket: TcpSocket): void {
    this.#server.once("session", (session) => this.#sessions.set(session, socket.remoteAddress));
    this.#server.emit("connection", new Http2Feed(this.#quirks, socket, this.#slices).stream);
  }

  /** Closes each connection once its requests have finished. */
  drain(): void {
    for (const session of this.#sessions.keys()) session.close();
  }
}

/** Enforces the request timeout. The guard can't, since HTTP/2 requests share their connection. */
function limitTime(incoming: Http2ServerRequest, outgoing: Http2ServerResponse, limitMs: number): void {
  let cancel = timers.after(limitMs, () => {
    if (!refuseSlow(incoming, outgoing)) return;
    // Otherwise the client could keep the stream half open forever.
    cancel = timers.after(refusalMs, () => void outgoing.destroy(new Error("request timeout")));
  });
  outgoing.on("close", () => cancel());
}
