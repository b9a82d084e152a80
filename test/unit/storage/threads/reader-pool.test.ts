import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { logIndex, memorySizes } from "../../../../src/core/base/mod.ts";
import type { SessionStep } from "../../../../src/core/sql/executor/mod.ts";
import { watchCollections } from "../../../support/collected.ts";
import { PoolHarness, type ReadDouble } from "./pool-harness.ts";

/** Returns a pool whose initial threads are ready. */
function poolOf(readersMin = 1, readersMax = 4): PoolHarness {
  const harness = new PoolHarness(readersMin, readersMax);
  for (const thread of harness.threads) thread.ready();
  return harness;
}

const bytes = (length: number): Uint8Array<ArrayBuffer> => new Uint8Array(length);

test("a lazily started reader pool starts its first thread at the first read", () => {
  const harness = new PoolHarness(1, 4, true);
  expect(harness.threads.length).toBe(0);
  const read = harness.add();
  harness.pool.dispatch();
  expect(harness.threads.length).toBe(1);
  harness.thread(0).ready();
  harness.thread(0).work();
  expect(read.told).toEqual(["json"]);
});

test("a session's snapshot stays pinned until its reader thread confirms that the session has ended", () => {
  const harness = poolOf();
  const steps: string[] = [];
  const events = { stepped: ({ type }: SessionStep) => steps.push(type), broken: () => steps.push("broken") };
  const session = harness.pool.openSession(events);
  harness.thread(0).say({ type: "session", id: 1, step: { type: "lock" } });
  session?.command({ type: "end" }, false);
  harness.thread(0).say({ type: "session", id: 1, step: { type: "stopped" } });
  expect([steps, harness.pins.size]).toEqual([["lock"], 1]);
  harness.thread(0).say({ type: "session-ended", id: 1 });
  expect(harness.pins.size).toBe(0);
});

test.each<SessionStep>([
  { type: "done", reply: { type: "json", body: new Uint8Array(0), failure: null }, isOpen: false, isResting: true },
  { type: "snapshot" },
])("a client session pins no snapshot between two of its transactions (last reader message: $type)", (step) => {
  const harness = poolOf();
  const session = harness.pool.openSession({ stepped: () => undefined, broken: () => undefined });
  harness.thread(0).say({ type: "session", id: 1, step });
  harness.pass(5);
  expect([harness.pins.size, harness.pool.snapshotAgeMs]).toEqual([0, 0]);
  session?.command({ type: "resume", error: null }, true);
  harness.pass(3);
  expect([harness.pins.size, harness.pool.snapshotAgeMs]).toEqual([1, 3]);
});

test("a transaction is aborted when more pages have changed since its snapshot than the node can index", () => {
  const harness = poolOf();
  const broken: string[] = [];
  const open = (name: string) =>
    harness.pool.openSession({ stepped: () => undefined, broken: () => broken.push(name) });
  open("old");
  open("committing");
  harness.thread(0).say({ type: "session", id: 2, step: { type: "commit", body: null } });
  harness.commit(1, 60);
  harness.pool.limitSnapshots();
  open("young");
  expect(broken).toEqual([]);
  harness.commit(2, 60);
  harness.pool.limitSnapshots();
  expect(broken).toEqual(["old"]);
});

test("the reader pool reports the age of the oldest open transaction's snapshot", () => {
  const harness = poolOf(2);
  expect(harness.pool.snapshotAgeMs).toBe(0);
  const events = { stepped: () => undefined, broken: () => undefined };
  const transaction = harness.pool.openSession(events);
  harness.pass(10);
  harness.pool.openSession(events);
  harness.pass(5);
  expect(harness.pool.snapshotAgeMs).toBe(15);
  transaction?.command({ type: "end" }, false);
  harness.thread(0).say({ type: "session-ended", id: 1 });
  expect(harness.pool.snapshotAgeMs).toBe(5);
});

