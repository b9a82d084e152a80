import { describe, expect, test } from "vitest";
import { logIndex, segmentId, term } from "../../../../src/core/base/mod.ts";
import { type LogPoint, LogRecovery, type RecoveredLog } from "../../../../src/core/storage/log/mod.ts";
import { hasher, hashPage, pageSize, SegmentFixture } from "./segment-fixture.ts";

const start: LogPoint = {
  index: logIndex(0),
  term: term(0),
  entryChecksum: 0n,
  checksum: 0n,
  segment: segmentId(0),
  position: 0,
};

/** Recovers these segments. Returns the log, or the reason for a refusal. */
function recover(segments: SegmentFixture["segments"], from: LogPoint = start): RecoveredLog | string {
  const recovery = new LogRecovery(from, hasher, hashPage, null);
  for (const { id, bytes } of segments) {
    const scanned = recovery.scan(segmentId(id), bytes, id === segments.at(-1)?.id);
    if (!scanned.ok) return scanned.error;
  }
  return recovery.finish();
}

/** Returns one line: last entry, entries and pages of the frames, end of the log, and discarded writes. */
function summary(recovered: RecoveredLog | string): string {
  if (typeof recovered === "string") return `refused: ${recovered}`;
  const frames = recovered.frames.map(({ index, pgnos, image }) => `${index}:${image ?? pgnos.join("+")}`);
  const { end, cut } = recovered;
  return `${recovered.entries.lastIndex} [${frames.join(" ")}] ${end.segment}/${end.position} ${cut ?? "whole"}`;
}

function flip(bytes: Uint8Array, at: number): void {
  bytes[at] = (bytes[at] ?? 0) ^ 4;
}

