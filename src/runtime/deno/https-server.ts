import type { HttpApp, HttpServer, HttpServerOptions, HttpsOptions } from "../../core/ports/mod.ts";
import { HttpsServer } from "../http/mod.ts";
import { httpCalls } from "./http-calls.ts";
import { peerCalls } from "./peers.ts";

/** Serves HTTPS. This file is loaded only if HTTPS is configured. */
export const serveHttps = (app: HttpApp, options: HttpServerOptions, https: HttpsOptions): Promise<HttpServer> =>
  HttpsServer.open(peerCalls, httpCalls, app, options, https);
