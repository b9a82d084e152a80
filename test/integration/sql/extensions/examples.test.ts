import { spawnSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { compileExtension } from "../../../../src/core/loader/mod.ts";
import { extensionPorts } from "../../../../src/core/storage/workers/sqlite-loaders.ts";
import { isFullTier } from "../../../support/tier.ts";
import { database, rows, startSqlite } from "../../../unit/sql/sqlite/sqlite-fixture.ts";

const page = readFileSync("docs/extensions.md", "utf8");
const blocks = [...page.matchAll(/```sql\n(.*?)```/gs)].flatMap(([, block = ""]) => block.trim().split("\n"));
const dir = mkdtempSync(join(tmpdir(), "quolite-examples-"));
const scripts = [...page.matchAll(/```js\n(.*?)```/gs)].map(([, script = ""], at) => {
  const path = join(dir, `${at}.mjs`);
  writeFileSync(path, script);
  return { name: `${at}.mjs`, module: { url: pathToFileURL(path).href, functions: [] } };
});
const fixture = (name: string): string => `test/fixtures/extensions/${name}`;
const half = await compileExtension(new Uint8Array(readFileSync(fixture("half.wasm"))));
const { functions = [], loadExtensions } = await extensionPorts(
  {
    packs: ["crypto", "regexp", "stats", "text", "uuid", "vector"],
    files: [...scripts, { name: "half.wasm", module: half }],
  },
  "here",
);
rmSync(dir, { recursive: true });
const { writer } = database(await startSqlite({ functions, ...(loadExtensions && { loadExtensions }) }));

test.each(blocks)("the SQL example in docs/extensions.md runs as documented: %s", (line) => {
  const [sql = "", expected] = line.split("; -- ");
  const [row] = rows(writer, sql);
  expect(row?.map(String)).toEqual(expected === undefined ? undefined : [expected]);
});

test("the C code in docs/extensions.md matches the source of the compiled test extension", () => {
  const [source, allocator = ""] = [...page.matchAll(/```c\n(.*?)```/gs)].map(([, block = ""]) => block);
  expect(source).toBe(readFileSync(fixture("half.c"), "utf8"));
  expect(readFileSync(fixture("allocator.c"), "utf8")).toContain(allocator);
});

const hasZig =
  spawnSync("python3", ["-m", "ziglang", "version"]).status === 0 && existsSync("/usr/include/sqlite3ext.h");

if (isFullTier)
  test.runIf(hasZig)(
    "the zig command in docs/extensions.md compiles the example extension",
    async () => {
      const [command = ""] = /python3 -m ziglang cc .*?\n.*?\n/s.exec(page) ?? [];
      const tempDir = mkdtempSync(join(tmpdir(), "quolite-zig-"));
      onTestFinished(() => rmSync(tempDir, { recursive: true }));
      for (const name of ["half.c", "allocator.c"]) copyFileSync(fixture(name), join(tempDir, name));
      mkdirSync(join(tempDir, "sqlite"));
      for (const name of ["sqlite3.h", "sqlite3ext.h"])
        copyFileSync(`/usr/include/${name}`, join(tempDir, "sqlite", name));
      const { status, stderr } = spawnSync("sh", ["-c", command], { cwd: tempDir, encoding: "utf8" });
      expect([status, stderr]).toEqual([0, expect.any(String)]);
      expect(await compileExtension(new Uint8Array(readFileSync(join(tempDir, "half.wasm"))))).toBeInstanceOf(Object);
    },
    120_000,
  );

test("docs/extensions.md mentions every function of the extension packs", () => {
  const named = functions.filter(({ name }) => !page.includes(name.replace(/^crypto_/, "")));
  expect(named.map(({ name }) => name)).toEqual([]);
});
