/** Measures an empty node that joins a cluster with much data and constant writes. */
import { execute, queryNumber } from "../../test/support/http-calls.ts";
import { longestWriteMs, Writer } from "../../test/support/steady-writer.ts";
import { type ClusterBench, caughtUp, sentByAll } from "./cluster.ts";
import type { Result } from "./node.ts";

/** Rows of about 107 bytes: 210 MB. */
const rows = 2_000_000;
const rowsAtOnce = 100_000;
const steadyMs = 2000;

async function fill(url: string): Promise<void> {
  await execute(url, ["CREATE TABLE much(id INTEGER PRIMARY KEY, name TEXT, payload TEXT)", "CREATE TABLE few(n)"]);
  for (let from = 1; from <= rows; from += rowsAtOnce) {
    const ids = `WITH RECURSIVE r(i) AS (SELECT ${from} UNION ALL SELECT i + 1 FROM r WHERE i < ${from + rowsAtOnce - 1})`;
    await execute(url, [
      `INSERT INTO much ${ids} SELECT i, 'name ' || i, substr('${"payload ".repeat(10)}', 1, 70 + i % 10) FROM r`,
    ]);
  }
  const response = await fetch(`${url}/snapshot`, { method: "POST" });
  if (!response.ok) throw new Error(`/snapshot: ${response.status} ${await response.text()}`);
}

async function databaseBytes(url: string): Promise<number> {
  const response = await fetch(`${url}/status?key=store.sqlite3.db_size`);
  return Number(await response.text());
}

/**
 * Measures from the moment that the new node listens until it has all the leader's data. One client writes to the
 * leader meanwhile.
 */
export async function catchUp(bench: ClusterBench): Promise<readonly Result[]> {
  const cluster = await bench.freshCluster();
  const leader = await cluster.leader();
  await fill(leader.url);
  await Promise.all(cluster.nodes.map(caughtUp));
  const bytes = await databaseBytes(leader.url);
  const writer = new Writer({ url: leader.url, sql: (n) => `INSERT INTO few VALUES(${n})`, pauseMs: 0 });
  try {
    const steadyFromMs = performance.now();
    await new Promise((resolve) => setTimeout(resolve, steadyMs));
    const sentBefore = await sentByAll(cluster.nodes);
    const joiner = await cluster.add(bench.context.runtime);
    const launchedMs = performance.now();
    const server = await joiner.launch(["-join", leader.raftAddress]);
    await server.ready("/readyz?noleader");
    const listensMs = performance.now();
    await caughtUp(joiner);
    const endMs = performance.now();
    await writer.stop();
    const sent = (await sentByAll(cluster.nodes)) - sentBefore;
    const found = await queryNumber(joiner.url, "SELECT count(*) FROM much", "?level=none");
    if (found !== rows) throw new Error(`the new node has ${found} rows of ${rows}`);
    const failed = writer.writes.filter(({ isDone }) => !isDone).length;
    const before = longestWriteMs(writer.writes, steadyFromMs, launchedMs);
    const took = `${Math.round(bytes / 1e6)} MB in ${Math.round(endMs - listensMs)} ms`;
    return [
      {
        name: "catch-up",
        value: bytes / 1000 / (endMs - listensMs),
        unit: "MB per second",
        note: `${took}, ${Math.round(endMs - launchedMs)} ms from the spawn; ${Math.round(sent / 1e6)} MB on the wire`,
      },
      {
        name: "catch-up-longest-write",
        value: longestWriteMs(writer.writes, launchedMs, endMs),
        unit: "ms",
        note: `${Math.round(before)} ms in the ${steadyMs / 1000} s before${failed === 0 ? "" : `; ${failed} failed`}`,
      },
    ];
  } finally {
    await writer.stop();
  }
}
