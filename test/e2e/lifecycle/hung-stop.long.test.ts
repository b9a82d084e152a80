import { join } from "node:path";
import { expect, test } from "vitest";
import { later } from "../../support/cluster-fixture.ts";
import { hangSyncs } from "../../support/hung-disk.ts";
import { post, startNode, workspace } from "../../support/node-fixture.ts";

test("a node whose disk hangs during its shutdown exits with 1, and recovers at the next start", async ({ skip }) => {
  const dir = join(workspace(), "data");
  const node = await startNode("bun", dir);
  await post(node.url, "/db/execute", ["CREATE TABLE t AS SELECT 7 AS a"]);
  const resume = (await hangSyncs(node.pid)) ?? skip("strace can't attach to a node");
  void post(node.url, "/db/execute", ["CREATE TABLE u(a)"]).catch(String);
  await later(500);
  const ended = node.end("SIGTERM");
  try {
    await expect.poll(() => node.output).toContain("db.sqlite is incomplete until the next start");
  } finally {
    resume();
  }
  expect(await ended).toBe(1);
  expect(await post((await startNode("bun", dir)).url, "/db/query", ["SELECT a FROM t"])).toContain("[[7]]");
});
