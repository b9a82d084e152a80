import { expect, test } from "vitest";
import { BackupClock, type ClockReading } from "../../../../src/core/backup/log/backup-clock.ts";

const hourMs = 3_600_000;
const trueMs = Date.UTC(2026, 0, 5);

type Answer = Promise<ClockReading | null>;

const ahead = async (offsetMs: number, mayBeOwn = false): Answer => ({ offsetMs, mayBeOwn });

/** A node whose clock can be set wrong. */
class DatingNode {
  readonly lines: string[] = [];
  errorMs = 0;
  #answers: readonly Answer[] = [];
  readonly #clock = new BackupClock(
    { monotonicMs: () => trueMs, nowMs: () => trueMs + this.errorMs },
    { readClocks: () => this.#answers },
    (text) => this.lines.push(text),
  );

  /** Returns by how many hours both opinions are ahead of the true time. */
  async compare(...answers: readonly Answer[]): Promise<readonly (number | null)[]> {
    this.#answers = answers;
    await this.#clock.compare();
    const timeMs = this.#clock.timeMs();
    return [timeMs, this.#clock.secondOpinionMs(timeMs)].map((opinionMs) => opinionMs && (opinionMs - trueMs) / hourMs);
  }
}

/** Compares a node's clock several times with others that are so many hours ahead of it. Returns the last result. */
async function opinionsAfter(...rounds: readonly (readonly number[])[]): Promise<readonly (number | null)[]> {
  const node = new DatingNode();
  let opinions: readonly (number | null)[] = [];
  for (const round of rounds) opinions = await node.compare(...round.map((hours) => ahead(hours * hourMs)));
  return opinions;
}

test("a backup clock that has adopted another clock's unconfirmed time doesn't confirm it at the next comparison", async () => {
  expect(await opinionsAfter([5, 6])).toEqual([5, 6]);
  expect(await opinionsAfter([5, 6], [5, 6], [5, 6])).toEqual([5, 6]);
});

test("a backup clock keeps the time on which two other clocks have agreed while only one of them answers", async () => {
  expect(await opinionsAfter([5, 5], [5])).toEqual([5, 5]);
});

test("a backup clock drops a confirmed time that no other clock shows any more", async () => {
  expect(await opinionsAfter([5, 5], [6])).toEqual([0, 6]);
  expect(await opinionsAfter([5, 5], [])).toEqual([0, null]);
});

test("a clock that was narrowly outvoted stays so when the store's date is rounded toward it", async () => {
  const node = new DatingNode();
  node.errorMs = -3_400;
  expect(await node.compare(ahead(0), ahead(0))).toEqual([0, 0]);
  expect(await node.compare(ahead(-900))).toEqual([0, 0]);
  node.errorMs = 0;
  await node.compare(ahead(-900));
  expect(node.lines).toEqual([expect.stringContaining("3s behind"), expect.stringContaining("clock again")]);
});

test("a corrected clock counts at once, even if the reading that confirms it is nearer to its old error", async () => {
  const node = new DatingNode();
  node.errorMs = 4_000;
  await node.compare(ahead(2_500));
  node.errorMs = 0;
  for (let times = 0; times < 2; times++) expect(await node.compare(ahead(2_500))).toEqual([0, 0]);
});

test("a corrected clock also counts if the first comparison after the correction fails", async () => {
  const node = new DatingNode();
  node.errorMs = 4_000;
  await node.compare(ahead(2_500));
  node.errorMs = 0;
  await node.compare(Promise.reject(new Error("unreachable")));
  expect(await node.compare(ahead(2_500))).toEqual([0, 0]);
});

test("a comparison ends at the first clock that agrees, unless that may be the node's own", async () => {
  const silent: Answer = new Promise(() => undefined);
  expect(await new DatingNode().compare(silent, ahead(0))).toEqual([0, 0]);
  const late: Answer = new Promise((resolve) => setImmediate(() => resolve(ahead(hourMs))));
  expect(await new DatingNode().compare(ahead(0, true), late)).toEqual([0, 1]);
});

test("a directory that doesn't follow a jump of the node's clock outvotes it", async () => {
  const node = new DatingNode();
  await node.compare(ahead(0, true));
  node.errorMs = hourMs;
  expect(await node.compare(ahead(0, true))).toEqual([0, 0]);
});

test("a node without a second clock believes a jump, and logs it once", async () => {
  const node = new DatingNode();
  for (const hours of [0, 2, 2, 1, 1]) {
    node.errorMs = hours * hourMs;
    expect(await node.compare(ahead(node.errorMs, true))).toEqual([hours, null]);
  }
  expect(node.lines).toEqual([
    expect.stringContaining("jumped ahead by 2h"),
    expect.stringContaining("jumped back by 1h"),
  ]);
});

test("the last reading of a clock that fails to answer casts doubt on a date, but confirms none", async () => {
  const node = new DatingNode();
  await node.compare(ahead(0));
  expect(await node.compare(Promise.reject(new Error("timeout")))).toEqual([0, null]);
  node.errorMs = hourMs;
  expect(await node.compare(Promise.reject(new Error("timeout")))).toEqual([1, 0]);
});

test.each([3_000, 40_500])("a steady skew of %i ms is logged once, although its readings vary", async (skewMs) => {
  const node = new DatingNode();
  for (const jitterMs of [500, -500, 400, -400]) await node.compare(ahead(skewMs + jitterMs));
  await node.compare(ahead(0));
  expect(node.lines).toEqual([expect.stringContaining("behind"), "backups are dated by this node's clock again"]);
});

test.each([
  { committedAheadMs: 0, beforeAheadMs: 1_500, datedAheadMs: 1_501 },
  { committedAheadMs: 2_000, beforeAheadMs: 3_500, datedAheadMs: 3_501 },
  { committedAheadMs: 2_000, beforeAheadMs: 5_000, datedAheadMs: 2_000 },
])(
  "restore points keep their order unless the last one is clearly wrong, also if the clock is set back after a commit: %o",
  ({ committedAheadMs, beforeAheadMs, datedAheadMs }) => {
    const own = { monotonicMs: () => 0, nowMs: () => trueMs };
    const clock = new BackupClock(own, { readClocks: () => [] }, () => undefined);
    const change = { timeMs: trueMs + committedAheadMs, receivedMs: 0, isLive: true };
    expect(clock.date(change, trueMs + beforeAheadMs).timeMs - trueMs).toBe(datedAheadMs);
  },
);
