import { describe, expect, test } from "vitest";
import { databaseIdentity } from "../../../../src/core/base/mod.ts";
import { createMetrics } from "../../../../src/core/metrics/mod.ts";
import type { Batch, BatchOutcome } from "../../../../src/core/requests/queue/batch-writer.ts";
import { QueuedWrites } from "../../../../src/core/requests/queue/queued-writes.ts";
import type { QueueReply } from "../../../../src/core/service/mod.ts";
import { configOf } from "../../../support/config-fixture.ts";
import { Loopback } from "../../peers/transport/loopback.ts";
import { bytesOf, textOf } from "../../peers/transport/network-harness.ts";

const startedMs = 1_700_000_000_000;

/** A queue whose batches are written when the test says so. */
class Simulation extends Loopback {
  readonly metrics = createMetrics();
  readonly log: string[] = [];
  readonly queue: QueuedWrites;
  /** Bodies of each batch that was flushed. */
  readonly batches: (readonly string[])[] = [];
  readonly users: (string | null)[] = [];
  /** Requests in the order in which they were answered. */
  readonly answered: string[] = [];
  readonly #ends = new Map<string | undefined, (end: BatchOutcome) => void>();

  constructor(...flags: readonly string[]) {
    super();
    const logger = { log: (_module: string, line: string) => this.log.push(line) };
    this.queue = new QueuedWrites(configOf(flags), startedMs, this, this.metrics, logger);
    this.queue.open({
      userOf: () => null,
      write: (batch, signal) => {
        this.batches.push(bodiesOf(batch));
        this.users.push(...batch.senders.map(({ authorization }) => authorization));
        return new Promise((resolve) => {
          this.#ends.set(batch.database, resolve);
          signal.addEventListener("abort", () => resolve({ type: "lost", reason: "the node is stopping" }));
        });
      },
    });
  }

  /** A name such as `acme/a` is a write to the database `acme`. */
  add(
    name: string,
    options: { wait?: boolean; timeoutMs?: number; gone?: boolean; authorization?: string | null } = {},
  ): Promise<QueueReply> {
    const { wait = false, timeoutMs = 30_000, gone = false, authorization = null } = options;
    const caller = { isClosed: () => gone, remoteAddress: "", authorization };
    const choice = name.includes("/") ? { database: name.slice(0, name.indexOf("/")) } : {};
    const write = { body: bytesOf(name), statements: name === "" ? 0 : 1, wait, timeoutMs, caller };
    const reply = this.queue.add({ ...write, ...choice });
    reply.then(() => this.answered.push(name));
    return reply;
  }

  /** Completes the batch in flight. */
  async written(faults: Readonly<Record<string, readonly number[]>> = {}, database?: string): Promise<void> {
    this.#ends.get(database)?.({ type: "written", faults: new Map(Object.entries(faults)) });
    await this.run(0);
  }
}

/** Splits a batch into its length-prefixed bodies. */
function bodiesOf({ body }: Batch): readonly string[] {
  const view = new DataView(body.buffer);
  const bodies: string[] = [];
  for (let at = 0; at < body.length;) {
    const start = at + 4;
    at = start + view.getUint32(at, true);
    bodies.push(textOf(body.subarray(start, at)));
  }
  return bodies;
}

const numberOf = (reply: QueueReply): bigint => (reply.type === "queued" ? reply.sequenceNumber : -1n);

