import http from "node:http";
import type http2 from "node:http2";
import process from "node:process";
import { Duplex } from "node:stream";
import type { HttpCalls, HttpListener } from "../http/mod.ts";
import { clock } from "./clock.ts";
import { NodeRequest } from "./node-request.ts";

export const httpCalls: HttpCalls = {
  http: {
    ServerResponse: http.ServerResponse,
    STATUS_CODES: http.STATUS_CODES,
    createServer(options, listener) {
      const ServerResponse = options.ServerResponse as typeof http.ServerResponse;
      const IncomingMessage: typeof http.IncomingMessage = NodeRequest;
      return http.createServer({ ...options, ServerResponse, IncomingMessage }, listener);
    },
  },
  get http2() {
    return process.getBuiltinModule("node:http2");
  },
  /** Loads the adapter with the first request. It loads `fetch` and HTTP/2, which would be a large part of a node's start. */
  requestListener(fetch, options) {
    let listen: HttpListener | null = null;
    return async (incoming, outgoing) => {
      if (listen === null) {
        const { getRequestListener } = await import("@hono/node-server");
        listen ??= getRequestListener(fetch, options);
      }
      // The client may have left meanwhile.
      if (!incoming.socket.destroyed) listen(incoming, outgoing);
    };
  },
  loadWebSockets: () => import("web-socket-library"),
  closeWhenStill: (session: http2.ServerHttp2Session, idleMs) => session.setTimeout(idleMs, () => session.close()),
  clock,
  Duplex,
  Buffer,
};