test("the reader pool waits a second before it treats a CPU-starved thread as stuck and starts another", () => {
  const harness = poolOf();
  harness.thread(0).progress[0] = 3;
  const read = harness.add();
  harness.pool.dispatch();
  harness.thread(0).begin(read.id);
  harness.add();
  harness.pool.openSession({ stepped: () => undefined, broken: () => undefined }, "other");
  harness.pass(950);
  expect([harness.threads.length, read.lane]).toEqual([1, "fresh"]);
  harness.pass(100);
  expect(harness.threads.length).toBe(2);
});

test.each([false, true])(
  "large results trigger garbage collection on the main thread only if memory is low (low: %s)",
  (isShort) => {
    const collect = watchCollections().mockImplementation(() => undefined);
    const harness = Object.assign(poolOf(), { mayBeFull: isShort });
    for (let count = 0; count < 10; count++) {
      const { id } = harness.add();
      harness.pool.dispatch();
      harness.thread(0).answer([{ type: "json", id, body: bytes(200_000), failure: null, statements: 1 }], true);
    }
    expect(collect).toHaveBeenCalledTimes(isShort ? 2 : 0);
  },
);

describe("batching in the reader pool", () => {
  test("the reader pool spreads waiting reads evenly over its idle threads", () => {
    const harness = poolOf(2);
    const reads = Array.from({ length: 6 }, () => harness.add());
    expect(harness.thread(0).received).toEqual([]);
    harness.pool.dispatch();
    expect([harness.thread(0).batch.length, harness.thread(1).batch.length]).toEqual([3, 3]);
    harness.thread(0).work();
    harness.thread(1).work();
    expect(reads.map(({ told }) => told)).toEqual(reads.map(() => ["json"]));
  });

  test("a batch for a reader thread holds at most 64 reads, and the rest wait for the next idle thread", () => {
    const harness = poolOf();
    for (let count = 0; count < 70; count++) harness.add();
    harness.pool.dispatch();
    expect(harness.thread(0).batch).toHaveLength(64);
    harness.add();
    harness.pool.dispatch();
    harness.thread(0).work();
    expect(harness.thread(0).batch).toHaveLength(7);
  });

  test("reader threads receive each commit once and in order, before the reads that depend on it", () => {
    const harness = poolOf();
    harness.commit(1);
    harness.commit(2);
    harness.add();
    harness.pool.dispatch();
    expect(harness.thread(0).received).toMatchObject([{ type: "read", at: 2 }]);
    harness.thread(0).work();
    harness.commit(3);
    harness.add();
    harness.pool.dispatch();
    expect(harness.thread(0).frames).toEqual([1, 2, 3]);
  });

  test("idle reader threads receive the commits that they missed before a checkpoint discards them", () => {
    const harness = poolOf(2);
    harness.commit(1);
    harness.commit(2);
    const base = { index: logIndex(2), file: "db.sqlite", pageSize: 4096, pageCount: 2 };
    harness.pool.dropVersions(base);
    harness.history.dropThrough(base);
    harness.commit(3);
    for (let count = 0; count < 2; count++) harness.add();
    harness.pool.dispatch();
    for (const thread of harness.threads) expect(thread.frames).toEqual([1, 2, 3]);
    harness.thread(0).say({ type: "released", through: logIndex(2) });
    expect(harness.events.at(-1)).toBe("released 1 2");
  });

  test("a snapshot stays pinned from the dispatch of a read until its streamed result ends", () => {
    const harness = poolOf();
    harness.commit(1);
    const read = harness.add();
    harness.pool.dispatch();
    harness.commit(2);
    expect([...harness.pins.values()]).toEqual([1]);
    harness.thread(0).begin(read.id);
    harness.thread(0).answer([{ type: "stream", id: read.id, body: bytes(3), statements: 1 }], true);
    expect([...harness.pins.values()]).toEqual([1]);
    harness.thread(0).say({ type: "chunk", id: read.id, bytes: bytes(0), state: "done" });
    expect(harness.pins.size).toBe(0);
  });
});

