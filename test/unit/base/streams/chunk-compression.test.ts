import { expect, test } from "vitest";
import { equalBytes } from "../../../../src/core/base/mod.ts";
import { compress, decompress } from "../../../../src/core/base/streams/gzip.ts";

const pages = (length: number): Uint8Array<ArrayBuffer> =>
  Uint8Array.from({ length }, (_, i) => (i === 0 ? 0x51 : (i >> 5) % 256));

test.each([1, 1_000, 65_536, 1_100_000])(
  "a chunk of %s bytes survives compression and decompression",
  async (length) => {
    const bytes = pages(length);
    const small = await compress(bytes);
    if (length > 1_000) expect(small.length).toBeLessThan(length / 10);
    expect(equalBytes((await decompress(small)) ?? pages(0), bytes)).toBe(true);
  },
);

test("decompress returns an uncompressed chunk unchanged", async () => {
  const bytes = pages(100);
  expect(await decompress(bytes)).toBe(bytes);
});

test("decompress returns null for a corrupt, truncated or oversized chunk", async () => {
  const small = await compress(pages(100_000));
  expect(await decompress(small.slice(0, -20))).toBeNull();
  expect(await decompress(small.map((byte, i) => (i === 40 ? byte ^ 255 : byte)))).toBeNull();
  expect(await decompress(await compress(new Uint8Array(8 * 1024 * 1024)))).toBeNull();
});
