import { serve } from "@hono/node-server";
import { getConnInfo } from "@hono/node-server/conninfo";
import { Hono } from "hono";
import { mount } from "hono/mount";
import { afterAll, beforeEach, describe, expect, test } from "vitest";
import type { AnsweredRequest } from "../../../../src/core/api/http/mod.ts";
import type { NodeReport } from "../../../../src/core/service/mod.ts";
import { FakeNode, listAuthorizer } from "./fake-node.ts";

const json = "application/json; charset=utf-8";
const probe = { reachable: false, error: "down" } as const;
const report: NodeReport = { id: "n1", addr: "r:1", voter: true, leader: true, probe };
const answered: AnsweredRequest[] = [];

function startNode(): FakeNode {
  const services = {
    leader: async () => ({ type: "leader", node: report }) as const,
    boot: async () => ({ type: "redirect", leaderUrl: "http://lead:4001" }) as const,
  };
  return new FakeNode(services, { getConnInfo, servesProfiles: true, answered: (about) => answered.push(about) });
}

const byRoute = startNode();
const byMount = startNode();
const secured = new FakeNode({}, { authorizer: listAuthorizer });
const host = new Hono()
  .get("/own", (c) => c.text("the host's"))
  .route("/route", byRoute.app)
  .all("/mount/*", mount(byMount.app.fetch))
  .route("/secured", secured.app)
  .route("/:tenant/sql", byRoute.app)
  .get("/route/own", (c) => c.text("the host's, beside the app's"));

const port = await new Promise<number>((resolve) => {
  const options = { fetch: host.fetch, hostname: "127.0.0.1", port: 0, overrideGlobalObjects: false };
  const server = serve(options, (address) => resolve(address.port));
  afterAll(() => void server.close());
});
const ways = {
  "in the same process": async (path: string, init?: RequestInit) => host.request(path, init),
  "over a socket": (path: string, init?: RequestInit) =>
    fetch(`http://127.0.0.1:${port}${path}`, { ...init, redirect: "manual" }),
};

const file = `SQLite format 3\0${"x".repeat(100)}`;
/** Method, path, status, content type, and the body or its beginning. */
const requests: readonly [string, string, number, string | null, string][] = [
  ["POST", "/db/execute", 200, json, '{"results":[]}'],
  ["POST", "/db/execute?queue", 200, json, '{"results":[],"sequence_number"'],
  ["GET", "/db/query?q=SELECT+1", 200, json, '{"results":[]}'],
  ["POST", "/db/query?level=none", 200, json, '{"results":[]}'],
  ["POST", "/db/request", 200, json, '{"results":[]}'],
  ["GET", "/db/sql?q=SELECT+1", 200, json, '{"results":[]}'],
  ["POST", "/db/load", 200, "text/plain; charset=utf-8", '{"results":[]}'],
  ["GET", "/db/backup", 200, "application/octet-stream", "SQLite format 3"],
  ["POST", "/boot?x", 301, null, ""],
  ["POST", "/snapshot", 200, null, ""],
  ["POST", "/reap", 200, json, '{"snapshots_reaped":3'],
  ["GET", "/nodes?ver=2", 200, json, '{"nodes":[]}'],
  ["GET", "/leader", 200, json, '{"id":"n1"'],
  ["POST", "/leader", 200, null, ""],
  ["DELETE", "/remove", 200, null, ""],
  ["GET", "/status", 200, json, "{}"],
  ["GET", "/readyz", 200, "text/plain; charset=utf-8", "[+]node ok"],
  ["GET", "/metrics", 200, "text/plain; version=0.0.4; charset=utf-8", "# HELP"],
  ["GET", "/licenses", 200, "text/plain; charset=utf-8", "quolite"],
  ["GET", "/debug/vars?key=http", 200, json, '{\n"http"'],
  ["GET", "/debug/pprof/symbol", 200, "text/plain; charset=utf-8", "num_symbols"],
  ["GET", "/debug/pprof/heap", 200, "application/octet-stream", "{}"],
  ["GET", "/console/", 200, "text/html; charset=utf-8", "<!DOCTYPE html>"],
  ["HEAD", "/console/", 200, "text/html; charset=utf-8", ""],
  ["GET", "/console/static/js/app.js", 200, "text/javascript; charset=utf-8", "import"],
  ["GET", "/console/none", 404, "text/plain; charset=utf-8", "404 page not found\n"],
  ["GET", "/db/query?timeout=5", 400, "text/plain; charset=utf-8", "timeout is not a valid duration\n"],
  ["HEAD", "/status", 200, json, ""],
  ["HEAD", "/nodes", 405, json, ""],
  ["PUT", "/db/execute", 405, json, ""],
  ["OPTIONS", "/db/execute", 200, null, ""],
];

