import { beforeEach, expect, test } from "vitest";
import { Prng } from "../../../../src/core/base/mod.ts";
import { clearSlack } from "../../../../src/core/storage/databases/unused-bytes.ts";
import { type GroupEngine, sqlite } from "../writer/group-fixture.ts";
import { ask, DatabasesEngine, fill } from "./databases-fixture.ts";

const instance = await sqlite();
let engine: DatabasesEngine;
beforeEach(() => {
  engine = new DatabasesEngine(instance);
  return () => engine.close();
});

function pagesOf({ storage }: GroupEngine): Buffer[] {
  return Array.from({ length: storage.pageCount }, (_, at) => {
    const page = Buffer.alloc(storage.pageSize);
    storage.readPage(at + 1, page);
    return page;
  });
}

/** Returns the number of the default database's pages that contain the string. */
const pagesWith = (text: string): number => pagesOf(engine).filter((page) => page.includes(text)).length;

/** Returns statements that add, shorten and delete rows of all sizes, which consist of a word. */
function churn(word: string, rng: Prng): string[] {
  const value = `replace(hex(zeroblob(${[1, 10, 100, 900][rng.below(4)]})), '00', '${word}')`;
  return [
    "CREATE TABLE IF NOT EXISTS t(v)",
    "CREATE INDEX IF NOT EXISTS i ON t(substr(v, 1, 40))",
    `INSERT INTO t SELECT ${value} || value FROM json_each('[${"1,".repeat(rng.below(30))}1]')`,
    `DELETE FROM t WHERE rowid % 13 = ${rng.below(13)}`,
    `UPDATE t SET v = substr(v, 1, ${rng.below(6000)}) WHERE rowid % 7 = ${rng.below(7)}`,
  ];
}

/** Writes alternately to the default database and two named ones, so that their rows share and swap pages. */
function interleave(): void {
  const rng = new Prng(1);
  for (let round = 0; round < 60; round++) {
    engine.in("gone", ...churn("SECRET", rng));
    engine.in("kept", ...churn("public", rng));
    engine.run({ sql: churn("first", rng) });
  }
}

const checks = (...names: (string | undefined)[]): unknown[] =>
  names.flatMap((name) => engine.values(name, "PRAGMA integrity_check")).flat();

test.for([0, 1])(
  "no page of the default database retains data of a dropped named database (auto_vacuum %i)",
  (mode) => {
    engine.run({ sql: [`PRAGMA auto_vacuum=${mode}; CREATE TABLE t(v)`] });
    engine.create("gone", "kept");
    interleave();
    engine.writer.close();
    engine.values(undefined, "VACUUM");
    expect(pagesWith("SECRET")).toBeGreaterThan(50);
    engine.command({ type: "drop", name: "gone" });
    engine.sweepAll();
    expect([pagesWith("SECRET"), pagesWith("gone"), checks(undefined, "kept")]).toEqual([0, 0, ["ok", "ok"]]);
  },
);

test("dropping a database created by an earlier release also scrubs stale copies of its data anywhere in the file", () => {
  engine.create("gone", "kept");
  interleave();
  // That release gave no identity, and moved rows without overwriting them.
  engine.run({ sql: ["CREATE TABLE moved AS SELECT * FROM sqlite_pages", "DELETE FROM moved WHERE id < 2 << 28"] });
  engine.connection.run("UPDATE sqlite_databases SET settings = NULL");
  engine.command({ type: "change", name: "gone", newName: "renamed" }, { type: "drop", name: "renamed" });
  engine.sweepAll();
  expect([pagesWith("SECRET"), checks(undefined, "kept")]).toEqual([0, ["ok", "ok"]]);
});

test("DROP TABLE in a named database does not rewrite the table's pages", () => {
  engine.create("a");
  engine.in("a", "CREATE TABLE t(v)", fill(4000));
  const before = pagesOf(engine);
  engine.in("a", "DROP TABLE t");
  expect(pagesOf(engine).filter((page, at) => !before[at]?.equals(page)).length).toBeLessThan(20);
});

test.for([
  [["a"], "DROP TABLE t"],
  [["a", "b"], "DROP TABLE t"],
  [["a", "b"], "DELETE FROM t WHERE v LIKE 'S%'"],
  [["a", "b"], "UPDATE t SET v = 'T' || substr(v, 2); DROP TABLE t"],
] as const)("the free pages of the copies %j retain no row of their dropped original after %s", ([names, sql]) => {
  engine.create("original");
  engine.in("original", "CREATE TABLE t(v)", "CREATE TABLE kept AS SELECT 1", fill(5000, "S"));
  for (const name of names) engine.command({ type: "create", name, from: "original" });
  for (const name of names) engine.run(ask(name, sql), ask(name, "UPDATE kept SET rowid = 2"));
  engine.command({ type: "drop", name: "original" });
  engine.sweepAll();
  expect(pagesWith("SSSSSSSS")).toBe(0);
  engine.in("a", "CREATE TABLE IF NOT EXISTS t(v)", fill(3000));
  expect(checks(undefined, ...names)).toEqual(["ok", ...names.map(() => "ok")]);
});

