import http from "node:http";
import http2 from "node:http2";
import { getRequestListener } from "@hono/node-server";
import type { HttpCalls } from "../shared/mod.ts";

/** Bun's module, with the types that are used here. */
const plain: HttpCalls["http"] = http;

export const httpCalls: HttpCalls = {
  http: {
    ServerResponse: plain.ServerResponse,
    createServer: (options, listener) =>
      plain.createServer(options, (incoming, outgoing) => {
        if (incoming instanceof http.IncomingMessage) heedReader(incoming);
        listener(incoming, outgoing);
      }),
  },
  http2,
  requestListener: getRequestListener,
  loadWebSockets: () => import("web-socket-library"),
  closeWhenStill: (session: http2.ServerHttp2Session, idleMs) => session.setTimeout(idleMs, () => session.close()),
  concat: (chunks) => Buffer.concat(chunks),
  latin1: (bytes) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1"),
};

/**
 * Pauses the connection while the body is not read. Bun does not do that for connections that are passed to a server.
 */
function heedReader(incoming: http.IncomingMessage): void {
  const { socket } = incoming;
  const push = incoming.push.bind(incoming);
  const read = incoming._read.bind(incoming);
  incoming.push = (chunk, encoding) => {
    const hasRoom = push(chunk, encoding);
    // Nothing reads a body after its end, and the connection has to receive the next request.
    if (chunk === null) socket.resume();
    else if (!hasRoom) socket.pause();
    return hasRoom;
  };
  incoming._read = (size) => {
    socket.resume();
    read(size);
  };
}
