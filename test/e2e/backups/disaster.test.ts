import { join } from "node:path";
import { expect, test } from "vitest";
import {
  ask,
  eventually,
  execute,
  idleCluster,
  later,
  query,
  startCluster,
  threeNodes,
  write,
} from "../../support/cluster-fixture.ts";
import { workspace } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";

const writers = 4;
const loadMs = 6_000;
/** The promise of docs/backup.md for a machine that has time for it. */
const lagMsMax = 1_200;
const lostMsMax = 2_000;

test("after all nodes and disks are lost under load, -restore-from recovers all but the last two seconds", async () => {
  const url = `file://${join(workspace(), "replica")}`;
  const old = await startCluster(threeNodes, ["-replicate", url, ...longRaftTimeouts]);
  const leader = await old.leader();
  await write(leader, "CREATE TABLE t (id INTEGER PRIMARY KEY, body BLOB)");
  const answeredMs = new Map<number, number>();
  let isOver = false;
  let lastId = 0;
  const work = async (writer: number): Promise<void> => {
    const node = old.nodes[writer % old.nodes.length];
    while (node !== undefined && !isOver) {
      const id = ++lastId;
      const { status, text } = await execute(node, [["INSERT INTO t VALUES (?, randomblob(500))", id]]);
      if (status === 200 && !text.includes("error")) answeredMs.set(id, performance.now());
    }
  };
  const load = Promise.allSettled(Array.from({ length: writers }, (_, writer) => work(writer)));
  await later(loadMs);
  // A busy machine may exceed the promised lag, so kill the nodes only when the leader reports a lag within it.
  const killedMs = await eventually(async () => {
    const askedMs = performance.now();
    const { shipping, lacks_since: since } = JSON.parse((await ask(leader, "/status?key=replication")).text);
    const lagMs = since === undefined ? 0 : Date.now() - Date.parse(since);
    expect([shipping, lagMs < lagMsMax], `lag ${lagMs} ms`).toEqual([true, true]);
    return askedMs;
  }, 120_000);
  await Promise.all(old.nodes.map((node) => node.kill()));
  isOver = true;
  await load;
  for (const node of old.nodes) node.wipe();

  const fresh = await idleCluster(threeNodes, ["-restore-from", url]);
  const addresses = fresh.nodes.map(({ raftAddress }) => raftAddress).join(",");
  await Promise.all(fresh.nodes.map((node) => node.start(["-bootstrap-expect=3", "-join", addresses])));
  const [node] = fresh.nodes;
  if (node === undefined) throw new Error("there is a node");
  await eventually(async () => expect((await ask(node, "/readyz")).status).toBe(200));
  const text = await eventually(async () => {
    const answer = await query(node, "SELECT json_group_array(id) FROM t", "?level=strong");
    expect(answer.text).toContain("values");
    return answer.text;
  });
  const found = new Set(text.match(/\d+/g)?.map(Number));
  const lostMs = [...answeredMs].filter(([id]) => !found.has(id)).map(([, atMs]) => killedMs - atMs);
  console.log(
    `${answeredMs.size} writes, ${lostMs.length} lost, the oldest ${Math.round(Math.max(0, ...lostMs))} ms old`,
  );
  expect(Math.max(0, ...lostMs)).toBeLessThan(lostMsMax);
  expect(answeredMs.size - lostMs.length).toBeGreaterThan(0);
});
