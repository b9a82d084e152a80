import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { vectorBuiltIns } from "../../../src/core/sql/vectors/mod.ts";
import { salvageDir } from "../../../src/core/storage/background/dir-salvage.ts";
import { verifyAllDatabases } from "../../../src/core/storage/background/verify-file.ts";
import { InspectedDir } from "../../../src/core/storage/inspection/mod.ts";
import { findState, rebuildAll } from "../../../src/core/storage/salvage/mod.ts";
import { files } from "../../../src/runtime/shared/files.ts";
import { FaultyFiles } from "../../support/faulty-files.ts";
import { workspace } from "../../support/node-fixture.ts";
import { fixedPorts, startSqlite, wasm } from "../../unit/sql/sqlite/sqlite-fixture.ts";
import { hasher, mustDo } from "../../unit/storage/files/storage-fixture.ts";
import { releaseCommits } from "./releases.ts";
import { savedDirs, unpack } from "./saved-directories.ts";

const sqlite = await startSqlite({ builtIns: vectorBuiltIns });
const saved = readdirSync(savedDirs).flatMap((release) =>
  readdirSync(join(savedDirs, release)).flatMap((id) => (/^n[23]$|^damaged-|\./.test(id) ? [] : { release, id })),
);

test.each(saved)("the directory $id of $release is salvaged, and rebuilt, without a loss", async ({ release, id }) => {
  const home = workspace();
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

test("the copy that a damaged guest of 0.7.0 has set aside is salvaged with its last write", async () => {
  const home = workspace();
  const dir = join(unpack(releaseCommits["0.7.0"], "damaged-guest", home), "damaged");
  const report = mustDo(await salvageDir({ ...fixedPorts(), files }, wasm, dir, join(home, "saved")));
  expect(report).toMatchObject({ damagedPages: 0, namedDatabases: 1 });
  expect(readFileSync(join(home, "saved")).includes("milk")).toBe(true);
});