describe("streamed results in the reader pool", () => {
  /** Starts a streamed result whose first chunk has this size. */
  function streaming(firstBytes: number) {
    const harness = poolOf();
    const read = harness.add();
    harness.pool.dispatch();
    const thread = harness.thread(0);
    thread.begin(read.id);
    thread.answer([{ type: "stream", id: read.id, body: bytes(firstBytes), statements: 1 }], true);
    const credits = (): number => thread.received.filter(({ type }) => type === "credit").length;
    return { harness, read, thread, credits };
  }

  test("flow control lets a reader thread send only one chunk of a streamed result at a time while its chunks are large", () => {
    const { harness, read, thread, credits } = streaming(2 << 20);
    expect(credits()).toBe(1);
    thread.say({ type: "chunk", id: read.id, bytes: bytes(2 << 20), state: "more" });
    expect(credits()).toBe(1);
    harness.pool.credit(read.id);
    expect(credits()).toBe(2);
    thread.say({ type: "chunk", id: read.id, bytes: bytes(5), state: "more" });
    harness.pool.credit(read.id);
    expect(credits()).toBe(6);
  });

  test("flow control allows one chunk in flight instead of four if a chunk exceeds a size derived from the node's memory", () => {
    const windowBytes = 4 * memorySizes(1e9).streamChunkBytes;
    expect([windowBytes, windowBytes + 1].map((chunkBytes) => streaming(chunkBytes).credits())).toEqual([4, 1]);
  });

  test("a streamed result starts with a flow-control window of four chunks, and delivers them in order until it ends", () => {
    const { harness, read, thread, credits } = streaming(3);
    expect(credits()).toBe(4);
    harness.pool.credit(read.id);
    expect(credits()).toBe(5);
    thread.say({ type: "chunk", id: read.id, bytes: bytes(5), state: "more" });
    thread.say({ type: "chunk", id: read.id, bytes: bytes(6), state: "done" });
    expect(read.told).toEqual(["stream", "chunk 5", "chunk 6", "end"]);
  });

  test("flow-control credit is deferred to the next event loop tick, so that a fast client can't starve other work", () => {
    const { harness, read, credits } = streaming(3);
    const deferred: (() => void)[] = [];
    harness.soon = (run) => void deferred.push(run);
    harness.pool.credit(read.id);
    expect(credits()).toBe(4);
    for (const run of deferred) run();
    expect(credits()).toBe(5);
  });

  test("an empty chunk of a streamed result is still passed on, so that the client can return its flow-control credit", () => {
    const { read, thread } = streaming(0);
    thread.say({ type: "chunk", id: read.id, bytes: bytes(0), state: "more" });
    thread.say({ type: "chunk", id: read.id, bytes: bytes(0), state: "done" });
    expect(read.told).toEqual(["stream", "chunk 0", "end"]);
  });

  test("stopping a streamed backup cancels it in the reader thread and unpins its snapshot", () => {
    const harness = poolOf();
    const read = harness.addBackup();
    harness.pool.dispatch();
    const thread = harness.thread(0);
    expect(thread.received).toMatchObject([{ type: "backup", id: read.id }]);
    thread.begin(read.id);
    thread.answer([{ type: "stream", id: read.id, body: bytes(3), statements: 1 }], true);
    harness.pool.stop(read);
    expect(thread.isStopped(read.id)).toBe(true);
    expect(thread.received.at(-1)).toEqual({ type: "cancel-stream", id: read.id });
    thread.say({ type: "broken", id: read.id, reason: "stopped" });
    expect(read.told).toEqual(["stream", "broken: stopped"]);
    expect(harness.pins.size).toBe(0);
  });
});

