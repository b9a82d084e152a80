import { describe, expect, test } from "vitest";
import { logIndex, nodeId, term } from "../../../../src/core/base/mod.ts";
import { NodeWorld, self } from "./node-harness.ts";

/** Returns a node that leads only itself and is idle. */
function leader(options: ConstructorParameters<typeof NodeWorld>[0] = {}): NodeWorld {
  const world = new NodeWorld(options);
  world.settle();
  expect(world.leads).toBe(true);
  world.effects.length = 0;
  return world;
}

/** Ticket of the first group or install. The no-op of the term has the one before. */
const firstTicket = 2;

const typesOf = (effects: readonly { type: string }[]): string[] => effects.map(({ type }) => type);

describe("node startup", () => {
  test("a single voter saves its own vote, becomes leader, and commits a no-op at startup", () => {
    const world = new NodeWorld();
    expect(world.engine[0]).toMatchObject({ type: "save-hard-state", term: 1, votedFor: self });
    expect(world.leads).toBe(false);
    world.settle();
    expect(world.all("append-noop")).toMatchObject([{ term: 1 }]);
    expect(world.all("commit")).toEqual([{ type: "commit", through: 1 }]);
    expect(world.all("tell-role").at(-1)).toMatchObject({ role: "leader", term: 1, leader: self, ticking: false });
  });

  test("a restarted single node commits its existing log entries together with the new term's no-op", () => {
    const world = new NodeWorld({ lastIndex: 7, checkpointIndex: 3 });
    world.settle();
    expect(world.all("commit").at(-1)).toEqual({ type: "commit", through: 8 });
    expect(world.all("append-noop")).toMatchObject([{ term: 2 }]);
  });

  test("a node that restarts during a checkpoint treats the checkpoint's target as committed, and can redo it", () => {
    const world = new NodeWorld({ members: ["n2"], lastIndex: 7, checkpointIndex: 3, commitIndex: 5 });
    expect(world.node.commitIndex).toBe(5);
    world.give({ type: "checkpoint", request: null });
    expect(world.all("plan-checkpoint")).toEqual([{ type: "plan-checkpoint", upTo: 5 }]);
  });

  test("a node outside its own configuration never becomes leader, and serves only reads of level none", () => {
    const world = new NodeWorld({ members: ["n2"] });
    for (let tick = 0; tick < 200; tick++) world.give({ type: "tick" });
    const request = world.write();
    expect(world.all("refuse")).toEqual([{ type: "refuse", request, reason: "no-leader" }]);
    const weak = world.read("weak");
    expect(world.all("refuse").at(-1)).toEqual({ type: "refuse", request: weak, reason: "no-leader" });
    const none = world.read("none");
    expect(world.all("run-read")).toEqual([{ type: "run-read", request: none, strongIndex: 0 }]);
    const fresh = world.read("none", 1000);
    expect(world.all("refuse").at(-1)).toEqual({ type: "refuse", request: fresh, reason: "stale" });
  });
});

