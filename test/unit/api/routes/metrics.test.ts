import { expect, test } from "vitest";
import type { Reply } from "../../../../src/core/service/mod.ts";
import { plainFailure } from "../../../../src/core/sql/results/mod.ts";
import { bytesOf, FakeNode } from "./fake-node.ts";

/** Returns the number of requests in `/metrics`, by route and outcome. */
async function counted(node: FakeNode): Promise<Readonly<Record<string, number>>> {
  const response = await node.get("/metrics");
  expect(response.headers.get("content-type")).toBe("text/plain; version=0.0.4; charset=utf-8");
  const counts = (await response.text()).matchAll(
    /^quolite_http_request_duration_seconds_count\{route="(.*)",outcome="(.*)"\} (\d+)$/gm,
  );
  return Object.fromEntries([...counts].map(([, route, outcome, count]) => [`${route} ${outcome}`, Number(count)]));
}

test("/metrics records request durations by route and outcome", async () => {
  const replies: Reply[] = [
    { type: "json", body: bytesOf("{}"), failure: null, statements: 1 },
    {
      type: "json",
      body: bytesOf('{"results":[],"error":"disallowed pragma"}'),
      failure: plainFailure("no"),
      statements: 1,
    },
    { type: "error", code: "FAILED", message: "leadership lost while committing log" },
    { type: "no-leader" },
  ];
  const node = new FakeNode({
    submit: async () => replies.shift() ?? { type: "not-open" },
    status: () => Promise.reject(new Error("broken")),
  });
  for (let sent = 0; sent < 5; sent++) await node.post("/db/execute");
  await node.get("/db/query?q=");
  await node.get("/db/sql?q=x");
  await node.get("/nowhere");
  await node.get("/status");
  await node.send("OPTIONS", "/status");
  expect(await counted(node)).toEqual({
    "/db/execute ok": 1,
    "/db/execute error": 4,
    "/db/query refused": 1,
    "/db/sql ok": 1,
    "/status error": 1,
    "other refused": 1,
  });
});

test("/metrics exports the request error counter from zero, so that an alert sees the first error", async () => {
  const node = new FakeNode({ status: () => Promise.reject(new Error("broken")) });
  const errors = async (): Promise<string | undefined> =>
    (await (await node.get("/metrics")).text()).match(/^quolite_http_requests_total\{outcome="error"\} (\d+)$/m)?.[1];
  expect(await errors()).toBe("0");
  await node.get("/status");
  expect(await errors()).toBe("1");
});

test("the request duration histogram measures the time until the response begins", async () => {
  const node: FakeNode = new FakeNode({
    submit: async () => {
      node.monotonicMs += 30;
      return { type: "json", body: bytesOf("{}"), failure: null, statements: 1 };
    },
  });
  await node.post("/db/request");
  const text = await (await node.get("/metrics")).text();
  const series = 'quolite_http_request_duration_seconds_bucket{route="/db/request",outcome="ok",le=';
  expect(text).toContain(`${series}"0.025"} 0\n${series}"0.05"} 1\n`);
});
