import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { idleCluster } from "../../support/cluster-fixture.ts";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import type { ServerProcess } from "../../support/server-process.ts";
import { skip } from "../../support/skip.ts";
import { SmallDisk } from "../../support/small-disk.ts";

const insert = "INSERT INTO t(data) VALUES(randomblob(100000))";
const done = '{"results":[{"last_insert_id"';

const write = (node: Pick<ServerProcess, "url">, sql: string): Promise<string> => post(node.url, "/db/execute", [sql]);

async function countOf(node: ServerProcess): Promise<number> {
  const answer = JSON.parse(await post(node.url, "/db/query", ["SELECT count(*) FROM t", "PRAGMA integrity_check"]));
  expect(answer.results[1].values).toEqual([["ok"]]);
  return answer.results[0].values[0][0];
}

/** Adds rows until the node refuses them for three seconds, during which it reclaims space. Returns the refusal. */
async function fill(node: Pick<ServerProcess, "url">): Promise<string> {
  for (let refusals = 0; ;) {
    const answer = await write(node, insert);
    if (answer.startsWith(done)) refusals = 0;
    else if (++refusals > 3) return answer;
    else await new Promise((resolve) => setTimeout(resolve, 1_000));
  }
}

test("the leader stops the database's growth before its followers' smaller disks are full", async () => {
  const cluster = await idleCluster(["bun", "bun", "bun"], longRaftTimeouts);
  for (const { dir } of cluster.nodes.slice(1)) {
    const disk = SmallDisk.mount(dir);
    if (disk === null) skip("mounting a disk needs root");
    onTestFinished(() => disk.unmount());
  }
  await cluster.formUp();
  const leader = await cluster.leader();
  expect(leader).toBe(cluster.nodes[0]);
  await write(leader, "CREATE TABLE t(id INTEGER PRIMARY KEY, data BLOB)");
  expect(await fill(leader)).toContain("(most voters have no room)");
  expect(await write(leader, "DELETE FROM t WHERE id % 2 = 0")).toContain('"rows_affected"');
  for (let row = 0; row < 100; row++) expect(await write(leader, insert)).toMatch(done);
});

test.each(["tmpfs", "btrfs"] as const)(
  "a node with a full %s disk rejects growth, and reuses the space of deleted rows",
  async (kind) => {
    const tempDir = workspace();
    const dir = join(tempDir, "disk");
    const disk = SmallDisk.mount(dir, kind);
    if (disk === null) skip(`mounting a disk needs root, and support for ${kind}`);
    onTestFinished(() => disk.unmount());
    const node = await startNode("node", join(dir, "data"));
    await write(node, "CREATE TABLE t(id INTEGER PRIMARY KEY, data BLOB)");
    expect(await fill(node)).toContain('"error":"the disk is full: the database can\'t grow');
    const count = await countOf(node);
    expect(count).toBeGreaterThan(300);
    expect((await fetch(`${node.url}/readyz`)).status).toBe(200);
    expect(await (await fetch(`${node.url}/status?key=store.disk_full`)).text()).toContain("the disk is full");
    expect(await write(node, "DELETE FROM t WHERE id % 2 = 0")).toContain('"rows_affected"');
    const left = await countOf(node);
    expect(left).toBe(Math.ceil(count / 2));
    for (let row = 0; row < 100; row++) expect(await write(node, insert)).toMatch(done);

    // Another program takes all the remaining space.
    disk.fill();
    for (const rest of [1, 2, 3])
      await expect.poll(() => write(node, `DELETE FROM t WHERE id % 4 = ${rest}`)).toMatch(done);
    const last = await countOf(node);
    await node.end("SIGKILL");
    disk.fill();
    const again = await startNode("node", join(dir, "data"));
    expect(await countOf(again)).toBe(last);
    disk.empty();
    await expect.poll(() => write(again, insert)).toMatch(done);
    expect(await countOf(again)).toBe(last + 1);
  },
);
