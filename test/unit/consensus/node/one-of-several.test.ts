import { beforeEach, describe, expect, test } from "vitest";
import { logIndex, nodeId, type RequestId, term } from "../../../../src/core/base/mod.ts";
import type { Message } from "../../../../src/core/consensus/raft/mod.ts";
import { NodeHarness, self } from "./node-harness.ts";

const [n2, n3] = [nodeId("n2"), nodeId("n3")];
const typesOf = (effects: readonly { type: string }[]): string[] => effects.map(({ type }) => type);

let harness: NodeHarness;

beforeEach(() => {
  harness = new NodeHarness({ members: [self, n2, n3] });
});

type MessageOf<Type extends Message["type"]> = Extract<Message, { type: Type }>;

const sent = <Type extends Message["type"]>(type: Type): readonly MessageOf<Type>[] =>
  harness
    .all("send")
    .map(({ message }) => message)
    .filter((message): message is MessageOf<Type> => message.type === type);

/** Makes this node the leader of term `of`. Its no-op is on disk, as entry 1 of a new cluster. */
function lead(of = 1): void {
  const isAsked = () => sent("pre-vote").some((asked) => asked.term === of - 1);
  for (let tick = 0; tick < 100 && !isAsked(); tick++) harness.give({ type: "tick" });
  const envelope = { from: n2, to: self };
  harness.receive({
    ...envelope,
    term: term(of - 1),
    type: "pre-vote-response",
    proposedTerm: term(of),
    voteGranted: true,
  });
  harness.stepEngine();
  harness.receive({ ...envelope, term: term(of), type: "request-vote-response", voteGranted: true });
  harness.stepEngine();
  expect(harness.leads).toBe(true);
}

/** Receives a response of n2, which has everything through `matchIndex` and confirms the latest round of reads. */
function matched(matchIndex: number, of = 1): void {
  const index = logIndex(matchIndex);
  const round = sent("append-entries").at(-1)?.round ?? 0;
  const at = { prevLogIndex: index, matchIndex: index, hintIndex: index, hintTerm: term(of), round };
  harness.receive({ from: n2, to: self, term: term(of), type: "append-entries-response", success: true, ...at });
}

/** Receives entries of the leader (n3 or `from`) that follow directly after (index, term). */
function appended(
  of: number,
  [prevLogIndex, prevLogTerm]: readonly [number, number],
  count: number,
  commit: number,
  from = n3,
) {
  const first = logIndex(prevLogIndex + 1);
  return harness.receive({
    from,
    to: self,
    term: term(of),
    type: "append-entries",
    prevLogIndex: logIndex(prevLogIndex),
    prevLogTerm: term(prevLogTerm),
    entries: {
      first,
      runs: count === 0 ? [] : [{ first, term: term(of) }],
      bytes: new Array<number>(count).fill(10),
      configurations: [],
    },
    leaderCommit: logIndex(commit),
    round: 0,
  });
}

function write(): RequestId {
  const request = harness.write();
  harness.endTurn();
  return request;
}

describe("a follower receiving entries", () => {
  test("a follower acknowledges entries and makes them readable only once they are on disk", () => {
    expect(typesOf(appended(1, [0, 0], 2, 2))).toEqual(["save-hard-state", "tell-role", "store"]);
    expect(typesOf(harness.stepEngine())).toEqual([]);
    expect(typesOf(harness.stepEngine())).toEqual(["send", "commit"]);
    expect(sent("append-entries-response")).toMatchObject([{ success: true, matchIndex: 2 }]);
    expect([harness.node.commitIndex, harness.node.leaderContactMs]).toEqual([2, 0]);
  });

  test("a follower replaces conflicting entries without ever making the old ones readable", () => {
    appended(1, [0, 0], 3, 1);
    harness.settle();
    expect(harness.node.commitIndex).toBe(1);
    appended(2, [1, 1], 1, 2);
    expect(harness.all("store").at(-1)).toMatchObject({ truncateFrom: 2, from: 2 });
    expect([harness.node.lastIndex, harness.node.commitIndex]).toEqual([1, 1]);
    harness.settle();
    expect([harness.node.lastIndex, harness.node.commitIndex]).toEqual([2, 2]);
  });

  test("a follower's read at a log index waits until that index commits, unless its client disconnects", () => {
    const [early, late, gone] = [harness.newRequest(), harness.newRequest(), harness.newRequest()];
    for (const [request, index] of [[early, 1] as const, [late, 2] as const, [gone, 1] as const])
      harness.give({ type: "read-at", request, index: logIndex(index) });
    harness.give({ type: "gone", request: gone });
    expect(harness.all("refuse")).toEqual([{ type: "refuse", request: gone, reason: "gone" }]);
    appended(1, [0, 0], 1, 1);
    harness.settle();
    expect(harness.all("run-read")).toEqual([{ type: "run-read", request: early, strongIndex: 0 }]);
  });
});

