import http from "node:http";
import http2 from "node:http2";
import { Duplex } from "node:stream";
import { getRequestListener } from "@hono/node-server";
import { gather } from "../../core/base/streams/mod.ts";
import { type HttpCalls, withNativeResponses } from "../http/mod.ts";
import { clock, timers } from "./clock.ts";

export const httpCalls: HttpCalls = {
  http: {
    ServerResponse: http.ServerResponse,
    STATUS_CODES: http.STATUS_CODES,
    createServer(options, listener) {
      const ServerResponse = options.ServerResponse as typeof http.ServerResponse;
      const server = http.createServer({ ...options, ServerResponse }, (incoming, outgoing) => {
        holdBackBody(incoming);
        listener(incoming, outgoing);
      });
      return server.on("connection", joinWrites);
    },
  },
  http2,
  requestListener: withNativeResponses(getRequestListener, (body) => gather(body, timers)),
  loadWebSockets: () => import("web-socket-library"),
  closeWhenStill: (session: http2.ServerHttp2Session, idleMs) => session.setTimeout(idleMs, () => session.close()),
  clock,
  Duplex,
  Buffer,
};

/** Pauses a connection while its request's body waits to be read. Bun continues it, but would receive a whole upload into memory. */
function holdBackBody(incoming: http.IncomingMessage): void {
  const { push, socket } = incoming;
  let isHeld = false;
  incoming.push = (chunk: Uint8Array | null) => {
    const wantsMore = push.call(incoming, chunk);
    if (chunk === null) {
      // `_read` would continue the connection, but is not called after the end.
      if (isHeld) incoming._read(0);
    } else if (!wantsMore) {
      isHeld = true;
      socket.pause();
    }
    return wantsMore;
  };
}

/** Lets the writes of one moment leave together. Bun writes a head, each chunk and its length one by one. */
function joinWrites(stream: Duplex): void {
  const { write } = stream;
  stream.write = (...given: readonly unknown[]) => {
    if (stream.writableCorked === 0) {
      stream.cork();
      queueMicrotask(() => stream.uncork());
    }
    return Reflect.apply(write, stream, given);
  };
}
