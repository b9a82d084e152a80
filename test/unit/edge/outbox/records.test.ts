import * as fc from "fast-check";
import { expect, test } from "vitest";
import { createHasher, joinBytes } from "../../../../src/core/base/mod.ts";
import { Records } from "../../../../src/core/edge/outbox/records.ts";

const hasher = await createHasher();
const records = new Records(hasher, "0123456789abcdef".repeat(2));
const bodies = fc.array(fc.uint8Array({ minLength: 1, maxLength: 80 }), { minLength: 1, maxLength: 8 });
const encodeAll = (all: readonly Uint8Array[], first: number): Uint8Array[] =>
  all.map((body, nth) => records.encode({ note: "", body }, first + nth, first));

test("damage anywhere in a sealed file costs only the record that it hits, and is reported", async () => {
  const property = fc.property(bodies, fc.nat(), fc.integer({ min: 1, max: 255 }), (all, place, flip) => {
    const encoded = encodeAll(all, 0);
    const bytes = joinBytes([...encoded, records.seal(all.length)]);
    const offset = place % bytes.length;
    bytes[offset] = (bytes[offset] ?? 0) ^ flip;
    let start = 0;
    const expected = encoded.map(({ length }, position) => {
      const isHit = offset >= start + 4 && offset < start + length;
      start += length;
      return isHit ? { position, state: "damaged" } : { position, state: "open", body: all[position] };
    });
    expect([...records.read(bytes)]).toMatchObject(expected);
  });
  await fc.assert(property, { numRuns: 500 });
});

test("a torn append is never taken for damage, and leaves no gap", async () => {
  const property = fc.property(
    bodies,
    bodies,
    fc.iterator(fc.boolean(), { minLength: Number.POSITIVE_INFINITY }),
    (synced, torn, isKept) => {
      const head = joinBytes(encodeAll(synced, 0));
      const before = records.seal(synced.length);
      const tail = joinBytes(encodeAll(torn, synced.length));
      for (let at = 0; at < tail.length; at += 16) {
        if (isKept.next().value) continue;
        tail.fill(0, at, at + 16);
        tail.set(before.subarray(at, at + 16), at);
      }
      const entries = [...records.read(joinBytes([head, tail]))];
      expect(entries.length).toBeGreaterThanOrEqual(synced.length);
      expect(entries).toMatchObject(
        [...synced, ...torn].slice(0, entries.length).map((body) => ({ state: "open", body })),
      );
    },
  );
  await fc.assert(property, { numRuns: 500 });
});

test("random bytes and another file's records yield nothing but the writes that are known to be missing", async () => {
  const other = new Records(hasher, "f".repeat(32));
  const foreign = joinBytes([other.encode({ note: "", body: new Uint8Array(5) }, 0, 0), other.seal(1)]);
  const property = fc.property(fc.uint8Array({ maxLength: 300 }), fc.nat(3), (noise, knownCount) => {
    const states = Array.from(records.read(joinBytes([foreign, noise]), 0, knownCount), ({ state }) => state);
    expect(states).toEqual(Array(knownCount).fill("damaged"));
  });
  await fc.assert(property);
});
