/** The queue's rules, against a reader in virtual time. `test/e2e/runtimes/log-streams.test.ts` has the real streams. */
import { expect, test } from "vitest";
import {
  atomicBytes,
  backlogBytesMax,
  exitBacklogMsMax,
  exitSilenceMsMax,
  graceMsMax,
  OutputQueue,
} from "../../../src/runtime/shared/output-queue.ts";

class Stream {
  nowMs = 0;
  sleptMs = 0;
  roomBytes = 0;
  /** Room that the reader makes. */
  bytesPerMs = 0;
  isGone = false;
  readonly writes: string[] = [];
  readonly exitHooks = new Set<() => void>();
  timer: { readonly dueMs: number; readonly run: () => void } | null = null;
  readonly queue = new OutputQueue({
    tryWrite: (bytes) => {
      if (this.isGone) return "gone";
      const count = Math.min(bytes.length, Math.floor(this.roomBytes));
      this.roomBytes -= count;
      if (count > 0) this.writes.push(Buffer.from(bytes.subarray(0, count)).toString());
      return count;
    },
    clock: { nowMs: () => this.nowMs, monotonicMs: () => this.nowMs },
    timers: {
      after: (delayMs, run, background) => {
        expect([this.timer, background]).toEqual([null, "background"]);
        this.timer = { dueMs: this.nowMs + delayMs, run };
        return () => {
          this.timer = null;
        };
      },
      soon: () => expect.unreachable(),
    },
    sleep: (delayMs) => {
      this.sleptMs += delayMs;
      this.#advance(delayMs);
    },
    lossLine: (count) => `dropped ${count}\n`,
    atExit: (flush) => {
      this.exitHooks.add(flush);
      return () => void this.exitHooks.delete(flush);
    },
  });