describe("stuck reader threads", () => {
  test("reads queued behind a stuck query move to another reader thread", () => {
    const harness = poolOf(2);
    const reads = Array.from({ length: 4 }, () => harness.add());
    harness.pool.dispatch();
    harness.thread(1).work();
    const [stuck] = harness.thread(0).batch;
    if (stuck === undefined) throw new Error("a batch");
    harness.thread(0).begin(stuck);
    harness.pass(60);
    expect(harness.thread(1).batch).toHaveLength(1);
    harness.thread(1).work();
    expect(reads.filter(({ told }) => told.length === 0).map(({ id }) => id)).toEqual([stuck]);
  });

  test("a long read is preempted for new reads, and restarts once another reader thread is available", () => {
    const harness = poolOf(1, 3);
    const long = harness.add();
    harness.pool.dispatch();
    harness.thread(0).begin(long.id);
    harness.pass(10);
    const fresh = harness.add();
    harness.pool.dispatch();
    harness.pass(60);
    expect(harness.thread(0).isStopped(long.id)).toBe(true);
    harness.thread(0).answer([{ type: "stopped", id: long.id }], true);
    expect(long.told).toEqual([]);
    expect(harness.thread(0).batch).toEqual([fresh.id]);
    harness.thread(0).work();
    expect(fresh.told).toEqual(["json"]);
    // The only reader is kept free for new reads. The long read restarts once there is a second one.
    expect(harness.thread(0).batch).toEqual([]);
    harness.pass(60);
    harness.thread(1).ready();
    const runner = harness.threads.find(({ batch }) => batch.includes(long.id));
    runner?.work();
    expect(long.told).toEqual(["json"]);
  });

  test("a read that finishes just as it is preempted does not get two responses", () => {
    for (const kind of ["json", "stream"] as const) {
      const harness = poolOf(1, 3);
      const long = harness.add();
      harness.pool.dispatch();
      harness.thread(0).begin(long.id);
      harness.add();
      harness.pool.dispatch();
      harness.pass(60);
      const answer = { id: long.id, body: bytes(2), statements: 1 };
      harness
        .thread(0)
        .answer([kind === "json" ? { type: "json", ...answer, failure: null } : { type: "stream", ...answer }], true);
      expect(long.told).toEqual(kind === "json" ? ["json"] : []);
      if (kind === "stream") expect(harness.thread(0).received).toContainEqual({ type: "cancel-stream", id: long.id });
    }
  });

  test("a stuck read starts an extra reader thread up to the limit, which is stopped after a long idle time", () => {
    const harness = poolOf(1, 2);
    const runaway = harness.add();
    harness.pool.dispatch();
    harness.thread(0).begin(runaway.id);
    harness.pass(200);
    expect(harness.threads).toHaveLength(2);
    harness.thread(1).ready();
    harness.pass(1000);
    expect(harness.threads).toHaveLength(2);
    harness.pass(40_000);
    expect(harness.thread(1).terminated).toBe(true);
    expect(harness.events).toContain("left 2");
    expect(harness.threads).toHaveLength(3);
  });

  test("the read after a long one goes to the permanent thread, not to the extra one that was started meanwhile", () => {
    const harness = poolOf(1, 2);
    const long = harness.add();
    harness.pool.dispatch();
    harness.thread(0).begin(long.id);
    harness.pass(200);
    harness.thread(1).ready();
    harness.thread(0).finishFirst();
    const next = harness.add();
    harness.pool.dispatch();
    expect(harness.thread(0).batch).toEqual([next.id]);
  });

  test("an idle reader pool sets no timers", () => {
    const harness = poolOf();
    harness.add();
    harness.pool.dispatch();
    harness.thread(0).work();
    harness.pass(100);
    expect(harness.hasTimers).toBe(false);
  });
});

