import { expect, test } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { strideFor } from "../../../support/tier.ts";
import { differenceAtEnd, dir, firstTerm, mustDo, mustOpen, openStorage } from "./storage-fixture.ts";
import { goOn, recordRun, segmentBytes, versionAt } from "./storage-recording.ts";

const run = recordRun();
const segments = run.files
  .list(`${dir}/log`)
  .filter((name) => name.endsWith(".log"))
  .map((name) => `${dir}/log/${name}`);
const lastGroup = run.groups.at(-1);
/** Odd, so that every run meets all bytes of a word. */
const step = strideFor(7);

/**
 * Opens a damaged copy. Returns what was recovered or why it was refused. Throws unless the result is a committed
 * prefix.
 */
function judge(files: FaultyFiles, what: string, isGoingOn: boolean): number | string {
  const opened = openStorage(files, segmentBytes, 2);
  if (!opened.ok) {
    if (opened.error.length < 20) throw new Error(`${what}: refused without a reason`);
    return opened.error;
  }
  const storage = opened.value;
  const version = versionAt(run.versions, storage.lastIndex);
  const found = differenceAtEnd(files, storage, version);
  if (found !== null) throw new Error(`${what}, recovered at ${storage.lastIndex}: ${found}`);
  const { lastIndex } = storage;
  if (isGoingOn) {
    const next = goOn(storage, version);
    const again = mustOpen(openStorage(files, segmentBytes, 3));
    const after = differenceAtEnd(files, again, next) ?? (again.lastIndex === next.index ? null : "another index");
    if (after !== null) throw new Error(`${what}, went on after ${lastIndex}: ${after}`);
  }
  return lastIndex;
}

test("the log fixture for recovery tests spans several segments and a checkpoint, and recovers completely", () => {
  expect(segments.length).toBeGreaterThan(3);
  expect(judge(run.files.clone(), "whole", true)).toBe(run.lastIndex);
  expect(run.checkpoint).toBeGreaterThan(0);
  // The last segment has more than the last write, so damage differs from an unfinished end.
  expect(lastGroup?.beganIn).toBe(segments.at(-1));
  expect(lastGroup?.beganAt).toBeGreaterThan(1000);
});

test("a log truncated at any byte recovers the entries before that byte, or is rejected if the checkpoint is ahead", () => {
  let cuts = 0;
  for (const [number, path] of segments.entries()) {
    const bytes = run.files.bytes(path);
    const used = bytes.findLastIndex((byte) => byte !== 0) + 1;
    for (let at = 0; at <= used; at += step) {
      const files = run.files.clone();
      for (const later of segments.slice(number + 1)) files.remove(later);
      files.put(path, bytes.slice().fill(0, at));
      // As in a directory of an earlier release, nothing records that there were later segments.
      files.remove(`${dir}/truncation`);
      const judged = judge(files, `cut at ${at} of ${path}`, at % 101 === 0);
      const isBefore = (end: { path: string; position: number }): boolean =>
        end.path < path || (end.path === path && end.position <= at);
      const whole = run.groups.findLast(({ end }) => isBefore(end))?.index ?? logIndex(0);
      const isRight = typeof judged === "string" ? whole < run.checkpoint : judged >= whole;
      if (!isRight) throw new Error(`cut at ${at} of ${path}, after entry ${whole}: ${judged}`);
      cuts++;
    }
  }
  expect(cuts).toBeGreaterThan(10_000 / step);
});

const lost = /segment \d+ of the log, which has its newest entries, is missing or incomplete/;

test.each<[string, (files: FaultyFiles, path: string) => void]>([
  ["deleted", (files, path) => files.remove(path)],
  ["emptied", (files, path) => files.put(path, new Uint8Array(0))],
  ["zeroed", (files, path) => files.put(path, files.bytes(path).fill(0))],
  ["partially copied", (files, path) => files.put(path, files.part(path, 0, 512))],
])("recovery detects that the newest log segment was %s, and succeeds once it is restored", (what, damage) => {
  const files = run.files.clone();
  const path = segments.at(-1) ?? "";
  damage(files, path);
  expect(judge(files, what, false)).toMatch(lost);
  files.put(path, run.files.bytes(path));
  expect(judge(files, "returned", true)).toBe(run.lastIndex);
});

test("recovery detects the loss of the only log segment, even in a data directory upgraded from an older release", () => {
  const files = new FaultyFiles();
  const storage = mustOpen(openStorage(files, segmentBytes));
  storage.saveHardState(firstTerm, null);
  mustDo(storage.appendNoop(firstTerm));
  storage.flush();
  storage.close();
  const upgraded = files.clone();
  upgraded.remove(`${dir}/truncation`);
  mustOpen(openStorage(upgraded, segmentBytes)).close();
  for (const disk of [files, upgraded]) {
    disk.remove(`${dir}/log/0000000000000001.log`);
    expect(openStorage(disk, segmentBytes)).toEqual({ ok: false, isDamage: true, error: expect.stringMatching(lost) });
  }
});

