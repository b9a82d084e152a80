/** Tests how postponed reads get their turns in the reader pool. */
import { describe, expect, test } from "vitest";
import { present, type RequestId } from "../../../../src/core/base/mod.ts";
import { PoolHarness, type ReadDouble, type ThreadDouble } from "./pool-harness.ts";

describe("long reads", () => {
  /** A pool with one permanent thread, whose reads need a given time without interruption. */
  function workload() {
    const harness = new PoolHarness(1, 17);
    const costsMs = new Map<RequestId, number>();
    const beganMs = new Map<ThreadDouble, number>();
    const advance = (thread: ThreadDouble): void => {
      for (const id of thread.batch) {
        if (thread.begin(id)) beganMs.set(thread, harness.nowMs);
        const elapsedMs = harness.nowMs - (beganMs.get(thread) ?? 0);
        thread.progress[0] = 20 * elapsedMs;
        if (elapsedMs >= thread.trialMs)
          thread.say({ type: "postponed", id, cause: { type: "slow", sql: `${costsMs.get(id)}` } });
        else if (!thread.isStopped(id) && elapsedMs < (costsMs.get(id) ?? 0)) return;
        thread.finishFirst();
      }
    };
    const add = (costMs: number, database?: string): ReadDouble => {
      const read = harness.add(database);
      costsMs.set(read.id, costMs);
      return read;
    };
    const run = (timeMs: number, eachStep?: () => void): void => {
      for (let passedMs = 0; passedMs < timeMs; passedMs += 10) {
        eachStep?.();
        harness.pool.dispatch();
        harness.threads.find(({ isReady }) => !isReady)?.ready();
        harness.threads.forEach(advance);
        harness.pass(10);
      }
    };
    return { harness, add, run };
  }

  test.each([0, 1, 4, 16].flatMap((tenants) => [120, 500].map((costMs) => [tenants, costMs] as const)))(
    "sixteen clients of %i tenants take turns on three threads with reads of %i ms, and a short read passes them",
    (tenants, costMs) => {
      const { harness, add, run } = workload();
      const ask = (client: number): ReadDouble => add(costMs, tenants === 0 ? undefined : `t${client % tenants}`);
      const clients = Array.from({ length: 16 }, (_, client) => [ask(client)]);
      const askAgain = (): void => {
        for (const [client, reads] of clients.entries()) if (reads.at(-1)?.told.length) reads.push(ask(client));
      };
      run(40 * costMs, askAgain);
      const short = add(0);
      run(300, askAgain);
      expect([short.told, harness.threads.length]).toEqual([["json"], 3]);
      for (const reads of clients) expect(reads.length).toBeGreaterThan(2);
    },
  );

  test("once one read was preempted, similar ones wait without being preempted, and others still pass", () => {
    const { add, run } = workload();
    const scans = Array.from({ length: 16 }, () => add(1_000));
    run(500);
    expect(scans.filter(({ lane }) => lane === "long").length).toBeGreaterThan(12);
    const other = add(30);
    run(200);
    expect(other.told).toEqual(["json"]);
  });

  test("endless reads don't keep a long one waiting", () => {
    const { add, run } = workload();
    for (let count = 0; count < 4; count++) add(Infinity);
    const long = add(300);
    add(Infinity);
    run(6_000);
    expect(long.told).toEqual(["json"]);
  });
});