describe("writes on a single leader", () => {
  test("writes that arrive in the same event loop tick form one group", () => {
    const world = leader();
    const requests = [world.write(), world.write(), world.write()];
    expect(world.engine).toEqual([]);
    expect(world.endTurn()).toMatchObject([{ type: "run-group", requests }]);
  });

  test("at most two write groups are in flight, and waiting writes form the next group when one finishes", () => {
    const world = leader();
    world.write();
    world.endTurn();
    world.write();
    world.endTurn();
    const waiting = [world.write()];
    world.endTurn();
    waiting.push(world.write());
    world.endTurn();
    expect(world.engine).toHaveLength(2);
    expect(typesOf(world.stepEngine())).toEqual(["commit", "release", "run-group"]);
    expect(world.all("run-group").at(-1)?.requests).toEqual(waiting);
  });

  test("a write group's results are released only after its entry commits", () => {
    const world = leader();
    world.write();
    world.endTurn();
    expect(world.all("release")).toEqual([]);
    expect(world.stepEngine()).toEqual([
      { type: "commit", through: 2 },
      { type: "release", ticket: firstTicket },
    ]);
  });

  test("on a single node, a write group that changed nothing is released without a new commit", () => {
    const world = leader();
    world.write();
    world.endTurn();
    expect(world.stepEngine(false)).toEqual([{ type: "release", ticket: firstTicket }]);
  });

  test("write groups are limited in requests and bytes, and an oversized request forms its own group", () => {
    const world = leader({ groupRequestsMax: 3 });
    const small = [world.write(), world.write(), world.write(), world.write()];
    const big = world.write(4000);
    const after = world.write();
    world.endTurn();
    world.stepEngine();
    world.stepEngine();
    world.stepEngine();
    const groups = world.all("run-group").map(({ requests }) => requests);
    expect(groups).toEqual([small.slice(0, 3), small.slice(3), [big], [after]]);
  });

  test("the write queue rejects requests beyond its count or byte limit, and accepts them again once it drains", () => {
    const world = leader({ queueRequestsMax: 3, queueBytesMax: 1000 });
    world.write();
    world.write(900);
    const fat = world.write(200);
    expect(world.all("refuse")).toEqual([{ type: "refuse", request: fat, reason: "full" }]);
    world.write();
    const fourth = world.write();
    expect(world.all("refuse").at(-1)).toEqual({ type: "refuse", request: fourth, reason: "full" });
    world.endTurn();
    world.write();
    expect(world.all("refuse")).toHaveLength(2);
  });

  test("a write that waits too long in the queue is rejected with a timeout, while newer writes still run", () => {
    const world = leader();
    world.write();
    world.endTurn();
    world.write();
    world.endTurn();
    const early = world.write();
    world.nowMs = 500;
    const late = world.write();
    world.endTurn();
    world.give({ type: "time-passed", nowMs: 1100 });
    expect(world.all("refuse")).toEqual([{ type: "refuse", request: early, reason: "enqueue-timeout" }]);
    world.settle();
    expect(world.all("run-group").at(-1)?.requests).toEqual([late]);
  });

  test("a client's disconnect cancels its queued write, but not a write that is already running", () => {
    const world = leader();
    const first = world.write();
    const second = world.write();
    world.give({ type: "gone", request: first });
    expect(world.all("refuse")).toEqual([{ type: "refuse", request: first, reason: "gone" }]);
    world.endTurn();
    world.give({ type: "gone", request: second });
    expect(world.all("refuse")).toHaveLength(1);
    expect(world.all("run-group")).toMatchObject([{ requests: [second] }]);
  });

  test("a database load runs like a write group, and a storage rejection is passed on with its reason", () => {
    const world = leader();
    const request = world.newRequest();
    expect(world.give({ type: "install", request })).toMatchObject([{ type: "install", request, ticket: firstTicket }]);
    world.engine.length = 0;
    const refused = world.give({ type: "install-refused", ticket: firstTicket, reason: "no room" });
    expect(refused).toEqual([{ type: "refuse-install", request, reason: "no room" }]);
    const again = world.newRequest();
    world.give({ type: "install", request: again });
    expect(typesOf(world.stepEngine())).toEqual(["commit", "release"]);
  });

  test("a settings change is accepted only in the term for which it was requested", () => {
    const world = leader();
    const { term: now } = world.node.raftStatus.hardState;
    const late = world.newRequest();
    const refused = world.give({ type: "change-settings", request: late, term: term(now - 1) });
    expect(refused).toEqual([{ type: "refuse", request: late, reason: "no-leader" }]);
    const request = world.newRequest();
    const [effect] = world.give({ type: "change-settings", request, term: now });
    expect(effect).toEqual({ type: "append-settings", ticket: firstTicket, term: now, request });
    expect(typesOf(world.stepEngine())).toEqual(["commit", "release"]);
  });
});

