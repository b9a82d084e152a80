import * as fc from "fast-check";
import { expect, test } from "vitest";
import { packHead } from "../../../../src/core/peers/wire/head.ts";
import {
  decodeCallFrame,
  decodeGuestHello,
  encodeGuestHello,
  type HeadValue,
  isPlainHead,
  readArguments,
  unpackCalls,
  unpackHead,
  writeArguments,
} from "../../../../src/core/peers/wire/mod.ts";
import { damaged, falseCalls } from "../../../support/false-calls.ts";
import { Rng } from "../../../support/rng.ts";

const scalars = fc.oneof(
  fc.constantFrom(null, true, false, "x".repeat(300), "x".repeat(70_000), new Uint8Array(300), new Uint8Array(70_000)),
  fc.integer(),
  fc.double(),
  fc.bigInt(-(2n ** 63n), 2n ** 64n - 1n),
  fc.string({ unit: "binary" }),
  fc.uint8Array(),
);
const heads: fc.Arbitrary<HeadValue[]> = fc.array(fc.oneof(scalars, fc.array(scalars, { maxLength: 20, size: "max" })));

const isPlain = (value: unknown): boolean =>
  Array.isArray(value)
    ? value.every(isPlain)
    : value === null || value instanceof Uint8Array || ["boolean", "number", "bigint", "string"].includes(typeof value);

function isSafe(bytes: Uint8Array): boolean {
  if (!isPlainHead(bytes)) return true;
  const unpacked = unpackHead(bytes);
  return unpacked.ok && isPlain(unpacked.value);
}

test("every encoded header is plain, but no part of it is", async () => {
  await fc.assert(
    fc.property(heads, fc.nat(), (head, cut) => {
      const bytes = packHead(head);
      return isPlainHead(bytes) && !isPlainHead(bytes.subarray(0, cut % bytes.length));
    }),
    { numRuns: 300 },
  );
});

test("msgpackr reads whatever passes as plain to its end, and finds no map or extension", async () => {
  const tagged = Array.from({ length: 256 * 40 }, (_, nth) => new Uint8Array(1 + (nth >> 8)).fill(nth & 255, 0, 1));
  expect(tagged.filter((bytes) => !isSafe(bytes))).toEqual([]);
  await fc.assert(
    fc.property(heads, fc.nat(60), fc.nat(255), (head, at, byte) =>
      isSafe(new Uint8Array(packHead(head)).fill(byte, at, at + 1)),
    ),
    { numRuns: 1000 },
  );
});

test("a string that is not UTF-8 can't make msgpackr read other tags than the check has seen", () => {
  const hidden = Array.from({ length: 256 * 4 }, (_, nth) => {
    const padding = Array<number>(nth >> 8).fill(0);
    return Uint8Array.of(0x92, 0xa1, nth & 255, 0xa1 + padding.length, ...padding, 0x80);
  });
  expect(hidden.filter((bytes) => !isSafe(bytes))).toEqual([]);
});

test("a header with too many or too deeply nested values is not plain", () => {
  expect(isPlainHead(packHead(Array(600).fill(0)))).toBe(false);
  expect(isPlainHead(new Uint8Array(601).fill(0x91, 0, 600))).toBe(false);
  expect(isPlainHead(Uint8Array.of(0xdd, 255, 255, 255, 255))).toBe(false);
});

test("no header makes the decoders of hellos, call frames and groups throw", async () => {
  await fc.assert(
    fc.property(fc.nat(14), heads, fc.uint8Array({ minLength: 40, maxLength: 41 }), (code, head, group) => {
      decodeCallFrame([code, ...head]);
      decodeCallFrame([code, 1, ...head]);
      decodeGuestHello(head);
      unpackCalls(group, code);
    }),
    { numRuns: 500 },
  );
});

test("a hello may have further fields, but no version that could forge a line of the log", () => {
  const hello = { secret: "qlt_1", version: "1.0.0-rc.1", abilities: ["a"] };
  expect(decodeGuestHello([...Object.values(hello), [1]])).toEqual({ ok: true, value: hello });
  expect(decodeGuestHello(encodeGuestHello({ ...hello, version: "1\n" })).ok).toBe(false);
});

test("damaged arguments are either refused, or can be passed on to the leader", async () => {
  await fc.assert(
    fc.property(fc.nat(), (seed) => {
      const rng = new Rng(seed, "arguments");
      return falseCalls(rng, { term: 2, index: 9, baton: "" }).every(({ name, args }) => {
        const read = readArguments(name, damaged(rng, args));
        return !read.ok || readArguments(name, writeArguments(name, read.value)).ok;
      });
    }),
    { numRuns: 300 },
  );
});
