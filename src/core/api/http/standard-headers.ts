import type { HttpRequest, HttpResponse } from "../../ports/mod.ts";
import type { HttpConfig } from "./config.ts";
import { hasLoginPage } from "./logins.ts";
import type { Page } from "./page-guard.ts";

/** Returns the headers of every answer: version, CORS, and the realm if there are users. */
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
 * Returns the standard headers for a request. Pages of other members may read their answers, and a page with a login gets no realm.
 * Returns the same object for all other requests.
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
  if (page.type !== "member") return headers;
  return {
    ...headers,
    "Access-Control-Allow-Origin": page.origin,
    "Access-Control-Allow-Methods": "OPTIONS, GET, POST, DELETE",
    "Access-Control-Allow-Headers": `${standard["Access-Control-Allow-Headers"]}, X-Quolite-Console`,
    Vary: "Origin",
  };
}