describe("log recovery from segment bytes", () => {
  const cases: readonly [name: string, make: () => SegmentFixture, expected: RegExp][] = [
    ["finds no entries if there is no segment", () => new SegmentFixture(), /^0 \[\] 0\/0 whole$/],
    ["finds no entries in a blank segment", () => blank(1), /^0 \[\] 1\/0 whole$/],
    ["finds no entries in a segment with only a header", () => new SegmentFixture().segment(1), /^0 \[\] 1\/64 whole$/],
    [
      "reads no-op, page, multi-part and image entries",
      everyKind,
      /^7 \[2:1\+2 5:3\+4\+5 6:image-1\.sqlite 7:1\] 2\/1472 whole$/,
    ],
    [
      "discards a last entry with a torn header",
      () => change(new SegmentFixture().segment(1).noop().group().noop(), 128 + 20),
      /^1 \[\] 1\/128 an unfinished write at byte 128 of segment 1, after entry 1 \(the header's checksum is wrong\)$/,
    ],
    [
      "discards a last entry with a torn page",
      () => change(new SegmentFixture().segment(1).noop().group().pages([4]), 128 + 64 + 64 + 100),
      /^1 \[\] 1\/128 an unfinished .*\(the checksum of page 4 is wrong\)$/,
    ],
    [
      "discards a last entry with a torn frame table",
      () => change(new SegmentFixture().segment(1).noop().group().pages([4]), 128 + 64 + 50),
      /^1 \[\] 1\/128 an unfinished .*\(the body's checksum is wrong\)$/,
    ],
    [
      "stops at a torn entry inside the last write",
      () => change(new SegmentFixture().segment(1).noop().group().noop().noop().noop(), 192 + 8),
      /^2 \[\] 1\/192 an unfinished write at byte 192/,
    ],
    [
      "stops at a zeroed entry header inside the last write",
      () => erase(new SegmentFixture().segment(1).noop().group().noop().noop().noop(), 192, 256),
      /^2 \[\] 1\/192 an unfinished write at byte 192.*\(no entry\)$/,
    ],
    [
      "fails on corruption that is followed by an intact write",
      () => change(new SegmentFixture().segment(1).noop().group().noop().group().noop(), 128 + 8),
      /^refused: the log is damaged at byte 128 of segment 1, after entry 1: no entry\. Later writes are intact/,
    ],
    [
      "fails on corruption that is followed by another segment",
      () => changeIn(new SegmentFixture().segment(1).noop().noop().segment(2).noop(), 0, 128 + 60),
      /^refused: the log is damaged at byte 128 of segment 1, after entry 1: the header's checksum is wrong; segment 2, which follows, begins with entry 3/,
    ],
    [
      "fails if a middle segment is missing",
      () => without(new SegmentFixture().segment(1).noop().segment(2).noop().segment(3).noop(), 1),
      /^refused: the log is damaged at byte 128 of segment 1, after entry 1: no entry; segment 3/,
    ],
    [
      "fails if the first segment is missing",
      () => without(new SegmentFixture().segment(1).noop().segment(2).noop(), 0),
      /^refused: the log is damaged at byte 0 of segment 0, after entry 0: no entry; segment 2/,
    ],
    [
      "discards a last segment whose header was torn in its first write",
      () => changeIn(new SegmentFixture().segment(1).noop().segment(2).noop(), 1, 24),
      /^1 \[\] 2\/0 an unfinished write at byte 0 of segment 2, after entry 1 \(no header\)$/,
    ],
    [
      "fails on a corrupt header in a segment with more than one write",
      () => changeIn(new SegmentFixture().segment(1).noop().segment(2).noop().group().noop(), 1, 24),
      /^refused: the log is damaged at byte 0 of segment 2, after entry 1: no header/,
    ],
    [
      "fails on a corrupt header in a middle segment",
      () => changeIn(new SegmentFixture().segment(1).noop().segment(2).noop().segment(3).noop(), 1, 24),
      /^refused: the log is damaged at byte 0 of segment 2/,
    ],
    [
      "keeps the parts of an unfinished transaction without exposing their pages",
      () => new SegmentFixture().segment(1).noop().group().part([1]).segment(2).part([2]),
      /^3 \[\] 2\/704 whole$/,
    ],
    [
      "ignores the pages of an abandoned multi-part transaction",
      () => new SegmentFixture().segment(1).part([1]).noop().pages([3]),
      /^3 \[3:3\] 1\/1408 whole$/,
    ],
    [
      "fails on a transaction whose earlier parts are missing",
      () => new SegmentFixture().segment(1).part([1]).pages([3], 2),
      /^refused: the log is damaged .* entry 2 completes a transaction whose earlier parts are missing/,
    ],
    [
      "stops at an entry with a lower term than its predecessor",
      () => new SegmentFixture().segment(1).noop(2).noop(1),
      /^1 \[\] 1\/128 .*does not follow entry 1/,
    ],
  ];

  test.each(cases)("log recovery %s", (_name, make, expected) => {
    expect(summary(recover(make().segments))).toMatch(expected);
  });

  test("log recovery rejects entries, settings and segments written by a newer version", () => {
    for (const at of [4, 6]) {
      const log = new SegmentFixture().segment(1).noop();
      const entry = log.last.bytes.subarray(64, 128);
      entry[at] = 99;
      new DataView(entry.buffer, 64).setBigUint64(56, hasher.hash64(entry.subarray(0, 56), 1n), true);
      expect(recover(log.segments)).toMatch(/an entry of a newer version at byte 64 of segment 1/);
    }
    const settings = new TextEncoder().encode(`{"version":5}`);
    expect(recover(new SegmentFixture().segment(1).settings(settings).segments)).toMatch(
      /a settings entry of a newer version at byte 64 of segment 1: use a newer quolite/,
    );
    const log = new SegmentFixture().segment(1).noop();
    log.last.bytes[4] = 2;
    new DataView(log.last.bytes.buffer).setBigUint64(40, hasher.hash64(log.last.bytes.subarray(0, 40)), true);
    expect(recover(log.segments)).toMatch(/segment 1 of the log was written by a newer version/);
  });

  test("log recovery can start in the middle of a segment, and ignores the bytes before that point", () => {
    const log = new SegmentFixture().segment(1).noop().pages([1, 2]).pages([2]);
    const whole = recover(log.segments);
    if (typeof whole === "string") throw new Error(whole);
    const from = whole.entries.at(logIndex(2));
    log.last.bytes.fill(7, 64, from.position);
    expect(summary(recover(log.segments, from))).toBe(`3 [3:2] 1/${log.last.end} whole`);
  });

  test("log recovery reports the segment and offset of every page", () => {
    const recovered = recover(everyKind().segments);
    if (typeof recovered === "string") throw new Error(recovered);
    const fixture = everyKind();
    for (const { pgnos, segments, positions } of recovered.frames) {
      for (const [i, pgno] of pgnos.entries()) {
        const segment = fixture.segments.find(({ id }) => id === segments[i]);
        const at = positions[i] ?? 0;
        expect(segment?.bytes.subarray(at, at + pageSize)).toEqual(new Uint8Array(pageSize).fill(pgno));
      }
    }
  });
});

test("the log segment format is byte-identical to that of the first release", () => {
  const digests = everyKind().segments.map(({ bytes }) => hasher.hash64(bytes).toString(16));
  expect(digests).toEqual(["3f39e8ee7e366290", "ebcdcb4f0a596ce"]);
});

function everyKind(): SegmentFixture {
  const log = new SegmentFixture().segment(1).noop().pages([1, 2]).group().part([3]).part([4]);
  return log.segment(2).pages([5], 2).image("image-1.sqlite").group().pages([1]);
}

function blank(id: number): SegmentFixture {
  const log = new SegmentFixture().segment(id);
  log.last.bytes.fill(0);
  return log;
}

function change(log: SegmentFixture, at: number): SegmentFixture {
  flip(log.last.bytes, at);
  return log;
}

function changeIn(log: SegmentFixture, segment: number, at: number): SegmentFixture {
  const { bytes } = log.segments[segment] ?? log.last;
  flip(bytes, at);
  return log;
}

function erase(log: SegmentFixture, from: number, to: number): SegmentFixture {
  log.last.bytes.fill(0, from, to);
  return log;
}

function without(log: SegmentFixture, segment: number): SegmentFixture {
  log.segments.splice(segment, 1);
  return log;
}
