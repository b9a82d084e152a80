import type { HttpRequest, HttpResponse } from "../../ports/mod.ts";
import type { HttpConfig } from "./config.ts";
import { hasLoginPage } from "./logins.ts";
import type { Page } from "./page-guard.ts";

const forOtherOrigins = {
  "Access-Control-Allow-Methods": "OPTIONS, GET, POST, PATCH, DELETE",
  // A browser hides other response headers from the page.
  "Access-Control-Expose-Headers":
    "X-Rqlite-Version, X-Rqlite-Served-By, X-Quolite-Warning, Retry-After, Idempotency-Key, Idempotency-Replayed, X-Quolite-Error",
};

/** Returns the headers of every response: version, CORS, and the realm if authentication is enabled. */
export function standardHeadersOf({ versionHeader, allowOrigin, authorizer }: HttpConfig): HttpResponse["headers"] {
  const origin = allowOrigin ?? "";
  const hasUsers = authorizer !== null;
  return {
    "X-Rqlite-Version": versionHeader === "" ? "unknown" : versionHeader,
    ...(origin === "" ? {} : { "Access-Control-Allow-Origin": origin }),
    "Access-Control-Allow-Methods": "OPTIONS, GET, POST",
    "Access-Control-Allow-Headers": "Content-Type, Authorization, Last-Event-ID",
    ...(hasUsers ? { "Access-Control-Allow-Credentials": "true", "WWW-Authenticate": 'Basic realm="rqlite"' } : {}),
  };
}

/**
 * Adjusts the standard headers: allowed pages of other origins get CORS access, and clients with their own login page get no realm. For
 * all other requests it returns `standard` itself.
 */
export function headersFor(
  page: Page,
  request: HttpRequest["headers"],
  standard: HttpResponse["headers"],
): HttpResponse["headers"] {
  let headers = standard;
  if (standard["WWW-Authenticate"] !== undefined && hasLoginPage(request)) {
    const { "WWW-Authenticate": _, ...others } = standard;
    headers = others;
  }
  if (page.type === "named" || page.type === "reader") return { ...headers, ...forOtherOrigins };
  if (page.type !== "member") return headers;
  return {
    ...headers,
    ...forOtherOrigins,
    "Access-Control-Allow-Origin": page.origin,
    "Access-Control-Allow-Headers": `${standard["Access-Control-Allow-Headers"]}, X-Quolite-Console`,
    Vary: "Origin",
  };
}