describe("reads on a single leader", () => {
  test.each(["none", "weak", "auto", "linearizable"] as const)(
    "a read of level %s runs immediately on a single-node leader",
    (level) => {
      const world = leader();
      const request = world.read(level, 1);
      expect(world.all("run-read")).toEqual([{ type: "run-read", request, strongIndex: 0 }]);
    },
  );

  test("concurrent strong reads share one no-op entry that was appended after they arrived", () => {
    const world = leader();
    const first = [world.read("strong"), world.read("strong")];
    world.endTurn();
    const late = world.read("strong");
    world.endTurn();
    expect(world.engine).toHaveLength(1);
    world.stepEngine();
    expect(world.all("run-read")).toEqual(first.map((request) => ({ type: "run-read", request, strongIndex: 2 })));
    world.stepEngine();
    expect(world.all("run-read").at(-1)).toEqual({ type: "run-read", request: late, strongIndex: 3 });
  });
});

describe("a single-node cluster", () => {
  test("a single-node cluster refuses to remove its only voter or to transfer leadership", () => {
    const world = leader();
    const removal = world.newRequest();
    world.give({ type: "change", request: removal, change: { type: "remove", id: self } });
    const nobody = world.newRequest();
    world.give({ type: "change", request: nobody, change: { type: "remove", id: nodeId("n9") } });
    const toSelf = world.newRequest();
    world.give({ type: "transfer", request: toSelf, target: self });
    const toStranger = world.newRequest();
    world.give({ type: "transfer", request: toStranger, target: nodeId("n9") });
    const toAny = world.newRequest();
    world.give({ type: "transfer", request: toAny, target: null });
    world.settle();
    expect(world.all("completed")).toEqual([{ type: "completed", request: nobody }]);
    expect(world.all("decline")).toEqual([
      { type: "decline", request: removal, reason: "no voter left" },
      { type: "decline", request: toSelf, reason: "already leader" },
      { type: "decline", request: toStranger, reason: "unknown target" },
      { type: "decline", request: toAny, reason: "no other voter" },
    ]);
  });
});

describe("checkpoints", () => {
  function written(count: number, options: ConstructorParameters<typeof NodeWorld>[0] = {}): NodeWorld {
    const world = leader(options);
    for (let write = 0; write < count; write++) {
      world.write();
      world.endTurn();
      world.stepEngine();
    }
    return world;
  }

  test("a checkpoint is planned, copied and recorded, and the log is recycled once readers release it", () => {
    const world = written(2);
    world.give({ type: "reader-joined", reader: 1, through: logIndex(0) });
    world.give({ type: "checkpoint", request: null });
    world.settle();
    expect(typesOf(world.effects.slice(-4))).toEqual([
      "plan-checkpoint",
      "copy-checkpoint",
      "note-checkpoint",
      "drop-versions",
    ]);
    expect(world.give({ type: "reader-released", reader: 1, through: logIndex(3) })).toEqual([
      { type: "recycle", through: 3 },
    ]);
  });

  test("a checkpoint starts at the periodic check after enough entries, or immediately after enough log bytes", () => {
    const world = written(6);
    world.give({ type: "checkpoint-due" });
    expect(world.all("plan-checkpoint")).toEqual([]);
    world.write();
    world.endTurn();
    world.stepEngine();
    world.give({ type: "checkpoint-due" });
    expect(world.all("plan-checkpoint")).toEqual([{ type: "plan-checkpoint", upTo: 8 }]);
    const heavy = written(3, { logBytesMax: 300 });
    expect(heavy.all("plan-checkpoint")).toHaveLength(1);
  });

  test("a checkpoint stops at a pinned snapshot, and continues when the snapshot is unpinned", () => {
    const world = written(1);
    world.give({ type: "pinned", pin: 1, at: logIndex(2) });
    world.write();
    world.endTurn();
    world.stepEngine();
    world.give({ type: "checkpoint", request: null });
    expect(world.all("plan-checkpoint")).toEqual([{ type: "plan-checkpoint", upTo: 2 }]);
    world.settle();
    world.give({ type: "unpinned", pin: 1 });
    expect(world.all("plan-checkpoint").at(-1)).toEqual({ type: "plan-checkpoint", upTo: 3 });
  });

  test("a checkpoint request reports whether the checkpoint was taken, unnecessary or blocked by a reader", () => {
    const world = written(1);
    const [first, second, third, fourth, fifth] = Array.from({ length: 5 }, () => world.newRequest());
    if (!first || !second || !third || !fourth || !fifth) throw new Error("five requests");
    world.give({ type: "checkpoint", request: first });
    world.give({ type: "checkpoint", request: second });
    world.settle();
    world.give({ type: "pinned", pin: 1, at: logIndex(2) });
    world.write();
    world.endTurn();
    world.stepEngine();
    world.give({ type: "checkpoint", request: third });
    world.give({ type: "unpinned", pin: 1 });
    world.give({ type: "checkpoint", request: fourth });
    world.stepEngine();
    world.stepKeeper(false);
    world.stepEngine();
    world.stepKeeper();
    world.stepEngine();
    world.give({ type: "checkpoint", request: fifth });
    expect(world.all("answer-checkpoint")).toEqual([
      { type: "answer-checkpoint", request: first, result: { type: "taken" } },
      { type: "answer-checkpoint", request: second, result: { type: "nothing-new" } },
      { type: "answer-checkpoint", request: third, result: { type: "failed", reason: "database checkpoint busy" } },
      { type: "answer-checkpoint", request: fourth, result: { type: "taken" } },
      { type: "answer-checkpoint", request: fifth, result: { type: "nothing-new" } },
    ]);
  });

  test("a checkpoint request reports nothing new if the log has gained only no-ops", () => {
    const world = written(1);
    world.give({ type: "checkpoint", request: null });
    world.settle();
    world.read("strong");
    world.endTurn();
    world.settle();
    const request = world.newRequest();
    world.give({ type: "checkpoint", request });
    expect(world.all("answer-checkpoint")).toEqual([
      { type: "answer-checkpoint", request, result: { type: "nothing-new" } },
    ]);
  });
});