describe("a deposed leader", () => {
  beforeEach(() => {
    lead();
    harness.effects.length = 0;
  });

  test("a deposed leader acknowledges a write once the new leader commits it", () => {
    write();
    harness.stepEngine();
    appended(2, [2, 1], 1, 3);
    harness.settle();
    expect(typesOf(harness.effects.filter(({ type }) => type === "release" || type === "refuse"))).toEqual(["release"]);
  });

  test("a deposed leader rejects a write once the new leader commits a different entry at its index", () => {
    const request = write();
    harness.stepEngine();
    appended(2, [1, 1], 1, 1);
    harness.settle();
    expect(harness.all("refuse")).toEqual([]);
    appended(2, [2, 2], 0, 2);
    expect(harness.all("refuse")).toEqual([{ type: "refuse", request, reason: "no-leader" }]);
    expect(typesOf(harness.effects)).toContain("drop");
  });

  test("a deposed leader acknowledges a write that one successor truncated and the next one restored", () => {
    write();
    harness.stepEngine();
    appended(2, [1, 1], 1, 1);
    harness.settle();
    const [at, first] = [{ prevLogIndex: logIndex(1), prevLogTerm: term(1) }, logIndex(2)];
    const runs = [
      { first, term: term(1) },
      { first: logIndex(3), term: term(3) },
    ];
    const entries = { first, runs, bytes: [10, 10], configurations: [] };
    const envelope = { from: n2, to: self, term: term(3), leaderCommit: logIndex(3), round: 0 };
    harness.receive({ ...envelope, ...at, type: "append-entries", entries });
    harness.settle();
    expect(harness.all("release")).toHaveLength(1);
    expect(harness.all("refuse")).toEqual([]);
  });

  test("a deposed leader rejects a write that it never replicated once the write is truncated from its disk", () => {
    const [running, waiting] = [write(), harness.write()];
    appended(2, [1, 1], 0, 1);
    expect(harness.all("refuse")).toEqual([{ type: "refuse", request: waiting, reason: "no-leader" }]);
    harness.stepEngine();
    expect(harness.all("refuse")).toHaveLength(1);
    harness.settle();
    expect(harness.all("refuse").at(-1)).toEqual({ type: "refuse", request: running, reason: "no-leader" });
  });

  test("a deposed leader reports a database load's outcome as unknown after a timeout, and ignores its late failure", () => {
    const install = harness.newRequest();
    harness.give({ type: "install", request: install });
    appended(2, [1, 1], 0, 1);
    for (const nowMs of [1000, 6000]) harness.give({ type: "time-passed", nowMs });
    const [{ jobId } = { jobId: 0 }] = harness.all("install");
    expect(harness.all("lose")).toMatchObject([{ jobId }]);
    harness.engine.shift();
    harness.give({ type: "install-refused", jobId, reason: "no room" });
    expect(harness.all("refuse-install")).toEqual([]);
  });

  test("a canceled linearizable read is not rejected a second time when leadership is lost", () => {
    const request = harness.read("linearizable");
    harness.give({ type: "gone", request });
    appended(2, [1, 1], 0, 1);
    expect(harness.all("refuse")).toEqual([{ type: "refuse", request, reason: "gone" }]);
    expect(harness.all("decline")).toEqual([]);
  });

  test("a leadership transfer that is waiting for running writes fails when leadership is lost", () => {
    write();
    const request = harness.newRequest();
    harness.give({ type: "transfer", request, target: n2 });
    const late = harness.newRequest();
    harness.give({ type: "transfer", request: late, target: n2 });
    appended(2, [1, 1], 0, 1);
    expect(harness.all("decline")).toEqual([
      { type: "decline", request: late, reason: "leadership transfer in progress" },
      { type: "decline", request, reason: "leadership lost" },
    ]);
  });
});

