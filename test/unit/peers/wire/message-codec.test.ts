import * as fc from "fast-check";
import { expect, test } from "vitest";
import { rangeError } from "../../../../src/core/consensus/raft/mod.ts";
import { packHead } from "../../../../src/core/peers/wire/head.ts";
import { decodeMessage, encodeMessage, type HeadValue, unpackHead } from "../../../../src/core/peers/wire/mod.ts";
import { carried } from "./message-arbitraries.ts";

const overTheWire = (head: HeadValue): unknown => {
  const unpacked = unpackHead(packHead(head).slice());
  if (!unpacked.ok) throw new Error(unpacked.error);
  return unpacked.value;
};

test("every Raft message survives encoding and decoding", async () => {
  await fc.assert(
    fc.property(carried, ({ message, images }) => {
      const decoded = decodeMessage(overTheWire(encodeMessage(message, images)));
      expect(decoded).toEqual({ ok: true, value: { message, images } });
    }),
    { numRuns: 500 },
  );
});

test("a Raft message with any field replaced is rejected or decodes as a valid message, and never throws", async () => {
  const values = fc.oneof(
    fc.anything({ maxDepth: 2 }),
    fc.constantFrom(-1, 1.5, Number.NaN, 2 ** 53, "", null, undefined, {}, [], [[]], 2 ** 53 - 1),
  );
  await fc.assert(
    fc.property(
      carried,
      fc.array(fc.nat(12), { minLength: 1, maxLength: 3 }),
      values,
      ({ message, images }, path, value) => {
        const head = overTheWire(encodeMessage(message, images));
        let place = head;
        for (const [depth, at] of path.entries()) {
          if (!Array.isArray(place) || place.length === 0) break;
          const nth = at % place.length;
          if (depth === path.length - 1 || !Array.isArray(place[nth])) place[nth] = value;
          place = place[nth];
        }
        const decoded = decodeMessage(head);
        if (!decoded.ok) return;
        const { message: other } = decoded.value;
        expect(Number.isSafeInteger(other.term) && other.term >= 0 && other.from !== "" && other.to !== "").toBe(true);
        if (other.type === "append-entries") expect(rangeError(other.entries)).toBe(null);
      },
    ),
    { numRuns: 2000 },
  );
});

test("a Raft message with a missing or extra field is rejected", async () => {
  await fc.assert(
    fc.property(carried, ({ message, images }) => {
      const head = encodeMessage(message, images);
      if (!Array.isArray(head)) throw new Error("heads are arrays");
      expect(decodeMessage(overTheWire([...head, 1])).ok).toBe(false);
      expect(decodeMessage(overTheWire(head.slice(0, -1))).ok).toBe(false);
    }),
  );
});

test("an arbitrary value is rejected as a Raft message", async () => {
  await fc.assert(
    fc.property(fc.anything(), (head) => {
      expect(decodeMessage(head).ok).toBe(false);
    }),
    { numRuns: 1000 },
  );
});

test("AppendEntries with missing or unordered terms, overflowing indexes or duplicate members is rejected", () => {
  const head = (range: HeadValue): HeadValue => [4, "a", "b", 3, 0, 0, 0, 0, range, null];
  expect(decodeMessage(head([1, [1, 3], [10], []])).ok).toBe(true);
  expect(decodeMessage(head([1, [], [10], []])).ok).toBe(false);
  expect(decodeMessage(head([1, [1, 3, 1, 4], [10, 20], []])).ok).toBe(false);
  expect(decodeMessage(head([1, [1], [10], []])).ok).toBe(false);
  expect(decodeMessage(head([2 ** 53 - 1, [2 ** 53 - 1, 3], [10, 20], []])).ok).toBe(false);
  expect(decodeMessage(head([1, [1, 3], [10], [[1, ["n", "h:1", true, "n", "h:2", true]]]])).ok).toBe(false);
});

test("a Raft message is rejected if its database image's file name could escape the directory", () => {
  const head = (file: string): HeadValue => [4, "a", "b", 3, 0, 0, 0, 0, [1, [1, 3], [9], []], [[1, file, 512, 1, 7n]]];
  expect(decodeMessage(head("image-7.sqlite")).ok).toBe(true);
  for (const file of ["", ".", "..", "../x", "/etc/passwd", "a\\b", "a\0"])
    expect(decodeMessage(head(file)).ok).toBe(false);
});
