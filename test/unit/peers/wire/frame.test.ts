import * as fc from "fast-check";
import { expect, test } from "vitest";
import { createHasher } from "../../../../src/core/base/mod.ts";
import {
  FrameReader,
  FrameWriter,
  frameBytesMax,
  type HeadValue,
  unpackHead,
} from "../../../../src/core/peers/wire/mod.ts";

const hasher = await createHasher();

interface Plain {
  readonly head: unknown;
  /** Length and checksum of the tail, because long tails are slow to compare. */
  readonly tail: string;
}

const digest = (bytes: Uint8Array): string => `${bytes.length}:${hasher.hash64(bytes)}`;

function written(frames: readonly (readonly [HeadValue, Uint8Array])[]): Uint8Array<ArrayBuffer> {
  const writer = new FrameWriter(hasher);
  let bytes = 0;
  for (const [head, tail] of frames) bytes += writer.write(head, tail);
  expect(writer.bytes).toBe(bytes);
  const all = new Uint8Array(bytes);
  let at = 0;
  for (const part of writer.take()) {
    all.set(part, at);
    at += part.length;
  }
  expect([at, writer.bytes]).toEqual([bytes, 0]);
  return all;
}

function readAll(reader: FrameReader, chunks: readonly Uint8Array[]): readonly Plain[] {
  const frames: Plain[] = [];
  for (const chunk of chunks) {
    reader.feed(chunk.slice());
    for (let frame = reader.next(); frame !== null; frame = reader.next()) {
      const head = unpackHead(frame.head);
      expect(frame.tail.buffer.byteLength).toBe(frame.tail.length);
      frames.push({ head: head.ok ? head.value : head, tail: digest(frame.tail) });
    }
  }
  return frames;
}

function cut(bytes: Uint8Array, cuts: readonly number[]): readonly Uint8Array[] {
  const places = [...new Set(cuts.map((place) => place % (bytes.length + 1)))].sort((left, right) => left - right);
  const chunks: Uint8Array[] = [];
  let from = 0;
  for (const place of [...places, bytes.length]) {
    chunks.push(bytes.subarray(from, place));
    from = place;
  }
  return chunks;
}

const heads: fc.Arbitrary<HeadValue> = fc.oneof(
  fc.array(fc.oneof(fc.maxSafeNat(), fc.string(), fc.boolean(), fc.constant(null)), { maxLength: 8 }),
  fc.nat(1),
);
const tails = fc.oneof(
  { weight: 4, arbitrary: fc.uint8Array({ maxLength: 40 }) },
  { weight: 1, arbitrary: fc.nat(60_000).map((bytes) => new Uint8Array(bytes).fill(bytes)) },
);
const manyFrames = fc.array(fc.tuple(heads, tails), { minLength: 1, maxLength: 12 });

test("wire frames decode correctly however the byte stream is split into chunks", async () => {
  await fc.assert(
    fc.property(manyFrames, fc.array(fc.nat(), { maxLength: 40 }), (frames, cuts) => {
      const bytes = written(frames);
      const reader = new FrameReader(hasher, frameBytesMax);
      expect(readAll(reader, cut(bytes, cuts))).toEqual(frames.map(([head, tail]) => ({ head, tail: digest(tail) })));
      expect(reader.fault).toBe(null);
    }),
    { numRuns: 200 },
  );
});

test("wire frames decode correctly when they arrive one byte at a time", () => {
  const frames = [
    [[1, "two", null], new Uint8Array([1, 2, 3])],
    [0, new Uint8Array(0)],
    [[4], new Uint8Array(100).fill(7)],
  ] as const;
  const bytes = written(frames);
  const reader = new FrameReader(hasher, 1000);
  const chunks = [...bytes].map((byte) => new Uint8Array([byte]));
  expect(readAll(reader, chunks)).toEqual(frames.map(([head, tail]) => ({ head, tail: digest(tail) })));
});

test("the frame reader returns neither a frame with a flipped bit nor any later frame", async () => {
  await fc.assert(
    fc.property(manyFrames, fc.nat(), fc.array(fc.nat(), { maxLength: 10 }), (frames, bit, cuts) => {
      const bytes = written(frames);
      const at = Math.floor(bit / 8) % bytes.length;
      bytes[at] = (bytes[at] ?? 0) ^ (1 << (bit % 8));
      let whole = 0;
      let end = 0;
      for (const frame of frames) {
        end += written([frame]).length;
        if (end > at) break;
        whole++;
      }
      const reader = new FrameReader(hasher, frameBytesMax);
      const read = readAll(reader, cut(bytes, cuts));
      expect(read).toEqual(frames.slice(0, whole).map(([head, tail]) => ({ head, tail: digest(tail) })));
    }),
    { numRuns: 300 },
  );
});

test("the frame reader neither throws nor returns a frame for random bytes", async () => {
  await fc.assert(
    fc.property(fc.array(fc.uint8Array({ maxLength: 200 }), { maxLength: 10 }), (chunks) => {
      expect(readAll(new FrameReader(hasher, 4096), chunks)).toEqual([]);
    }),
  );
});

test("the frame reader rejects an oversized frame from its header alone", () => {
  const bytes = written([[[1], new Uint8Array(5000)]]);
  const reader = new FrameReader(hasher, 4096);
  expect(readAll(reader, [bytes.subarray(0, 16)])).toEqual([]);
  expect(reader.fault).toBe("a frame that is too long");
});

test("a frame header that is not valid MessagePack returns an error instead of throwing", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 100 }), (bytes) => {
      const unpacked = unpackHead(bytes);
      if (!unpacked.ok) expect(unpacked.error).toBe("a frame header that is not valid MessagePack");
    }),
    { numRuns: 2000 },
  );
  // An array of four billion items, and endless nesting.
  expect(unpackHead(new Uint8Array([0xdd, 0xff, 0xff, 0xff, 0xff])).ok).toBe(false);
  expect(unpackHead(new Uint8Array(1_000_000).fill(0x91)).ok).toBe(false);
  expect(unpackHead(new Uint8Array([0x91, 1]))).toEqual({ ok: true, value: [1] });
});

test("the frame writer packs small frames into one buffer, and gives a large frame its own", () => {
  const writer = new FrameWriter(hasher);
  for (let nth = 0; nth < 100; nth++) writer.write([nth]);
  expect(writer.take().length).toBe(1);
  writer.write([1]);
  writer.write([2], new Uint8Array(100_000));
  writer.write([3]);
  expect(writer.take().map(({ length }) => length > 1000)).toEqual([false, true, false]);
});

test("an error message that is too long for a frame is cut off", () => {
  const bytes = written([[[7, ["refused", "x".repeat(frameBytesMax)]], new Uint8Array(0)]]);
  const [frame] = readAll(new FrameReader(hasher, frameBytesMax), [bytes]);
  expect(frame?.head).toEqual([7, ["refused", `${"x".repeat(1024 * 1024)}…`]]);
});
