import { describe, expect, test } from "vitest";
import { AssertionError, logIndex } from "../../../../src/core/base/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { plainOptions, rerun } from "../../../../src/core/sql/results/mod.ts";
import type { BaseShape } from "../../../../src/core/storage/pages/mod.ts";
import type { InlineResult } from "../../../../src/core/storage/reader/inline-reader.ts";
import type { DirectRead, DirectRow } from "../../../../src/core/storage/reader/mod.ts";
import { FrameHistory } from "../../../../src/core/storage/threads/frame-history.ts";
import { type InlineReadWorker, ShortReads } from "../../../../src/core/storage/threads/short-reads.ts";
import type { InlineRequest } from "../../../../src/core/storage/work/mod.ts";
import { entryFrames } from "./pool-harness.ts";

const baseAt = (index: number): BaseShape => ({
  index: logIndex(index),
  file: "db.sqlite",
  pageSize: 4096,
  pageCount: 2,
});
const work: InlineRequest = { kind: kinds.query.json, body: new Uint8Array(2), options: plainOptions };

/** Short reads over a fake reader. `end` sets the outcome of each read, and `tookMs` its duration. */
class Simulation implements InlineReadWorker {
  declare readonly sessions: InlineReadWorker["sessions"];
  readonly told: string[] = [];
  readonly events: string[] = [];
  readonly history = new FrameHistory(baseAt(0), 0n, []);
  readonly #soon: (() => void)[] = [];
  readonly later: (() => void)[] = [];
  /** The snapshots on which a reader was warmed up. */
  readonly warmUps: number[] = [];
  end: "answered" | "passed" | "wasted" | Error = "answered";
  nowMs = 0;
  tookMs = 0;
  hasSessions = false;
  isWorthReplacing = true;
  idleThreads = 0;
  /** Bytes that each read loads from disk. Null if the system does not report them. */
  diskBytes: number | null = 0;
  /** The part of each read's duration in which the thread is preempted. */
  preemptedMs = 0;
  readonly reads: ShortReads;

  constructor(isForNodeOnly = false) {
    this.reads = new ShortReads(
      {
        clock: { nowMs: () => this.nowMs, monotonicMs: () => this.nowMs },
        timers: {
          after: (_, run) => {
            this.later.push(run);
            return () => undefined;
          },
          soon: (run) => this.#soon.push(run),
        },
      },
      {
        history: this.history,
        turnMs: 1,
        load: async () => () => this,
        isForNodeOnly,
        threads: { idle: () => this.idleThreads, dispatch: () => this.told.push("dispatch") },
        threadDelays: () =>
          this.diskBytes === null
            ? null
            : { diskReadBytes: this.diskBytes * this.told.length, preemptedMs: this.preemptedMs * this.told.length },
        joined: (through) => this.events.push(`joined at ${through}`),
        left: () => this.events.push("left"),
        released: (through) => this.events.push(`released ${through}`),
        failed: () => this.events.push("failed"),
      },
    );
  }

  static async loaded(): Promise<Simulation> {
    const harness = new Simulation();
    expect(harness.turn()).toBe(0);
    await Promise.resolve();
    // Loading waits until that read has been answered.
    expect(harness.events).toEqual([]);
    harness.later.shift()?.();
    await Promise.resolve();
    expect([harness.events, harness.warmUps]).toEqual([["joined at 0"], [0]]);
    return harness;
  }

