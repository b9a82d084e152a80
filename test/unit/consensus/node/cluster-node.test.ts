import { describe, expect, test } from "vitest";
import { logIndex, nodeId, term } from "../../../../src/core/base/mod.ts";
import { NodeHarness, self } from "./node-harness.ts";

/** Returns a node that leads only itself and is idle. */
function leader(options: ConstructorParameters<typeof NodeHarness>[0] = {}): NodeHarness {
  const harness = new NodeHarness(options);
  harness.settle();
  expect(harness.leads).toBe(true);
  harness.effects.length = 0;
  return harness;
}

/** Job ID of the first group or install. The no-op of the term has the one before. */
const firstJobId = 2;

const typesOf = (effects: readonly { type: string }[]): string[] => effects.map(({ type }) => type);

describe("node startup", () => {
  test("a single voter saves its own vote, becomes leader, and commits a no-op at startup", () => {
    const harness = new NodeHarness();
    expect(harness.engine[0]).toMatchObject({ type: "save-hard-state", term: 1, votedFor: self });
    expect(harness.leads).toBe(false);
    harness.settle();
    expect(harness.all("append-noop")).toMatchObject([{ term: 1 }]);
    expect(harness.all("commit")).toEqual([{ type: "commit", through: 1 }]);
    expect(harness.all("tell-role").at(-1)).toMatchObject({ role: "leader", term: 1, leader: self, ticking: false });
  });

  test("a restarted single node commits its existing log entries together with the new term's no-op", () => {
    const harness = new NodeHarness({ lastIndex: 7, checkpointIndex: 3 });
    harness.settle();
    expect(harness.all("commit").at(-1)).toEqual({ type: "commit", through: 8 });
    expect(harness.all("append-noop")).toMatchObject([{ term: 2 }]);
  });

  test("a node that restarts during a checkpoint treats its target log index as committed, and can redo the checkpoint", () => {
    const harness = new NodeHarness({ members: ["n2"], lastIndex: 7, checkpointIndex: 3, commitIndex: 5 });
    expect(harness.node.commitIndex).toBe(5);
    harness.give({ type: "checkpoint", request: null });
    expect(harness.all("plan-checkpoint")).toEqual([{ type: "plan-checkpoint", upTo: 5 }]);
  });

  test("a node outside its own configuration never becomes leader, and serves only reads of level none", () => {
    const harness = new NodeHarness({ members: ["n2"] });
    for (let tick = 0; tick < 200; tick++) harness.give({ type: "tick" });
    const request = harness.write();
    expect(harness.all("refuse")).toEqual([{ type: "refuse", request, reason: "no-leader" }]);
    const weak = harness.read("weak");
    expect(harness.all("refuse").at(-1)).toEqual({ type: "refuse", request: weak, reason: "no-leader" });
    const none = harness.read("none");
    expect(harness.all("run-read")).toEqual([{ type: "run-read", request: none, strongIndex: 0 }]);
    const fresh = harness.read("none", 1000);
    expect(harness.all("refuse").at(-1)).toEqual({ type: "refuse", request: fresh, reason: "stale" });
  });
});

