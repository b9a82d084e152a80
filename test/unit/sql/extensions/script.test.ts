import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { zipSync } from "fflate";
import { afterAll, expect, test } from "vitest";
import { readExtensions } from "../../../../src/core/loader/mod.ts";
import type { Workers } from "../../../../src/core/ports/mod.ts";
import { addedFunctions } from "../../../../src/core/sql/extensions/mod.ts";
import { loadScripts, runnerFor } from "../../../../src/core/sql/extensions/script.ts";
import { describeModule } from "../../../../src/core/sql/extensions/script-worker.ts";
import { ports } from "../../../../src/runtime/node/ports.ts";
import { MemorySnapshots } from "../sqlite/memory-store.ts";
import { database, prepare, refusal, rows, startSqlite, stepAll, type Value } from "../sqlite/sqlite-fixture.ts";

const tempDir = mkdtempSync(join(tmpdir(), "quolite-scripts-"));
afterAll(() => rmSync(tempDir, { recursive: true }));

/** Imports modules in this thread, because starting a worker for each test is slow. */
const workers: Workers = {
  start: (_role, _data, { message }) => ({
    post: (url) => void describeModule(String(url)).then(message),
    terminate: () => undefined,
  }),
};

/** Reads a path of `-extensions-path`. */
const readPath = (path: string) => readExtensions({ ...ports, workers }, [path], new AbortController().signal);

/** Writes a module and reads it like a file of `-extensions-path`. */
async function read(name: string, code: string | Uint8Array) {
  writeFileSync(join(tempDir, name), code);
  return readPath(join(tempDir, name));
}

async function start(name: string, code: string) {
  const found = await read(name, code);
  if (!found.ok) throw new Error(found.error);
  return startSqlite({ functions: await addedFunctions({ packs: [], files: found.value }, "here") });
}

test("JavaScript SQL functions receive and return every SQL type, and invalid results become errors", async () => {
  writeFileSync(join(tempDir, "kinds.mjs"), "export const kind = (value) => value?.constructor?.name ?? 'none';");
  const code = `import { kind } from "./kinds.mjs";
    export async function register(db) {
      db.function("kind", kind);
      db.function("same", { deterministic: true }, (value) => value);
      db.function("count_all", { varargs: true }, (...values) => values.length);
      db.function("none", () => {});
      db.function("yes", () => true);
      db.function("big", () => 2n ** 64n);
      db.function("later", async () => Promise.reject(new Error("later")));
      db.function("object", () => ({}));
      db.function("fail", (text) => { throw new Error("no " + text); });
      db.function("lower", { deterministic: true }, (text) => "own " + text);
    }`;
  const sqlite = await start("values.mjs", code);
  const { writer, store } = database(sqlite, "CREATE TABLE t(a, b AS (same(a))); INSERT INTO t(a) VALUES('X')");
  const answer = (expression: string): Value | undefined => rows(writer, `SELECT ${expression}`)[0]?.[0];
  const kinds = "kind(1) || kind(1.5) || kind(9007199254740993) || kind('a') || kind(x'01') || kind(NULL)";
  expect(answer(kinds)).toBe("NumberNumberBigIntStringUint8Arraynone");
  for (const value of ["7", "-2.5", "9007199254740993", "-9223372036854775808", "'é'", "''", "x'0102'", "x''", "NULL"])
    expect(answer(`same(${value}) IS ${value} AND typeof(same(${value})) = typeof(${value})`)).toBe(1);
  expect(answer("count_all() || count_all(1, 2, 3)")).toBe("03");
  expect([answer("none()"), answer("yes()")]).toEqual([null, 1]);
  const failure = (expression: string): string => refusal(writer, `SELECT ${expression}`).message;
  expect(failure("fail('luck')")).toBe("fail: no luck");
  expect(failure("big()")).toBe("big: integers have 64 bits");
  expect(failure("later()")).toBe("later: SQL functions can't be async");
  expect(failure("object()")).toContain("object: the result must be a string, number,");
  expect(failure("same()")).toContain("wrong number of arguments");
  expect(refusal(writer, "CREATE INDEX i ON t(kind(a))").message).toContain("non-deterministic");

  // The fast path rejects user-defined functions, even if they override a built-in one. The engine then runs the statement.
  const short = sqlite.openReader(new MemorySnapshots(store), { foreignKeys: false, isShort: true });
  expect(stepAll(prepare(short, "SELECT lower(a) FROM t"))).toMatchObject({ code: 23 });
  expect(answer("lower('A')")).toBe("own A");
});