  /**
   * Adds one tick's reads. Returns how many ran inline. `beforeEnd` gets the number that finished before the tick's
   * end.
   */
  turn(count = 1, beforeEnd?: (ended: number) => void): number {
    const answers: unknown[] = [];
    for (let added = 0; added < count; added++) this.reads.add(work, (answer) => answers.push(answer));
    beforeEnd?.(answers.length);
    for (const run of this.#soon.splice(0)) run();
    expect(answers).toHaveLength(count);
    return answers.filter((answer) => answer !== null).length;
  }

  commit(index: number, pages?: number): void {
    this.history.ahead.logged(null, [entryFrames(index, pages)]);
    this.history.commit(logIndex(index));
  }

  add(frames: Parameters<InlineReadWorker["add"]>[0]): void {
    this.told.push(`frames ${frames.map(({ index }) => index)}`);
  }
  restart({ index }: BaseShape): void {
    this.told.push(`restart ${index}`);
  }
  dropThrough(index: number): void {
    this.told.push(`drop ${index}`);
  }
  read(at: number): InlineResult {
    this.told.push(`read at ${at}`);
    this.nowMs += this.tookMs;
    if (this.end instanceof Error) throw this.end;
    if (this.end !== "answered") return this.end === "wasted" ? rerun("inline_read") : null;
    return { type: "json", body: new Uint8Array(0), failure: null, statements: 1 };
  }
  warmUp(at: number): void {
    this.warmUps.push(at);
  }
  query(at: number, { sql }: DirectRead): DirectRow[] {
    this.told.push(`${sql} at ${at}`);
    if (this.end instanceof Error) throw this.end;
    return [{ at }];
  }
  close(): void {
    this.told.push("closed");
  }
}

describe("scheduling of main-thread reads", () => {
  test.each([
    { tookMs: 0.12, idleThreads: 1, inline: 4 },
    { tookMs: 0.12, idleThreads: 3, inline: 2 },
    { tookMs: 0.12, idleThreads: 0, inline: 8 },
    { tookMs: 0.02, idleThreads: 1, inline: 8 },
  ])(
    "the main thread runs $inline of 8 reads that take $tookMs ms if $idleThreads reader threads are idle, and passes on the others first",
    async ({ inline, ...conditions }) => {
      const harness = Object.assign(await Simulation.loaded(), conditions);
      for (let turn = 0; turn < 100; turn++) harness.turn(8);
      harness.told.length = 0;
      expect(harness.turn(8)).toBe(inline);
      expect(harness.told[0]).toBe(inline < 8 ? "dispatch" : "read at 0");
      harness.turn();
      expect(harness.turn()).toBe(1);
    },
  );

  test("reads on the main thread see the latest commit, across commits and checkpoints", async () => {
    const harness = await Simulation.loaded();
    harness.commit(1);
    harness.commit(2);
    expect([harness.turn(), harness.turn()]).toEqual([1, 1]);
    harness.commit(3);
    harness.reads.dropVersions(baseAt(2));
    harness.history.dropThrough(baseAt(2));
    expect(harness.turn()).toBe(1);
    expect(harness.told).toEqual(["frames 1,2", "read at 2", "read at 2", "frames 3", "drop 2", "read at 3"]);
    expect(harness.events.at(-1)).toBe("released 2");
    expect(harness.turn(3, () => harness.reads.close())).toBe(1);
    expect(harness.told.at(-1)).toBe("closed");
  });

  test.each([
    { cause: "garbage collection", diskBytes: 0, preemptedMs: 0, count: 100 },
    { cause: "preemption", diskBytes: 0, preemptedMs: 5, count: 100 },
    { cause: "preemption, with a fast disk", diskBytes: 4096, preemptedMs: 4.8, count: 100 },
    { cause: "the disk", diskBytes: 4096, preemptedMs: 0, count: 5 },
    { cause: "the disk and preemption", diskBytes: 4096, preemptedMs: 2, count: 7 },
    { cause: "an unknown cause", diskBytes: null, preemptedMs: 0, count: 5 },
  ])(
    "slow main-thread reads move to reader threads unless the disk is ruled out as the cause (delayed by $cause)",
    async ({ diskBytes, preemptedMs, count }) => {
      const harness = await Simulation.loaded();
      Object.assign(harness, { diskBytes, preemptedMs, tookMs: 5 });
      for (let turn = 0; turn < 100; turn++) harness.turn();
      expect(harness.reads.answeredTotal).toBe(count);
    },
  );

  test("reads keep running on the main thread even if the first one there was very slow", async () => {
    const harness = await Simulation.loaded();
    Object.assign(harness, { end: "wasted", tookMs: 700 });
    harness.turn();
    Object.assign(harness, { end: "answered", tookMs: 0 });
    expect(harness.turn()).toBe(1);
  });

  test("dropping caches replaces the main thread's SQLite reader, unless a session is using it", async () => {
    const harness = await Simulation.loaded();
    harness.commit(1);
    harness.turn();
    for (const hasSessions of [true, false]) {
      harness.hasSessions = hasSessions;
      await harness.reads.dropCaches();
      expect(harness.turn()).toBe(1);
    }
    expect(harness.told).toEqual(["frames 1", "read at 1", "read at 1", "closed", "frames 1", "read at 1"]);
    expect(harness.warmUps).toEqual([0, 1]);
    expect(harness.events).toEqual(["joined at 0"]);
  });

  test("dropping caches keeps a reader that has not grown, so that the next read finds its pages", async () => {
    const harness = await Simulation.loaded();
    harness.isWorthReplacing = false;
    await harness.reads.dropCaches();
    expect(harness.told).not.toContain("closed");
  });

  test("an urgent internal query runs on the main thread after a commit of any size, even if client reads may not", async () => {
    const harness = new Simulation(true);
    await harness.reads.load();
    expect([harness.turn(20), harness.events]).toEqual([0, []]);
    harness.commit(1, 30_000);
    expect(await harness.reads.urgentQuery("SELECT", [])).toEqual([{ at: 1 }]);
    expect([harness.turn(), harness.reads.query({ sql: "SELECT", values: [] }, 25), harness.reads.sessions()]).toEqual([
      0,
      null,
      null,
    ]);
  });

  test("embedded queries run on the main thread at the latest commit, and move to a worker if its SQLite instance crashes", async () => {
    const harness = new Simulation();
    const query = (): readonly DirectRow[] | null => harness.reads.query({ sql: "SELECT", values: [] }, 25);
    expect(query()).toBeNull();
    await harness.reads.load();
    harness.commit(1);
    expect(query()).toEqual([{ at: 1 }]);
    harness.commit(2, 30_000);
    expect(query()).toBeNull();
    harness.end = new RangeError("a trap");
    harness.reads.dropVersions(baseAt(2));
    expect([query(), query()]).toEqual([null, null]);
    expect(harness.told).toEqual(["frames 1", "SELECT at 1", "restart 2", "SELECT at 2", "closed"]);
    expect(harness.events.at(-1)).toBe("left");
  });

  test("the main thread's reader catches up with many commits gradually, and waits for a checkpoint after a huge commit", async () => {
    const harness = await Simulation.loaded();
    for (const index of [1, 2, 3]) harness.commit(index, 900);
    expect([harness.turn(5), harness.turn()]).toEqual([0, 1]);
    harness.commit(4, 12_000);
    expect(harness.turn()).toBe(1);
    harness.commit(5, 30_000);
    expect([harness.turn(), harness.turn()]).toEqual([0, 0]);
    harness.reads.dropVersions(baseAt(5));
    expect(harness.turn()).toBe(1);
    const told = ["frames 1,2", "frames 3", "read at 3", "frames 4", "read at 4", "restart 5", "read at 5"];
    expect(harness.told).toEqual(told);
  });

  test("the main thread runs a lone client's read at once, but defers many clients' reads to the end of the event loop tick", async () => {
    const harness = await Simulation.loaded();
    const early: number[] = [];
    for (const count of [1, 100, 100, 1, 1]) expect(harness.turn(count, (ended) => early.push(ended))).toBe(count);
    expect(early).toEqual([1, 1, 0, 0, 1]);
  });

  test("the main thread spends 1 ms per event loop tick on reads, and passes the rest to a reader thread", async () => {
    const harness = await Simulation.loaded();
    harness.tookMs = 0.25;
    expect([harness.turn(10), harness.turn(10)]).toEqual([4, 4]);
    harness.end = "passed";
    expect(harness.turn(3)).toBe(0);
    expect(harness.told).toHaveLength(11);
  });

  test("an aborted read stops main-thread reads for that event loop tick, and a very slow one suspends them for a while", async () => {
    const harness = await Simulation.loaded();
    harness.end = "wasted";
    harness.tookMs = 0.1;
    expect(harness.turn(5)).toBe(0);
    expect(harness.told).toHaveLength(1);
    harness.tookMs = 100;
    expect(harness.turn()).toBe(0);
    harness.end = "answered";
    expect(harness.turn()).toBe(0);
    harness.nowMs += 5_000;
    expect(harness.turn()).toBe(1);
  });

  test("the main thread's SQLite reader is closed after a crash, and is replaced after many more reads", async () => {
    const harness = await Simulation.loaded();
    harness.end = new RangeError("a trap");
    expect([harness.turn(2), harness.turn()]).toEqual([0, 0]);
    expect(harness.told).toEqual(["read at 0", "closed"]);
    expect(harness.events.at(-1)).toBe("left");
    harness.end = "answered";
    let answered = 0;
    for (let reads = 0; reads < 100; reads++) {
      answered += harness.turn();
      harness.later.shift()?.();
      await Promise.resolve();
    }
    expect(answered).toBeGreaterThan(30);
    expect(harness.events.at(-1)).toBe("joined at 0");
  });

  test("an assertion failure in a read on the main thread fails the node", async () => {
    const harness = await Simulation.loaded();
    harness.end = new AssertionError("a page is missing");
    expect(harness.turn()).toBe(0);
    expect(harness.events.at(-1)).toBe("failed");
  });
});
