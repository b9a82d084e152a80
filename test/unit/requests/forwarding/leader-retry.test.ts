import { describe, expect, test } from "vitest";
import { logIndex, type NodeId, nodeId, term } from "../../../../src/core/base/mod.ts";
import { ClusterState } from "../../../../src/core/consensus/node/cluster-state.ts";
import type { NodeAddress } from "../../../../src/core/peers/wire/mod.ts";
import {
  type Attempt,
  type LeaderResult,
  retryAtLeader,
} from "../../../../src/core/requests/forwarding/leader-retry.ts";
import { LeaderWatch } from "../../../../src/core/requests/forwarding/leader-watch.ts";
import { Loopback } from "../../peers/transport/loopback.ts";

const waitMsMax = 2_000;
const [n1, n2, n3] = ["n1", "n2", "n3"].map(nodeId) as [NodeId, NodeId, NodeId];
const addressOf = (id: NodeId): string => `${id}:4002`;
const members = [n1, n2, n3].map((id) => ({ id, address: addressOf(id), voter: true }));

/** Node n1 of three, with a simulated clock. */
class Node {
  readonly harness = new Loopback();
  readonly cluster: ClusterState;
  readonly watch: LeaderWatch;
  readonly stop = new AbortController();
  /** Nodes that were called, and when. */
  readonly called: string[] = [];

  constructor(configuration = { members }) {
    this.cluster = new ClusterState(n1, configuration);
    this.watch = new LeaderWatch(this.cluster, this.harness.clock, this.harness.timers, waitMsMax);
  }

  lead(leader: NodeId | null): void {
    this.cluster.setRole({ type: "tell-role", role: "follower", term: term(1), leader, ticking: true });
  }

  /** Runs an operation. Nodes without an entry in `answers` carry it out. */
  run(
    answers: Readonly<Record<string, (nowMs: number) => Attempt<string>>>,
    timeoutMs = 30_000,
  ): Promise<LeaderResult<string>> {
    const startMs = this.harness.nowMs;
    const call = async (id: NodeId): Promise<Attempt<string>> => {
      const atMs = this.harness.nowMs - startMs;
      this.called.push(`${id}@${atMs}`);
      return answers[id]?.(atMs) ?? { type: "done", value: `by ${id}` };
    };
    const operation = { here: () => call(n1), there: ({ id }: NodeAddress) => call(id) };
    return retryAtLeader(this.watch, operation, timeoutMs, this.stop.signal);
  }
}

const refused = (leader: NodeId | null = null): Attempt<string> => {
  const hint: NodeAddress | null = leader === null ? null : { id: leader, address: addressOf(leader) };
  return { type: "refused", reason: "not leader", leader: hint };
};

/** The value of a promise that is settled within `forMs`. */
async function within<T>(node: Node, forMs: number, promise: Promise<T>): Promise<T> {
  let settled: { readonly value: T } | null = null;
  promise.then((value) => {
    settled = { value };
  });
  await node.harness.run(forMs);
  if (settled === null) throw new Error("not settled in time");
  return promise;
}