test("JavaScript aggregates keep separate state for each group, and work as window functions", async () => {
  const { writer } = database(
    await start(
      "aggregates.mjs",
      `export function register(db) {
        db.aggregate("product", { deterministic: true, start: 1, step: (state, value) => state * value });
        db.aggregate("longest", {
          start: () => [],
          step: (all, text) => all.concat(text),
          inverse: (all) => all.slice(1),
          result: (all) => all.reduce((best, text) => (text.length > best.length ? text : best), ""),
        });
        db.aggregate("count_all", { varargs: true, start: 0, step: (count, ...values) => count + values.length });
        db.aggregate("fail", { start: 0, step: (state, value) => { throw new Error("no luck"); } });
      }`,
    ),
    "CREATE TABLE t(a, b); INSERT INTO t VALUES(1, 'one'), (2, 'two'), (3, 'three'), (4, 'four')",
  );
  expect(rows(writer, "SELECT a % 2, product(a), longest(b) FROM t GROUP BY 1")).toEqual([
    [0, 8, "four"],
    [1, 3, "three"],
  ]);
  expect(rows(writer, "SELECT product(a), longest(b), count_all(a, b, 1) FROM t WHERE a > 9")).toEqual([[1, "", 0]]);
  const two = "longest(b) OVER (ORDER BY a ROWS 1 PRECEDING)";
  expect(rows(writer, `SELECT ${two} FROM t`)).toEqual([["one"], ["one"], ["three"], ["three"]]);
  expect(refusal(writer, "SELECT fail(a) FROM t").message).toBe("fail: no luck");
  expect(refusal(writer, "SELECT product(a) OVER () FROM t").message).toContain("may not be used as a window function");
  expect(rows(writer, "SELECT count_all(a, b) FROM t")).toEqual([[8]]);
});

test("a JavaScript aggregate keeps no state for an empty window frame, which SQLite never finalizes", async () => {
  writeFileSync(
    join(tempDir, "sum.mjs"),
    "export const register = (db) => db.aggregate('sum_of', { start: 0, step: (a, b) => a + b });",
  );
  const run = runnerFor(await loadScripts([pathToFileURL(join(tempDir, "sum.mjs")).href]));
  const call = (step: "value" | "final", isNew: boolean) => run(["sum_of/1", [], { number: 1, step, isNew }]);
  expect(call("value", true)).toBe(0n);
  expect(() => call("final", false)).toThrow("its thread has ended");
});

test.each([
  [
    "export const other = 1;",
    "failed to load extension from file: bad0.mjs: the module must export a function `register`",
  ],
  [
    "export const register = (db) => db.function('f');",
    "failed to load extension from file: bad1.mjs: f must be given a function",
  ],
  [
    "export const register = (db) => db.function(1, () => 1);",
    "failed to load extension from file: bad2.mjs: a SQL function needs a name",
  ],
  [
    "export const register = (db) => db.aggregate('f', { start: 1 });",
    "failed to load extension from file: bad3.mjs: f must be given start and step",
  ],
  ["export const register = () => { throw new Error('no'); };", "failed to load extension from file: bad4.mjs: no"],
  ["export const register = (", /^failed to load extension from file: bad5.mjs: ./],
  ["import './missing.mjs';", /^failed to load extension from file: bad6.mjs: .*missing.mjs/],
])("the invalid JavaScript extension %j is rejected with a reason", async (code, message) => {
  const found = await read(`bad${cases++}.mjs`, code);
  expect(found.ok ? "" : found.error).toMatch(message);
});
let cases = 0;

const typed =
  "export const register = (db: { function(name: string, call: () => number): void }) => db.function('one', () => 1);";
const common = "exports.register = (db) => db.function('one', () => 1);";

test.each([
  ["one.ts", typed],
  ["one.mts", typed],
  ["one.cjs", common],
  ["object.cjs", "module.exports = { register: (db) => db.function('one', () => 1) };"],
])("the file %s is loaded as a JavaScript extension", async (name, code) => {
  const { writer } = database(await start(name, code), "CREATE TABLE t(a)");
  expect(rows(writer, "SELECT one()")).toEqual([[1]]);
});

test("an extension directory may contain helper modules, node_modules and unrelated files", async () => {
  const dir = join(tempDir, "folder");
  mkdirSync(join(dir, "node_modules/two"), { recursive: true });
  const contents = {
    "node_modules/two/index.js": "module.exports = 2;",
    "node_modules/two/package.json": '{ "name": "two", "version": "1.0.0" }',
    "package.json": '{ "type": "module" }',
    "README.md": "# Functions",
    "one.js": "export const one = 1;",
    "three.js": `import { one } from "./one.js";
      import two from "two";
      export const register = (db) => db.function("three", () => one + two);`,
  };
  for (const [name, content] of Object.entries(contents)) writeFileSync(join(dir, name), content);
  const found = await readPath(dir);
  if (!found.ok) throw new Error(found.error);
  expect(found.value.map(({ name }) => name)).toEqual(["three.js"]);
  const { writer } = database(
    await startSqlite({ functions: await addedFunctions({ packs: [], files: found.value }, "here") }),
    "",
  );
  expect(rows(writer, "SELECT three()")).toEqual([[3]]);
});

test("a zip archive of extensions is rejected if it contains JavaScript", async () => {
  const found = await read("a.zip", zipSync({ "a.js": new Uint8Array(4) }));
  expect(found).toEqual({
    ok: false,
    error: "failed to load extensions from zip file: a.js: JavaScript can't be in an archive",
  });
});
