/**
 * The limit of the HTTP stack: the node's own server adapter with an app that reads the body and answers 60 bytes.
 * `node|bun|deno scripts/bench/do-nothing-server.ts --runtime NAME --port PORT`
 */
import { parseArgs } from "node:util";
import type { HttpAnswer, ServeHttp } from "../../src/core/ports/mod.ts";

const { values } = parseArgs({
  options: { runtime: { type: "string", default: "node" }, port: { type: "string", default: "4001" } },
});
const adapter: { readonly serveHttp: ServeHttp } = await import(`../src/runtime/${values.runtime}/http-server.ts`);

const body = new TextEncoder().encode(`{"results":[{"last_insert_id":1234567,"rows_affected":1}]}  `);
const answer: HttpAnswer = { status: 200, headers: { "Content-Type": "application/json; charset=utf-8" }, body };

await adapter.serveHttp(
  {
    shortcut: (request) => (request.wholeBody === undefined ? request.arrayBuffer().then(() => answer) : answer),
    fetch: () => new Response(),
  },
  {
    host: "127.0.0.1",
    port: Number(values.port),
    https: null,
    webSockets: {
      messageBytesMax: 0,
      subprotocolFor: () => null,
      connected: () => ({ received: () => undefined, leave: () => undefined, closed: () => undefined }),
    },
    headerBytesMax: 64 * 1024,
    connectionsMax: 16_384,
    headMsMax: 60_000,
    idleMsMax: 0,
  },
);
