import { Hono, type Next } from "hono";
import { basePath, baseRoutePath } from "hono/route";
import type { ConnectionInfo, HttpApp, WebSocketApp } from "../../ports/mod.ts";
import type { Service } from "../../service/mod.ts";
import { hranaWebSockets } from "../hrana/mod.ts";
import {
  type Api,
  type ApiContext,
  type ApiEnv,
  type ApiHandler,
  createApi,
  type HttpConfig,
  internalError,
  isAtOwnPort,
  send,
} from "../http/mod.ts";
import { type Endpoint, Exchange, endpointOf } from "./exchange.ts";
import { fastPathTo } from "./fast-path.ts";
import type { HonoRoute, Route, RouteTable } from "./route.ts";
import { routeTable } from "./route-table.ts";
import { type ImportAs, importWithin } from "./statements.ts";

/** A Hono app with the fast path and the WebSocket handler that quolite's own servers use. */
export type App = Hono<ApiEnv> & HttpApp & { readonly webSockets: WebSocketApp; readonly importAs: ImportAs };

const unknownLabel = "other";

/**
 * Creates the HTTP API of a node. Another Hono app can mount it: `host.route("/db1", app)` or
 * `host.all("/db1/*", mount(app.fetch))`.
 */
export function createApp(service: Service, config: HttpConfig): App {
  const api = createApi(service, config);
  const app = new Hono<ApiEnv>({ getPath: ({ url }) => api.targets.read(url).route });
  const table = routeTable(api);
  // An app that has mounted this one may have its own routes under the same prefix.
  const unknown = endpointOf<HonoRoute>(api, unknownLabel, {
    permissions: null,
    handler: (c, next) => next().then(() => c.res),
  });
  app.options("*", (c) => {
    const refusal = exchangeOf(api, unknown, c).checkPage();
    // Only a preflight that asks for these headers gets them, which keeps all other responses short.
    if (/idempotency-/i.test(c.req.header("Access-Control-Request-Headers") ?? ""))
      c.header("Access-Control-Allow-Headers", "Idempotency-Key, Idempotency-Seq", { append: true });
    return refusal === null ? c.body(null) : send(c, refusal);
  });
  for (const [path, methods] of Object.entries(table)) app.all(path, handlerOf(api, path, methods));
  app.use((c, next) => serve(api, unknown, c, next));
  app.notFound((c) => c.body(null, 404));
  app.onError((error, c) => send(c, internalError(error, config)));
  return Object.assign(app, {
    fastPath: fastPathTo(table, api),
    webSockets: hranaWebSockets(api),
    importAs: importWithin(api),
  });
}

/** Returns the handler of a path. Unsupported methods go through the rules of its first route, so a 401 takes precedence over the 405. */
function handlerOf(api: Api, path: string, methods: RouteTable[string]): ApiHandler {
  const endpoints = new Map(Object.entries(methods).map(([method, route]) => [method, endpointOf(api, path, route)]));
  const allowed = { Allow: [...endpoints.keys(), "OPTIONS"].join(", ") };
  const [first = { permissions: null }] = Object.values(methods);
  const fallback =
    endpoints.get("*") ?? endpointOf<Route>(api, path, { ...first, handler: (c) => c.body(null, 405, allowed) });
  const isPassed = (c: ApiContext): boolean => fallback.rules.needsOwnPort === true && !isAtOwnPort(c);
  return (c, next) => (isPassed(c) ? next() : serve(api, endpoints.get(c.req.method) ?? fallback, c, next));
}

async function serve(api: Api, endpoint: Endpoint<Route>, c: ApiContext, next: Next): Promise<Response> {
  const exchange = exchangeOf(api, endpoint, c);
  const route = endpoint.rules;
  const respond = async (): Promise<Response> => {
    const admission = await exchange.admit();
    if (!admission.ok) return send(c, admission.error);
    const context = admission.value;
    for (const name of Object.keys(context) as (keyof typeof context)[]) c.set(name, context[name]);
    // An unknown path may be a route of the app that has mounted this one, which needs the original request.
    if (endpoint.label !== unknownLabel) c.req.raw = exchange.guard(c.req.raw, context);
    return "handler" in route ? route.handler(c, next) : send(c, await route.respond(c.req.raw, context));
  };
  const own = await respond().catch((error: unknown) => send(c, internalError(error, api.config)));
  const response = exchange.lateRefusal === null ? own : send(c, exchange.lateRefusal);
  exchange.finish(response.status, c.get("hasFailed") === true, c.get("details"), c.get("ended"));
  return response;
}

/** Begins the exchange for a request that Hono serves, and sets its standard headers. */
function exchangeOf(api: Api, endpoint: Endpoint, c: ApiContext): Exchange {
  const whole = api.namespaces.targetOf(c.req.raw, api.targets.read(c.req.url));
  // Strips the prefix under which another app has mounted this one with `route`.
  const target = baseRoutePath(c) === "/" ? whole : { ...whole, path: whole.path.slice(basePath(c).length) };
  const exchange = new Exchange(api, endpoint, c.req.raw, target, connectionOf(c, api.config), isAtOwnPort(c));
  for (const [name, value] of Object.entries(exchange.headers)) c.header(name, value);
  return exchange;
}

/** quolite's own servers pass the connection. For other servers it is derived from Hono's context. */
function connectionOf(c: ApiContext, { getConnInfo }: HttpConfig): ConnectionInfo {
  if (isAtOwnPort(c)) return c.env;
  return {
    isClosed: () => c.req.raw.signal.aborted,
    get remoteAddress() {
      try {
        return getConnInfo?.(c).remote.address ?? "";
      } catch {
        // Hono's `app.request()` has no connection.
        return "";
      }
    },
  };
}

const statementPaths = /^\/(?:db\/(?:execute|query|request)$|v\d)/;

/** Creates the part of the HTTP API that runs statements. It is stateless, so each serving thread can have its own. */
export function createStatementApp(
  service: Service,
  config: HttpConfig,
): Pick<HttpApp, "fastPath"> & { readonly webSockets: WebSocketApp } {
  const api = createApi(service, config);
  const table = Object.entries(routeTable(api)).filter(([path]) => statementPaths.test(path));
  return { fastPath: fastPathTo(Object.fromEntries(table), api), webSockets: hranaWebSockets(api) };
}
