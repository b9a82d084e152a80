import * as fc from "fast-check";
import { expect, test } from "vitest";
import { logIndex, term } from "../../../../src/core/base/mod.ts";
import {
  type BaseShape,
  differenceMark,
  type EntryFrames,
  isDifference,
  PageIndex,
} from "../../../../src/core/storage/pages/mod.ts";

const pageSize = 512;
const base: BaseShape = { index: logIndex(3), file: "db.sqlite", pageSize, pageCount: 4 };

/** Returns the frames of an entry. Their positions depend on entry and page. */
function noteOf(index: number, pgnos: readonly number[], pageCount: number, image: string | null = null): EntryFrames {
  return {
    index: logIndex(index),
    term: term(1),
    pageSize,
    pageCount,
    checksum: 0n,
    leaderTimeMs: 0,
    pgnos: Uint32Array.from(pgnos),
    segments: new Uint32Array(pgnos.length).fill((index % 5) + 1),
    positions: Float64Array.from(
      pgnos,
      (pgno) => index * 1000 + pgno * 4 + ((index + pgno) % 3 === 0 ? 0 : differenceMark),
    ),
    image,
  };
}

/** Reference implementation: a list of all entries, searched from the newest. */
class PlainIndex {
  base = base;
  frames: EntryFrames[] = [];

  find(pgno: number, at: number): number {
    for (const entryFrames of this.frames.toReversed()) {
      if (entryFrames.index > at) continue;
      if (entryFrames.image !== null) return -1;
      const place = entryFrames.pgnos.indexOf(pgno);
      if (place >= 0) return entryFrames.positions[place] ?? -1;
    }
    return -1;
  }

  /** Returns the positions from which the page is restored, the oldest first. */
  chain(pgno: number, at: number): number[] {
    const position = this.find(pgno, at);
    if (position === -1) return [];
    return isDifference(position) ? [...this.chain(pgno, Math.floor(position / 1000) - 1), position] : [position];
  }

  pageCount(at: number): number {
    return this.frames.findLast(({ index }) => index <= at)?.pageCount ?? this.base.pageCount;
  }

  file(at: number): string {
    return this.frames.findLast(({ index, image }) => index <= at && image !== null)?.image ?? this.base.file;
  }
}

const entry = fc.record({
  gap: fc.integer({ min: 1, max: 3 }),
  pgnos: fc.uniqueArray(fc.integer({ min: 1, max: 12 }), { maxLength: 6 }),
  kind: fc.constantFrom("pages", "pages", "pages", "pages", "image", "drop", "truncate"),
  at: fc.nat(100),
});

function compare(index: PageIndex, plain: PlainIndex): void {
  const newest = plain.frames.at(-1)?.index ?? plain.base.index;
  expect(index.newest).toBe(newest);
  for (let at = plain.base.index as number; at <= newest + 1; at++) {
    const shape = index.shape(logIndex(at));
    expect([shape.pageCount, shape.base.file]).toEqual([plain.pageCount(at), plain.file(at)]);
    const planned: number[] = [];
    for (let pgno = 1; pgno <= 13; pgno++) {
      const location = index.find(pgno, logIndex(at));
      const position = location === -1 ? -1 : index.positionOf(location);
      expect(position, `page ${pgno} at ${at}`).toBe(plain.find(pgno, at));
      if (location === -1) continue;
      expect(index.segmentOf(location)).toBe((Math.floor(position / 1000) % 5) + 1);
      if (pgno <= shape.pageCount) planned.push(...plain.chain(pgno, at));
    }
    const plan = index.plan(logIndex(at));
    expect(Array.from(plan.positions)).toEqual(planned);
    expect(Array.from(plan.pgnos)).toEqual(planned.map((position) => (position % 1000) >> 2));
  }
}

test("the page index finds the same page versions as a linear search of the log", async () => {
  await fc.assert(
    fc.property(fc.array(entry, { maxLength: 30 }), (entries) => {
      const index = new PageIndex(base);
      const plain = new PlainIndex();
      for (const { gap, pgnos, kind, at } of entries) {
        const newest = plain.frames.at(-1)?.index ?? plain.base.index;
        const some = plain.base.index + (at % (newest - plain.base.index + 1));
        if (kind === "drop") {
          const dropped = { index: logIndex(some), file: "db.sqlite", pageSize, pageCount: plain.pageCount(some) };
          plain.frames = plain.frames.filter((entryFrames) => entryFrames.index > some);
          plain.base = dropped;
          index.dropThrough(dropped);
        } else if (kind === "truncate" && some > plain.base.index) {
          plain.frames = plain.frames.filter((entryFrames) => entryFrames.index < some);
          index.truncateFrom(logIndex(some));
        } else {
          const isImage = kind === "image";
          const sorted = isImage ? [] : pgnos.toSorted((one, other) => one - other);
          const image = isImage ? `image-${newest}.sqlite` : null;
          const entryFrames = noteOf(newest + gap, sorted, Math.max(3, ...sorted), image);
          plain.frames.push(entryFrames);
          index.add(entryFrames);
        }
      }
      compare(index, plain);
    }),
    { numRuns: 100 },
  );
});

test("the page index finds old versions of a page that 50,000 entries have changed", () => {
  const index = new PageIndex(base);
  const entries = 50_000;
  for (let i = 0; i < entries; i++) index.add(noteOf(4 + i, [7], 9));
  let found = 0;
  for (let i = 0; i < entries; i += 7)
    if (index.positionOf(index.find(7, logIndex(4 + i))) >> 2 === (4 + i) * 250 + 7) found++;
  expect(found).toBe(Math.ceil(entries / 7));
  expect(index.find(7, logIndex(3))).toBe(-1);
});

test("the page index throws for out-of-order entries and for indexes that are already checkpointed", () => {
  const index = new PageIndex(base);
  index.add(noteOf(5, [1], 4));
  expect(() => index.add(noteOf(5, [1], 4))).toThrow(/comes after/);
  expect(() => index.shape(logIndex(2))).toThrow(/older than the base/);
  expect(() => index.truncateFrom(logIndex(3))).toThrow(/in the base/);
});

test("the page index reports the last entry that changed pages at or before a log index", () => {
  const index = new PageIndex(base);
  index.add(noteOf(5, [1], 4));
  expect([3, 4, 5, 6].map((at) => index.lastChangeAt(logIndex(at)))).toEqual([3, 3, 5, 5]);
});
