import { type ApiHandler, isAtOwnPort } from "../http/mod.ts";
import type { RouteTable } from "./route.ts";

/** `/openapi.json`: the description of the routes. It is built for the first request, and is the same on all nodes of a release. */
export function openApi(routes: () => RouteTable): ApiHandler {
  const textByServer: Record<string, string> = {};
  return async (c) => {
    const { openApiDocument } = await import("../openapi/mod.ts");
    const version = c.var.config.versionHeader.replace(/^v/, "");
    // Another app may have mounted this one under any prefix. Elsewhere the URL is absolute, because some tools mishandle ".".
    const server = isAtOwnPort(c) ? "/" : ".";
    textByServer[server] ??= JSON.stringify(openApiDocument(routes(), version, server));
    return c.body(textByServer[server]);
  };
}
