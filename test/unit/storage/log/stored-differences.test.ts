import * as fc from "fast-check";
import { expect, test } from "vitest";
import { createHasher, logIndex, Prng, segmentId, term } from "../../../../src/core/base/mod.ts";
import {
  applyRecord,
  DifferenceWriter,
  EntryKind,
  encodePagesHead,
  encodeWireChanges,
  encodeWireHeader,
  entryHeaderBytes,
  pagesBodyBytes,
  pagesHeadBytes,
  restoreWireEntry,
  verifyWireEntry,
  wireChangesBytesMax,
  wordsOf,
} from "../../../../src/core/storage/log/mod.ts";
import { decodeStoredPages } from "../../../../src/core/storage/log/stored-differences.ts";
import { isDifference, pageHash } from "../../../../src/core/storage/pages/mod.ts";

const hasher = await createHasher();
const hashPage = (pgno: number, page: Uint8Array): bigint => pageHash(hasher, pgno, page);

/** An entry. Each page has so many changed bytes, and may or may not become a difference. */
const entries = fc.record({
  seed: fc.nat(),
  pageSize: fc.constantFrom(512, 4096, 65_536),
  rowBytes: fc.nat(70),
  pages: fc.array(fc.record({ changedBytes: fc.constantFrom(1, 9, 60, 70_000), isTaken: fc.boolean() }), {
    minLength: 1,
    maxLength: 5,
  }),
});
type Entry = typeof entries extends fc.Arbitrary<infer T> ? T : never;

function shortened({ seed, pageSize, rowBytes, pages }: Entry) {
  const rng = new Prng(seed);
  const before = pages.map(() => new Uint8Array(new Uint32Array(pageSize / 4).map(() => rng.word()).buffer));
  const after = before.map((old, nth) => {
    const page = old.slice();
    for (let left = Math.min(pageSize, pages[nth]?.changedBytes ?? 0); left > 0; left--)
      page[rng.below(pageSize)] = rng.below(256);
    return page;
  });
  const pgnos = Uint32Array.from(pages, (_, nth) => nth + 1);
  const hashes = BigUint64Array.from(after, (page, nth) => hashPage(nth + 1, page));
  const whole = new Uint8Array(pagesBodyBytes(pages.length, pageSize, 0, rowBytes));
  const headBytes = pagesHeadBytes(pages.length, 0, rowBytes);
  const head = { pageSize, pageCount: 9, checksum: 5n, leaderTimeMs: 7, partCount: 0 };
  encodePagesHead(whole, head, { pgnos, hashes, from: 0, count: pages.length }, undefined, rowBytes).fill(3);
  for (const [nth, page] of after.entries()) whole.set(page, headBytes + nth * pageSize);
  const bases = {
    pageSize,
    readPrevious: (pgno: number, into: Uint8Array) => into.set(before[pgno - 1] ?? []),
    takesDifference: (pgno: number) => pages[pgno - 1]?.isTaken === true,
  };
  const buffer = whole.slice();
  const stored = new DifferenceWriter(bases).shorten(buffer, headBytes);
  return { rng, before, after, hashes, whole, bases, stored, body: buffer.subarray(0, stored?.bodyBytes) };
}

test("a logged page diff restores the new page from any mixture of its old and new bytes", async () => {
  let differences = 0;
  await fc.assert(
    fc.property(entries, (entry) => {
      const { rng, before, after, hashes, whole, stored, body } = shortened(entry);
      if (stored === null) {
        expect(Buffer.compare(body, whole)).toBe(0);
        return;
      }
      expect(body.length).toBeLessThan(whole.length);
      const decoded = decodeStoredPages(body.subarray(0, stored.checkedBytes), body.length);
      expect(decoded).toMatchObject({ ok: true, value: { hashes, places: stored.places } });
      for (const [nth, wanted] of after.entries()) {
        const at = stored.checkedBytes + (stored.places?.[nth] ?? 0);
        let page = body.slice(at, at + entry.pageSize);
        if (isDifference(at)) {
          differences++;
          expect(entry.pages[nth]?.isTaken).toBe(true);
          page = wanted.map((byte, place) => (rng.chance(1, 2) ? byte : (before[nth]?.[place] ?? 0)));
          expect(applyRecord(wordsOf(body.subarray(at - 1)), wordsOf(page))).toBe(hashes[nth]);
        }
        expect(Buffer.compare(page, wanted)).toBe(0);
      }
    }),
    { numRuns: 150 },
  );
  expect(differences).toBeGreaterThan(50);
});

test("an entry stored as page diffs replicates as the original entry, and followers reject the on-disk form", async () => {
  await fc.assert(
    fc.property(entries, (entry) => {
      const { whole, bases, stored, body } = shortened(entry);
      fc.pre(stored !== null);
      const bodyChecksum = hasher.hash64(body.subarray(0, stored.checkedBytes));
      const place = { segment: segmentId(1), groupStart: 0, previousChecksum: 0n };
      const header = { ...stored, ...place, kind: EntryKind.pages, index: logIndex(4), term: term(2), bodyChecksum };
      const sent = new Uint8Array(wireChangesBytesMax(body));
      const length = encodeWireChanges(sent, 0, header, body, entry.pageSize, hasher);
      const received = verifyWireEntry(sent.subarray(0, length), 0, hasher, hashPage);
      if (received.kind !== EntryKind.changes) throw new Error(`${received.kind} instead of changes`);
      const restored = restoreWireEntry(received, bases, hashPage);
      expect(restored.ok && Buffer.compare(restored.value.body, whole)).toBe(0);

      sent.set(body, entryHeaderBytes);
      encodeWireHeader(sent, 0, header, hasher);
      expect(verifyWireEntry(sent, 0, hasher, hashPage).kind).toBe("refused");
    }),
    { numRuns: 60 },
  );
});

test("a corrupt entry body with page diffs is either rejected or keeps all page offsets within bounds", async () => {
  await fc.assert(
    fc.property(entries, fc.nat(), fc.integer({ min: 1, max: 255 }), (entry, at, bits) => {
      const { stored, body } = shortened({ ...entry, pageSize: 512 });
      fc.pre(stored !== null);
      const checked = body.subarray(0, stored.checkedBytes);
      checked[at % checked.length] = (checked[at % checked.length] ?? 0) ^ bits;
      const decoded = decodeStoredPages(checked, body.length);
      for (const place of (decoded.ok && decoded.value.places) || []) {
        expect(checked.length + place).toBeGreaterThan(0);
        expect(place + (isDifference(place) ? 0 : 512)).toBeLessThanOrEqual(body.length - checked.length);
      }
    }),
    { numRuns: 500 },
  );
});
