import { describe, expect, test } from "vitest";
import { FakeNode, listAuthorizer } from "./fake-node.ts";

const json = "application/json; charset=utf-8";
const text = "text/plain; charset=utf-8";

interface Row {
  readonly path: string;
  /** The allowed ones of `everyMethod`. Others get a 405. */
  readonly methods: readonly string[];
  readonly permissions: readonly string[];
  /** Content type of a 405. */
  readonly earlyType: string | null;
  readonly counter?: string;
  /** Status of a good request. */
  readonly status?: number;
}

const everyMethod = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "PROPFIND"];

/** All routes of rqlite, and some paths that merely begin like them. */
const rows: readonly Row[] = [
  { path: "/", methods: everyMethod, permissions: [], earlyType: null, status: 302 },
  { path: "/console", methods: everyMethod, permissions: [], earlyType: null, status: 301 },
  { path: "/console/", methods: ["GET", "HEAD"], permissions: ["ui"], earlyType: null, counter: "ui" },
  { path: "/consoleX", methods: ["GET", "HEAD"], permissions: ["ui"], earlyType: null, counter: "ui", status: 404 },
  { path: "/db/execute", methods: ["POST"], permissions: ["execute"], earlyType: json, counter: "executions" },
  { path: "/db/query", methods: ["GET", "POST"], permissions: ["query"], earlyType: json, counter: "queries" },
  { path: "/db/queryfoo", methods: ["GET", "POST"], permissions: ["query"], earlyType: json, counter: "queries" },
  { path: "/db%2Fquery", methods: ["GET", "POST"], permissions: ["query"], earlyType: json, counter: "queries" },
  { path: "/db/request", methods: ["POST"], permissions: ["query", "execute"], earlyType: json, counter: "requests" },
  { path: "/db/backup", methods: ["GET"], permissions: ["backup"], earlyType: null, counter: "backups" },
  { path: "/db/load", methods: ["POST"], permissions: ["load"], earlyType: null, counter: "loads" },
  { path: "/db/sql?q=x", methods: ["GET", "POST"], permissions: ["query"], earlyType: json, counter: "sql_analyze" },
  { path: "/boot", methods: ["POST"], permissions: ["load"], earlyType: null, counter: "boot" },
  { path: "/snapshot", methods: ["POST"], permissions: ["snapshot"], earlyType: null, counter: "user_snapshots" },
  { path: "/reap", methods: ["POST"], permissions: ["snapshot"], earlyType: null, counter: "user_reaps" },
  { path: "/remove", methods: ["DELETE"], permissions: ["remove"], earlyType: null },
  { path: "/removeit", methods: ["DELETE"], permissions: ["remove"], earlyType: null },
  { path: "/promote", methods: ["POST"], permissions: ["promote"], earlyType: null },
  { path: "/demote", methods: ["POST"], permissions: ["demote"], earlyType: null },
  { path: "/status", methods: ["GET", "HEAD"], permissions: ["status"], earlyType: json, counter: "num_status" },
  { path: "/statusXYZ", methods: ["GET", "HEAD"], permissions: ["status"], earlyType: json, counter: "num_status" },
  { path: "/nodes", methods: ["GET"], permissions: ["status"], earlyType: json },
  { path: "/cluster", methods: ["GET"], permissions: ["status"], earlyType: json },
  { path: "/db/tables", methods: ["GET"], permissions: ["query"], earlyType: json },
  { path: "/db/import", methods: ["POST"], permissions: ["execute"], earlyType: json, status: 400 },
  { path: "/leader", methods: ["GET", "POST"], permissions: ["leader-ops"], earlyType: json },
  { path: "/readyz", methods: ["GET", "HEAD"], permissions: ["ready"], earlyType: null, counter: "num_readyz" },
  { path: "/licenses", methods: ["GET"], permissions: ["status"], earlyType: text },
  { path: "/debug/vars", methods: everyMethod, permissions: ["status"], earlyType: json },
  { path: "/debug/pprof/cmdline", methods: everyMethod, permissions: ["status"], earlyType: null },
  { path: "/debug/pprof/heap", methods: everyMethod, permissions: ["all"], earlyType: null },
  { path: "/debug/pprof/%68eap", methods: everyMethod, permissions: ["all"], earlyType: null },
  { path: "/debug/pprof/heap/", methods: everyMethod, permissions: ["status"], earlyType: null, status: 404 },
  { path: "/metrics", methods: ["GET"], permissions: ["status"], earlyType: text },
  {
    path: "/metrics/samples",
    methods: ["GET"],
    permissions: ["status"],
    earlyType: json,
    counter: "num_metrics_samples",
  },
  {
    path: "/metrics/metadata",
    methods: ["GET"],
    permissions: ["status"],
    earlyType: json,
    counter: "num_metrics_metadata",
  },
];

