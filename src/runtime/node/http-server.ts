import type { ServeHttp } from "../../core/ports/mod.ts";
import { HttpsServer, servePlainHttp } from "../http/mod.ts";
import { httpCalls } from "./http-calls.ts";
import { peerCalls } from "./peers.ts";

export const serveHttp: ServeHttp = (app, options) =>
  options.https === null
    ? servePlainHttp(peerCalls, httpCalls, app, options)
    : HttpsServer.open(peerCalls, httpCalls, app, options, options.https);