describe("a request for the leader", () => {
  test("a request runs locally on the leader, and is forwarded from a follower", async () => {
    const node = new Node();
    node.lead(n2);
    expect(await within(node, 0, node.run({}))).toEqual({ type: "done", value: "by n2" });
    node.lead(n1);
    expect(await within(node, 0, node.run({}))).toEqual({ type: "done", value: "by n1" });
  });

  test("a request for the leader fails immediately on a node without a cluster", async () => {
    const node = new Node({ members: [] });
    expect(await within(node, 0, node.run({}))).toEqual({ type: "no-leader" });
  });

  test("after a restart, a request waits for a leader for as long as an election takes", async () => {
    const node = new Node();
    const end = node.run({});
    await node.harness.run(700);
    node.lead(n2);
    expect(await within(node, 0, end)).toEqual({ type: "done", value: "by n2" });
    const alone = new Node();
    expect(await within(alone, waitMsMax, alone.run({}))).toEqual({ type: "no-leader" });
    expect(await within(alone, 0, alone.run({}))).toEqual({ type: "no-leader" });
  });

  test("after a restart, a request waits for a leader even if the membership is only in the log", async () => {
    const node = new Node({ members: [] });
    const latest = { configuration: { members }, index: logIndex(1) };
    node.cluster.setConfiguration({ type: "tell-configuration", latest, joining: null });
    const end = node.run({});
    await node.harness.run(700);
    node.lead(n2);
    expect(await within(node, 0, end)).toEqual({ type: "done", value: "by n2" });
  });

  test("a request waits for the next leader after the leader is lost", async () => {
    const node = new Node();
    node.lead(n2);
    node.lead(null);
    const end = node.run({});
    await node.harness.run(700);
    node.lead(n3);
    expect(await within(node, 0, end)).toEqual({ type: "done", value: "by n3" });
  });

  test("after the leader is lost, requests wait no longer than an election takes", async () => {
    const node = new Node();
    node.lead(n2);
    node.lead(null);
    await node.harness.run(1_500);
    expect(await within(node, 500, node.run({}))).toEqual({ type: "no-leader" });
    expect(await within(node, 0, node.run({}))).toEqual({ type: "no-leader" });
  });

  test("a request waits for a leader no longer than its own timeout", async () => {
    const node = new Node();
    node.lead(n2);
    node.lead(null);
    expect(await within(node, 100, node.run({}, 100))).toEqual({ type: "no-leader" });
  });

  test("a forwarded request follows a not-leader redirect", async () => {
    const node = new Node();
    node.lead(n2);
    expect(await within(node, 0, node.run({ n2: () => refused(n3) }))).toEqual({ type: "done", value: "by n3" });
    expect(node.called).toEqual(["n2@0", "n3@0"]);
  });

  test("a forwarded request backs off when two nodes redirect to each other", async () => {
    const node = new Node();
    node.lead(n2);
    const end = await within(node, waitMsMax + 100, node.run({ n2: () => refused(n3), n3: () => refused(n2) }));
    expect(end).toEqual({ type: "failed", reason: "not leader" });
    expect(node.called.length).toBeLessThan(90);
  });

  test('a request rejected with "not leader" is retried for as long as an election takes', async () => {
    const node = new Node();
    node.lead(n2);
    const end = node.run({ n2: (atMs) => (atMs < 1_000 ? refused() : { type: "done", value: "at last" }) });
    expect(await within(node, 1_100, end)).toEqual({ type: "done", value: "at last" });
    expect(await within(node, waitMsMax + 100, node.run({ n2: () => refused() }))).toMatchObject({ type: "failed" });
    expect(await within(node, 100, node.run({ n2: () => refused() }, 100))).toMatchObject({ type: "failed" });
  });

  test("a forwarded request with no time left gets a single attempt", async () => {
    const node = new Node();
    node.lead(n2);
    expect(await within(node, 0, node.run({ n2: () => refused() }, 0))).toMatchObject({ type: "failed" });
    expect(await within(node, 0, node.run({ n2: () => refused() }, -5))).toMatchObject({ type: "failed" });
  });

  test("a rejected forwarded request is retried immediately when the leader changes", async () => {
    const node = new Node();
    node.lead(n2);
    const end = node.run({ n2: () => refused() });
    await node.harness.run(10);
    node.lead(n3);
    expect(await within(node, 0, end)).toEqual({ type: "done", value: "by n3" });
  });

  test("after a lost response, a forwarded request is retried until its timeout, and then has an unknown outcome", async () => {
    const node = new Node();
    node.lead(n2);
    const unanswered = { type: "unanswered", reason: "broken pipe" } as const;
    const tries = [unanswered, refused(), unanswered];
    const end = node.run({ n2: () => tries.shift() ?? refused() }, 10_000);
    await node.harness.run(3_000);
    node.lead(null);
    await node.harness.run(6_900);
    expect(await within(node, 100, end)).toEqual({ type: "unknown", reason: "broken pipe" });
  });

  test("after a lost response, a forwarded request outwaits a long election, and reaches the next leader", async () => {
    const node = new Node();
    node.lead(n2);
    const end = node.run({ n2: () => ({ type: "unanswered", reason: "broken pipe" }) }, 30_000);
    await node.harness.run(10);
    node.lead(null);
    await node.harness.run(8_000);
    node.lead(n3);
    expect(await within(node, 0, end)).toEqual({ type: "done", value: "by n3" });
  });

  test("a write that the leader no longer remembers is given up after 30 seconds, however long its timeout", async () => {
    const node = new Node();
    node.lead(n2);
    const forgotten = { reason: "too old", code: "forgotten" } as const;
    const end = node.run({ n2: () => ({ type: "unanswered", ...forgotten }) }, 600_000);
    expect(await within(node, 30_000, end)).toEqual({ type: "unknown", ...forgotten });
  });

  test("a write that one leader no longer remembers gets its result from the next", async () => {
    const node = new Node();
    node.lead(n2);
    const end = node.run({ n2: () => ({ type: "unanswered", reason: "too old", code: "forgotten" }) });
    await node.harness.run(29_000);
    node.lead(n3);
    expect(await within(node, 0, end)).toEqual({ type: "done", value: "by n3" });
  });

  test("a forwarded request that is aborted after a lost response has an unknown outcome", async () => {
    const node = new Node();
    node.lead(n2);
    const end = node.run({ n2: () => ({ type: "unanswered", reason: "cancelled" }) });
    await node.harness.run(10);
    node.stop.abort();
    expect(await within(node, 0, end)).toEqual({ type: "unknown", reason: "cancelled" });
  });

  test("a request that is waiting for a leader ends when it is aborted", async () => {
    const node = new Node();
    node.lead(n2);
    node.lead(null);
    const end = node.run({});
    await node.harness.run(10);
    node.stop.abort();
    expect(await within(node, 0, end)).toEqual({ type: "gone" });
  });
});

test("a node no longer knows the leader's address once that leader is removed from the configuration", () => {
  const { cluster } = new Node();
  cluster.setRole({ type: "tell-role", role: "follower", term: term(1), leader: n2, ticking: true });
  expect(cluster.leaderMember?.address).toBe("n2:4002");
  const configuration = { members: members.filter(({ id }) => id !== n2) };
  cluster.setConfiguration({
    type: "tell-configuration",
    latest: { index: logIndex(1), configuration },
    joining: null,
  });
  expect(cluster.leaderMember).toBeNull();
});
