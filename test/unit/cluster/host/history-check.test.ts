import { expect, test } from "vitest";
import { HistoryCheck } from "../../../../src/core/cluster/host/history-check.ts";
import type { NodeHost } from "../../../../src/core/cluster/host/mod.ts";
import type { Config } from "../../../../src/core/config/mod.ts";
import type { Message } from "../../../../src/core/consensus/raft/mod.ts";

/** A read replica that has committed 12 entries, whose leader has 10 on its own disk. */
function replica() {
  const calls: string[] = [];
  const cluster = { own: { voter: false }, leader: null as string | null, term: 2 };
  const never = (): boolean => false;
  let nowMs = 0;
  const host = {
    cluster,
    node: { commitIndex: 12, commitTerm: 2, isContradictedBy: never, mayLoseEntriesTo: never, isCommitDeniedBy: never },
    store: { history: { shape: { checksum: 7n } } },
    network: {
      addressOf: () => "n1:4002",
      call: async (_: string, name: string) => {
        calls.push(name);
        return { type: "answered", value: { leader: { id: "n1" }, commitIndex: 10, checksum: 7n } };
      },
    },
    nowMs: () => nowMs,
    peerGone: () => {},
    replaceCopy: async () => null,
  };
  const check = new HistoryCheck(host as unknown as NodeHost, { voter: false } as Config, { log: () => {} });
  const hear = (leaderCommit: number, term = 2): Promise<unknown> => {
    nowMs += 60_000;
    check.admits({ type: "append-entries", from: "n1", term, leaderCommit } as Message);
    Object.assign(cluster, { leader: "n1", term });
    return new Promise(setImmediate);
  };
  return { check, cluster, calls, hear };
}

test("messages that a heartbeat has overtaken cost no call, and prove nothing against a leader with a slow disk", async () => {
  const { check, calls, hear } = replica();
  for (const leaderCommit of [12, 10, 12, 11, 12]) await hear(leaderCommit);
  expect([check.isContradicted, calls]).toEqual([false, ["snapshot-describe"]]);
});

test("a leader that was elected again during the call may not know its commit index yet", async () => {
  const { check, hear } = replica();
  await Promise.all([hear(10), hear(10, 3)]);
  expect(check.isContradicted).toBe(false);
});

test("a leader that comes back in the same term with fewer commits contradicts the copy", async () => {
  const { check, cluster, hear } = replica();
  await hear(12);
  cluster.leader = null;
  await hear(10);
  expect(check.isContradicted).toBe(true);
});
