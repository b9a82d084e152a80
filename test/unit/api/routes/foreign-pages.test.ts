import { describe, expect, test } from "vitest";
import type { HttpConfig } from "../../../../src/core/api/http/mod.ts";
import { FakeNode, listAuthorizer } from "./fake-node.ts";

type Headers = Record<string, string>;
const listener = { names: ["127.0.0.1", "db.example.org"], port: 4001, hasTls: false, isLoopback: true };
const members = { memberUrls: () => ["http://localhost:4003", "https://N3.example.org:443"] };
const nodeWith = (config: Partial<HttpConfig> = {}): FakeNode => new FakeNode(members, { listener, ...config });
const evil = "https://evil.example";
/** The minimal headers that each browser sends in a request to a DNS-rebound host name. */
const direct = { host: "evil.example:4001", connection: "keep-alive", "accept-encoding": "gzip, deflate" };
const chromium = { ...direct, "user-agent": "Mozilla/5.0 (X11; Linux x86_64)" };
const firefox = { ...direct, "user-agent": "", "accept-language": "" };
const powerShell = {
  "user-agent": "Mozilla/5.0 (Windows NT 10.0; Microsoft Windows 10.0.26100; en-US) PowerShell/7.5.0",
};

/** Returns whether a write and a WebSocket pass. Both must agree. */
async function passes(given: Headers, config: Partial<HttpConfig> = {}): Promise<boolean> {
  const node = nodeWith(config);
  const headers = { host: "localhost:4001", "content-type": "text/plain", authorization: "execute", ...given };
  const { status } = await node.post("/db/execute", "DROP TABLE t", headers);
  expect([200, 403]).toContain(status);
  expect(node.calls.some(({ name }) => name === "submit")).toBe(status === 200);
  expect(node.app.webSockets.subprotocolFor(new Headers(headers))).toBe(status === 200 ? "" : null);
  return status === 200;
}

test.each<[string, Headers, boolean]>([
  ["admits a request without browser headers", {}, true],
  ["admits the node's own page", { origin: "http://localhost:4001", "sec-fetch-site": "same-origin" }, true],
  [
    "admits the node's own page without Sec-Fetch-Site",
    { host: "10.0.0.7:4001", origin: "http://10.0.0.7:4001" },
    true,
  ],
  [
    "admits the node's own page behind a proxy",
    { origin: "http://db.example", "x-forwarded-host": "db.example" },
    true,
  ],
  ["admits a URL typed into the address bar", { "sec-fetch-site": "none" }, true],
  ["admits another cluster member's page", { origin: "http://127.0.0.1:4003", "sec-fetch-site": "cross-site" }, true],
  ["admits another cluster member's page at the default port", { origin: "https://n3.example.org" }, true],
  ["rejects a foreign page", { origin: evil, "sec-fetch-site": "cross-site" }, false],
  ["rejects a foreign page without Sec-Fetch-Site", { origin: evil }, false],
  ["rejects a cross-site request without an Origin header", { "sec-fetch-site": "cross-site" }, false],
  [
    "rejects a page from another port of the same host",
    { origin: "http://localhost:3000", "sec-fetch-site": "same-site" },
    false,
  ],
  ["rejects the null origin of a sandboxed frame or a file", { origin: "null" }, false],
  ["rejects an origin that only begins like the node's", { origin: "http://localhost:4001.evil.example" }, false],
  ["rejects a DNS-rebound host name", { host: "evil.example:4001", origin: "http://evil.example:4001" }, false],
  ["rejects a DNS-rebound host name with the headers of a Chromium GET", chromium, false],
  ["rejects a DNS-rebound host name with the headers of a Firefox GET", firefox, false],
  [
    "rejects a DNS-rebound host name in a range request",
    { ...firefox, "accept-encoding": "identity", range: "bytes=0-" },
    false,
  ],
  ["rejects a DNS-rebound host name with X-Forwarded-For", { ...chromium, "x-forwarded-for": "10.0.0.1" }, false],
  ["rejects a DNS-rebound host name through a forward proxy", { ...chromium, connection: "close" }, false],
  ["rejects a DNS-rebound host name through a forwarded port", { ...chromium, host: "evil.example" }, false],
  ["rejects a host name that only begins with localhost", { ...chromium, host: "localhost.evil.example:4001" }, false],
  ["admits curl or a health check with any host name", { host: "shop.example:4001" }, true],
  ["admits Python's requests library with any host name", { ...direct, "user-agent": "python-requests/2.32" }, true],
  ["admits PowerShell with any host name", { ...direct, ...powerShell }, true],
  ["rejects a DNS-rebound page that poses as PowerShell", { ...firefox, ...powerShell }, false],
  ["admits Node's fetch with any host name", { ...direct, "accept-language": "*", "sec-fetch-mode": "cors" }, true],
  [
    "admits a browser behind a reverse proxy",
    { ...chromium, host: "shop.example", "x-forwarded-for": "10.0.0.1" },
    true,
  ],
  [
    "admits a browser behind a reverse proxy that adds no header",
    { ...chromium, host: "shop.example", connection: "close" },
    true,
  ],
  ["admits the node's advertised host name", { ...chromium, host: "DB.example.org:4001" }, true],
  ...["[::1]:4001", "127.0.0.1", "app.localhost:80", "host.docker.internal:4001", "laptop:4001", "myhost.lan:4001"].map(
    (host): [string, Headers, boolean] => [`admits the local host name ${host}`, { ...chromium, host }, true],
  ),
])("the cross-origin check %s", async (_, headers, expected) => expect(await passes(headers)).toBe(expected));

