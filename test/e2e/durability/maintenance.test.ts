import { expect, test } from "vitest";
import { eventually } from "../../support/cluster-fixture.ts";
import { post, startNode } from "../../support/node-fixture.ts";
import { anyRuntime } from "../../support/tier.ts";

test("/snapshot and /reap write a checkpoint, and report whether there was anything new", async () => {
  const { url } = await startNode(anyRuntime, undefined, ["-raft-snap-int=1h"]);
  const ask = async (path: string): Promise<readonly [number, string]> => {
    const response = await fetch(url + path, { method: "POST" });
    return [response.status, await response.text()];
  };
  await post(url, "/db/execute", ["CREATE TABLE t (a)"]);
  expect(await ask("/snapshot")).toEqual([200, ""]);
  expect(await ask("/snapshot")).toEqual([204, ""]);
  expect(await ask("/reap")).toEqual([200, '{"snapshots_reaped":0,"wals_checkpointed":0}\n']);
  await post(url, "/db/execute", ["INSERT INTO t VALUES (1)"]);
  expect(await ask("/reap")).toEqual([200, '{"snapshots_reaped":1,"wals_checkpointed":1}\n']);
  expect(await ask("/snapshot")).toEqual([204, ""]);
  const vars = (await (await fetch(`${url}/debug/vars`)).json()) as { store: object; snapshot: object; http: object };
  expect(vars.store).toMatchObject({ num_user_snapshots: 3, num_user_snapshots_failed: 0, num_snapshots: 2 });
  expect(vars.snapshot).toMatchObject({ reap_total: 2, reap_errors: 0, reap_snapshots: 1, reap_wals: 1 });
  expect(vars.http).toMatchObject({ user_snapshots: 3, user_reaps: 2 });
});

test("-raft-snap and -raft-snap-wal-size each trigger a checkpoint when the log grows", async () => {
  for (const flag of ["-raft-snap=5", "-raft-snap-wal-size=20000"]) {
    const { url } = await startNode(anyRuntime, undefined, ["-raft-snap-int=100ms", flag]);
    await post(url, "/db/execute", ["CREATE TABLE t (a)"]);
    for (let a = 0; a < 6; a++) await post(url, "/db/execute", ["INSERT INTO t VALUES (zeroblob(4000))"]);
    await eventually(async () => {
      const { store } = (await (await fetch(`${url}/debug/vars?key=store`)).json()) as {
        store: Record<string, number>;
      };
      expect(store.num_snapshots).toBeGreaterThan(0);
      expect(store.num_user_snapshots).toBe(0);
    });
  }
});

test("-auto-vacuum-int and -auto-optimize-int vacuum and analyze the database periodically", async () => {
  const server = await startNode(anyRuntime, undefined, ["-auto-vacuum-int=1s", "-auto-optimize-int=1s"]);
  const { url } = server;
  await post(url, "/db/execute", [
    "CREATE TABLE t (a INTEGER PRIMARY KEY, b)",
    "CREATE INDEX t_b ON t(b)",
    "WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < 20000) INSERT INTO t SELECT i, randomblob(50) FROM r",
    "DELETE FROM t WHERE a > 10000",
  ]);
  await eventually(async () => {
    const answer = await post(url, "/db/query", ["PRAGMA freelist_count", "SELECT count(*) FROM sqlite_stat1"]);
    expect(answer).toContain(`"values":[[0]]`);
    expect(answer).toContain(`"values":[[1]]`);
  });
  const { store } = (await (await fetch(`${url}/debug/vars`)).json()) as { store: Record<string, number> };
  expect(store.num_auto_vacuums).toBeGreaterThan(0);
  expect(store.num_auto_optimizes).toBeGreaterThan(0);
  expect(store).toMatchObject({ num_auto_vacuums_failed: 0, num_auto_optimizes_failed: 0 });
  const status = await (await fetch(`${url}/status?key=store.auto_vacuum`)).json();
  expect(status).toEqual({ last_vacuum: expect.any(String), next_vacuum_after: expect.any(String) });
  expect(server.output).toContain("database vacuumed in ");
});
