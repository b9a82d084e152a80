import { beforeEach, describe, expect, test } from "vitest";
import { logIndex, nodeId, type RequestId, term } from "../../../../src/core/base/mod.ts";
import type { Message } from "../../../../src/core/consensus/raft/mod.ts";
import { NodeWorld, self } from "./node-harness.ts";

const [n2, n3] = [nodeId("n2"), nodeId("n3")];
const typesOf = (effects: readonly { type: string }[]): string[] => effects.map(({ type }) => type);

let world: NodeWorld;

beforeEach(() => {
  world = new NodeWorld({ members: [self, n2, n3] });
});

type MessageOf<Type extends Message["type"]> = Extract<Message, { type: Type }>;

const sent = <Type extends Message["type"]>(type: Type): readonly MessageOf<Type>[] =>
  world
    .all("send")
    .map(({ message }) => message)
    .filter((message): message is MessageOf<Type> => message.type === type);

/** Makes this node the leader of term `of`. Its no-op is on disk, as entry 1 of a new cluster. */
function lead(of = 1): void {
  const isAsked = () => sent("pre-vote").some((asked) => asked.term === of - 1);
  for (let tick = 0; tick < 100 && !isAsked(); tick++) world.give({ type: "tick" });
  const envelope = { from: n2, to: self };
  world.receive({
    ...envelope,
    term: term(of - 1),
    type: "pre-vote-response",
    proposedTerm: term(of),
    voteGranted: true,
  });
  world.stepEngine();
  world.receive({ ...envelope, term: term(of), type: "request-vote-response", voteGranted: true });
  world.stepEngine();
  expect(world.leads).toBe(true);
}