describe("fairness between databases in the reader pool", () => {
  const events = { stepped: () => undefined, broken: () => undefined };
  const resume = { type: "resume", error: null } as const;

  /** Lets threads start and work. The reads in `endless` end only when they are stopped. */
  function run(harness: PoolHarness, endless: readonly ReadDouble[], timeMs: number): void {
    for (let passedMs = 0; passedMs < timeMs; passedMs += 10) {
      harness.pool.dispatch();
      for (const thread of harness.threads) {
        if (!thread.isReady) thread.ready();
        for (const id of thread.batch) {
          thread.begin(id);
          if (!thread.isStopped(id) && endless.some((read) => read.id === id)) break;
          thread.finishFirst();
        }
      }
      harness.pass(10);
    }
  }

  test("one database's long reads get at most half of the reader threads, and other databases' reads go first", () => {
    const harness = poolOf(1, 8);
    const endless = Array.from({ length: 100 }, () => harness.add("a"));
    run(harness, endless, 100);
    const early = harness.add("b");
    // This read takes a while too, but is not preempted for the endless ones.
    run(harness, [...endless, early], 250);
    run(harness, endless, 10);
    expect([early.told, early.lane]).toEqual([["json"], "fresh"]);
    for (let count = 0; count < 10; count++) {
      endless.push(harness.add("a"));
      run(harness, endless, 300);
    }
    expect(harness.pool.readersInUse).toBe(4);
    for (const read of endless) harness.pool.stop(read);
    run(harness, endless, 100);
    expect(endless.map(({ told }) => told)).toEqual(endless.map(() => ["stopped"]));
  });

  test("a long read moves to another thread when another database's transaction needs its reader thread", () => {
    const harness = poolOf();
    const session = harness.pool.openSession(events, "b");
    const long = harness.add("a");
    run(harness, [long], 1000);
    expect(harness.thread(0).batch).toEqual([long.id]);
    session?.command(resume, true);
    run(harness, [long], 300);
    expect(harness.threads.map(({ batch }) => batch)).toEqual([[], [long.id]]);
  });

  test("new transactions avoid a reader thread that is busy with another database's long statement", () => {
    const harness = poolOf();
    harness.pool.openSession(events, "a")?.command(resume, true);
    harness.pass(60);
    for (const database of ["b", "a", "b"]) harness.pool.openSession(events, database)?.command(resume, true);
    harness.add();
    run(harness, [], 40_000);
    const sessions = harness.threads.map(({ received }) =>
      received.flatMap((one) => (one.type === "session" ? one.id : [])),
    );
    expect([sessions[0], sessions[1], harness.thread(1).terminated]).toEqual([[1, 3], [2, 4], false]);
  });
});

describe("user-defined functions in reader threads", () => {
  test("a reader thread stuck in a user-defined function is replaced, and its reads restart with that function disabled", () => {
    const harness = poolOf();
    const [done, stopped, begun] = [harness.add(), harness.add(), harness.add()];
    let broken = "";
    harness.pool.openSession({
      stepped: () => undefined,
      broken: (reason) => {
        broken = reason;
      },
    });
    harness.pool.dispatch();
    const first = harness.thread(0);
    for (const { id } of [done, stopped, begun]) first.begin(id);
    first.answer([{ type: "json", id: done.id, body: bytes(2), failure: null, statements: 1 }], false);
    harness.pool.stop(stopped);
    // The transaction may go on if the function returns within 5 seconds.
    first.calls?.run(7, () => harness.pass(4000));
    expect([first.terminated, first.calls?.mayRun(7)]).toEqual([false, false]);
    first.calls?.run(7, () => harness.pass(6000));
    expect([first.terminated, harness.pins.size]).toEqual([true, 0]);
    expect(broken).toBe("reader thread ended: a SQL function took too long");
    expect(harness.events).toContain(`log: ${broken}`);
    const next = harness.threads.at(-1);
    expect([next?.calls?.mayRun(7), next?.calls?.mayRun(8)]).toEqual([false, true]);
    for (const thread of harness.threads.slice(1)) thread.ready();
    for (const thread of harness.threads.slice(1)) thread.work();
    expect([done, stopped, begun].map(({ told }) => told)).toEqual([["json"], ["stopped"], ["json"]]);
  });

  test("many short calls of a user-defined function don't trip the reader thread's watchdog", () => {
    const harness = poolOf();
    const read = harness.add();
    harness.pool.dispatch();
    harness.thread(0).begin(read.id);
    for (let call = 0; call < 50; call++) harness.thread(0).calls?.run(7, () => harness.pass(40));
    harness.thread(0).work();
    harness.pass(40_000);
    expect([read.told, harness.thread(0).terminated, harness.hasTimers]).toEqual([["json"], false, false]);
    // The watchdog has stopped, and restarts with the next call.
    harness.thread(0).calls?.run(7, () => harness.pass(2000));
    expect(harness.thread(0).terminated).toBe(true);
  });

  test("user-defined functions are disabled in all reader threads after one thread exits unexpectedly", () => {
    const harness = poolOf(2);
    harness.thread(0).die("a promise of a function was rejected");
    expect(harness.events).toContain("log: reader thread ended: a promise of a function was rejected");
    expect(harness.thread(1).calls?.mayRun(7)).toBe(false);
    expect(harness.thread(2).calls).toBe(null);
    harness.thread(2).ready();
    // A module may end a thread that has just loaded it.
    const other = new PoolHarness();
    other.thread(0).die("a promise of a module was rejected");
    other.thread(1).ready();
    expect(other.events.filter((event) => event.startsWith("failed"))).toEqual([]);
  });
});

