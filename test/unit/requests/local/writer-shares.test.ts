import { expect, test } from "vitest";
import { WriterShares } from "../../../../src/core/requests/local/writer-shares.ts";
import { VirtualTime } from "../../cdc/virtual-time.ts";

/** A writer that runs one request at a time, and clients that send their next request at once. */
class Writer {
  readonly time = new VirtualTime();
  readonly shares = new WriterShares({ clock: this.time, timers: this.time });
  /** Times from the sending of each request to its end, by database. */
  readonly latenciesMs = new Map<string, number[]>();
  #freeMs = 0;

  write(name: string, ms: number, share?: number, ended?: () => void): void {
    const { time, shares } = this;
    const sentMs = time.nowMs();
    shares.enter(name, (turn) => {
      this.#freeMs = Math.max(this.#freeMs, time.nowMs()) + ms;
      time.after(this.#freeMs - time.nowMs(), () => {
        this.latenciesMs.set(name, [...(this.latenciesMs.get(name) ?? []), time.nowMs() - sentMs]);
        shares.used([{ name, ms, requests: 1, share }]);
        turn.leave();
        ended?.();
      });
    });
  }

  /** Starts 64 clients, once the cost of their requests is known. */
  beLoud(name: string, ms: number, share?: number): void {
    const next = (): void => this.write(name, ms, share, next);
    this.write(name, ms, share, () => Array.from({ length: 64 }, next));
  }

  beQuiet(name: string, everyMs: number): void {
    this.write(name, 0.01);
    this.time.after(everyMs, () => this.beQuiet(name, everyMs));
  }

  count(name: string): number {
    return this.latenciesMs.get(name)?.length ?? 0;
  }
}

test("a database gets all of the writer's time while no other writes, whatever its share", async () => {
  const writer = new Writer();
  writer.beLoud("loud", 10, 0.1);
  await writer.time.pass(1_000);
  expect(writer.count("loud")).toBe(100);
});

test.for([
  [1, undefined, 50],
  [3, undefined, 25],
  [100, undefined, 10],
  [1, 0.1, 10],
  [100, 0.3, 30],
] as const)(
  "beside %i other databases, a busy one with the share %s gets %i % of the write time, and delays others by one write at most",
  async ([others, share, percent]) => {
    const writer = new Writer();
    writer.beQuiet("quiet", 7);
    for (let other = 1; other < others; other++) writer.beQuiet(`quiet${other}`, 900 + other);
    writer.beLoud("loud", 10, share);
    await writer.time.pass(1_000);
    expect(Math.abs(writer.count("loud") - percent)).toBeLessThanOrEqual(1);
    expect(Math.max(...(writer.latenciesMs.get("quiet") ?? []))).toBeLessThan(11.1);
  },
);

test("write throttling charges a database a fixed overhead for each short write", async () => {
  const writer = new Writer();
  writer.beQuiet("quiet", 7);
  writer.beLoud("loud", 0.01, 0.1);
  await writer.time.pass(1_000);
  expect(writer.count("loud") / 1_667).toBeCloseTo(1, 1);
});

test("a database without a configured share of write time is throttled for no longer than its long write took", async () => {
  const writer = new Writer();
  for (let other = 0; other < 20; other++) writer.beQuiet(`quiet${other}`, 500);
  writer.beLoud("migrating", 3_000);
  await writer.time.pass(9_100);
  expect(writer.count("migrating")).toBe(2);
});

test("writes to the default database throttle a busy named database, until a second after the last one", async () => {
  const writer = new Writer();
  writer.beLoud("loud", 10, 0.0001);
  writer.shares.note(undefined);
  await writer.time.pass(900);
  expect(writer.count("loud")).toBe(1);
  await writer.time.pass(600);
  expect(writer.count("loud")).toBeGreaterThan(40);
});

test("a throttled database's waiting writes can be cancelled without starting", () => {
  const { shares } = new Writer();
  let begun = 0;
  const turns = Array.from({ length: 13_000 }, () => shares.enter("loud", () => begun++));
  expect([turns.at(-1)?.isWaiting, shares.enter("quiet", () => {}).isWaiting]).toEqual([true, false]);
  const before = begun;
  for (const turn of turns.toReversed()) turn.leave();
  expect([begun, shares.enter("loud", () => {}).isWaiting]).toEqual([before, false]);
});

test("a new database doesn't inherit the write throttling of a dropped database with the same name", async () => {
  const writer = new Writer();
  writer.beQuiet("quiet", 7);
  writer.write("reused", 100, 0.01);
  await writer.time.pass(200);
  writer.shares.forget("reused");
  writer.write("reused", 1);
  await writer.time.pass(50);
  expect(writer.count("reused")).toBe(2);
});
