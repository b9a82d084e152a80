import { expect, test } from "vitest";
import { createHasher, done } from "../../../src/core/base/mod.ts";
import { openDataDir } from "../../../src/core/server/open-data-dir.ts";
import { ports } from "../../../src/runtime/node/ports.ts";
import { configOf } from "../../support/config-fixture.ts";
import { FaultyFiles } from "../../support/faulty-files.ts";

test("a data directory of rqlite is rejected and left unchanged", async () => {
  const files = new FaultyFiles();
  files.put("/data/raft.db", new Uint8Array(0));
  const changes: string[] = [];
  files.makeDir = (path) => void changes.push(path);
  files.onChange = (what) => changes.push(what);
  const system = { ...ports.process, lockFile: () => done(() => undefined) };
  const log = { log: () => undefined };
  const opened = await openDataDir({ ...ports, files, process: system }, configOf([]), await createHasher(), log);
  expect(opened).toEqual({ ok: false, error: expect.stringContaining("/data is a data directory of rqlite, ") });
  expect(changes).toEqual([]);
});

test.each(["nul", "data.", "12:30"])("on Windows, no data directory named %j is created", async (name) => {
  const files = new FaultyFiles();
  const created: string[] = [];
  files.makeDir = (path) => void created.push(path);
  const system = { ...ports.process, os: "windows", lockFile: () => done(() => undefined) };
  const config = { ...configOf([]), dataDir: `C:/${name}` };
  const opened = await openDataDir({ ...ports, files, process: system }, config, await createHasher(), { log() {} });
  expect(opened).toEqual({ ok: false, error: expect.stringContaining(`Windows allows no file named ${name}`) });
  expect(created).toEqual([]);
});
