import { expect, test } from "vitest";
import { post, startNode } from "../../support/node-fixture.ts";
import { runtimesFor } from "../../support/tier.ts";

/** Returns the values of `/metrics` by series. */
async function metricsOf(url: string): Promise<ReadonlyMap<string, number>> {
  const text = await (await fetch(`${url}/metrics`)).text();
  const lines = text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
  return new Map(
    lines.map((line) => {
      const space = line.lastIndexOf(" ");
      return [line.slice(0, space), Number(line.slice(space + 1))];
    }),
  );
}

test.each(runtimesFor("bun"))("/metrics on %s counts requests, log syncs and checkpoints", async (runtime) => {
  const { url } = await startNode(runtime);
  const before = await metricsOf(url);
  await post(url, "/db/execute", ["CREATE TABLE t (a)"]);
  await Promise.all([1, 2, 3].map((a) => post(url, "/db/execute", [["INSERT INTO t VALUES (?)", a]])));
  await fetch(`${url}/snapshot`, { method: "POST" });
  await post(url, "/db/execute", ["INSERT INTO t VALUES (4)"]);
  const after = await metricsOf(url);
  const grown = (series: string): number => (after.get(series) ?? Number.NaN) - (before.get(series) ?? 0);
  expect(grown('quolite_http_request_duration_seconds_count{route="/db/execute",outcome="ok"}')).toBe(5);
  expect(grown("quolite_write_group_requests_sum")).toBe(5);
  expect(grown("quolite_log_sync_duration_seconds_count")).toBe(grown("quolite_raft_commit_index"));
  expect(grown('quolite_checkpoints_total{outcome="ok"}')).toBe(1);
  expect(grown("quolite_checkpoint_duration_seconds_count")).toBe(1);
  expect(after.get("quolite_page_index_versions")).toBe(1);
  expect(after.get("quolite_raft_leader")).toBe(1);
  expect(after.get("quolite_database_bytes")).toBe(8192);
  expect(after.get("quolite_event_loop_lag_seconds_count")).toBeGreaterThanOrEqual(0);
  expect(after.get("process_cpu_seconds_total")).toBeGreaterThan(0);
  expect(after.get("process_resident_memory_bytes")).toBeGreaterThan(10_000_000);
  expect([...after.values()].every((value) => value >= 0)).toBe(true);
});