describe("writes on a single leader", () => {
  test("writes that arrive in the same event loop tick share one group commit", () => {
    const harness = leader();
    const requests = [harness.write(), harness.write(), harness.write()];
    expect(harness.engine).toEqual([]);
    expect(harness.endTurn()).toMatchObject([{ type: "run-group", requests }]);
  });

  test("at most two group commits are in flight, and waiting writes form the next one when one finishes", () => {
    const harness = leader();
    harness.write();
    harness.endTurn();
    harness.write();
    harness.endTurn();
    const waiting = [harness.write()];
    harness.endTurn();
    waiting.push(harness.write());
    harness.endTurn();
    expect(harness.engine).toHaveLength(2);
    expect(typesOf(harness.stepEngine())).toEqual(["commit", "release", "run-group"]);
    expect(harness.all("run-group").at(-1)?.requests).toEqual(waiting);
  });

  test("the results of a group commit are sent to clients only after its log entry commits", () => {
    const harness = leader();
    harness.write();
    harness.endTurn();
    expect(harness.all("release")).toEqual([]);
    expect(harness.stepEngine()).toEqual([
      { type: "commit", through: 2 },
      { type: "release", jobId: firstJobId },
    ]);
  });

  test("on a single node, a group commit that changed nothing responds without committing a log entry", () => {
    const harness = leader();
    harness.write();
    harness.endTurn();
    expect(harness.stepEngine(false)).toEqual([{ type: "release", jobId: firstJobId }]);
  });

  test("a group commit is limited in requests and bytes, and an oversized request runs on its own", () => {
    const harness = leader({ groupRequestsMax: 3 });
    const small = [harness.write(), harness.write(), harness.write(), harness.write()];
    const big = harness.write(4000);
    const after = harness.write();
    harness.endTurn();
    harness.stepEngine();
    harness.stepEngine();
    harness.stepEngine();
    const groups = harness.all("run-group").map(({ requests }) => requests);
    expect(groups).toEqual([small.slice(0, 3), small.slice(3), [big], [after]]);
  });

  test("the write queue rejects requests beyond its count or byte limit, and accepts them again once it drains", () => {
    const harness = leader({ queueRequestsMax: 3, queueBytesMax: 1000 });
    harness.write();
    harness.write(900);
    const fat = harness.write(200);
    expect(harness.all("refuse")).toEqual([{ type: "refuse", request: fat, reason: "full" }]);
    harness.write();
    const fourth = harness.write();
    expect(harness.all("refuse").at(-1)).toEqual({ type: "refuse", request: fourth, reason: "full" });
    harness.endTurn();
    harness.write();
    expect(harness.all("refuse")).toHaveLength(2);
  });

  test("a write that waits too long in the queue is rejected with a timeout, while newer writes still run", () => {
    const harness = leader();
    harness.write();
    harness.endTurn();
    harness.write();
    harness.endTurn();
    const early = harness.write();
    harness.nowMs = 500;
    const late = harness.write();
    harness.endTurn();
    harness.give({ type: "time-passed", nowMs: 1100 });
    expect(harness.all("refuse")).toEqual([{ type: "refuse", request: early, reason: "enqueue-timeout" }]);
    harness.settle();
    expect(harness.all("run-group").at(-1)?.requests).toEqual([late]);
  });

  test("a client's disconnect cancels its queued write, but not a write that is already running", () => {
    const harness = leader();
    const first = harness.write();
    const second = harness.write();
    harness.give({ type: "gone", request: first });
    expect(harness.all("refuse")).toEqual([{ type: "refuse", request: first, reason: "gone" }]);
    harness.endTurn();
    harness.give({ type: "gone", request: second });
    expect(harness.all("refuse")).toHaveLength(1);
    expect(harness.all("run-group")).toMatchObject([{ requests: [second] }]);
  });

  test("a database load responds once its log entry commits, or with the reason if storage rejects it", () => {
    const harness = leader();
    const request = harness.newRequest();
    expect(harness.give({ type: "install", request })).toMatchObject([{ type: "install", request, jobId: firstJobId }]);
    harness.engine.length = 0;
    const refused = harness.give({ type: "install-refused", jobId: firstJobId, reason: "no room" });
    expect(refused).toEqual([{ type: "refuse-install", request, reason: "no room" }]);
    const again = harness.newRequest();
    harness.give({ type: "install", request: again });
    expect(typesOf(harness.stepEngine())).toEqual(["commit", "release"]);
  });

  test("a change of cluster settings is accepted only in the Raft term for which it was requested", () => {
    const harness = leader();
    const { term: now } = harness.node.raftStatus.hardState;
    const late = harness.newRequest();
    const refused = harness.give({ type: "change-settings", request: late, term: term(now - 1) });
    expect(refused).toEqual([{ type: "refuse", request: late, reason: "no-leader" }]);
    const request = harness.newRequest();
    const [effect] = harness.give({ type: "change-settings", request, term: now });
    expect(effect).toEqual({ type: "append-settings", jobId: firstJobId, term: now, request });
    expect(typesOf(harness.stepEngine())).toEqual(["commit", "release"]);
  });
});

describe("reads on a single leader", () => {
  test.each(["none", "weak", "auto", "linearizable"] as const)(
    "a read of level %s runs immediately on a single-node leader",
    (level) => {
      const harness = leader();
      const request = harness.read(level, 1);
      expect(harness.all("run-read")).toEqual([{ type: "run-read", request, strongIndex: 0 }]);
    },
  );

  test("concurrent strong reads share one no-op entry that was appended after they arrived", () => {
    const harness = leader();
    const first = [harness.read("strong"), harness.read("strong")];
    harness.endTurn();
    const late = harness.read("strong");
    harness.endTurn();
    expect(harness.engine).toHaveLength(1);
    harness.stepEngine();
    expect(harness.all("run-read")).toEqual(first.map((request) => ({ type: "run-read", request, strongIndex: 2 })));
    harness.stepEngine();
    expect(harness.all("run-read").at(-1)).toEqual({ type: "run-read", request: late, strongIndex: 3 });
  });
});

