import * as fc from "fast-check";
import { expect, test } from "vitest";
import { equalBytes } from "../../../../src/core/base/mod.ts";
import { PagePacker, unpackPage } from "../../../../src/core/storage/databases/packed-page.ts";

const sizes = fc.constantFrom(512, 4096, 65_536);
/** Offsets near the header fields that control packing, and random ones. */
const places = fc.oneof(fc.constantFrom(5, 6, 105, 106, 65_535), fc.nat(65_535));

test("any page of a named database survives a round trip through its compact storage encoding", async () => {
  const packer = new PagePacker();
  const bytes = fc.array(fc.tuple(places, fc.nat(255)), { maxLength: 12 });
  await fc.assert(
    fc.property(sizes, bytes, fc.constantFrom(1, 2), fc.constantFrom(0, 0, 255), (size, set, pgno, ground) => {
      const page = new Uint8Array(size).fill(ground);
      for (const [at, byte] of set) page[at % size] = byte;
      const into = new Uint8Array(size).fill(9);
      expect(unpackPage(packer.pack(pgno, page), into) && equalBytes(into, page)).toBe(true);
    }),
    { seed: 1, numRuns: 1000 },
  );
});

test("decoding arbitrary bytes as a named database's stored page never throws", async () => {
  const heads = fc.uint8Array({ max: 2, maxLength: 4 });
  await fc.assert(
    fc.property(heads, fc.nat(600), (head, length) => {
      const packed = Uint8Array.of(...head, ...new Uint8Array(length));
      expect(() => unpackPage(packed, new Uint8Array(512))).not.toThrow();
    }),
    { seed: 1, numRuns: 1000 },
  );
});
