import type { ServeHttp } from "../../core/ports/mod.ts";
import { hasNodeServers } from "./old-deno.ts";

export const serveHttp: ServeHttp = async (app, options) =>
  (await (hasNodeServers() ? import("./shared-http-server.ts") : import("./old-http-server.ts"))).serveHttp(
    app,
    options,
  );