describe("flushing the write queue", () => {
  test("the write queue flushes full batches one at a time and in order, and the remainder after its timeout", async () => {
    const harness = new Simulation("-write-queue-batch-size=2");
    const replies = [harness.add("a"), harness.add("b"), harness.add("c"), harness.add("d"), harness.add("e")];
    const first = BigInt(startedMs) * 1_000_000n + 1n;
    expect((await Promise.all(replies)).map(numberOf)).toEqual([0n, 1n, 2n, 3n, 4n].map((nth) => first + nth));
    expect(harness.batches).toEqual([["a", "b"]]);
    expect(harness.queue.writtenNumber).toBe(0n);
    await harness.written();
    expect(harness.queue.writtenNumber).toBe(first + 1n);
    await harness.written();
    expect(harness.batches).toEqual([
      ["a", "b"],
      ["c", "d"],
    ]);
    await harness.run(49);
    expect(harness.batches).toHaveLength(2);
    await harness.run(2);
    expect(harness.batches[2]).toEqual(["e"]);
    expect(harness.metrics.queue).toEqual({ num_flush: 0, num_timeout: 1, objects_rx: 5, objects_tx: 5 });
  });
  test("with a negative timeout, the write queue flushes immediately, and batches the writes that arrive meanwhile", async () => {
    const harness = new Simulation("-write-queue-timeout=-1s");
    for (const name of ["a", "b", "c"]) harness.add(name);
    await harness.written();
    expect(harness.batches).toEqual([["a"], ["b", "c"]]);
  });
  test("with a timeout of 0, the write queue flushes only full batches", async () => {
    const harness = new Simulation("-write-queue-timeout=0", "-write-queue-batch-size=2");
    harness.add("a");
    await harness.run(1_000_000);
    expect(harness.batches).toEqual([]);
    harness.add("b");
    expect(harness.batches).toEqual([["a", "b"]]);
  });
  test("the write queue puts a large request into a batch of its own", async () => {
    const harness = new Simulation("-write-queue-timeout=-1s");
    const long = "x".repeat(5_000_000);
    for (const name of ["a", "b", long, "c"]) harness.add(name);
    for (let left = 3; left > 0; left--) await harness.written();
    expect(harness.batches.map((bodies) => bodies.map(({ length }) => length))).toEqual([[1], [1], [long.length], [1]]);
  });
});

test("the write queue batches the requests of different users, each with its own credentials", async () => {
  const harness = new Simulation();
  for (const [name, authorization] of Object.entries({ a: "Basic a", b: "Basic a", c: null, d: "Basic a" }))
    harness.add(name, { authorization });
  await harness.run(60);
  expect(harness.batches).toEqual([["a", "b", "c", "d"]]);
  expect(harness.users).toEqual(["Basic a", "Basic a", null, "Basic a"]);
});

describe("a queued write with `wait`", () => {
  test("a queued write with `wait` gets its own error, and the batch's first error is logged", async () => {
    const harness = new Simulation();
    const replies = [harness.add("a", { wait: true }), harness.add("b"), harness.add("", { wait: true })];
    const bad = harness.add("c", { wait: true });
    await harness.run(60);
    await harness.written({ "no such table: t": [1, 3] });
    expect((await Promise.all([...replies, bad])).map((reply) => reply.type === "queued" && reply.error)).toEqual([
      null,
      null,
      null,
      "no such table: t",
    ]);
    expect(harness.log).toEqual([
      expect.stringMatching(/^queued write \d+2 failed: no such table: t, and 1 others failed$/),
    ]);
    expect(harness.metrics.http).toMatchObject({ queued_executions: 4, queued_executions_wait: 3 });
    expect(harness.metrics.http.queued_executions_rejected).toBe(2);
  });
  test("the log doesn't repeat the string at which a queued write has a syntax error", async () => {
    const harness = new Simulation();
    const reply = harness.add("a", { wait: true });
    await harness.run(60);
    await harness.written({ "near \"'hunter2'\": syntax error": [0] });
    expect(await reply).toMatchObject({ error: expect.stringContaining("hunter2") });
    expect(harness.log).toEqual([expect.stringMatching(/ failed: near \?: syntax error$/)]);
  });
  test("an empty queued request with `wait` completes without writing a batch", async () => {
    const harness = new Simulation();
    const reply = harness.add("", { wait: true });
    await harness.run(60);
    expect(await reply).toMatchObject({ type: "queued", error: null });
    expect(harness.batches).toEqual([]);
  });
  test("a queued write with `wait` times out with 408, but is still written", async () => {
    const harness = new Simulation();
    const reply = harness.add("a", { wait: true, timeoutMs: 10 });
    await harness.run(11);
    expect(await reply).toEqual({ type: "text", status: 408, code: "OUTCOME_UNKNOWN", message: "queue wait timeout" });
    await harness.run(50);
    expect(harness.batches).toEqual([["a"]]);
    expect(harness.metrics.http.queued_executions_wait_timeout).toBe(1);
  });
});