describe("the leader of a three-node cluster", () => {
  beforeEach(() => lead());

  test("a new leader serves weak reads immediately only after the first entry of its term commits", () => {
    const early = harness.read("weak");
    expect(harness.all("run-read")).toEqual([]);
    matched(1);
    const late = harness.read("weak");
    expect(harness.all("run-read")).toEqual([{ type: "run-read", request: late, strongIndex: 0 }]);
    matched(1);
    expect(harness.all("run-read").at(-1)).toMatchObject({ request: early });
  });

  test("a leader finishes its running group commits before it transfers leadership, and starts no new ones", () => {
    matched(1);
    write();
    const request = harness.newRequest();
    harness.give({ type: "transfer", request, target: n2 });
    write();
    expect(harness.all("run-group")).toHaveLength(1);
    harness.stepEngine();
    matched(2);
    expect(sent("timeout-now")).toMatchObject([{ to: n2 }]);
    expect(harness.all("run-group")).toHaveLength(1);
    harness.give({ type: "received", message: { from: n2, to: self, term: term(2), ...vote }, bodies: null, nowMs: 0 });
    expect(harness.all("completed")).toEqual([]);
    appended(2, [2, 1], 0, 2, n2);
    expect(harness.all("completed")).toEqual([{ type: "completed", request }]);
  });

  test("a leader that has removed itself from the configuration keeps its Raft timer running", () => {
    matched(1);
    for (const id of [n3, self]) {
      harness.give({ type: "change", request: harness.newRequest(), change: { type: "remove", id } });
      harness.stepEngine();
      if (id === n3) matched(2);
    }
    expect(harness.all("tell-configuration").at(-1)?.latest.configuration.members).toMatchObject([{ id: n2 }]);
    expect(harness.all("tell-role").at(-1)).toMatchObject({ role: "leader", ticking: true });
  });

  test("a leader that shuts down reports an uncommitted membership change as undecided", () => {
    const request = harness.newRequest();
    matched(1);
    harness.give({ type: "change", request, change: { type: "remove", id: n3 } });
    harness.settle();
    harness.give({ type: "stop" });
    expect(typesOf(harness.effects).slice(-2)).toEqual(["decline", "close"]);
    expect(harness.all("decline")).toEqual([{ type: "decline", request, reason: "undecided" }]);
  });
});

const vote = {
  type: "request-vote",
  lastLogIndex: logIndex(2),
  lastLogTerm: term(1),
  leadershipTransfer: true,
} as const;

describe("group commit delay", () => {
  beforeEach(() => {
    harness = new NodeHarness({ members: [self, n2, n3], groupRequestsMax: 100, queueRequestsMax: 100 });
    lead();
    matched(1);
  });

  const groups = () => harness.all("run-group").map(({ requests }) => requests.length);
  const commit = () => {
    harness.settle();
    matched(harness.lastIndex);
  };
  const writeTogether = (count: number) => {
    for (let client = 0; client < count; client++) harness.write();
    harness.endTurn();
  };

  test("a small group commit waits for the one in flight, and then for that one's clients to send their next writes", () => {
    writeTogether(4);
    writeTogether(1);
    expect(groups()).toEqual([4]);
    expect(harness.node.isDelayingGroup).toBe(false);
    commit();
    expect(harness.node.isDelayingGroup).toBe(true);
    writeTogether(3);
    harness.give({ type: "group-delay-passed" });
    expect(groups()).toEqual([4]);
    writeTogether(1);
    expect(groups()).toEqual([4, 5]);
    expect(harness.node.isDelayingGroup).toBe(false);
  });

  test("a small group commit waits only briefly for earlier clients to write again, and the next one doesn't wait", () => {
    writeTogether(4);
    commit();
    writeTogether(1);
    expect(groups()).toEqual([4]);
    harness.give({ type: "group-delay-passed" });
    expect(harness.node.isDelayingGroup).toBe(true);
    harness.give({ type: "group-delay-passed" });
    expect(groups()).toEqual([4, 1]);
    writeTogether(1);
    expect(groups()).toEqual([4, 1, 1]);
  });

  test("small group commits don't wait for more writes when replication is slow", () => {
    writeTogether(1);
    harness.nowMs += 20;
    commit();
    for (let more = 0; more < 4; more++) {
      writeTogether(2);
      harness.nowMs += 8;
      writeTogether(1);
      harness.nowMs += 8;
      harness.settle();
      matched(harness.lastIndex - 1);
    }
    expect(groups()).toEqual([1, 2, 1, 2, 1, 2, 1, 2, 1]);
  });

  test("a small group commit doesn't wait for one from an earlier Raft term", () => {
    writeTogether(1);
    harness.stepEngine();
    appended(2, [1, 1], 1, 1);
    harness.settle();
    lead(3);
    writeTogether(1);
    expect(groups()).toEqual([1, 1]);
  });

  test("a large group commit starts without waiting for the one in flight", () => {
    writeTogether(1);
    writeTogether(64);
    expect(groups()).toEqual([1, 64]);
  });
});
