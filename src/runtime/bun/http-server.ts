import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { getRequestListener } from "@hono/node-server";
import type { ServeHttp } from "../../core/ports/mod.ts";
import { createServeHttp, withNativeResponses } from "../http/mod.ts";
import { tcp } from "./net.ts";

export const serveHttp: ServeHttp = createServeHttp({
  tcp,
  getRequestListener: withNativeResponses(getRequestListener),
  onHttpServer: (server) => server.prependListener("request", applyBackpressure).on("connection", batchWrites),
});

/** Bun would buffer a whole upload that nobody reads. Contract: "the HTTP server applies backpressure to an upload that the app doesn't read". */
function applyBackpressure(incoming: IncomingMessage): void {
  const { push, socket } = incoming;
  let wasPaused = false;
  incoming.push = (chunk: Uint8Array | null) => {
    const wantsMore = push.call(incoming, chunk);
    // `_read` resumes the socket, but Bun doesn't call it after the end of the body.
    if (chunk === null && wasPaused) incoming._read(0);
    else if (chunk !== null && !wantsMore) {
      wasPaused = true;
      socket.pause();
    }
    return wantsMore;
  };
}

/** Bun writes the headers, each chunk and each chunk's length with separate system calls. This joins them. */
function batchWrites(stream: Duplex): void {
  const { write } = stream;
  stream.write = (...args: readonly unknown[]) => {
    if (stream.writableCorked === 0) {
      stream.cork();
      queueMicrotask(() => stream.uncork());
    }
    return Reflect.apply(write, stream, args);
  };
}
