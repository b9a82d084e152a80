import * as fc from "fast-check";
import { expect, test } from "vitest";
import { createHasher, logIndex, segmentId, term } from "../../../../src/core/base/mod.ts";
import {
  decodeCheckpointRecord,
  decodeHardState,
  decodeSlots,
  encodeCheckpointRecord,
  encodeHardState,
  encodeSlot,
  SlotKind,
  slotFileBytes,
  slotPositions,
} from "../../../../src/core/storage/log/mod.ts";

const hasher = await createHasher();
const kind = SlotKind.hardState;
const natural = fc.maxSafeNat();

/** Returns a file after these saves. */
function fileOf(...payloads: readonly string[]): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(slotFileBytes);
  for (const [sequence, text] of payloads.entries()) {
    const slot = encodeSlot(kind, { sequence, payload: new TextEncoder().encode(text) }, hasher);
    for (const position of slotPositions(sequence)) bytes.set(slot, position);
  }
  return bytes;
}

const read = (bytes: Uint8Array): string | null => {
  const slot = decodeSlots(kind, bytes, hasher);
  if (!slot.ok) return slot.error;
  return slot.value === null ? null : new TextDecoder().decode(slot.value.payload);
};

test("a crash-safe state file returns the most recently saved value", () => {
  expect(read(fileOf())).toBe(null);
  expect(read(fileOf("a"))).toBe("a");
  expect(read(fileOf("a", "b"))).toBe("b");
  expect(read(fileOf("a", "b", "c"))).toBe("c");
  expect(read(new Uint8Array(0))).toBe(null);
});

test("a torn write to a crash-safe state file leaves either the previous or the new value readable", () => {
  for (const saves of [["a"], ["a", "bb"], ["a", "bb", "ccc"]]) {
    const before = fileOf(...saves.slice(0, -1));
    const after = fileOf(...saves);
    for (let at = 0; at < slotFileBytes; at++) {
      if (before[at] === after[at]) continue;
      const torn = Uint8Array.from(before);
      torn.set(after.subarray(0, at));
      expect([saves.at(-2) ?? null, saves.at(-1)]).toContain(read(torn));
    }
  }
});

test("a crash-safe state file still returns its newest value with a corrupt byte at any offset", () => {
  for (const saves of [["a"], ["a", "bb"], ["a", "bb", "ccc"]]) {
    const sound = fileOf(...saves);
    for (let at = 0; at < slotFileBytes; at++) {
      const wrong = sound.slice();
      wrong[at] = (wrong[at] ?? 0) ^ 0x41;
      expect(read(wrong)).toBe(saves.at(-1));
    }
  }
});

test("a crash-safe state file in the old single-copy format is readable, and is reported as lacking its second copy", () => {
  const found = decodeSlots(kind, fileOf("a", "b").subarray(0, 2 * 4096), hasher);
  expect(found).toMatchObject({ ok: true, value: { sequence: 1, hasBothCopies: false } });
  expect(decodeSlots(kind, fileOf("a", "b"), hasher)).toMatchObject({ value: { hasBothCopies: true } });
});

test("a crash-safe state file is rejected if all copies are corrupt, or if it is of another kind or a newer version", () => {
  const damaged = fileOf("a", "b");
  for (const nth of [0, 1, 2, 3]) damaged[nth * 4096 + 30] = 9;
  expect(read(damaged)).toBe("is damaged in all of its copies");
  const newer = new Uint8Array(slotFileBytes);
  const slot = encodeSlot(kind, { sequence: 0, payload: new Uint8Array(3) }, hasher);
  slot[4] = 2;
  new DataView(slot.buffer).setBigUint64(27, hasher.hash64(slot.subarray(0, 27)), true);
  newer.set(slot);
  expect(read(newer)).toBe("was written by a newer version");
  expect(decodeSlots(SlotKind.checkpoint, fileOf("a", "b"), hasher).ok).toBe(false);
});

test("the hard state and the checkpoint record round-trip through encoding and decoding", async () => {
  await fc.assert(
    fc.property(natural, fc.option(fc.string()), (number, votedFor) => {
      const state = { term: term(number), votedFor: votedFor?.toWellFormed() ?? null };
      expect(decodeHardState(encodeHardState(state))).toEqual({ ok: true, value: state });
    }),
  );
  await fc.assert(
    fc.property(
      natural,
      natural,
      fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
      fc.nat(2 ** 31),
      (one, other, sum, small) => {
        const record = {
          index: logIndex(one),
          term: term(other),
          entryChecksum: sum,
          segment: segmentId(small),
          position: small,
          pageSize: 65_536,
          pageCount: small,
          checksum: sum ^ 1n,
          target: logIndex(other),
          base: `image-${small}.sqlite`,
          membership:
            small % 2 === 0 ? null : { index: logIndex(small), term: term(other), body: Uint8Array.of(1, 2, small) },
          settings:
            small % 3 === 0 ? null : { index: logIndex(small), term: term(other), body: Uint8Array.of(3, small) },
        };
        expect(decodeCheckpointRecord(encodeCheckpointRecord(record))).toEqual({ ok: true, value: record });
      },
    ),
  );
  expect(decodeHardState(new Uint8Array(40)).ok).toBe(false);
  expect(decodeCheckpointRecord(new Uint8Array(80)).ok).toBe(false);
});

test("a stored checkpoint record of version 2, which has no settings, can be read", () => {
  const record = {
    index: logIndex(7),
    term: term(3),
    entryChecksum: 1n,
    segment: segmentId(2),
    position: 4096,
    pageSize: 4096,
    pageCount: 9,
    checksum: 5n,
    target: logIndex(7),
    base: "db.sqlite",
    membership: { index: logIndex(1), term: term(1), body: Uint8Array.of(1, 2, 3) },
    settings: null,
  };
  const stored = Uint8Array.fromHex(
    "020009000010000009000000020000000700000000000000030000000000000000100000000000000700000000000000" +
      "010000000000000005000000000000000100000000000000010000000000000064622e73716c697465010203",
  );
  expect(decodeCheckpointRecord(stored)).toEqual({ ok: true, value: record });
});
