import { describe, expect, test } from "vitest";
import { createApi } from "../../../../src/core/api/http/mod.ts";
import { routeTable } from "../../../../src/core/api/routes/route-table.ts";
import type { Decision } from "../../../../src/core/auth/mod.ts";
import { Registry } from "../../../../src/core/metrics/mod.ts";
import type { Reply, Service } from "../../../../src/core/service/mod.ts";
import { plainFailure } from "../../../../src/core/sql/results/mod.ts";
import { bytesOf, FakeNode, streamOf } from "./fake-node.ts";

const connection = { isClosed: () => false, remoteAddress: "127.0.0.1" };
const sample = new FakeNode();
const table = routeTable(createApi(sample.service, { ...sample.config, registry: new Registry() }));
/** Every method of every path in the table. */
const routes = Object.entries(table).flatMap(([path, methods]) =>
  Object.entries(methods).map(([method, route]) => ({
    method: method === "*" ? "GET" : method,
    path: path.replace("*", "x"),
    isFast: "respond" in route && method !== "HEAD",
  })),
);
const requests = [
  ...routes
    .filter(({ isFast }) => isFast)
    .flatMap(({ method, path }) => [
      [method, path],
      [method, `${path}?db=a`],
    ]),
  ["POST", "/db/execute?queue"],
  ["POST", "/db/execute?timings&pretty"],
  ["POST", "/db/execute?redirect"],
  ["POST", "/db/queryfoo"],
  ["GET", "/db/query?q=SELECT+1"],
  ["GET", "/readyz?noleader"],
  ["GET", "/status?key=store"],
  ["GET", "/nodes?pretty"],
] as const;

const replies: Readonly<Record<string, () => Reply | Promise<Reply>>> = {
  "results synchronously": () => ({ type: "json", body: bytesOf("{}"), failure: null, statements: 2 }),
  "results asynchronously": async () => ({ type: "json", body: bytesOf("{}"), failure: null, statements: 2 }),
  "a top-level error": () => ({
    type: "json",
    body: bytesOf('{"error":"x"}'),
    failure: plainFailure("no"),
    statements: 1,
  }),
  "a stream": () => ({ type: "stream", body: streamOf("a", "b"), failure: null, statements: 1 }),
  "an error": () => ({ type: "error", code: "FAILED", message: "stale read" }),
  "a plain-text error": () => ({
    type: "text",
    status: 500,
    code: "FAILED",
    message: "json: +Inf",
    servedBy: "here:4001",
  }),
  "a redirect": () => ({ type: "redirect", leaderUrl: "http://lead:4001" }),
  "no leader": () => ({ type: "no-leader" }),
  "an exception": () => {
    throw new Error("broken");
  },
  "a rejected promise": () => Promise.reject(new Error("broken")),
};

/** Returns a request's response and all of its side effects. */
async function outcomeOf(
  { calls, failures, logged, metrics, registry }: FakeNode,
  response: Response,
): Promise<unknown> {
  const { status, headers } = response;
  return {
    status,
    headers: [...headers],
    text: await response.text(),
    calls,
    failures,
    logged,
    metrics,
    all: registry.collect(),
  };
}

async function compare(
  submit: Service["submit"],
  decision: Decision | Promise<Decision> | null,
  sent: Record<string, string> = {},
): Promise<void> {
  for (const [method, path] of requests) {
    const services = {
      submit,
      enqueue: () => Promise.reject(new Error("broken")),
      memberUrls: () => ["http://member:4001"],
    };
    const config = { authorizer: decision === null ? null : () => decision };
    const [quick, slow] = [new FakeNode(services, config), new FakeNode(services, config)];
    const request = () =>
      new Request(`http://here:4001${path}`, { method, headers: sent, body: method === "GET" ? null : "[]" });
    const answer = await quick.app.fastPath(request(), connection);
    expect(answer).not.toBeNull();
    const { status = 0, headers = {}, body = null } = answer ?? {};
    const expected = await outcomeOf(slow, await slow.app.fetch(request(), connection));
    expect(await outcomeOf(quick, new Response(body, { status, headers })), `${method} ${path}`).toEqual(expected);
  }
}

describe("the fast path and Hono produce the same response, counters and log records", () => {
  test.each(Object.entries(replies))(
    "the HTTP fast path and Hono behave identically when the service yields %s",
    (_name, submit) => compare(submit, null),
  );
  test.each(["allow", "deny", "busy", "broken", "expired", { database: "b" }] as const)(
    "the HTTP fast path and Hono behave identically when the authorizer returns %j",
    async (decision) => {
      const submit = replies["results synchronously"] ?? (() => ({ type: "no-leader" }));
      await compare(submit, decision);
      await compare(submit, Promise.resolve(decision));
    },
  );
  test.each<Record<string, string>>([
    { Origin: "http://foreign.example" },
    { Origin: "http://member:4001", "X-Quolite-Console": "1" },
    { "X-Quolite-Console": "1" },
  ])("the HTTP fast path and Hono behave identically for a browser request with the headers %j", (headers) =>
    compare(() => ({ type: "no-leader" }), "deny", headers),
  );
});

test.each([
  ["PUT", "/db/execute"],
  ["GET", "/db/execute"],
  ["HEAD", "/db/query"],
  ["OPTIONS", "/db/query"],
  ["POST", "/db/query?timeout=5"],
  ["POST", "/db/sql"],
  ["POST", "/status"],
  ["HEAD", "/readyz"],
  ["GET", "/constructor"],
])("the HTTP fast path leaves %s %s to Hono without side effects", (method, path) => {
  const node = new FakeNode();
  expect(node.app.fastPath(new Request(`http://here:4001${path}`, { method }), connection)).toBeNull();
  expect([node.calls, node.metrics]).toEqual([[], new FakeNode().metrics]);
});

test("routes outside the HTTP fast path get the same origin check, parameter validation and logging", async () => {
  for (const { method, path } of routes.filter(({ isFast }) => !isFast)) {
    const node = new FakeNode();
    expect(node.app.fastPath(new Request(`http://here:4001${path}`, { method }), connection)).toBeNull();
    const foreign = await node.send(method, path, { headers: { Origin: "http://foreign.example" } });
    const invalid = await node.send(method, `${path}?timeout=5`);
    expect([foreign.status, invalid.status], `${method} ${path}`).toEqual([403, 400]);
    expect(invalid.headers.get("x-rqlite-version")).toBe("v10.3.0");
    expect(node.logged.map(({ status }) => status)).toEqual([403, 400]);
  }
});
