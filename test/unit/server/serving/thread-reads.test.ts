import { beforeAll, expect, test } from "vitest";
import { createCommitRing, ringEnd, writeCommit } from "../../../../src/core/server/serving/commit-ring.ts";
import { readsCell } from "../../../../src/core/server/serving/messages.ts";
import { ThreadReads } from "../../../../src/core/server/serving/thread-reads.ts";
import type { ReadLevel } from "../../../../src/core/service/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { plainOptions } from "../../../../src/core/sql/results/mod.ts";
import { createCells, noResults, SqlMemory } from "../../../../src/core/storage/work/mod.ts";
import { WatchedClock } from "../../storage/work/watched-clock.ts";
import { SmallNode } from "../../storage/workers/small-node.ts";
import { entropy, wasm } from "../../storage/workers/worker-double.ts";

const clock = new WatchedClock();
const versions = createCells(2);
const ring = createCommitRing(128);
const soon: (() => void)[] = [];
let node: SmallNode;
let reads: ThreadReads;
/** The main thread's side: whether a view was asked for, the levels that it allows, whether it has sent the start, and the thread's last frames. */
const main = { isAsked: false, levels: ["none", "weak"] as ReadLevel[], isStarted: false, newest: 0 };

/** Answers each of the confirmations that the thread has asked for. */
const confirmations: ((reply: { isConfirmed: boolean }) => void)[] = [];

function sendView(): void {
  const { dir, base, cells, committed: newest } = node;
  const bounds = { sqlBytesMax: 1e6, resultBytesMax: 1e6 };
  const memory = new SqlMemory(1 << 29).share();
  const data = { dir, cells, extensions: { packs: [], files: [] }, memory, foreignKeys: false, bounds, slowMs: 1e9 };
  const start = main.isStarted ? null : { data, base };
  const frames = node.frames.filter(({ index }) => index > main.newest);
  expect(main.isAsked).toBe(true);
  Object.assign(main, { isAsked: false, isStarted: true });
  reads.view({ version: versions[readsCell] ?? 0, levels: main.levels, start, frames, newest, ringAt: ringEnd(ring) });
}

/** Begins a read. `value` is "waits", then the value in the table, or "to main". */
function begin(level: ReadLevel = "weak", freshnessMs = 0): { value: unknown } {
  const read: { value: unknown } = { value: "waits" };
  const limits = { timeoutMs: 1_000, linearizableTimeoutMs: 1_000, redirect: false };
  const requestOptions = { options: plainOptions, level, freshnessMs, freshnessStrict: false, ...limits };
  reads.add({ kind: kinds.query.text, body: new TextEncoder().encode("SELECT x FROM t"), requestOptions }, (reply) => {
    read.value =
      reply?.type === "json" ? JSON.parse(new TextDecoder().decode(reply.body)).results[0].values[0][0] : "to main";
  });
  return read;
}

function endTurn(): void {
  for (const run of soon.splice(0)) run();
}

/** Returns the end of a read, and whether it has asked for a view. */
function read(level?: ReadLevel, freshnessMs?: number): unknown[] {
  const begun = begin(level, freshnessMs);
  const { isAsked } = main;
  if (isAsked) sendView();
  endTurn();
  return [begun.value, isAsked];
}

async function write(value: number): Promise<void> {
  await node.execute({ sql: [`UPDATE t SET x = ${value}`] });
  Atomics.add(versions, readsCell, 1);
}

beforeAll(async () => {
  node = await SmallNode.startInMemory();
  await node.execute({ sql: ["CREATE TABLE t(x)", "INSERT INTO t VALUES(0)"] });
  const after = (_: number, run: () => void) => {
    soon.push(run);
    return () => undefined;
  };
  const timers = { after, soon: (run: () => void) => void soon.push(run) };
  const link = {
    notify: (method: string, known: unknown) => {
      if (method === "look") Object.assign(main, { isAsked: true }, known);
    },
    call: () => new Promise<never>((resolve) => confirmations.push(resolve as (reply: object) => void)),
  };
  reads = new ThreadReads({ clock, timers, entropy, files: node.files }, { versions, ring, wasm }, link, {
    ...noResults.counts,
  });
  // The reader loads after the first read.
  while (read()[0] !== 0) await new Promise((resolve) => setTimeout(resolve, 10));
});

test("a read on an HTTP thread sees every earlier write, and contacts the main thread only after a write", async () => {
  await write(1);
  expect([read(), read()]).toEqual([
    [1, true],
    [1, false],
  ]);
  expect([read("strong"), read("none", 1_000)]).toEqual([
    ["to main", false],
    ["to main", false],
  ]);
});

test("concurrent linearizable reads on an HTTP thread share a confirmation, and see the commits before it", async () => {
  const first = [begin("linearizable"), begin("linearizable")];
  endTurn();
  const late = begin("linearizable");
  endTurn();
  expect(confirmations).toHaveLength(2);
  await write(7);
  confirmations.shift()?.({ isConfirmed: true });
  await expect.poll(() => main.isAsked).toBe(true);
  sendView();
  endTurn();
  expect([...first, late].map(({ value }) => value)).toEqual([7, 7, "waits"]);
  confirmations.shift()?.({ isConfirmed: false });
  await expect.poll(() => late.value).toBe("to main");
});

test("an HTTP thread reads new commits from a shared ring buffer, and asks the main thread if it has fallen too far behind", async () => {
  const writeToRing = async (value: number): Promise<void> => {
    await node.execute({ sql: [`UPDATE t SET x = ${value}`] });
    expect(writeCommit(ring, node.frames.slice(-1))).toBe(true);
  };
  for (let value = 2; value < 30; value++) {
    await writeToRing(value);
    expect(read()).toEqual([value, false]);
  }
  for (let value = 20; value > 0; value--) await writeToRing(value);
  expect(read()).toEqual([1, true]);
  // The ring buffer continues after a commit that it doesn't contain.
  await node.execute({ sql: ["CREATE TABLE other(x)"] });
  await write(5);
  await writeToRing(1);
  expect(read()).toEqual([1, true]);
});

test("an HTTP thread serves a small read itself even when other processes take its CPU time", () => {
  clock.pollMs = 2;
  expect(read()[0]).toBe(1);
  clock.pollMs = 0;
});

test("an HTTP thread serves no read while the main thread is stalled", () => {
  clock.passedMs += 50;
  const waiting = begin();
  endTurn();
  expect(waiting.value).toBe("waits");
  sendView();
  endTurn();
  expect(waiting.value).toBe(1);
});

test("an HTTP thread passes weak reads to the main thread as soon as the node loses leadership", () => {
  main.levels = ["none"];
  Atomics.add(versions, readsCell, 1);
  expect([read("weak"), read("none")]).toEqual([
    ["to main", true],
    [1, false],
  ]);
  main.levels = ["none", "weak"];
  clock.passedMs += 50;
  expect([read()[0], read()[0]]).toEqual(["to main", 1]);
});

test("an HTTP thread finishes its reads of an old snapshot before a checkpoint, and sees the new state afterwards", async () => {
  const early = [begin(), begin()];
  await write(2);
  expect(early[1]?.value).toBe("waits");
  reads.leaveBefore(node.committed);
  expect(early.map(({ value }) => value)).toEqual([1, 1]);
  await node.checkpoint([]);
  reads.dropVersions(node.base);
  endTurn();
  expect(read()).toEqual([2, true]);
});