describe("node shutdown", () => {
  test("shutdown finishes queued writes, rejects new ones, takes a final checkpoint and then closes the log", () => {
    const world = leader();
    world.write();
    world.endTurn();
    world.write();
    world.give({ type: "stop" });
    const late = world.write();
    expect(world.all("refuse")).toEqual([{ type: "refuse", request: late, reason: "stopping" }]);
    world.endTurn();
    world.stepEngine();
    world.stepEngine();
    expect(world.all("release")).toHaveLength(2);
    expect(world.closed).toBe(false);
    world.settle();
    expect(typesOf(world.effects).slice(-4)).toEqual(["note-checkpoint", "drop-versions", "recycle", "close"]);
    expect(world.closed).toBe(true);
  });

  test("the final checkpoint at shutdown waits for readers, but only until a timeout", () => {
    const readingWorld = () => {
      const world = leader();
      world.give({ type: "pinned", pin: 1, at: logIndex(1) });
      world.write();
      world.endTurn();
      world.stepEngine();
      world.give({ type: "stop" });
      return world;
    };
    const world = readingWorld();
    const held = readingWorld();
    expect(world.all("plan-checkpoint")).toEqual([]);
    world.give({ type: "unpinned", pin: 1 });
    expect(world.all("plan-checkpoint")).toEqual([{ type: "plan-checkpoint", upTo: 2 }]);
    held.give({ type: "time-passed", nowMs: 0 });
    expect(held.closed).toBe(false);
    held.give({ type: "time-passed", nowMs: 5_000 });
    held.settle();
    expect(held.closed).toBe(true);
  });

  test("a node that has shut down rejects writes, reads, checkpoints and leadership transfers", () => {
    const world = leader();
    const held = world.newRequest();
    world.give({ type: "stop" });
    expect(world.closed).toBe(true);
    world.effects.length = 0;
    const [write, read, checkpoint] = [world.write(), world.read("none"), world.newRequest()];
    world.give({ type: "checkpoint", request: checkpoint });
    world.give({ type: "transfer", request: held, target: null });
    expect(world.effects).toEqual([
      { type: "refuse", request: write, reason: "stopping" },
      { type: "refuse", request: read, reason: "stopping" },
      { type: "answer-checkpoint", request: checkpoint, result: { type: "failed", reason: "the node is stopping" } },
      { type: "decline", request: held, reason: "not leader" },
    ]);
  });

  test("shutdown skips the final checkpoint if nothing has changed", () => {
    const world = leader();
    expect(world.give({ type: "stop" })).toEqual([{ type: "close" }]);
  });
});
