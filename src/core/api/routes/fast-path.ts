import { isPromise } from "../../base/mod.ts";
import type { HttpApp, HttpRequest, HttpResponse } from "../../ports/mod.ts";
import { type Api, type ApiResponse, internalError, strayDatabaseWord } from "../http/mod.ts";
import { type Admission, type Endpoint, Exchange, endpointOf } from "./exchange.ts";
import type { FastPathRoute, RouteTable } from "./route.ts";

interface FastEndpoint extends Endpoint<FastPathRoute> {
  /** A response's complete headers, keyed by its own. Reusing the object lets the server cache its serialized form. */
  readonly merged: WeakMap<HttpResponse["headers"], HttpResponse["headers"]>;
}

/** Serves the table's `FastPathRoute`s without Hono, which takes 1.7 times the CPU time per statement request (64 clients on Node). */
export function fastPathTo(table: RouteTable, api: Api): HttpApp["fastPath"] {
  /** By method, then by path. HEAD is left to Hono, which strips the body. */
  const endpoints = new Map<string, Map<string, FastEndpoint>>();
  for (const [path, methods] of Object.entries(table))
    for (const [method, route] of Object.entries(methods)) {
      if (!("respond" in route) || method === "HEAD") continue;
      const endpoint = { ...endpointOf(api, path, route), merged: new WeakMap() };
      endpoints.set(method, (endpoints.get(method) ?? new Map()).set(path, endpoint));
    }

  return (request, connection) => {
    const target = api.targets.read(request.url);
    const endpoint = endpoints.get(request.method)?.get(target.route);
    if (endpoint === undefined || !target.parameters.ok) return null;
    // The meaning of such a request depends on whether the cluster has named databases, so the main thread decides.
    if (strayDatabaseWord(target.parameters.value) !== null) return null;
    const exchange = new Exchange(api, endpoint, request, api.namespaces.targetOf(request, target), connection, true);
    try {
      const admission = exchange.admit();
      const response = isPromise(admission)
        ? admission.then((given) => respond(exchange, endpoint, request, given))
        : respond(exchange, endpoint, request, admission);
      if (!isPromise(response)) return finish(exchange, endpoint, response);
      return response.then(
        (given) => finish(exchange, endpoint, given),
        (error) => finish(exchange, endpoint, internalError(error, api.config)),
      );
    } catch (error) {
      return finish(exchange, endpoint, internalError(error, api.config));
    }
  };
}

function respond(
  exchange: Exchange,
  { rules }: FastEndpoint,
  request: HttpRequest,
  admission: Admission,
): ApiResponse | Promise<ApiResponse> {
  return admission.ok ? rules.respond(exchange.guard(request, admission.value), admission.value) : admission.error;
}

/** Records the request, and adds the standard headers to its response. */
function finish(exchange: Exchange, endpoint: FastEndpoint, response: ApiResponse): HttpResponse {
  const { status, headers, body, hasFailed = false } = exchange.lateRefusal ?? response;
  exchange.finish(status, hasFailed);
  if (exchange.headers !== endpoint.headers) return { status, headers: { ...exchange.headers, ...headers }, body };
  let all = endpoint.merged.get(headers);
  if (all === undefined) {
    all = { ...endpoint.headers, ...headers };
    endpoint.merged.set(headers, all);
  }
  return { status, headers: all, body };
}