describe("a full write queue", () => {
  test("a full write queue blocks clients, and admits them in order as batches complete", async () => {
    const harness = new Simulation("-write-queue-capacity=2", "-write-queue-batch-size=2");
    for (const name of ["a", "b", "c", "d", "e", "f"]) harness.add(name);
    harness.add("hung up", { gone: true });
    harness.add("g");
    await harness.run(0);
    expect(harness.answered).toEqual(["a", "b", "c", "d"]);
    await harness.written();
    expect(harness.answered).toEqual(["a", "b", "c", "d", "e", "f"]);
    await harness.written();
    await harness.written();
    await harness.run(100);
    expect(harness.batches).toEqual([["a", "b"], ["c", "d"], ["e", "f"], ["g"]]);
  });
  test("a client that is blocked on a full write queue gets 503 after its timeout", async () => {
    const harness = new Simulation("-write-queue-capacity=0", "-write-queue-batch-size=1");
    const replies = [harness.add("a"), harness.add("b"), harness.add("c", { timeoutMs: 100 }), harness.add("d")];
    await harness.run(101);
    expect(await replies[2]).toEqual({
      type: "text",
      status: 503,
      code: "UNAVAILABLE",
      message: "the write queue is full",
    });
    for (let left = 3; left > 0; left--) await harness.written();
    expect(harness.batches).toEqual([["a"], ["b"], ["d"]]);
  });
  test("the write queue is also limited by the total size of its requests", async () => {
    const harness = new Simulation("-write-queue-timeout=0");
    const long = "x".repeat(40 * 1024 * 1024);
    harness.add(long);
    harness.add(long);
    const [third, fourth] = [harness.add(long), harness.add(long)];
    expect(await fourth).toMatchObject({ status: 503 });
    await harness.written();
    await harness.written();
    expect(await third).toMatchObject({ type: "queued" });
  });
});

describe("a database whose queued batch is stalled", () => {
  test("a database's stalled batch blocks no other database's queued writes, but the reported sequence number waits for it", async () => {
    const harness = new Simulation("-write-queue-timeout=-1s");
    const held = numberOf(await harness.add("a/1"));
    for (const name of ["a/2", "b/1", "b/2", "1"]) harness.add(name, { wait: true });
    for (const database of ["b", "b", undefined]) await harness.written({}, database);
    expect([harness.answered, harness.queue.writtenNumber]).toEqual([["a/1", "b/1", "b/2", "1"], held - 1n]);
    const closed = harness.queue.close(5_000);
    for (const database of ["a", "a"]) await harness.written({}, database);
    await closed;
    expect([harness.batches.flat(), harness.queue.writtenNumber]).toEqual([
      ["a/1", "b/1", "1", "b/2", "a/2"],
      held + 4n,
    ]);
  });
  test("a named database takes at most half of the write queue's free capacity, within the node's total", async () => {
    const harness = new Simulation("-write-queue-capacity=4", "-write-queue-batch-size=1");
    for (const name of ["a/1", "a/2", "a/3", "b/1", "b/2", "c/1", "d/1"]) harness.add(name);
    await harness.run(0);
    expect(harness.answered).toEqual(["a/1", "a/2", "b/1", "c/1"]);
    await harness.written({}, "c");
    expect(harness.answered.slice(4)).toEqual(["d/1"]);
    for (const database of "dbbaaa") await harness.written({}, database);
    expect(harness.batches.flat().slice(4)).toEqual(["b/2", "a/2", "a/3"]);
  });
  test("a queued write that fits is admitted once the blocked write ahead of it times out", async () => {
    const harness = new Simulation("-write-queue-timeout=-1s", "-memory-max=134217728");
    const long = "x".repeat(400_000);
    for (const name of [`a/${long}`, `b/${long}`, `c/${long}`]) harness.add(name, { timeoutMs: 100 });
    const short = harness.add("c/1");
    await harness.run(101);
    expect(harness.batches.at(-1)).toEqual(["c/1"]);
    expect(await short).toMatchObject({ type: "queued" });
  });
  test("the write queue admits an oversized write to the default database while another database's batch is stalled", async () => {
    const harness = new Simulation("-write-queue-timeout=-1s", "-memory-max=134217728");
    const long = "x".repeat(2_000_000);
    for (const name of ["a/1", long, long, long]) harness.add(name);
    await harness.run(0);
    expect([harness.answered.length, harness.batches.length]).toEqual([3, 2]);
  });
  test("a stalled database can't use up the write queue's memory, so that other databases can still queue writes", async () => {
    const harness = new Simulation("-write-queue-timeout=-1s", "-memory-max=134217728");
    const long = "x".repeat(4 * 1024 * 1024);
    const [, , refused] = [harness.add(`a/${long}`), harness.add(`a/${long}`), harness.add(`a/${long}`)];
    expect([await refused, await harness.add("b/1")]).toMatchObject([{ status: 503 }, { type: "queued" }]);
  });
});

