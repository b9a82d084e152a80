import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createHasher, logIndex, term } from "../../../../src/core/base/mod.ts";
import { ensureSums } from "../../../../src/core/storage/files/base-sums.ts";
import { PageVersions, SnapshotPages } from "../../../../src/core/storage/files/mod.ts";
import { encodePatchTable, slotHeaderBytes, withPatch } from "../../../../src/core/storage/files/patch-file.ts";
import { pageHash } from "../../../../src/core/storage/pages/mod.ts";
import { files } from "../../../../src/runtime/shared/mod.ts";

const hasher = await createHasher();
const pageSize = 512;

test("a read that began on a patch goes on after a checkpoint has applied it", () => {
  const dir = mkdtempSync(join(tmpdir(), "quolite-patch-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, "db.sqlite"), Buffer.alloc(2 * pageSize, 1));
  ensureSums(files, dir, hasher, "db.sqlite", pageSize);
  const patched = new Uint8Array(pageSize).fill(2);
  const hashes = BigUint64Array.of(0n, pageHash(hasher, 2, patched));
  const table = encodePatchTable(hasher, pageSize, Uint32Array.of(0, 1), hashes);
  writeFileSync(join(dir, "patch"), Buffer.concat([Buffer.alloc(slotHeaderBytes), patched, table]));
  const shape = { pageSize, pageCount: 2 };
  const versions = new PageVersions(files, dir, hasher, { index: logIndex(1), file: "db.sqlite", ...shape });
  const index = logIndex(5);
  const noFrames = { pgnos: new Uint32Array(0), segments: new Uint32Array(0), positions: new Float64Array(0) };
  const entry = { index, term: term(1), checksum: 0n, leaderTimeMs: null, ...shape, ...noFrames };
  versions.index.add({ ...entry, image: "patch", beneath: "db.sqlite" });
  const pages = new SnapshotPages(versions);
  pages.target(index);
  pages.pin();

  withPatch({ files, dir, hasher }, "patch", (patch) => patch.applyTo("db.sqlite"));
  versions.dropThrough(index);
  const page = new Uint8Array(pageSize);
  pages.readPage(2, page);
  expect(page).toEqual(patched);
  versions.close();
});
