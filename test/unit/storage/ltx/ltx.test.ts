import { basename } from "node:path";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { logIndex, Prng } from "../../../../src/core/base/mod.ts";
import {
  type LtxHeader,
  ltxName,
  ltxTrailerBytes,
  parseLtxHeader,
  parseLtxName,
  readPageIndex,
  txid,
} from "../../../../src/core/storage/ltx/mod.ts";
import { ltxFiles, type Pages, readFixture, readLtx, replicas, writeLtx } from "../../../support/ltx-fixtures.ts";

const mark = { index: logIndex(0), checksum: 0n };
const first: LtxHeader = {
  ...{ pageSize: 512, pageCount: 1, first: txid(1), last: txid(1), timeMs: 1_767_225_600_000, entry: mark },
  secondOpinionMs: null,
};
const second: LtxHeader = {
  ...{ ...first, first: txid(2), last: txid(2), timeMs: first.timeMs + 1000 },
  entry: { index: logIndex(9), checksum: 0x1122334455667788n },
};
const pageOf = (letter: string, size = 512): Uint8Array => new Uint8Array(size).fill(letter.charCodeAt(0));
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

/** Returns the page numbers in the index at a file's end, read as a shipper does: first a short tail, then all. */
function indexOf(file: Uint8Array): readonly number[] | string {
  const short = readPageIndex(file.subarray(-ltxTrailerBytes));
  if (!short.ok || short.value.type !== "needs") return "a short tail has no index";
  const read = readPageIndex(file.subarray(-short.value.tailBytes));
  return read.ok && read.value.type === "pages" ? [...read.value.pgnos] : "no index";
}

test("the LTX writer's output matches the reference files byte for byte", () => {
  const files = ltxFiles("tiny").map(readFixture);
  expect(hex(writeLtx(first, new Map([[1, pageOf("Q")]])))).toBe(hex(files[0] ?? new Uint8Array(0)));
  expect(hex(writeLtx(second, new Map([[1, pageOf("R")]])))).toBe(hex(files[1] ?? new Uint8Array(0)));
});

test("the LTX reader decodes pages from both LZ4 frames and LZ4 blocks", () => {
  for (const path of [...ltxFiles("tiny").slice(0, 1), `${replicas}/tiny-block.ltx`])
    expect(readLtx(readFixture(path))).toMatchObject({ fault: null, pages: new Map([[1, pageOf("Q")]]) });
});

describe("replicas written by Litestream", () => {
  test.each(["litestream-frames", "litestream-blocks"])(
    "the LTX reader accepts every file of the Litestream replica %s",
    (dir) => {
      const paths = ltxFiles(dir);
      expect(paths.length).toBeGreaterThan(15);
      for (const path of paths) {
        const file = readFixture(path);
        const { header, pages, fault } = readLtx(file);
        expect([path, fault]).toEqual([path, null]);
        expect(header).toMatchObject(parseLtxName(basename(path)) ?? {});
        expect(indexOf(file)).toEqual([...pages.keys()]);
      }
    },
  );
});

test("LTX file names hold both transaction IDs in hexadecimal, and other names are rejected", () => {
  const name = "00000000000000ff-0000000000000100.ltx";
  expect(ltxName(txid(255), txid(256))).toBe(name);
  expect(parseLtxName(name)).toEqual({ first: 255, last: 256 });
  const others = [`${name}.tmp`, name.toUpperCase(), `0${name}`, "0000000000000002-0000000000000001.ltx"];
  const impossible = ["0000000000000000-0000000000000001.ltx", "0000000000000001-0100000000000000.ltx"];
  for (const other of [...others, ...impossible, "", "lock.json"]) expect(parseLtxName(other)).toBe(null);
});

/** Pages of all kinds: even, repeating, random, and with runs so long that LZ4's counts need more bytes. */
const page = (size: number): fc.Arbitrary<Uint8Array> => {
  const part = fc.tuple(fc.uint8Array({ minLength: 1, maxLength: 40 }), fc.constantFrom(1, 2, 9, 300));
  return fc.tuple(fc.array(part, { maxLength: 20 }), fc.option(fc.nat())).map(([parts, seed]) => {
    const noise = seed === null ? null : new Prng(seed);
    const bytes = Uint8Array.from({ length: size }, () => noise?.below(256) ?? 0);
    let at = 0;
    for (const [pattern, times] of parts)
      for (let nth = 0; nth < times && at + pattern.length <= size; nth++, at += pattern.length) bytes.set(pattern, at);
    return bytes;
  });
};

interface SomeFile {
  readonly header: LtxHeader;
  readonly pages: Pages;
}