/** Paths that look like routes but are none: longer ones, other cases, endpoints of old rqlite versions. */
const nowhere = [
  "/boot/",
  "/bootX",
  "/snapshot/",
  "/reapX",
  "/leaderX",
  "/licenses/",
  "/debug/varsX",
  "/debug",
  "/metrics/",
  "/DB/query",
  "/db",
  "/db/",
  "/db/unknown",
  "//db/query",
  "/join",
  "/notify",
  "/x/db/query",
];

/** Sends a request with a body that the route accepts. */
function send(node: FakeNode, method: string, path: string, permissions: readonly string[]): Promise<Response> {
  const isFile = path.startsWith("/boot") || path.startsWith("/db/load");
  const body = isFile
    ? `SQLite format 3\0${"x".repeat(100)}`
    : /^\/(?:remove|promote|demote|leader)/.test(path)
      ? '{"id":"n1"}'
      : "[]";
  return node.send(method, path, {
    headers: { Authorization: permissions.join(" ") },
    ...(method === "GET" || method === "HEAD" ? {} : { body }),
  });
}

const leading = {
  leader: async () =>
    ({
      type: "leader",
      node: { id: "n1", addr: "r:1", voter: true, leader: true, probe: { reachable: false, error: "down" } },
    }) as const,
};

describe.each(rows)("$path", ({ path, methods, permissions, earlyType, counter, status = 200 }) => {
  test.each(everyMethod)(
    "a route serves %s if it supports that method, and otherwise returns 405 with an Allow header",
    async (method) => {
      const node = new FakeNode(leading, { servesProfiles: true });
      // With a body, this is libSQL's route for statements.
      const response = await (path === "/" ? node.send(method, path) : send(node, method, path, []));
      expect(response.headers.get("allow")?.split(", ").sort()).toEqual(
        methods.includes(method) ? undefined : [...methods, "OPTIONS"].sort(),
      );
      if (methods.includes(method)) {
        expect(response.status).toBe(status);
      } else {
        expect(response.status).toBe(405);
        expect(response.headers.get("content-type")).toBe(earlyType);
        expect(await response.text()).toBe("");
        expect(node.calls).toEqual([]);
      }
      if (method === "HEAD") expect(await response.text()).toBe("");
    },
  );

  test("a route checks permissions before the HTTP method", async () => {
    const all = new FakeNode(leading, { authorizer: listAuthorizer, servesProfiles: true });
    const method = methods[0] ?? "GET";
    expect((await send(all, method, path, permissions)).status).toBe(status);
    expect(all.metrics.http.auth_ok).toBe(permissions.length > 0 ? 1 : 0);
    expect(all.metrics.http.auth_fail).toBe(0);
    for (const held of [[], ...permissions.map((missing) => permissions.filter((other) => other !== missing))]) {
      if (permissions.length === 0) break;
      for (const any of [method, "PUT"]) {
        const node = new FakeNode(leading, { authorizer: listAuthorizer });
        const response = await send(node, any, path, held);
        expect(response.status).toBe(401);
        expect(response.headers.get("content-type")).toBe(text);
        expect(await response.text()).toBe(
          `unauthorized: this takes the name and password of a user with the permission ${permissions.join(" and ")}\n`,
        );
        expect(node.calls).toEqual([]);
        expect(node.metrics.http.auth_fail).toBe(1);
        expect(node.metrics.http.auth_ok).toBe(0);
      }
    }
  });

  test("a route increments only its own request counter, once, even if the request is rejected", async () => {
    for (const [authorizer, method] of [
      [null, methods[0] ?? "GET"],
      [null, "PUT"],
      [listAuthorizer, "PUT"],
    ] as const) {
      const node = new FakeNode(leading, { authorizer });
      await send(node, method, path, []);
      const { auth_ok, auth_fail, leader_not_found, ...counters } = node.metrics.http;
      const bumped = Object.entries(counters).filter(([, count]) => count !== 0);
      expect(bumped).toEqual(counter === undefined ? [] : [[counter, 1]]);
    }
  });

  test("a route responds to OPTIONS with an empty 200 without checking credentials", async () => {
    const node = new FakeNode(leading, { authorizer: listAuthorizer });
    const response = await node.send("OPTIONS", `${path}${path.includes("?") ? "&" : "?"}timeout=bad;`);
    expect(response.status).toBe(200);
    expect(response.headers.get("content-type")).toBeNull();
    expect(await response.text()).toBe("");
    expect(node.metrics.http.auth_fail + node.metrics.http.auth_ok).toBe(0);
  });

  test("a route validates the query string before permissions and the HTTP method", async () => {
    const node = new FakeNode(leading, { authorizer: listAuthorizer });
    const response = await send(node, "PUT", `${path}${path.includes("?") ? "&" : "?"}timeout=5`, []);
    expect(response.status).toBe(400);
    expect(await response.text()).toBe("timeout is not a valid duration\n");
    expect(node.metrics.http.auth_fail).toBe(0);
  });
});

