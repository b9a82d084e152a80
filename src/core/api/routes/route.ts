import { type Decision, isAboutData, type Permission } from "../../auth/mod.ts";
import { done, failed, type Outcome } from "../../base/mod.ts";
import type { HttpCounter } from "../../metrics/mod.ts";
import type { HttpRequest } from "../../ports/mod.ts";
import {
  type ApiContext,
  type ApiHandler,
  type ApiResponse,
  admitted,
  authorize,
  type ContentType,
  deniedAnswer,
  type Parameters,
  type RouteContext,
  send,
  textError,
} from "../http/mod.ts";

interface Rules {
  /** The content type of its answers, those without a body included. Text errors set their own. */
  readonly type?: ContentType;
  /** Counts its requests, including those that are refused. */
  readonly counter?: HttpCounter;
  /** All of them are needed. Null: the route checks the caller itself, or is open. */
  readonly permissions: readonly Permission[] | null;
  /** True if it works within the database that `parameters` name. Users who are bound to a database reach only such routes. */
  readonly isInDatabase?: boolean;
}

/** Returns the parameters with which a route runs after a decision, or the refusal. */
export function entryTo(
  { permissions, isInDatabase = false }: Rules,
  decision: Decision,
  parameters: Parameters,
): Outcome<Parameters, ApiResponse> {
  const needed = permissions ?? [];
  if (isInDatabase) {
    const entry = admitted(decision, parameters);
    return entry.ok ? entry : failed(deniedAnswer(entry.error, needed));
  }
  if (decision !== "allow") return failed(deniedAnswer(decision, needed));
  if (parameters.database === null || !needed.some(isAboutData)) return done(parameters);
  return failed(textError(400, "db can't be used with this route"));
}

/** A route that works without Hono too: see `fastPath.ts`. */
export interface FastPathRoute extends Rules {
  answer(request: HttpRequest, context: RouteContext): ApiResponse | Promise<ApiResponse>;
}

export interface HonoRoute extends Rules {
  /** Returns whether a request needs no permission. */
  readonly isOpen?: (c: ApiContext) => boolean;
  readonly handler: ApiHandler;
}

export type Route = FastPathRoute | HonoRoute;

/**
 * Routes by path, then by method. `*` stands for all methods. HEAD works only where it is named: elsewhere it would begin a backup or a
 * stream for nobody.
 */
export type RouteTable = Readonly<Record<string, Methods>>;
type Methods = Readonly<Partial<Record<"GET" | "HEAD" | "POST" | "PATCH" | "DELETE" | "*", Route>>>;

/** Returns the handler of a path. Other methods pass the rules of its first route, so they get a 401 before their 405. */
export function handlerOf(methods: Methods): ApiHandler {
  const routes = new Map(Object.entries(methods));
  const [first] = routes.values();
  const allowed = { Allow: [...routes.keys(), "OPTIONS"].join(", ") };
  return async (c, next) => {
    const own = routes.get(c.req.method) ?? routes.get("*");
    const route = own ?? first;
    if (route === undefined) return next();
    const { type, counter, permissions } = route;
    const { caller, config } = c.var;
    if (type !== undefined) c.header("Content-Type", type);
    if (counter !== undefined) config.metrics.http[counter]++;
    if (permissions !== null && !("isOpen" in route && route.isOpen?.(c))) {
      const entry = entryTo(route, await authorize(caller, permissions, config, c.var.parameters), c.var.parameters);
      if (!entry.ok) return send(c, entry.error);
      c.set("parameters", entry.value);
    }
    if (own === undefined) return c.body(null, 405, allowed);
    return "answer" in own ? send(c, await own.answer(c.req.raw, c.var)) : own.handler(c, next);
  };
}
