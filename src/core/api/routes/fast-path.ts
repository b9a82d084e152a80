import { andThen } from "../../base/mod.ts";
import type { HttpApp, HttpResponse } from "../../ports/mod.ts";
import {
  type Api,
  type ApiResponse,
  authorize,
  contentTypes,
  headersFor,
  internalError,
  RequestCaller,
  standardHeadersOf,
  strayDatabaseWord,
  textError,
} from "../http/mod.ts";
import { entryTo, type FastPathRoute, type RouteTable } from "./route.ts";

/**
 * Answers the table's direct routes without Hono, by the same rules. Hono's context, middleware and headers cost 1.7 times
 * the CPU time for each statement request (64 clients on Node). Their answers are JSON by default.
 */
export function fastPathTo(
  table: RouteTable,
  { service, config, bodyMemory, targets, recorder, guard, logins }: Api,
): HttpApp["fastPath"] {
  /** By method, then by path. */
  const routes = new Map<string, Map<string, FastPathRoute>>();
  // Hono takes the body out of an answer to HEAD.
  for (const [path, methods] of Object.entries(table))
    for (const [method, route] of Object.entries(methods))
      if ("answer" in route && method !== "HEAD")
        routes.set(method, (routes.get(method) ?? new Map()).set(path, route));
  const standardHeaders = { ...standardHeadersOf(config), "Content-Type": contentTypes.json };
  /** All headers of an answer, keyed by its own headers. Servers cache the text that they make of each object. */
  const complete = new WeakMap<HttpResponse["headers"], HttpResponse["headers"]>();

  return (request, connection) => {
    const { method } = request;
    const target = targets.read(request.url);
    const route = routes.get(method)?.get(target.route);
    if (route === undefined || !target.parameters.ok) return null;
    if (strayDatabaseWord(target.parameters.value, request.headers) !== null) return null;
    const page = guard.pageAtPort(request.headers, target.route);
    const standard = headersFor(page, request.headers, standardHeaders);
    const startedMs = config.clock.monotonicMs();
    const caller = new RequestCaller(request, connection, logins);
    const context = { service, config, bodyMemory, caller, target, parameters: target.parameters.value };

    const finish = ({ status, headers, body, hasFailed = false }: ApiResponse): HttpResponse => {
      recorder.record({ method, path: target.path, route: target.route, caller, status, hasFailed, startedMs });
      if (standard !== standardHeaders) return { status, headers: { ...standard, ...headers }, body };
      let all = complete.get(headers);
      if (all === undefined) {
        all = { ...standardHeaders, ...headers };
        complete.set(headers, all);
      }
      return { status, headers: all, body };
    };
    const fail = (error: unknown): HttpResponse => finish(internalError(error, config));

    if (page.type === "foreign") return finish(textError(403, page.message));
    if (route.counter !== undefined) config.metrics.http[route.counter]++;
    try {
      const { permissions } = route;
      const answer =
        permissions === null
          ? route.answer(request, context)
          : andThen(authorize(caller, permissions, config, context.parameters), (decision) => {
              if (decision === "allow" && route.isInDatabase === true) return route.answer(request, context);
              const entry = entryTo(route, decision, context.parameters);
              return entry.ok ? route.answer(request, { ...context, parameters: entry.value }) : entry.error;
            });
      return answer instanceof Promise ? answer.then(finish, fail) : finish(answer);
    } catch (error) {
      return fail(error);
    }
  };
}