test("after a log truncation, recovery checks the segment in which the log now ends for missing data", () => {
  const files = run.files.clone();
  const storage = mustOpen(openStorage(files, segmentBytes));
  const kept = run.groups.findLast(({ end }) => end.path !== segments.at(-1));
  storage.truncateFrom(logIndex((kept?.index ?? 0) + 1));
  storage.close();
  expect(judge(files.clone(), "truncated", true)).toBe(kept?.index);
  files.put(kept?.end.path ?? "", files.part(kept?.end.path ?? "", 0, (kept?.end.position ?? 0) - 64));
  expect(judge(files, "shortened", false)).toMatch(lost);
});

test("with a corrupt byte anywhere in the log, recovery either refuses to start or loses at most the last write", () => {
  let refusals = 0;
  let losses = 0;
  for (const path of segments) {
    const bytes = run.files.bytes(path);
    for (let at = 0; at < bytes.length; at += step) {
      const files = run.files.clone();
      const wrong = bytes.slice();
      wrong[at] = (wrong[at] ?? 0) ^ (at % 3 === 0 ? 0xff : 1 << (at % 8));
      files.put(path, wrong);
      const judged = judge(files, `byte ${at} of ${path}`, at % 101 === 0);
      if (typeof judged === "string") refusals++;
      else if (judged < run.lastIndex) {
        losses++;
        const isInLastGroup = path === lastGroup?.beganIn && at >= lastGroup.beganAt;
        if (!isInLastGroup) throw new Error(`byte ${at} of ${path} cost entries that had been synced before`);
      }
    }
  }
  expect(refusals).toBeGreaterThan(1000 / step);
  expect(losses).toBeGreaterThan(500 / step);
});

test("recovery tolerates a corrupt byte anywhere in the checkpoint record or the hard state file", () => {
  for (const name of ["checkpoint", "hard-state"]) {
    const path = `${dir}/${name}`;
    const bytes = run.files.bytes(path);
    for (let at = 0; at < bytes.length; at++) {
      // The unused ends of slots are long and all alike.
      if (bytes[at] === 0 && at % 61 > 0) continue;
      const files = run.files.clone();
      const wrong = bytes.slice();
      wrong[at] = (wrong[at] ?? 0) ^ 0x41;
      files.put(path, wrong);
      const judged = judge(files, `byte ${at} of ${name}`, false);
      expect(judged).toBe(run.lastIndex);
    }
  }
});

test("corruption in entries that an earlier startup recovered is never mistaken for a torn write", () => {
  const found = run.files.clone();
  mustOpen(openStorage(found, segmentBytes, 2)).close();
  let refusals = 0;
  for (const path of segments) {
    const bytes = found.bytes(path);
    for (let at = 0; at < bytes.length; at += 31) {
      const files = found.clone();
      files.flip(path, at, 0x41);
      const judged = judge(files, `byte ${at} of ${path}`, false);
      if (typeof judged === "string") refusals++;
      else if (judged !== run.lastIndex) throw new Error(`byte ${at} of ${path} cost entries`);
    }
  }
  expect(refusals).toBeGreaterThan(50);
});

test("entries that recovery discarded after a torn write never reappear", () => {
  const files = new FaultyFiles();
  const storage = mustOpen(openStorage(files, 16_384));
  storage.saveHardState(firstTerm, null);
  mustDo(storage.appendNoop(firstTerm));
  storage.flush();
  const path = `${dir}/log/${"1".padStart(16, "0")}.log`;
  mustDo(storage.appendNoop(firstTerm));
  storage.writerStore.writePage(1, new Uint8Array(4096).fill(1));
  mustDo(storage.appendPending(firstTerm));
  storage.flush();
  storage.close();
  // The no-op's header is torn, but the transaction after it is complete.
  const bytes = files.bytes(path);
  bytes[128] = (bytes[128] ?? 0) ^ 1;
  files.put(path, bytes);
  const cut = mustOpen(openStorage(files, 16_384));
  expect(cut.lastIndex).toBe(1);
  expect(cut.cut).toMatch(/unfinished write at byte 128 of segment 1, after entry 1/);
  // An identical no-op is appended again, so the old transaction would follow it.
  mustDo(cut.appendNoop(firstTerm));
  cut.flush();
  cut.close();
  const again = mustOpen(openStorage(files, 16_384));
  expect(again.lastIndex).toBe(2);
  expect(again.writerStore.pageCount).toBe(0);
  expect(again.cut).toBe(null);
});
