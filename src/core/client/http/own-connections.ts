/**
 * Adapts the runtime's `fetch` and `WebSocket`, which would send requests for loopback to the proxy in `HTTP_PROXY`. The environment belongs
 * to the application, so each request gets its runtime's option for a direct connection instead.
 *
 * Deno also needs a way to leave its connections, because it sends all requests to a node with HTTPS over one HTTP/2 connection, and keeps
 * a dead one however many requests are aborted.
 */
import { isLoopbackUrl } from "../../base/mod.ts";
import type { WebPorts } from "./remote-node.ts";

export function ownConnections(): Partial<WebPorts> {
  const { Deno: deno } = Object(globalThis);
  if (deno?.createHttpClient === undefined)
    return { routeTo: (url) => (isLoopbackUrl(url) ? directRoute() : undefined) };
  const permission = deno.permissions?.querySync?.({ name: "env" });
  const mayLook = permission?.state === "granted" && !permission.partial;
  const mayHaveProxy = !mayLook || /_proxy/i.test(Object.keys(deno.env.toObject()).join());
  const clients = new Map<string, { close(): void }>();
  let isRenewed = false;
  return {
    routeTo(url) {
      // Deno can't turn its proxy off, but the node can take its place, because servers accept a whole URL as the target. HTTPS would need a tunnel.
      const isDirect = mayHaveProxy && url.startsWith("http:") && isLoopbackUrl(url);
      if (!isDirect && !isRenewed) return undefined;
      if (!clients.has(url)) clients.set(url, deno.createHttpClient(isDirect ? { proxy: { url } } : {}));
      return { client: clients.get(url) };
    },
    renewConnections() {
      // Requests in flight keep their connections.
      for (const client of clients.values()) client.close();
      clients.clear();
      isRenewed = true;
    },
  };
}

/** Node's dispatcher for `NODE_USE_ENV_PROXY` has an agent for the hosts in `NO_PROXY`. Any other dispatcher is the application's choice. */
function directRoute(): object | undefined {
  const scope = Object(globalThis);
  if (scope.Bun) return { proxy: false };
  const dispatcher = Object(scope[Symbol.for("undici.globalDispatcher.2")]);
  const key = Object.getOwnPropertySymbols(dispatcher).find(({ description }) => description === "no proxy agent");
  return key && { dispatcher: dispatcher[key] };
}
