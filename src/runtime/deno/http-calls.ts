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
      const server = http.createServer({ ...options, ServerResponse }, listener);
      // Deno's server closes each connection after one response if it does not listen.
      Object.defineProperty(server, "listening", { value: true });
      return server;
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
