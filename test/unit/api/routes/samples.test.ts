import { expect, test } from "vitest";
import type { MetricSamples } from "../../../../src/core/api/http/mod.ts";
import { FakeNode } from "./fake-node.ts";

const startedMs = Date.parse("2026-03-01T12:00:00Z");
const samples: MetricSamples = {
  node: { startedMs, hasWebhook: true },
  intervalMs: 10_000,
  metrics: [
    { namespace: "http", name: "queries", type: "counter", unit: "", description: "Queries." },
    { namespace: "raft", name: "role", type: "info", unit: "", description: "Role." },
  ],
  retained: async () => [
    { timeMs: startedMs + 500, values: [0, null] },
    { timeMs: startedMs + 10_500, values: [7, "Leader"] },
  ],
};
const clock = { nowMs: () => startedMs + 11_000, monotonicMs: () => 0 };
const get = (path: string): Promise<Response> => new FakeNode({}, { samples, clock }).get(path);

const first = {
  timestamp: "2026-03-01T12:00:00.5Z",
  values: { http: { queries: 0 } },
  errors: { raft: "store not open" },
};
const second = { timestamp: "2026-03-01T12:00:10.5Z", values: { http: { queries: 7 }, raft: { role: "Leader" } } };

test.each([
  ["", [first, second]],
  ["pretty", [first, second]],
  ["since=0001-01-01T00:00:00Z", [first, second]],
  ["since=2026-03-01T12:00:00.499999999Z", [first, second]],
  ["since=2026-03-01T12:00:00.5Z", [second]],
  ["since=2026-03-01T13:00:10.5%2B01:00", []],
  ["at=2026-03-01T12:00:10.499999999Z", [first]],
  ["at=2026-03-01T07:00:10.5-05:00", [second]],
  ["at=9999-12-31T23:59:59Z", [second]],
])("/metrics/samples?%s returns the samples in that range", async (query, values) => {
  const response = await get(`/metrics/samples?${query}`);
  expect(response.headers.get("cache-control")).toBe("no-store");
  expect(await response.json()).toEqual({
    id: "n1",
    start_time: "2026-03-01T12:00:00Z",
    time: "2026-03-01T12:00:11Z",
    collection_interval: "10s",
    cdc_enabled: true,
    values,
  });
});

test.each([
  ["at=2026-03-01T12:00:00Z", 404, "no retained sample at or before the requested time"],
  ["at=x&since=y", 400, "at and since are mutually exclusive"],
  ["at", 400, "at must be an RFC3339 timestamp"],
  ["at=2026-02-30T12:00:00Z", 400, "at must be an RFC3339 timestamp"],
  ["at=2026-03-01T24:00:00Z", 400, "at must be an RFC3339 timestamp"],
  ["since=", 400, "since must be an RFC3339 timestamp"],
  ["since=2026-03-01", 400, "since must be an RFC3339 timestamp"],
  ["since=2026-03-01T12:00:00", 400, "since must be an RFC3339 timestamp"],
  ["since=2026-03-01T12:00:00+01:00", 400, "since must be an RFC3339 timestamp"],
  ["since=1772366400", 400, "since must be an RFC3339 timestamp"],
])("/metrics/samples?%s gets %i", async (query, status, text) => {
  const response = await get(`/metrics/samples?${query}`);
  expect([response.status, await response.text()]).toEqual([status, `${text}\n`]);
});

test("/metrics/metadata describes each metric under its namespace", async () => {
  expect(await (await get("/metrics/metadata")).json()).toEqual({
    http: { queries: { type: "counter", unit: "", description: "Queries." } },
    raft: { role: { type: "info", unit: "", description: "Role." } },
  });
});
