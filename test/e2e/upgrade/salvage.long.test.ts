import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { vectorBuiltIns } from "../../../src/core/sql/vectors/mod.ts";
import { salvageDir } from "../../../src/core/storage/background/dir-salvage.ts";
import { verifyAllDatabases } from "../../../src/core/storage/background/verify-file.ts";
import { InspectedDir } from "../../../src/core/storage/inspection/mod.ts";
import { findState, rebuildAll } from "../../../src/core/storage/salvage/mod.ts";
import { files } from "../../../src/runtime/shared/files.ts";
import { FaultyFiles } from "../../support/faulty-files.ts";
import { fixedPorts, startSqlite, wasm } from "../../unit/sql/sqlite/sqlite-fixture.ts";
import { hasher, mustDo } from "../../unit/storage/files/storage-fixture.ts";
import { savedDirs, unpack } from "./saved-directories.ts";

const sqlite = await startSqlite({ builtIns: vectorBuiltIns });
const saved = readdirSync(savedDirs).flatMap((release) =>
  readdirSync(join(savedDirs, release)).flatMap((id) => (/^n[23]$|\./.test(id) ? [] : { release, id })),
);

test.each(saved)("the directory $id of $release is salvaged, and rebuilt, without a loss", async ({ release, id }) => {
  const home = mkdtempSync(join(tmpdir(), "quolite-salvage-"));
  onTestFinished(() => rmSync(home, { recursive: true }));
  const dir = unpack(release, id, home);
  const report = mustDo(await salvageDir({ ...fixedPorts(), files }, wasm, dir, join(home, "saved")));
  const index = mustDo(InspectedDir.open(files, dir, hasher)).lastIndex;
  expect(report).toMatchObject({ index, findings: [], damagedPages: 0 });
  const state = mustDo(findState(files, dir, hasher));
  const memory = new FaultyFiles();
  const output = memory.open("rebuilt", "create");
  expect(rebuildAll(sqlite, state.pages, output, memory.open("scratch", "create"))).toEqual([]);
  state.close();
  expect(mustDo(await verifyAllDatabases(output, wasm, fixedPorts()))).toBe(report.namedDatabases);
});