/** Receives a response of n2, which has everything through `matchIndex` and confirms the latest round of reads. */
function matched(matchIndex: number, of = 1): void {
  const index = logIndex(matchIndex);
  const round = sent("append-entries").at(-1)?.round ?? 0;
  const at = { prevLogIndex: index, matchIndex: index, hintIndex: index, hintTerm: term(of), round };
  world.receive({ from: n2, to: self, term: term(of), type: "append-entries-response", success: true, ...at });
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
  return world.receive({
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
  const request = world.write();
  world.endTurn();
  return request;
}

describe("a follower receiving entries", () => {
  test("a follower acknowledges entries and makes them readable only once they are on disk", () => {
    expect(typesOf(appended(1, [0, 0], 2, 2))).toEqual(["save-hard-state", "tell-role", "store"]);
    expect(typesOf(world.stepEngine())).toEqual([]);
    expect(typesOf(world.stepEngine())).toEqual(["send", "commit"]);
    expect(sent("append-entries-response")).toMatchObject([{ success: true, matchIndex: 2 }]);
    expect([world.node.commitIndex, world.node.leaderContactMs]).toEqual([2, 0]);
  });

  test("a follower replaces conflicting entries without ever making the old ones readable", () => {
    appended(1, [0, 0], 3, 1);
    world.settle();
    expect(world.node.commitIndex).toBe(1);
    appended(2, [1, 1], 1, 2);
    expect(world.all("store").at(-1)).toMatchObject({ truncateFrom: 2, from: 2 });
    expect([world.node.lastIndex, world.node.commitIndex]).toEqual([1, 1]);
    world.settle();
    expect([world.node.lastIndex, world.node.commitIndex]).toEqual([2, 2]);
  });

  test("a follower's read at a log index waits until that index commits, unless its client disconnects", () => {
    const [early, late, gone] = [world.newRequest(), world.newRequest(), world.newRequest()];
    for (const [request, index] of [[early, 1] as const, [late, 2] as const, [gone, 1] as const])
      world.give({ type: "read-at", request, index: logIndex(index) });
    world.give({ type: "gone", request: gone });
    expect(world.all("refuse")).toEqual([{ type: "refuse", request: gone, reason: "gone" }]);
    appended(1, [0, 0], 1, 1);
    world.settle();
    expect(world.all("run-read")).toEqual([{ type: "run-read", request: early, strongIndex: 0 }]);
  });
});

describe("a deposed leader", () => {
  beforeEach(() => {
    lead();
    world.effects.length = 0;
  });

  test("a deposed leader acknowledges a write once the new leader commits it", () => {
    write();
    world.stepEngine();
    appended(2, [2, 1], 1, 3);
    world.settle();
    expect(typesOf(world.effects.filter(({ type }) => type === "release" || type === "refuse"))).toEqual(["release"]);
  });

  test("a deposed leader rejects a write once the new leader commits a different entry at its index", () => {
    const request = write();
    world.stepEngine();
    appended(2, [1, 1], 1, 1);
    world.settle();
    expect(world.all("refuse")).toEqual([]);
    appended(2, [2, 2], 0, 2);
    expect(world.all("refuse")).toEqual([{ type: "refuse", request, reason: "no-leader" }]);
    expect(typesOf(world.effects)).toContain("drop");
  });

  test("a deposed leader acknowledges a write that one successor truncated and the next one restored", () => {
    write();
    world.stepEngine();
    appended(2, [1, 1], 1, 1);
    world.settle();
    const [at, first] = [{ prevLogIndex: logIndex(1), prevLogTerm: term(1) }, logIndex(2)];
    const runs = [
      { first, term: term(1) },
      { first: logIndex(3), term: term(3) },
    ];
    const entries = { first, runs, bytes: [10, 10], configurations: [] };
    const envelope = { from: n2, to: self, term: term(3), leaderCommit: logIndex(3), round: 0 };
    world.receive({ ...envelope, ...at, type: "append-entries", entries });
    world.settle();
    expect(world.all("release")).toHaveLength(1);
    expect(world.all("refuse")).toEqual([]);
  });

  test("a deposed leader rejects a write that it never replicated once the write is truncated from its disk", () => {
    const [running, waiting] = [write(), world.write()];
    appended(2, [1, 1], 0, 1);
    expect(world.all("refuse")).toEqual([{ type: "refuse", request: waiting, reason: "no-leader" }]);
    world.stepEngine();
    expect(world.all("refuse")).toHaveLength(1);
    world.settle();
    expect(world.all("refuse").at(-1)).toEqual({ type: "refuse", request: running, reason: "no-leader" });
  });

  test("a deposed leader reports a database load's outcome as unknown after a timeout, and ignores its late failure", () => {
    const install = world.newRequest();
    world.give({ type: "install", request: install });
    appended(2, [1, 1], 0, 1);
    for (const nowMs of [1000, 6000]) world.give({ type: "time-passed", nowMs });
    const [{ ticket } = { ticket: 0 }] = world.all("install");
    expect(world.all("lose")).toMatchObject([{ ticket }]);
    world.engine.shift();
    world.give({ type: "install-refused", ticket, reason: "no room" });
    expect(world.all("refuse-install")).toEqual([]);
  });

  test("a canceled linearizable read is not rejected a second time when leadership is lost", () => {
    const request = world.read("linearizable");
    world.give({ type: "gone", request });
    appended(2, [1, 1], 0, 1);
    expect(world.all("refuse")).toEqual([{ type: "refuse", request, reason: "gone" }]);
    expect(world.all("decline")).toEqual([]);
  });

  test("a leadership transfer that is waiting for running writes fails when leadership is lost", () => {
    write();
    const request = world.newRequest();
    world.give({ type: "transfer", request, target: n2 });
    const late = world.newRequest();
    world.give({ type: "transfer", request: late, target: n2 });
    appended(2, [1, 1], 0, 1);
    expect(world.all("decline")).toEqual([
      { type: "decline", request: late, reason: "leadership transfer in progress" },
      { type: "decline", request, reason: "leadership lost" },
    ]);
  });
});

describe("the leader of a three-node cluster", () => {
  beforeEach(() => lead());

  test("a new leader serves weak reads immediately only after the first entry of its term commits", () => {
    const early = world.read("weak");
    expect(world.all("run-read")).toEqual([]);
    matched(1);
    const late = world.read("weak");
    expect(world.all("run-read")).toEqual([{ type: "run-read", request: late, strongIndex: 0 }]);
    matched(1);
    expect(world.all("run-read").at(-1)).toMatchObject({ request: early });
  });

  test("a leader finishes its running write groups before it transfers leadership, and starts no new ones", () => {
    matched(1);
    write();
    const request = world.newRequest();
    world.give({ type: "transfer", request, target: n2 });
    write();
    expect(world.all("run-group")).toHaveLength(1);
    world.stepEngine();
    matched(2);
    expect(sent("timeout-now")).toMatchObject([{ to: n2 }]);
    expect(world.all("run-group")).toHaveLength(1);
    world.give({ type: "received", message: { from: n2, to: self, term: term(2), ...vote }, bodies: null, nowMs: 0 });
    expect(world.all("completed")).toEqual([]);
    appended(2, [2, 1], 0, 2, n2);
    expect(world.all("completed")).toEqual([{ type: "completed", request }]);
  });

  test("a leader that has removed itself from the configuration keeps its Raft timer running", () => {
    matched(1);
    for (const id of [n3, self]) {
      world.give({ type: "change", request: world.newRequest(), change: { type: "remove", id } });
      world.stepEngine();
      if (id === n3) matched(2);
    }
    expect(world.all("tell-configuration").at(-1)?.latest.configuration.members).toMatchObject([{ id: n2 }]);
    expect(world.all("tell-role").at(-1)).toMatchObject({ role: "leader", ticking: true });
  });

  test("a leader that shuts down reports an uncommitted membership change as undecided", () => {
    const request = world.newRequest();
    matched(1);
    world.give({ type: "change", request, change: { type: "remove", id: n3 } });
    world.settle();
    world.give({ type: "stop" });
    expect(typesOf(world.effects).slice(-2)).toEqual(["decline", "close"]);
    expect(world.all("decline")).toEqual([{ type: "decline", request, reason: "undecided" }]);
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
    world = new NodeWorld({ members: [self, n2, n3], groupRequestsMax: 100, queueRequestsMax: 100 });
    lead();
    matched(1);
  });

  const groups = () => world.all("run-group").map(({ requests }) => requests.length);
  const commit = () => {
    world.settle();
    matched(world.lastIndex);
  };
  const writeTogether = (count: number) => {
    for (let client = 0; client < count; client++) world.write();
    world.endTurn();
  };

  test("a small write group waits for the group in flight, and then for that group's clients to write again", () => {
    writeTogether(4);
    writeTogether(1);
    expect(groups()).toEqual([4]);
    expect(world.node.isDelayingGroup).toBe(false);
    commit();
    expect(world.node.isDelayingGroup).toBe(true);
    writeTogether(3);
    world.give({ type: "group-delay-passed" });
    expect(groups()).toEqual([4]);
    writeTogether(1);
    expect(groups()).toEqual([4, 5]);
    expect(world.node.isDelayingGroup).toBe(false);
  });

  test("a small write group waits only briefly for clients that don't return, and the next group does not wait", () => {
    writeTogether(4);
    commit();
    writeTogether(1);
    expect(groups()).toEqual([4]);
    world.give({ type: "group-delay-passed" });
    expect(world.node.isDelayingGroup).toBe(true);
    world.give({ type: "group-delay-passed" });
    expect(groups()).toEqual([4, 1]);
    writeTogether(1);
    expect(groups()).toEqual([4, 1, 1]);
  });

  test("small write groups are not delayed when commits are slow", () => {
    writeTogether(1);
    world.nowMs += 20;
    commit();
    for (let more = 0; more < 4; more++) {
      writeTogether(2);
      world.nowMs += 8;
      writeTogether(1);
      world.nowMs += 8;
      world.settle();
      matched(world.lastIndex - 1);
    }
    expect(groups()).toEqual([1, 2, 1, 2, 1, 2, 1, 2, 1]);
  });

  test("a small write group does not wait for a group from an earlier term", () => {
    writeTogether(1);
    world.stepEngine();
    appended(2, [1, 1], 1, 1);
    world.settle();
    lead(3);
    writeTogether(1);
    expect(groups()).toEqual([1, 1]);
  });

  test("a large write group starts without waiting for the group in flight", () => {
    writeTogether(1);
    writeTogether(64);
    expect(groups()).toEqual([1, 64]);
  });
});
