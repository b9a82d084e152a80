import { expect, test } from "vitest";
import { HistoryCheck } from "../../../../src/core/cluster/copy/history-check.ts";
import type { NodeHost } from "../../../../src/core/cluster/host/mod.ts";
import type { Message } from "../../../../src/core/consensus/raft/mod.ts";

/** A read replica that has committed 12 entries, whose leader has 10 on its own disk. */
function replica() {
  const calls: string[] = [];
  const cluster = { own: { voter: false }, leader: null as string | null, term: 2 };
  let nowMs = 0;
  const host = {
    cluster,
    node: { commitIndex: 12, commitTerm: 2 },
    store: { history: { shape: { checksum: 7n } } },
    network: {
      addressOf: () => "n1:4002",
      call: async (_: string, name: string) => {
        calls.push(name);
        return { type: "answered", value: { leader: { id: "n1" }, commitIndex: 10, checksum: 7n } };
      },
    },
    nowMs: () => nowMs,
  };
  const copy = {
    needsReplacement: false,
    contradict: () => {
      copy.needsReplacement = true;
    },
    replace: async () => null,
  };
  const check = new HistoryCheck(host as unknown as NodeHost, copy, { log: () => {} });
  const hear = (leaderCommit: number, term = 2): Promise<unknown> => {
    nowMs += 60_000;
    check.heard({ type: "append-entries", from: "n1", term, leaderCommit } as Message);
    Object.assign(cluster, { leader: "n1", term });
    return new Promise(setImmediate);
  };
  return { copy, cluster, calls, hear };
}

test("messages that a heartbeat has overtaken cost no call, and prove nothing against a leader with a slow disk", async () => {
  const { copy, calls, hear } = replica();
  for (const leaderCommit of [12, 10, 12, 11, 12]) await hear(leaderCommit);
  expect([copy.needsReplacement, calls]).toEqual([false, ["snapshot-describe"]]);
});

test("a leader that was elected again during the call may not know its commit index yet", async () => {
  const { copy, hear } = replica();
  await Promise.all([hear(10), hear(10, 3)]);
  expect(copy.needsReplacement).toBe(false);
});

test("a leader that comes back in the same term with fewer commits contradicts the copy", async () => {
  const { copy, cluster, hear } = replica();
  await hear(12);
  cluster.leader = null;
  await hear(10);
  expect(copy.needsReplacement).toBe(true);
});