describe("cancellation and thread failures in the reader pool", () => {
  test("canceling a read removes it from the queue if it is waiting, and interrupts it if it is running", () => {
    const harness = poolOf();
    const running = harness.add();
    harness.pool.dispatch();
    const waiting = harness.add();
    harness.thread(0).begin(running.id);
    harness.pool.stop(running);
    harness.pool.stop(waiting);
    expect(waiting.told).toEqual(["stopped"]);
    expect(harness.thread(0).isStopped(running.id)).toBe(true);
    harness.thread(0).answer([{ type: "stopped", id: running.id }], true);
    expect(running.told).toEqual(["stopped"]);
  });

  test("a crashed reader thread is replaced, its running reads fail, and its queued reads run elsewhere", () => {
    const harness = poolOf();
    const reads = [harness.add(), harness.add(), harness.add()];
    harness.pool.dispatch();
    const [first, second, third] = reads;
    if (!first || !second || !third) throw new Error("three reads");
    harness.thread(0).begin(first.id);
    harness.thread(0).answer([{ type: "stream", id: first.id, body: bytes(1), statements: 1 }], false);
    harness.thread(0).begin(second.id);
    harness.thread(0).die("out of memory");
    expect(first.told).toEqual(["stream", "broken: reader thread ended: out of memory"]);
    expect(second.told).toEqual(["broken: reader thread ended: out of memory"]);
    expect(harness.pins.size).toBe(0);
    harness.thread(1).ready();
    harness.thread(1).work();
    expect(third.told).toEqual(["json"]);
  });

  test("a reader thread that has met damage is replaced if the node goes on, and only its running read fails", async () => {
    const harness = poolOf();
    harness.outlivesDamage = true;
    const running = harness.add();
    const queued = harness.add();
    harness.pool.dispatch();
    harness.thread(0).begin(running.id);
    harness.thread(0).say({ type: "failed", reason: "page 2 is corrupt", isDamage: true });
    await expect.poll(() => running.told).toEqual(["broken: page 2 is corrupt, but the node goes on"]);
    harness.thread(1).ready();
    harness.thread(1).work();
    expect(queued.told).toEqual(["json"]);
    expect(harness.pins.size).toBe(0);
  });

  test("the node fails if a reader thread repeatedly can't start or reports a fatal error", () => {
    const harness = new PoolHarness();
    for (const start of [0, 1]) harness.thread(start).die("no such file");
    expect(harness.events.at(-1)).toBe("failed: reader thread ended: no such file");
    const other = poolOf();
    other.thread(0).say({ type: "failed", reason: "EIO" });
    expect(other.events.at(-1)).toBe("failed: EIO");
  });
});

