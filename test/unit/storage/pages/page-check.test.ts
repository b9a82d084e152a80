import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { compileWat } from "../../../../scripts/build/wat-modules.ts";
import { createHasher, Prng } from "../../../../src/core/base/mod.ts";
import { matchesPageHash, pagesBeforeFastPath } from "../../../../src/core/storage/pages/page-check.ts";
import { pageHash } from "../../../../src/core/storage/pages/page-hashes.ts";

const hasher = await createHasher();

function matches(pgno: number, page: Uint8Array, hash: bigint): boolean {
  const hashes = new DataView(new ArrayBuffer(16));
  hashes.setBigUint64(8, hash, true);
  return matchesPageHash(hasher, pgno, page, new Int32Array(hashes.buffer), 2);
}

test("the committed WASM module matches the compiled page-check.wat", async () => {
  const { path, content } = await compileWat("page-check");
  expect(readFileSync(path, "utf8")).toBe(content);
});

test.each([0, pagesBeforeFastPath])("after %i checks, a page of any size matches only its own hash", (checks) => {
  const rng = new Prng(1);
  for (let nth = 0; nth < checks; nth++) matches(1, new Uint8Array(512), 0n);
  for (let pageSize = 65536; pageSize >= 512; pageSize /= 2) {
    const page = Uint8Array.from({ length: pageSize }, () => rng.below(255));
    for (const pgno of [1, 2 ** 31, 2 ** 32 - 2]) {
      const hash = pageHash(hasher, pgno, page);
      expect(matches(pgno, page, hash)).toBe(true);
      expect(matches(pgno + 1, page, hash)).toBe(false);
      for (const bit of [0n, 31n, 32n, 63n]) expect(matches(pgno, page, hash ^ (1n << bit))).toBe(false);
      for (const at of [0, rng.below(pageSize), pageSize - 1])
        expect(matches(pgno, page.with(at, 255), hash)).toBe(false);
    }
  }
});