describe("a single-node cluster", () => {
  test("a single-node cluster refuses to remove its only voter or to transfer leadership", () => {
    const harness = leader();
    const removal = harness.newRequest();
    harness.give({ type: "change", request: removal, change: { type: "remove", id: self } });
    const nobody = harness.newRequest();
    harness.give({ type: "change", request: nobody, change: { type: "remove", id: nodeId("n9") } });
    const toSelf = harness.newRequest();
    harness.give({ type: "transfer", request: toSelf, target: self });
    const toStranger = harness.newRequest();
    harness.give({ type: "transfer", request: toStranger, target: nodeId("n9") });
    const toAny = harness.newRequest();
    harness.give({ type: "transfer", request: toAny, target: null });
    harness.settle();
    expect(harness.all("completed")).toEqual([{ type: "completed", request: nobody }]);
    expect(harness.all("decline")).toEqual([
      { type: "decline", request: removal, reason: "no voter left" },
      { type: "decline", request: toSelf, reason: "already leader" },
      { type: "decline", request: toStranger, reason: "unknown target" },
      { type: "decline", request: toAny, reason: "no other voter" },
    ]);
  });
});

describe("checkpoints", () => {
  function written(count: number, options: ConstructorParameters<typeof NodeHarness>[0] = {}): NodeHarness {
    const harness = leader(options);
    for (let write = 0; write < count; write++) {
      harness.write();
      harness.endTurn();
      harness.stepEngine();
    }
    return harness;
  }

  test("a checkpoint is planned, copied and recorded, and the log is recycled once readers release it", () => {
    const harness = written(2);
    harness.give({ type: "reader-joined", reader: 1, through: logIndex(0) });
    harness.give({ type: "checkpoint", request: null });
    harness.settle();
    expect(typesOf(harness.effects.slice(-4))).toEqual([
      "plan-checkpoint",
      "copy-checkpoint",
      "note-checkpoint",
      "drop-versions",
    ]);
    expect(harness.give({ type: "reader-released", reader: 1, through: logIndex(3) })).toEqual([
      { type: "recycle", through: 3 },
    ]);
  });

  test("a load that commits during a checkpoint gets its own", () => {
    const harness = written(2);
    harness.write();
    harness.endTurn();
    harness.give({ type: "checkpoint", request: null });
    harness.stepEngine();
    harness.give({ type: "database-replaced" });
    expect(harness.all("plan-checkpoint")).toMatchObject([{ upTo: 3 }]);
    harness.settle();
    expect(harness.all("plan-checkpoint")).toMatchObject([{ upTo: 3 }, { upTo: 4 }]);
  });

  test("a checkpoint starts at the periodic check after enough entries, or immediately after enough log bytes", () => {
    const harness = written(6);
    harness.give({ type: "checkpoint-due" });
    expect(harness.all("plan-checkpoint")).toEqual([]);
    harness.write();
    harness.endTurn();
    harness.stepEngine();
    harness.give({ type: "checkpoint-due" });
    expect(harness.all("plan-checkpoint")).toEqual([{ type: "plan-checkpoint", upTo: 8 }]);
    const heavy = written(3, { logBytesMax: 300 });
    expect(heavy.all("plan-checkpoint")).toHaveLength(1);
  });

  test("a checkpoint stops at a pinned snapshot, and continues when the snapshot is unpinned", () => {
    const harness = written(1);
    harness.give({ type: "pinned", pin: 1, at: logIndex(2) });
    harness.write();
    harness.endTurn();
    harness.stepEngine();
    harness.give({ type: "checkpoint", request: null });
    expect(harness.all("plan-checkpoint")).toEqual([{ type: "plan-checkpoint", upTo: 2 }]);
    harness.settle();
    harness.give({ type: "unpinned", pin: 1 });
    expect(harness.all("plan-checkpoint").at(-1)).toEqual({ type: "plan-checkpoint", upTo: 3 });
  });

  test("a checkpoint request reports whether the checkpoint was taken, unnecessary or blocked by a reader", () => {
    const harness = written(1);
    const [first, second, third, fourth, fifth] = Array.from({ length: 5 }, () => harness.newRequest());
    if (!first || !second || !third || !fourth || !fifth) throw new Error("five requests");
    harness.give({ type: "checkpoint", request: first });
    harness.give({ type: "checkpoint", request: second });
    harness.settle();
    harness.give({ type: "pinned", pin: 1, at: logIndex(2) });
    harness.write();
    harness.endTurn();
    harness.stepEngine();
    harness.give({ type: "checkpoint", request: third });
    harness.give({ type: "unpinned", pin: 1 });
    harness.give({ type: "checkpoint", request: fourth });
    harness.stepEngine();
    harness.stepKeeper(false);
    harness.stepEngine();
    harness.stepKeeper();
    harness.stepEngine();
    harness.give({ type: "checkpoint", request: fifth });
    expect(harness.all("answer-checkpoint")).toEqual([
      { type: "answer-checkpoint", request: first, result: { type: "taken" } },
      { type: "answer-checkpoint", request: second, result: { type: "nothing-new" } },
      { type: "answer-checkpoint", request: third, result: { type: "failed", reason: "database checkpoint busy" } },
      { type: "answer-checkpoint", request: fourth, result: { type: "taken" } },
      { type: "answer-checkpoint", request: fifth, result: { type: "nothing-new" } },
    ]);
  });

  test("a checkpoint request reports nothing new if the log has gained only no-ops", () => {
    const harness = written(1);
    harness.give({ type: "checkpoint", request: null });
    harness.settle();
    harness.read("strong");
    harness.endTurn();
    harness.settle();
    const request = harness.newRequest();
    harness.give({ type: "checkpoint", request });
    expect(harness.all("answer-checkpoint")).toEqual([
      { type: "answer-checkpoint", request, result: { type: "nothing-new" } },
    ]);
  });
});