describe("unknown paths", () => {
  test.each(nowhere)("the unknown path %s returns an empty 404 for every method", async (path) => {
    for (const method of everyMethod) {
      const node = new FakeNode({}, { authorizer: listAuthorizer });
      const response = await send(node, method, path, []);
      expect(response.status).toBe(404);
      expect(response.headers.get("content-type")).toBeNull();
      expect(await response.text()).toBe("");
    }
  });
  test("an unknown path with an invalid query string returns 400 instead of 404", async () => {
    const response = await new FakeNode().get("/nowhere?retries=x");
    expect(response.status).toBe(400);
    expect(await response.text()).toBe("retries is not a valid integer\n");
    expect((await new FakeNode().send("OPTIONS", "/nowhere?retries=x")).status).toBe(200);
  });
});

describe("headers of every response", () => {
  const paths = ["/db/query?q=x", "/nowhere", "/db/query?q=", "/console/", "/", "/readyz"];
  const standing = (response: Response): Record<string, string> =>
    Object.fromEntries(
      [...response.headers].filter(([name]) => /^(?:x-rqlite-version|access-control-.*|www-authenticate)$/.test(name)),
    );

  test.each(paths)("every response for %s has the version and CORS headers", async (path) => {
    for (const method of ["GET", "OPTIONS", "PUT"]) {
      expect(standing(await new FakeNode().send(method, path))).toEqual({
        "x-rqlite-version": "v10.3.0",
        "access-control-allow-methods": "OPTIONS, GET, POST",
        "access-control-allow-headers": "Content-Type, Authorization, Last-Event-ID",
      });
      const secured = new FakeNode({}, { authorizer: () => "allow", allowOrigin: "https://a.b" });
      expect(standing(await secured.send(method, path))).toEqual({
        "x-rqlite-version": "v10.3.0",
        "access-control-allow-origin": "https://a.b",
        "access-control-allow-methods": "OPTIONS, GET, POST",
        "access-control-allow-headers": "Content-Type, Authorization, Last-Event-ID",
        "access-control-allow-credentials": "true",
        "www-authenticate": 'Basic realm="rqlite"',
      });
    }
  });
  test("an empty version is sent as 'unknown', and an empty allowed origin sends no CORS origin header", async () => {
    const response = await new FakeNode({}, { versionHeader: "", allowOrigin: "" }).get("/nowhere");
    expect(response.headers.get("x-rqlite-version")).toBe("unknown");
    expect(response.headers.get("access-control-allow-origin")).toBeNull();
  });
});

describe("a failing request handler", () => {
  test.each([
    ["rejects with an Error", () => Promise.reject(new Error("boom"))],
    ["rejects with a string", () => Promise.reject("boom")],
    [
      "throws synchronously",
      () => {
        throw new Error("boom");
      },
    ],
  ])("a request handler that %s causes a 500, and the error is reported", async (_name, submit) => {
    const node = new FakeNode({ submit });
    const response = await node.post("/db/execute", '["x"]');
    expect(response.status).toBe(500);
    expect(response.headers.get("content-type")).toBe(text);
    expect(await response.text()).toBe("internal error\n");
    expect(node.failures).toHaveLength(1);
  });
});

test("a rejected request gets its 4xx response without waiting for the request body", async () => {
  const endless = () => new ReadableStream<Uint8Array>({ pull: () => new Promise(() => undefined) });
  const node = new FakeNode({}, { authorizer: listAuthorizer });
  for (const [path, status] of [
    ["/db/execute", 401],
    ["/nowhere", 404],
    ["/db/execute?timeout=x", 400],
  ] as const) {
    expect((await node.send("POST", path, { body: endless() })).status).toBe(status);
  }
  expect((await new FakeNode().send("PUT", "/db/execute", { body: endless() })).status).toBe(405);
});