test("a full write queue admits a named database's write as soon as space frees up, and flushes it as a partial batch", async () => {
  const harness = new Simulation("-write-queue-timeout=0", "-write-queue-capacity=2", "-write-queue-batch-size=2");
  for (const name of ["1", "2", "3", "4", "5", "6", "a/1"]) harness.add(name);
  await harness.written();
  expect(harness.answered).toEqual(["1", "2", "3", "4", "5", "a/1"]);
  expect(harness.batches).toEqual([["1", "2"], ["3", "4"], ["a/1"]]);
});

describe("closing the write queue", () => {
  test("closing the write queue flushes every queued write, and rejects new ones", async () => {
    const harness = new Simulation("-write-queue-timeout=0", "-write-queue-batch-size=2");
    for (const name of ["a", "b", "c"]) harness.add(name);
    let isClosed = false;
    harness.queue.close(5_000).then(() => {
      isClosed = true;
    });
    expect(await harness.add("late")).toEqual({
      type: "text",
      status: 500,
      code: "UNAVAILABLE",
      message: "queue is closed",
    });
    await harness.written();
    expect([harness.batches, isClosed]).toEqual([[["a", "b"], ["c"]], false]);
    await harness.written();
    expect(isClosed).toBe(true);
  });
  test("queued writes that aren't flushed by the shutdown timeout are logged as lost, and waiting clients get errors", async () => {
    const harness = new Simulation("-write-queue-batch-size=1");
    const replies = [harness.add("a", { wait: true }), harness.add("b", { wait: true }), harness.add("c")];
    const closed = harness.queue.close(5_000);
    await harness.run(5_001);
    await closed;
    expect(await Promise.all(replies)).toMatchObject([
      {
        type: "error",
        code: "OUTCOME_UNKNOWN",
        message: "the node is stopping; whether this request was carried out is unknown",
      },
      { type: "text", status: 500, code: "UNAVAILABLE", message: "queue is closed" },
      { type: "queued" },
    ]);
    expect(harness.log.join("\n")).toContain("2 queued writes are lost");
    expect(harness.batches).toEqual([["a"]]);
  });
});

test("the write queue doesn't split a full batch while the database of its last write is being looked up", async () => {
  const harness = new Simulation("-write-queue-timeout=0", "-write-queue-batch-size=2");
  const caller = { isClosed: () => false, remoteAddress: "", authorization: null };
  const lookups = ["a", "b"].map((name) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    const write = { body: bytesOf(name), statements: 1, wait: false, timeoutMs: 30_000, caller, database: "acme" };
    void harness.queue.add(
      write,
      promise.then(() => databaseIdentity(7)),
    );
    return resolve;
  });
  for (const resolve of lookups) {
    resolve();
    await harness.run(10);
  }
  expect(harness.batches).toEqual([["a", "b"]]);
});

test("a barrier in an empty queue doesn't wait for a batch to fill", async () => {
  const simulation = new Simulation("-write-queue-timeout=0");
  await expect(simulation.add("", { wait: true })).resolves.toMatchObject({ type: "queued", error: null });
});