describe("node shutdown", () => {
  test("shutdown finishes queued writes, rejects new ones, takes a final checkpoint and then closes the log", () => {
    const harness = leader();
    harness.write();
    harness.endTurn();
    harness.write();
    harness.give({ type: "stop" });
    const late = harness.write();
    expect(harness.all("refuse")).toEqual([{ type: "refuse", request: late, reason: "stopping" }]);
    harness.endTurn();
    harness.stepEngine();
    harness.stepEngine();
    expect(harness.all("release")).toHaveLength(2);
    expect(harness.closed).toBe(false);
    harness.settle();
    expect(typesOf(harness.effects).slice(-4)).toEqual(["note-checkpoint", "drop-versions", "recycle", "close"]);
    expect(harness.closed).toBe(true);
  });

  test("the final checkpoint at shutdown waits for readers, but only until a timeout", () => {
    const readingHarness = () => {
      const harness = leader();
      harness.give({ type: "pinned", pin: 1, at: logIndex(1) });
      harness.write();
      harness.endTurn();
      harness.stepEngine();
      harness.give({ type: "stop" });
      return harness;
    };
    const harness = readingHarness();
    const held = readingHarness();
    expect(harness.all("plan-checkpoint")).toEqual([]);
    harness.give({ type: "unpinned", pin: 1 });
    expect(harness.all("plan-checkpoint")).toEqual([{ type: "plan-checkpoint", upTo: 2 }]);
    held.give({ type: "time-passed", nowMs: 0 });
    expect(held.closed).toBe(false);
    held.give({ type: "time-passed", nowMs: 5_000 });
    held.settle();
    expect(held.closed).toBe(true);
  });

  test("a node that has shut down rejects writes, reads, checkpoints and leadership transfers", () => {
    const harness = leader();
    const held = harness.newRequest();
    harness.give({ type: "stop" });
    expect(harness.closed).toBe(true);
    harness.effects.length = 0;
    const [write, read, checkpoint] = [harness.write(), harness.read("none"), harness.newRequest()];
    harness.give({ type: "checkpoint", request: checkpoint });
    harness.give({ type: "transfer", request: held, target: null });
    expect(harness.effects).toEqual([
      { type: "refuse", request: write, reason: "stopping" },
      { type: "refuse", request: read, reason: "stopping" },
      { type: "answer-checkpoint", request: checkpoint, result: { type: "failed", reason: "the node is stopping" } },
      { type: "decline", request: held, reason: "not leader" },
    ]);
  });

  test("shutdown skips the final checkpoint if nothing has changed", () => {
    const harness = leader();
    expect(harness.give({ type: "stop" })).toEqual([{ type: "close" }]);
  });
});
