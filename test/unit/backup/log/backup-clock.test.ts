import { expect, test } from "vitest";
import { BackupClock } from "../../../../src/core/backup/log/backup-clock.ts";
import { VirtualTime } from "./virtual-time.ts";

const hourMs = 3_600_000;

/** Compares a node's clock with others that are so many hours ahead of it, once in each term. Returns the hours of both opinions. */
async function opinionsAfter(...terms: readonly (readonly number[])[]) {
  const time = new VirtualTime();
  let term = 0;
  const readClocks = async () => (terms[term] ?? []).map((hours) => ({ offsetMs: hours * hourMs, mayBeOwn: false }));
  const clock = new BackupClock(time.clock, { term: () => term, readClocks }, () => undefined);
  for (; term < terms.length; term++) await clock.compare();
  const opinions = [clock.timeMs(), clock.secondOpinionMs(clock.timeMs())];
  return opinions.map((timeMs) => timeMs && (timeMs - time.nowMs) / hourMs);
}

test("a backup clock that has adopted another clock's unconfirmed time doesn't confirm it at the next comparison", async () => {
  expect(await opinionsAfter([5, 6])).toEqual([5, 6]);
  expect(await opinionsAfter([5, 6], [5, 6], [5, 6])).toEqual([5, 6]);
});

test("a backup clock keeps the time on which two other clocks have agreed while only one of them answers", async () => {
  expect(await opinionsAfter([5, 5], [5])).toEqual([5, 5]);
});