const asJson = { "Content-Type": "application/json" };

beforeEach(() => {
  answered.length = 0;
});

describe.each(Object.entries(ways))("the API mounted in a Hono app, called %s", (_way, ask) => {
  describe.each(["/route", "/mount", "/acme/sql"])("under %s", (base) => {
    test.each(requests)(
      "the API mounted in a Hono app responds to %s %s with status %i",
      async (method, path, status, type, body) => {
        const isFile = path.startsWith("/boot");
        const sent =
          method === "POST"
            ? { body: isFile ? file : path === "/leader" ? "{}" : "[]", headers: path.startsWith("/db/") ? asJson : {} }
            : method === "DELETE"
              ? { body: '{"id":"n2"}' }
              : {};
        const response = await ask(base + path, { method, ...sent });
        expect(response.status).toBe(status);
        expect(response.headers.get("content-type")).toBe(type);
        expect(response.headers.get("x-rqlite-version")).toBe("v10.3.0");
        const text = await response.text();
        expect(body === "" ? text : text.slice(0, body.length)).toBe(body);
        if (status === 301) expect(response.headers.get("location")).toBe("http://lead:4001/boot?x");
      },
    );

    test("the API mounted in a Hono app redirects to the console under its own base path", async () => {
      for (const path of base === "/mount" ? ["/", "/console"] : ["", "/console"]) {
        const response = await ask(base + path);
        const location = new URL(response.headers.get("location") ?? "", `http://h${base}${path}`);
        expect(location.pathname).toBe(`${base}/console/`);
      }
    });

    test("the API mounted in a Hono app labels request metrics without the base path", async () => {
      await ask(`${base}/status`);
      const text = await (await ask(`${base}/metrics`)).text();
      const routes = new Set([...text.matchAll(/duration_seconds_count\{route="([^"]*)"/g)].map(([, route]) => route));
      expect(routes).toContain("/status");
      expect([...routes].filter((route) => route?.startsWith(base))).toEqual([]);
    });
  });

  test("mounting the API doesn't affect the host app's own routes", async () => {
    for (const [path, status, text] of [
      ["/own", 200, "the host's"],
      ["/route/own", 200, "the host's, beside the app's"],
      ["/nowhere", 404, "404 Not Found"],
      ["/route/nowhere", 404, "404 Not Found"],
    ] as const) {
      const response = await ask(path);
      expect([response.status, await response.text()]).toEqual([status, text]);
    }
    expect((await ask("/own")).headers.has("x-rqlite-version")).toBe(false);
  });

  test("the API mounted in a Hono app returns 401 without credentials, and 200 for an authorized user", async () => {
    const denied = await ask("/secured/db/execute", { method: "POST", body: "[]", headers: asJson });
    expect([denied.status, denied.headers.get("www-authenticate")]).toEqual([401, 'Basic realm="rqlite"']);
    const headers = { ...asJson, Authorization: "execute" };
    expect((await ask("/secured/db/execute", { method: "POST", body: "[]", headers })).status).toBe(200);
  });

  test("the API mounted in a Hono app returns 500 for an internal error, and reports the error", async () => {
    const node = new FakeNode({ status: () => Promise.reject(new Error("broken")) });
    const response = await new Hono().route("/db", node.app).request("/db/status");
    expect([response.status, await response.text()]).toEqual([500, "internal error\n"]);
    expect(node.failures).toEqual([new Error("broken")]);
  });
});

test("the API mounted in a Hono app logs the client address of the socket", async () => {
  for (const base of ["/route", "/mount"]) await ways["over a socket"](`${base}/status`);
  expect(answered.map(({ remoteAddress, path }) => [remoteAddress, path])).toEqual([
    ["127.0.0.1", "/status"],
    ["127.0.0.1", "/status"],
  ]);
});
