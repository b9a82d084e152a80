import { expect, test } from "vitest";
import {
  ask,
  eventually,
  expectSame,
  giveUpLeadership,
  numberOf,
  query,
  startCluster,
  write,
} from "../../support/cluster-fixture.ts";
import type { ClusterProcess } from "../../support/cluster-process.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";

const table = "CREATE TABLE foo(id INTEGER NOT NULL PRIMARY KEY, name TEXT, data BLOB)";
const insert = "INSERT INTO foo(name, data) VALUES(rot13('svban'), randomblob(3000))";
const flags = [...longRaftTimeouts, "-extensions-path", "test/fixtures/extensions/rot13.wasm"];
const count = "SELECT count(*) FROM foo";

/** Writes and reads through each node while each of them leads. Then each node dies once and returns. */
async function exercise(cluster: ClusterProcess): Promise<void> {
  await write(await cluster.leader(), table);
  let rows = 0;
  for (const target of cluster.nodes) {
    if ((await cluster.leader()) !== target) {
      expect((await giveUpLeadership(target, JSON.stringify({ id: target.id }))).status).toBe(200);
      await eventually(async () => expect(await cluster.leader()).toBe(target));
    }
    for (const node of cluster.nodes) {
      await write(node, insert);
      rows++;
      expect(await numberOf(node, count, "?level=linearizable")).toBe(rows);
      expect(await numberOf(node, count, "?level=weak")).toBe(rows);
    }
    // Large responses are forwarded as streams.
    for (const node of cluster.nodes) {
      const { text } = await query(
        node,
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 20000) SELECT printf('%050d', i) FROM n",
        "?level=weak",
      );
      expect(text.length).toBeGreaterThan(1_000_000);
    }
  }
  for (const node of cluster.nodes) {
    await node.kill();
    const leader = await cluster.leader();
    for (let turn = 0; turn < 5; turn++) await write(leader, insert);
    rows += 5;
    // Later they get the missing data as a snapshot instead of entries.
    expect((await ask(leader, "/snapshot", { method: "POST" })).status).toBe(200);
    await node.start();
    await expectSame(cluster, ["n1", "n2", "n3"]);
    expect(await numberOf(node, count, "?level=linearizable")).toBe(rows);
    expect((await query(node, "PRAGMA integrity_check", "?level=none")).text).toContain(`[["ok"]]`);
  }
  for (const node of [...cluster.nodes].reverse()) expect(await node.stop()).toBe(0);
}

/** Each runtime meets each other one and itself: here, in the clusters of other tests, or in the nemesis of CI. */
test("a cluster that mixes Node and Deno replicates, forwards and fails over with each node as leader", async () =>
  exercise(await startCluster(["node", "deno", "deno"], flags)));
