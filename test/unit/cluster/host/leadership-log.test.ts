import { expect, test } from "vitest";
import { logIndex, nodeId, term } from "../../../../src/core/base/mod.ts";
import { LeadershipLog } from "../../../../src/core/cluster/host/leadership-log.ts";
import type { LogLevel } from "../../../../src/core/config/mod.ts";
import { ClusterState } from "../../../../src/core/consensus/node/cluster-state.ts";
import type { Configuration, RoleName } from "../../../../src/core/consensus/raft/mod.ts";

const [n1, n2] = [nodeId("n1"), nodeId("n2")];

/** Returns the lines about two leaders and a new member. */
function linesAt(level: LogLevel): readonly string[] {
  const lines: string[] = [];
  const none: Configuration = { members: [] };
  const cluster = new ClusterState(n1, none);
  new LeadershipLog(cluster, { log: (module, text) => lines.push(`${module}: ${text}`) }, level);
  const role = (name: RoleName, at: number, leader: typeof n1 | null): void =>
    cluster.setRole({ type: "tell-role", role: name, term: term(at), leader, ticking: true });
  role("follower", 1, n2);
  const members = [
    { id: n1, address: "a:1", voter: true },
    { id: n2, address: "b:2", voter: false },
  ];
  const latest = { index: logIndex(1), configuration: { members } };
  cluster.setConfiguration({ type: "tell-configuration", latest, joining: null });
  role("follower", 1, null);
  role("candidate", 2, null);
  role("leader", 2, n1);
  return lines;
}

const leads = ["store: node n2 leads in term 1", "store: node n1 leads in term 2"];
const lost = "raft: [WARN]  node n2 is no longer the leader; the new leader is unknown";
const members = "raft: [INFO]  members of the cluster: n1, n2 (read replica)";
const roles = ["raft: [DEBUG] candidate in term 2", "raft: [DEBUG] leader in term 2"];

test("the Raft log level decides which leader, membership and role changes are logged", () => {
  expect(linesAt("OFF")).toEqual(leads);
  expect(linesAt("WARN")).toEqual([leads[0], lost, leads[1]]);
  expect(linesAt("INFO")).toEqual([leads[0], members, lost, leads[1]]);
  expect(linesAt("TRACE")).toEqual([leads[0], members, lost, roles[0], roles[1], leads[1]]);
});
