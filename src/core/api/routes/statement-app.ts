import type { HttpApp, WebSocketApp } from "../../ports/mod.ts";
import type { Service } from "../../service/mod.ts";
import { hranaWebSockets } from "../hrana/mod.ts";
import { createApi, type HttpConfig } from "../http/mod.ts";
import { routeTable } from "./route-table.ts";
import { shortcutTo } from "./shortcut.ts";

const statementPaths = /^\/(?:db\/(?:execute|query|request)$|v\d)/;

/** Creates the part of the HTTP API that runs statements. It keeps nothing between requests, so each thread can have its own. */
export function createStatementApp(
  service: Service,
  config: HttpConfig,
): Pick<HttpApp, "shortcut"> & { readonly webSockets: WebSocketApp } {
  const api = createApi(service, config);
  const table = Object.entries(routeTable(api)).filter(([path]) => statementPaths.test(path));
  return { shortcut: shortcutTo(Object.fromEntries(table), api), webSockets: hranaWebSockets(api) };
}
