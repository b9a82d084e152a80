import { expect, test } from "vitest";
import { ask, eventually, idleCluster, write } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";

const statusOf = async (node: MemberProcess) => JSON.parse((await ask(node, "/status?key=store")).text);
const varsOf = async (node: MemberProcess, map: string) =>
  JSON.parse((await ask(node, `/debug/vars?key=${map}`)).text)[map];

/** Returns the samples of `/metrics` whose series begin with `start`. */
async function samplesOf(node: MemberProcess, start: string): Promise<Readonly<Record<string, number>>> {
  const { text } = await ask(node, "/metrics");
  const lines = text.split("\n").filter((line) => line.startsWith(start));
  return Object.fromEntries(lines.map((line) => [line.slice(0, line.lastIndexOf(" ")), Number(line.split(" ").pop())]));
}

test("/status, /nodes, /readyz and /metrics report each node's role, and the loss of the leader", async () => {
  const cluster = await idleCluster(["node", "bun", "deno"], longRaftTimeouts);
  const [leader, follower, replica] = cluster.nodes;
  if (leader === undefined || follower === undefined || replica === undefined) throw new Error("three nodes");
  await leader.start();
  await follower.start(["-join", leader.raftAddress]);
  await replica.start(["-join", leader.raftAddress, "-raft-non-voter"]);
  await write(follower, "CREATE TABLE t (a)");

  for (const [node, state, voter, peers] of [
    [leader, "Leader", true, 1],
    [follower, "Follower", true, 1],
    [replica, "Follower", false, 0],
  ] as const) {
    const store = await statusOf(node);
    expect(store, node.id).toMatchObject({
      node_id: node.id,
      ready: true,
      leader: { node_id: leader.id, addr: leader.raftAddress },
      raft: { state, voter, num_peers: peers, last_contact: state === "Leader" ? 0 : expect.stringMatching(/s$/) },
    });
    expect(store.nodes.map(({ suffrage }: { suffrage: string }) => suffrage)).toEqual(["voter", "voter", "nonvoter"]);
    expect(await samplesOf(node, "quolite_raft_leader")).toMatchObject({
      quolite_raft_leader: state === "Leader" ? 1 : 0,
      quolite_raft_leader_known: 1,
      quolite_raft_leader_changes_total: expect.any(Number),
    });
    const nodes = JSON.parse((await ask(node, "/nodes?nonvoters")).text);
    expect(Object.keys(nodes)).toEqual([leader.id, follower.id, replica.id]);
    expect(nodes[follower.id]).toMatchObject({ voter: true, reachable: true, leader: false });
  }
  await eventually(async () =>
    expect(await samplesOf(leader, "quolite_replication_lag_entries")).toEqual({
      [`quolite_replication_lag_entries{node="${follower.id}"}`]: 0,
      [`quolite_replication_lag_entries{node="${replica.id}"}`]: 0,
    }),
  );
  expect(await samplesOf(follower, "quolite_replication_lag_entries")).toEqual({});
  expect(await varsOf(follower, "proxy")).toMatchObject({ remote_executions: 1, remote_executions_failed: 0 });
  const { num_join_req: joins, num_execute_req: executions } = await varsOf(leader, "cluster");
  expect([joins >= 2, executions >= 1]).toEqual([true, true]);
  expect((await varsOf(leader, "mux")).num_connections_handled).toBeGreaterThanOrEqual(2);

  await leader.kill();
  for (const [node, state] of [
    [follower, /^(?:Follower|Candidate)$/],
    [replica, /^Follower$/],
  ] as const) {
    await eventually(async () =>
      expect(await statusOf(node), node.id).toMatchObject({
        leader: { node_id: "", addr: "" },
        ready: false,
        raft: { state: expect.stringMatching(state) },
      }),
    );
    expect(await ask(node, "/readyz")).toMatchObject({
      status: 503,
      text: "[+]node ok\n[+]leader does not exist",
    });
    expect(await ask(node, "/readyz?noleader")).toMatchObject({ status: 200, text: "[+]node ok" });
    expect(await samplesOf(node, "quolite_raft_leader_known")).toEqual({ quolite_raft_leader_known: 0 });
    const { text } = await ask(node, "/nodes?timeout=1s");
    expect(JSON.parse(text)[leader.id]).toMatchObject({ reachable: false, leader: false, error: expect.any(String) });
  }
});