test("-http-allow-origin admits requests from the configured origin only", async () => {
  const foreign = { origin: evil, "sec-fetch-site": "cross-site" };
  expect(await passes(foreign, { allowOrigin: evil })).toBe(true);
  expect(await passes({ referer: `${evil}/a`, "sec-fetch-site": "cross-site" }, { allowOrigin: evil })).toBe(true);
  expect(await passes(foreign, { allowOrigin: "https://good.example" })).toBe(false);
});

test("-http-allow-origin * lets a foreign page only read, unless the node has users", async () => {
  const any = { allowOrigin: "*" };
  for (const headers of [{ origin: evil }, { ...chromium, origin: "http://evil.example:4001" }]) {
    expect(await passes(headers, any)).toBe(false);
    expect(await passes(headers, { ...any, authorizer: listAuthorizer })).toBe(true);
    const node = nodeWith(any);
    expect((await node.send("GET", "/db/query?q=SELECT+1", { headers })).status).toBe(200);
    expect((await node.post("/db/query", '["SELECT 1"]', headers)).status).toBe(200);
    for (const path of ["/", "/db/request", "/db/load", "/v3/pipeline", "/databases/a"])
      expect(await (await node.post(path, "[]", headers)).text()).toContain("name the page's origin");
    expect((await node.send("DELETE", "/remove", { headers })).status).toBe(403);
  }
  expect(await passes({}, any)).toBe(true);
  expect(await passes({ origin: "http://localhost:4003" }, any)).toBe(true);
});

test("the DNS rebinding check applies on any address, but only without users and without TLS", async () => {
  const headers = { ...chromium, host: "db.example:4001" };
  const onNetwork = { listener: { ...listener, isLoopback: false } };
  expect(await passes(headers, onNetwork)).toBe(false);
  expect(await passes(headers, { ...onNetwork, allowOrigin: "http://db.example:4001" })).toBe(true);
  expect(await passes({ host: "db.example:4001" }, onNetwork)).toBe(true);
  const multicast = { ...chromium, host: "pi.local:4001" };
  expect([await passes(multicast, onNetwork), await passes(multicast)]).toEqual([true, false]);
  expect(await passes(headers, { listener: { ...listener, hasTls: true } })).toBe(true);
  expect(await passes(headers, { authorizer: listAuthorizer })).toBe(true);
  expect(await passes({ origin: evil }, { authorizer: listAuthorizer })).toBe(false);
  // An app that mounts the API has its own host names, so only the origin is checked.
  expect((await nodeWith().app.request("/status", { headers })).status).toBe(200);
  expect((await nodeWith().app.request("/status", { headers: { origin: evil } })).status).toBe(403);
});

test("a request without a Host header passes the origin check only if its Origin matches its URL", async () => {
  const statusOf = async (origin: string): Promise<number> =>
    (await nodeWith().app.fetch(new Request("https://app.example/status", { headers: { origin } }))).status;
  expect([await statusOf("https://app.example"), await statusOf("https://app.example:8443")]).toEqual([200, 403]);
});

describe("the origin check on every route", () => {
  const routes = new Set(
    nodeWith().app.routes.map(({ method, path }) => `${method === "ALL" ? "GET" : method} ${path}`),
  );
  test.each([...routes])("%s returns 403 for a request from a foreign origin", async (route) => {
    const [method = "", path = ""] = route.split(" ");
    const node = nodeWith();
    const response = await node.send(method, path.replace("*", "x"), { headers: { origin: evil } });
    expect([response.status, await response.text()]).toEqual([
      403,
      `forbidden: a web page of "${evil}" may not use this node: see -http-allow-origin\n`,
    ]);
    expect(node.calls.filter(({ name }) => name !== "memberUrls")).toEqual([]);
  });
});

test("a cross-site link can open the console page, but no API endpoint", async () => {
  const statusOf = async (path: string, dest = "document"): Promise<number> =>
    (await nodeWith().send("GET", path, { headers: { "sec-fetch-site": "cross-site", "sec-fetch-dest": dest } }))
      .status;
  expect([await statusOf("/"), await statusOf("/console/")]).toEqual([302, 200]);
  for (const path of ["/db/backup", "/db/query?q=SELECT+1", "/console/session"]) expect(await statusOf(path)).toBe(403);
  expect(await statusOf("/console/", "iframe")).toBe(403);
});

test.each([evil, "*"])(
  "with -http-allow-origin=%s, CORS allows all methods and headers that the client library uses",
  async (allowOrigin) => {
    const node = nodeWith({ allowOrigin });
    const sent = ["authorization", "content-type", "idempotency-key", "idempotency-seq", "last-event-id"];
    const listed = ({ headers }: Response, name: string) =>
      headers.get(`access-control-${name}`)?.toLowerCase().split(", ");
    const asked = { origin: evil, "access-control-request-headers": sent.join() };
    const preflight = await node.send("OPTIONS", "/db/leases/7", { headers: asked });
    expect(listed(preflight, "allow-methods")).toEqual(expect.arrayContaining(["get", "post", "patch", "delete"]));
    expect(listed(preflight, "allow-headers")).toEqual(expect.arrayContaining(sent));
    for (const own of [{}, { "idempotency-key": "k" }]) {
      const response = await node.post("/db/execute", '["DELETE FROM t"]', { origin: evil, ...own });
      expect(listed(response, "expose-headers")).toEqual(expect.arrayContaining(["x-rqlite-version", "retry-after"]));
    }
  },
);

test.each(["OPTIONS", "POST"])(
  "the response to %s has CORS headers for the console of another cluster member",
  async (method) => {
    const origin = "http://localhost:4003";
    const { headers } = await nodeWith().send(method, "/db/query", { headers: { origin }, body: "[]" });
    expect(headers.get("access-control-allow-origin")).toBe(origin);
    expect(headers.get("access-control-allow-headers")).toMatch(/Content-Type.*X-Quolite-Console/);
  },
);