test.for([
  [0, false],
  [2, false],
  [0, true],
] as const)(
  "releasing a database's free pages makes room for others, between its own writes (auto_vacuum %i, a copy: %s)",
  ([mode, isCopy]) => {
    engine.create("first", "other");
    engine.in("first", `PRAGMA auto_vacuum=${mode}`, "VACUUM");
    engine.in("first", "CREATE TABLE t(v)", fill(100));
    const name = isCopy ? "copy" : "first";
    if (isCopy) engine.command({ type: "create", name, from: "first" });
    engine.in(name, fill(4000, "S"), fill(100), "DELETE FROM t WHERE v LIKE 'S%' OR rowid < 51");
    let steps = 0;
    for (let after = 0; after !== undefined; steps++) {
      after = JSON.parse(engine.command({ type: "release", name, after })).after;
      engine.in(name, fill(10));
    }
    expect([steps, pagesWith("SSSSSSSS")]).toEqual([6, 0]);
    const { pageCount } = engine.storage;
    engine.in("other", "CREATE TABLE t(v)", fill(3600));
    expect(engine.storage.pageCount).toBe(pageCount);
    engine.in(name, fill(4000));
    expect(engine.values(name, "SELECT count(*) FROM t")).toEqual([[4210]]);
    expect(checks(undefined, name, "first")).toEqual(["ok", "ok", "ok"]);
  },
);

test("the cleanup checks a dropped database's copies in batches, and keeps its pages until no copy uses them", () => {
  engine.create("original");
  engine.in("original", "CREATE TABLE t(v)", fill(1, "S"));
  const names = Array.from({ length: 200 }, (_, at) => `copy${at}`);
  engine.command(...names.map((name) => ({ type: "create", name, from: "original" }) as const));
  engine.run(...names.slice(0, -1).map((name) => ask(name, "DELETE FROM t")));
  engine.command({ type: "drop", name: "original" });
  expect(engine.sweepAll()).toBeGreaterThan(5);
  expect(engine.values("copy199", "SELECT count(*) FROM t")).toEqual([[1]]);
  engine.command({ type: "drop", name: "copy199" });
  engine.sweepAll();
  expect(pagesWith("SSSSSSSS")).toBe(0);
});

test("a dropped database's pages are erased once no copy uses them, through any number of copy layers", () => {
  engine.create("original");
  engine.in(
    "original",
    "CREATE TABLE t(v)",
    fill(300),
    "CREATE TABLE SECRETS(v)",
    fill(5000, "S").replace(" t(", " SECRETS("),
  );
  for (const [from, name] of [
    ["original", "a"],
    ["original", "b"],
    ["b", "c"],
    ["b", "d"],
  ] as const) {
    engine.in(from, fill(1, "y"));
    engine.command({ type: "create", name, from });
  }
  for (const name of ["a", "b", "c"]) engine.in(name, "DROP TABLE SECRETS", ...(name === "a" ? ["VACUUM"] : []));
  engine.command({ type: "drop", name: "original" });
  engine.sweepAll();
  expect(engine.values("d", "SELECT count(*) FROM SECRETS WHERE v LIKE 'SSS%'")).toEqual([[5000]]);

  engine.in("d", "DROP TABLE SECRETS");
  engine.command({ type: "erase" });
  engine.sweepAll();
  expect([pagesWith("SSSSSSSS"), pagesWith("SECRETS")]).toEqual([0, 0]);
  expect(checks("a", "b", "c", "d")).toEqual(["ok", "ok", "ok", "ok"]);
  expect(engine.values("d", "SELECT count(*) FROM t")).toEqual([[304]]);
});

test("a dropped database is erased even while copies of a large template are constantly created and dropped", () => {
  engine.create("gone", "template");
  engine.in("gone", "CREATE TABLE t(v)", fill(2000, "S"));
  engine.in("template", "CREATE TABLE t AS SELECT zeroblob(25000000)");
  const copy = { type: "create", name: "copy", from: "template" } as const;
  engine.command({ ...copy, name: "kept" }, { type: "drop", name: "gone" });
  const answers = Array.from({ length: 5 }, () => {
    engine.command(copy, { type: "drop", name: "copy" });
    return engine.command({ type: "sweep", isAnnounced: true });
  });
  expect([answers.at(-1), pagesWith("SSSSSSSS")]).toEqual([`{"needsSweep":true,"needsErasure":true}`, 0]);
  // The template's pages that only the copies have read need another erasure at the end.
  expect(engine.count("sqlite_sweeps WHERE id = 0 AND pgno = 0")).toBe(1);
});

test("the cleanup keeps reporting that dropped data must be erased until an erasure is announced after the latest drop", () => {
  engine.create("a", "b");
  const isDue = (isAnnounced: boolean): boolean =>
    engine.command({ type: "sweep", isAnnounced }).includes("needsErasure");
  expect(isDue(false)).toBe(false);
  engine.command({ type: "drop", name: "a" });
  expect([isDue(false), isDue(false)]).toEqual([true, true]);
  engine.command({ type: "drop", name: "b" });
  expect([isDue(true), isDue(true), engine.count("sqlite_sweeps")]).toEqual([true, false, 0]);
});

test("repeating a request to erase dropped databases does not start a second erasure", () => {
  engine.create("a");
  expect(engine.command({ type: "erase" })).toContain("isUrgent");
  engine.sweepAll();
  engine.command({ type: "erase" });
  expect([engine.sweepAll(), engine.count("sqlite_sweeps")]).toEqual([1, 0]);
  expect(engine.command({ type: "erase" })).toBe(`{"needsSweep":false}`);
});

test("scrubbing unused page space leaves overflow and pointer-map pages that resemble B-tree pages unchanged", () => {
  const overflow = Buffer.alloc(4096, 1);
  overflow.set([0x02, 0, 0, 0, 1, 0x08, 0]);
  const map = Buffer.alloc(4096);
  for (let at = 0; at < 4000; at += 5) map.set([5, 0, 0, 0, 3], at);
  for (const [page, pageCount] of [
    [overflow, 2 ** 25 + 1],
    [map, 900],
  ] as const) {
    const copy = Buffer.from(page);
    clearSlack(2, copy, pageCount);
    expect(copy.equals(page)).toBe(true);
  }
});
