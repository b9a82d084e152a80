import { Hono } from "hono";
import type { HttpApp, WebSocketApp } from "../../ports/mod.ts";
import type { Service } from "../../service/mod.ts";
import { hranaWebSockets } from "../hrana/mod.ts";
import { type ApiEnv, createApi, type HttpConfig, internalError, send } from "../http/mod.ts";
import { browserRules, checkQuery, recordRequests, requestContext } from "../middleware/mod.ts";
import { fastPathTo } from "./fast-path.ts";
import { handlerOf } from "./route.ts";
import { routeTable } from "./route-table.ts";
import { type ImportAs, importWithin } from "./statements.ts";

/** A Hono app with a shortcut and WebSockets for the servers of this project. */
export type App = Hono<ApiEnv> & HttpApp & { readonly webSockets: WebSocketApp; readonly importAs: ImportAs };

/**
 * Creates the HTTP API of a node. Another Hono app can mount it: `host.route("/db1", app)` or
 * `host.mount("/db1", app.fetch)`.
 */
export function createApp(service: Service, config: HttpConfig): App {
  const api = createApi(service, config);
  const app = new Hono<ApiEnv>({ getPath: ({ url }) => api.targets.read(url).route });
  const table = routeTable(api);
  app.options("*", browserRules(api), (c) => c.body(null));
  app.use(requestContext(api), recordRequests(api), browserRules(api), checkQuery);
  for (const [path, methods] of Object.entries(table)) app.all(path, handlerOf(methods));
  app.notFound((c) => c.body(null, 404));
  app.onError((error, c) => send(c, internalError(error, config)));
  return Object.assign(app, {
    fastPath: fastPathTo(table, api),
    webSockets: hranaWebSockets(api),
    importAs: importWithin(api),
  });
}

const statementPaths = /^\/(?:db\/(?:execute|query|request)$|v\d)/;

/** Creates the part of the HTTP API that runs statements. It keeps nothing between requests, so each thread can have its own. */
export function createStatementApp(
  service: Service,
  config: HttpConfig,
): Pick<HttpApp, "fastPath"> & { readonly webSockets: WebSocketApp } {
  const api = createApi(service, config);
  const table = Object.entries(routeTable(api)).filter(([path]) => statementPaths.test(path));
  return { fastPath: fastPathTo(Object.fromEntries(table), api), webSockets: hranaWebSockets(api) };
}