describe("the reader pool under random schedules", () => {
  type Step =
    | { readonly type: "add" | "dispatch" | "backup" }
    | { readonly type: "begin" | "work" | "hang" | "die" | "stop"; readonly pick: number }
    | { readonly type: "pass"; readonly timeMs: number };

  const step: fc.Arbitrary<Step> = fc.oneof(
    { weight: 5, arbitrary: fc.record({ type: fc.constantFrom("add" as const, "dispatch" as const) }) },
    { weight: 1, arbitrary: fc.record({ type: fc.constant("backup" as const) }) },
    { weight: 4, arbitrary: fc.record({ type: fc.constantFrom("begin" as const, "work" as const), pick: fc.nat(50) }) },
    {
      weight: 1,
      arbitrary: fc.record({
        type: fc.constantFrom("hang" as const, "die" as const, "stop" as const),
        pick: fc.nat(50),
      }),
    },
    {
      weight: 2,
      arbitrary: fc.record({ type: fc.constant("pass" as const), timeMs: fc.integer({ min: 1, max: 120 }) }),
    },
  );

  test("under any schedule, the reader pool gives every read exactly one result and leaves no snapshot pinned", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 80 }), (steps) => {
        const harness = poolOf(2, 5);
        const reads: ReadDouble[] = [];
        const living = () => harness.threads.filter(({ terminated }) => !terminated);
        const wake = (): void => {
          for (const thread of living()) if (thread.received.length === 0 && thread.batch.length === 0) thread.ready();
        };
        for (const one of steps) {
          switch (one.type) {
            case "add":
              reads.push(harness.add());
              break;
            case "backup":
              reads.push(harness.addBackup());
              break;
            case "dispatch":
              harness.pool.dispatch();
              break;
            case "pass":
              harness.pass(one.timeMs);
              break;
            case "stop": {
              const open = reads.filter(({ told }) => told.length === 0);
              const read = open[one.pick % Math.max(1, open.length)];
              if (read !== undefined) harness.pool.stop(read);
              break;
            }
            default: {
              const busy = living().filter(({ batch }) => batch.length > 0);
              const thread = busy[one.pick % Math.max(1, busy.length)];
              if (thread === undefined) break;
              if (one.type === "die") thread.die("killed");
              else if (one.type === "hang") thread.calls?.run(one.pick, () => harness.pass(1200));
              else if (one.type === "work") thread.work();
              else for (const id of thread.batch.slice(0, 1)) thread.begin(id);
            }
          }
        }
        const isQuiet = () =>
          reads.every(({ told }) => told.length > 0) && living().every(({ batch }) => batch.length === 0);
        for (let round = 0; round < 200 && !isQuiet(); round++) {
          wake();
          harness.pool.dispatch();
          for (const thread of living()) if (thread.batch.length > 0) thread.work();
          harness.pass(60);
        }
        for (const { id, told } of reads) expect(told, `read ${id}`).toHaveLength(1);
        expect(harness.pins.size).toBe(0);
      }),
      { numRuns: 300 },
    );
  });
});

describe("reading snapshot pages through the reader pool", () => {
  const list = { pgnos: Uint32Array.of(1, 2) };

  test("snapshot pages can be read only once a reader thread is ready", () => {
    const harness = new PoolHarness();
    expect(harness.pool.readPages(1, logIndex(0), list)).toBe(false);
    harness.thread(0).ready();
    expect(harness.pool.readPages(2, logIndex(0), list)).toBe(true);
    harness.thread(0).say({ type: "snapshot-chunk", id: 2, answer: bytes(8192) });
    expect(harness.events.at(-1)).toBe("pages for 2: 8192");
  });

  test("a pending read of snapshot pages is reported as failed if its reader thread dies", () => {
    const harness = poolOf();
    harness.pool.readPages(1, logIndex(0), list);
    harness.pool.readPages(2, logIndex(0), list);
    harness.thread(0).say({ type: "snapshot-chunk", id: 1, answer: bytes(8192) });
    harness.thread(0).die("out of memory");
    expect(harness.events.filter((event) => event.startsWith("pages"))).toEqual([
      "pages for 1: 8192",
      "pages for 2: undefined",
    ]);
  });
});
