import { expect, test } from "vitest";
import { idleCluster } from "../../support/cluster-fixture.ts";
import { post, startNode } from "../../support/node-fixture.ts";

test("/status reports the current size of the database, not that of its last checkpoint", async () => {
  const { url } = await startNode("node");
  await post(url, "/db/execute", ["CREATE TABLE t (a)", "INSERT INTO t VALUES (zeroblob(100000))"]);
  const report: unknown = await (await fetch(`${url}/status?key=store.sqlite3`)).json();
  expect(report).toMatchObject({ size: 0, wal_size: expect.any(Number), mem_stats: { page_size: 4096 } });
  const { db_size, mem_stats } = report as { db_size: number; mem_stats: { page_count: number } };
  expect(db_size).toBe(mem_stats.page_count * 4096);
  expect(db_size).toBeGreaterThan(100_000);
});

test("/status counts the bytes and connections between nodes", async () => {
  const cluster = await idleCluster(["node", "bun"]);
  const [first, second] = [cluster.node(1), cluster.node(2)];
  const mux = async ({ url }: typeof first) => JSON.parse(await (await fetch(`${url}/status?key=mux`)).text());
  await first.start();
  expect(await mux(first)).toMatchObject({ num_bytes_rx: 0, num_bytes_tx: 0, num_conn_inbound: 0 });
  await second.start(["-join", first.raftAddress]);
  await post(first.url, "/db/execute", ["CREATE TABLE t AS SELECT randomblob(100000)"]);
  const [sender, receiver] = [await mux(first), await mux(second)];
  expect(Math.min(sender.num_bytes_tx, receiver.num_bytes_rx)).toBeGreaterThan(100_000);
  expect(sender.num_bytes_rx).toBeLessThan(sender.num_bytes_tx);
  expect(Math.min(sender.num_conn_inbound, receiver.num_conn_inbound)).toBeGreaterThan(0);
});