const anyFile: fc.Arbitrary<SomeFile> = fc
  .tuple(
    fc.constantFrom(512, 4096, 65_536),
    fc.boolean(),
    fc.uniqueArray(fc.integer({ min: 1, max: 300 }), { maxLength: 5 }),
  )
  .chain(([pageSize, isSnapshot, some]) => {
    const pgnos = isSnapshot ? some.map((_, nth) => nth + 1) : some.toSorted((a, b) => a - b);
    const from = isSnapshot ? 1 : 2;
    const header = fc.record({
      pageSize: fc.constant(pageSize),
      pageCount: fc.constant(isSnapshot ? Math.max(1, pgnos.length) : 300),
      first: fc.constant(txid(from)),
      last: fc.integer({ min: from, max: 2 ** 50 }).map(txid),
      timeMs: fc.maxSafeNat(),
      secondOpinionMs: fc.option(fc.integer({ min: 1, max: 2 ** 50 })),
      entry: fc.option(fc.record({ index: fc.maxSafeNat().map(logIndex), checksum: fc.bigInt(0n, 2n ** 64n - 1n) })),
    });
    const pages = fc.tuple(
      ...(isSnapshot && pgnos.length === 0 ? [1] : pgnos).map((pgno) => fc.tuple(fc.constant(pgno), page(pageSize))),
    );
    return fc.record({ header, pages: pages.map((list) => new Map(list)) });
  });

/** Pages in a form that is quickly compared. */
const sameOf = (pages: Pages): readonly string[] => Array.from(pages, ([pgno, bytes]) => `${pgno} ${hex(bytes)}`);

test("any LTX file round-trips through the writer and the reader, in chunks of any size", async () => {
  const chunkBytes = fc.integer({ min: 1, max: 100_000 });
  await fc.assert(
    fc.property(anyFile, chunkBytes, ({ header, pages }, size) => {
      const file = writeLtx(header, pages);
      const read = readLtx(file, Math.max(size, Math.ceil(file.length / 1000)));
      expect(read.fault).toBe(null);
      expect(read.header).toMatchObject(header);
      expect(sameOf(read.pages)).toEqual(sameOf(pages));
      expect(indexOf(file)).toEqual([...pages.keys()]);
    }),
    { numRuns: 60 },
  );
});

test("the LTX reader rejects a file that is truncated, has a corrupt byte or has trailing bytes", () => {
  const noise = Uint8Array.from({ length: 512 }, (_, at) => (at * at * 31) >>> 3);
  const whole = writeLtx(
    { ...second, pageCount: 9 },
    new Map([
      [2, pageOf("A")],
      [7, noise],
    ]),
  );
  const files = [whole, readFixture(`${replicas}/tiny-block.ltx`)];
  for (const file of files)
    for (let at = 0; at < file.length; at++) {
      expect(readLtx(file.subarray(0, at)).fault).toBe("is cut off");
      const damaged = Uint8Array.from(file);
      damaged[at] = (damaged[at] ?? 0) ^ 0x10;
      expect([at, readLtx(damaged).fault]).toEqual([at, expect.any(String)]);
    }
  expect(readLtx(new Uint8Array([...whole, 0])).fault).toBe("has bytes after its end");
});

test("the LTX writer rejects the lock page, out-of-range or unordered pages, and incomplete snapshots", () => {
  const write =
    (header: LtxHeader, ...pgnos: readonly number[]) =>
    (): unknown =>
      writeLtx(header, new Map(pgnos.map((pgno) => [pgno, new Uint8Array(header.pageSize)])));
  const large = { ...second, pageSize: 65_536, pageCount: 20_000 };
  expect(write(large, 16_384, 16_386)).not.toThrow();
  expect(write(large, 16_385), "the lock page").toThrow("page 16385 follows");
  expect(write(large, 20_001), "beyond the end").toThrow("page 20001 follows");
  expect(write(large, 2, 1), "descending").toThrow("page 1 follows");
  expect(write({ ...first, pageCount: 2 }, 1), "a snapshot that lacks a page").toThrow("has all pages");
  expect(write({ ...first, pageCount: 3 }, 1, 3), "a snapshot with a hole").toThrow("page 3 follows");
  expect(write({ ...first, pageCount: 0 }), "no pages").toThrow("is valid");
});

test("parsing a foreign, newer or corrupt LTX header fails with a specific reason", () => {
  const file = writeLtx(first, new Map([[1, pageOf("Q")]]));
  const withByte = (at: number, byte: number): string => {
    const changed = Uint8Array.from(file);
    changed[at] = byte;
    const parsed = parseLtxHeader(changed);
    return parsed.ok ? "valid" : parsed.error;
  };
  expect(withByte(0, 0x53)).toBe("is not an LTX file");
  expect(withByte(7, 4)).toBe("was written by a newer version");
  expect(withByte(11, 1)).toBe("has a damaged header");
  expect(withByte(23, 2), "first TXID after the last").toBe("has a damaged header");
});
