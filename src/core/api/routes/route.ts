import type { Permission } from "../../auth/mod.ts";
import type { HttpCounter } from "../../metrics/mod.ts";
import type { HttpRequest } from "../../ports/mod.ts";
import type { ApiHandler, ApiResponse, ContentType, RouteContext, Target } from "../http/mod.ts";

/** What `Exchange` enforces before a route runs. */
export interface RouteRules {
  /** The content type of its responses, including those without a body. Text errors set their own. */
  readonly type?: ContentType;
  /** Counts its requests, including those that fail authorization. */
  readonly counter?: HttpCounter;
  /** The caller needs all of them. Null if the route is public or authorizes the caller itself. */
  readonly permissions: readonly Permission[] | null;
  /** Exempts some requests from `permissions`. */
  readonly isOpen?: (request: HttpRequest, target: Target) => boolean;
  /** True if it is confined to the database that the request names. Users who are bound to a database can use only such routes. */
  readonly isInDatabase?: boolean;
  /** True if it reaches data only through SQL that runs with the request's options. Tokens with `tables` can use only such routes. */
  readonly keepsTableRules?: boolean;
  /** True if its credentials are in the body. It must work although the request's cookie stands for a token that is no longer valid. */
  readonly isLogin?: boolean;
  /** True if its requests are always logged, with the caller and the outcome. */
  readonly isAudited?: boolean;
  /** True if it is left out when another app mounts this one, because that app may have its own route at this path. */
  readonly needsOwnPort?: boolean;
}

/** A route that does not need Hono's context, so that the fast path can serve it. */
export interface FastPathRoute extends RouteRules {
  respond(request: HttpRequest, context: RouteContext): ApiResponse | Promise<ApiResponse>;
}

/** A route that only Hono serves. */
export interface HonoRoute extends RouteRules {
  readonly handler: ApiHandler;
}

export type Route = FastPathRoute | HonoRoute;

/**
 * Routes by path, then by method, where `*` matches any method. HEAD works only where it is listed, because elsewhere it would start
 * a backup or a stream that nobody reads.
 */
export type RouteTable = Readonly<Record<string, Methods>>;
type Methods = Readonly<Partial<Record<"GET" | "HEAD" | "POST" | "PATCH" | "DELETE" | "*", Route>>>;