  #advance(durationMs: number): void {
    this.nowMs += durationMs;
    this.roomBytes += this.bytesPerMs * durationMs;
  }

  /** Lets time pass in the event loop. */
  pass(durationMs: number): void {
    for (let count = 0; count < durationMs; count++) {
      this.#advance(1);
      const { timer } = this;
      if (timer === null || timer.dueMs > this.nowMs) continue;
      this.timer = null;
      timer.run();
    }
  }

  #loggedCount = 0;

  log(count: number, lineBytes = 100): void {
    for (let at = 0; at < count; at++) this.queue.log(`${String(this.#loggedCount++).padEnd(lineBytes - 1, ".")}\n`);
  }

  /** Expects that every line has arrived whole and in order, or is counted in its place, and that the last one has arrived. */
  expectAccounted(): void {
    const lines = this.writes.join("").split("\n").slice(0, -1);
    let next = 0;
    let droppedCount = 0;
    for (const line of lines) {
      const dropped = Number(/^dropped (\d+)$/.exec(line)?.[1] ?? 0);
      if (dropped === 0 && line.replace(/\.+$/, "") !== String(next)) expect.unreachable(`${line} in place of ${next}`);
      next += dropped || 1;
      droppedCount += dropped;
    }
    expect([next, droppedCount]).toEqual([this.#loggedCount, this.queue.droppedLines]);
    expect(lines.at(-1)).not.toMatch(/^dropped/);
    expect([this.timer, this.exitHooks.size]).toEqual([null, 0]);
  }
}

test("a stream with room has each line before the call returns", () => {
  const stream = new Stream();
  stream.roomBytes = 1000;
  stream.log(10);
  stream.expectAccounted();
  expect(stream.sleptMs).toBe(0);
});

test("a burst that a prompt reader absorbs is written before the calls return", () => {
  const stream = new Stream();
  stream.bytesPerMs = 65_536;
  stream.log(5000);
  stream.expectAccounted();
});

test("a reader that barely keeps up delays the thread by no more than the grace of each second", () => {
  const stream = new Stream();
  stream.bytesPerMs = 50;
  while (stream.nowMs < 10_000) {
    stream.roomBytes = 0;
    stream.log(1);
    stream.pass(4);
  }
  expect(stream.sleptMs).toBeGreaterThan(0);
  expect(stream.sleptMs).toBeLessThanOrEqual(10 * graceMsMax);
});

test("a backlog within the bound loses nothing, and is written as whole lines that a pipe takes atomically", () => {
  const stream = new Stream();
  stream.log(40_000);
  stream.pass(60_000);
  expect(stream.sleptMs).toBe(graceMsMax);
  stream.roomBytes = Number.POSITIVE_INFINITY;
  stream.pass(500);
  stream.expectAccounted();
  expect(stream.queue.droppedLines).toBe(0);
  expect(stream.writes.filter((text) => text.length > atomicBytes || !text.endsWith("\n"))).toEqual([]);
});

test.each([100, 3000, backlogBytesMax + 1])(
  "beyond the bound, the oldest lines of %i bytes are dropped",
  (lineBytes) => {
    const stream = new Stream();
    stream.roomBytes = 30;
    stream.log(Math.ceil((3 * backlogBytesMax) / lineBytes), lineBytes);
    expect(stream.queue.droppedLines).toBeGreaterThan(0);
    stream.roomBytes = Number.POSITIVE_INFINITY;
    stream.pass(500);
    stream.expectAccounted();
    expect(stream.writes.join("").length).toBeLessThan(backlogBytesMax + 2 * lineBytes);
  },
);

test("a reader that is slower than a flood gets lines between the reports", () => {
  const stream = new Stream();
  stream.bytesPerMs = 1000;
  for (let count = 0; count < 200; count++) {
    stream.log(100, 1000);
    stream.pass(1);
  }
  expect(stream.writes.filter((text) => text.includes("...")).length).toBeGreaterThan(20);
  stream.pass(10_000);
  stream.expectAccounted();
});

test("the lines for a reader that is gone are counted at once, and don't delay the exit", () => {
  const stream = new Stream();
  stream.log(5);
  stream.isGone = true;
  stream.log(5);
  expect(stream.queue.droppedLines).toBe(10);
  stream.queue.flush();
  expect(stream.sleptMs).toBe(graceMsMax);
  stream.isGone = false;
  stream.roomBytes = 1000;
  stream.log(1);
  stream.expectAccounted();
});

test("an exit gives up on a reader that takes nothing", () => {
  const stream = new Stream();
  stream.log(5);
  for (const flush of stream.exitHooks) flush();
  expect([stream.sleptMs, stream.exitHooks.size]).toEqual([graceMsMax + exitSilenceMsMax, 0]);
});

test.each([
  { result: "waits until a slow reader has all lines", count: 1000, isWhole: true },
  { result: "skips to the last lines if its reader would need too long", count: 30_000, isWhole: false },
])("an exit $result", ({ count, isWhole }) => {
  const stream = new Stream();
  stream.bytesPerMs = 10;
  stream.log(count);
  stream.queue.flush();
  stream.expectAccounted();
  expect(stream.queue.droppedLines === 0).toBe(isWhole);
  expect(stream.nowMs).toBeLessThan(exitBacklogMsMax + 2000);
});

test("a text that is sent between log lines outlasts a flood, and is confirmed only once it is written", async () => {
  const stream = new Stream();
  const outcomes: boolean[] = [];
  stream.log(1);
  const sent = stream.queue.send("changes\n").then((isWritten) => outcomes.push(isWritten));
  stream.log(5000, 1000);
  await Promise.resolve();
  expect(outcomes).toEqual([]);
  stream.roomBytes = Number.POSITIVE_INFINITY;
  stream.pass(500);
  await sent;
  expect(outcomes).toEqual([true]);
  expect(stream.writes).toContain("changes\n");
});

test("a withdrawn text is left out unless it has begun, and one for a reader that is gone fails without a report", async () => {
  const stream = new Stream();
  const ending = new AbortController();
  stream.roomBytes = 2;
  const sent = ["begun\n", "waiting\n"].map((text) => stream.queue.send(text, ending.signal));
  ending.abort();
  expect(await Promise.all(sent)).toEqual([false, false]);
  stream.roomBytes = 100;
  stream.pass(1);
  expect(stream.writes.join("")).toBe("begun\n");
  stream.isGone = true;
  expect(await stream.queue.send("unread\n")).toBe(false);
  expect([stream.queue.droppedLines, stream.timer]).toEqual([0, null]);
});