describe("large results", () => {
  const body = new Uint8Array(1);

  /** A pool with one thread, all of whose stream slots are taken. */
  function fullPool() {
    const harness = new PoolHarness(1, 1);
    const thread = harness.thread(0);
    thread.ready();
    const begin = (): RequestId => {
      harness.pool.dispatch();
      const id = present(thread.batch[0], "the thread has a read");
      thread.begin(id);
      return id;
    };
    const stream = (): RequestId => {
      const id = begin();
      thread.answer([{ type: "stream", id, body }], true);
      return id;
    };
    const postpone = (read: ReadDouble): ReadDouble => {
      thread.say({ type: "postponed", id: begin(), cause: { type: "large" } });
      thread.answer([{ type: "stopped", id: read.id }], true);
      return read;
    };
    const chunk = (id: RequestId, state: "more" | "done"): void =>
      thread.say({ type: "chunk", id, bytes: body, state });
    const holders = Array.from({ length: harness.pool.memory.sizes.longAnswersMax }, () => harness.add() && stream());
    return { harness, thread, holders, stream, postpone, chunk };
  }

  test("databases take turns for a free slot, while new reads go on but may not take it", () => {
    const { harness, thread, holders, stream, postpone, chunk } = fullPool();
    const reads = ["a", "a", "b"].map((database) => postpone(harness.add(database)));
    const small = harness.add();
    harness.pool.dispatch();
    expect(thread.received.at(-1)).toMatchObject({ contention: { slotQueue: ["a", "b"] } });
    thread.work();
    expect(small.told).toEqual(["json"]);
    let id = present(holders[0], "there is a slot");
    for (const next of [0, 2, 1]) {
      chunk(id, "done");
      id = stream();
      expect(id).toBe(reads[next]?.id);
    }
  });

  test.each([
    ["stalled", 4, 5_000],
    ["endless", 0, 60_000],
  ])("a read fails once all slots belong to %s streams", (_, unreadChunks, waitMs) => {
    const { harness, holders, postpone, chunk } = fullPool();
    for (const id of holders) for (let count = 0; count < unreadChunks; count++) chunk(id, "more");
    const read = postpone(harness.add());
    harness.pass(waitMs - 100);
    expect(read.told).toEqual([]);
    harness.pass(200);
    expect([read.told, harness.pool.waiting]).toEqual([["text"], 0]);
  });

  /** A full pool in which a read with a timeout can wait while the streams make progress. */
  function downloads() {
    const { harness, holders, stream, postpone, chunk } = fullPool();
    const wait = (timeoutMs: number): ReadDouble => {
      const read = postpone(harness.add());
      read.slotLimit = { timeoutMs, sinceMs: harness.nowMs };
      return read;
    };
    /** Each round takes 100 ms, of which the streams wait `clientMs` for their clients and the rest for the thread. */
    const advance = (rounds: number, clientMs: number): void => {
      for (let round = 0; round < rounds; round++) {
        const windows = holders.flatMap((id) => [id, id, id, id]);
        harness.pass(100 - clientMs);
        for (const id of windows) chunk(id, "more");
        harness.pass(clientMs);
        for (const id of windows) harness.pool.credit(id);
      }
    };
    const replaceOldest = (): void => {
      chunk(present(holders.shift(), "there is a slot"), "done");
      holders.push(stream());
    };
    return { wait, advance, replaceOldest };
  }

  test.each([
    { timeoutMs: 2_000, clientMs: 100, earlierRounds: 0, rounds: 20 },
    { timeoutMs: 2_000, clientMs: 100, earlierRounds: 50, rounds: 20 },
    { timeoutMs: 2_000, clientMs: 50, earlierRounds: 0, rounds: 40 },
    { timeoutMs: 1, clientMs: 100, earlierRounds: 0, rounds: 10 },
  ])("a read fails once it and all streams have waited for its timeout: %j", (row) => {
    const { wait, advance } = downloads();
    advance(row.earlierRounds, row.clientMs);
    const read = wait(row.timeoutMs);
    const patient = wait(30_000);
    advance(row.rounds - 1, row.clientMs);
    expect(read.told).toEqual([]);
    advance(2, row.clientMs);
    expect([read.told, patient.told]).toEqual([["text"], []]);
  });

  test("a read outlasts its timeout behind streams that wait for the thread", () => {
    const { wait, advance } = downloads();
    const read = wait(1_000);
    advance(300, 1);
    expect(read.told).toEqual([]);
  });

  test("reads outlast their timeout behind slow clients while slots change hands", () => {
    const { wait, advance, replaceOldest } = downloads();
    const reads = Array.from({ length: 10 }, () => wait(1_000));
    for (const _ of reads) {
      advance(9, 100);
      replaceOldest();
    }
    expect(reads.map(({ told }) => told[0])).toEqual(Array(10).fill("stream"));
  });

  test("a read can be canceled while it waits for a slot, and while its thread hands it back", () => {
    const { harness, postpone } = fullPool();
    const waiting = postpone(harness.add());
    const running = harness.add();
    harness.pool.dispatch();
    for (const read of [waiting, running]) harness.pool.stop(read);
    postpone(running);
    expect([waiting.told, running.told, harness.pool.waiting]).toEqual([["stopped"], ["stopped"], 0]);
  });
});
