import { readFileSync, writeFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { migrateDirectory } from "../../../src/core/cli/migrate/migrate-directory.ts";
import { readDirectory } from "../../../src/core/cli/migrate/step-files.ts";
import type { Database } from "../../../src/core/client/mod.ts";
import { workspace } from "../../support/node-fixture.ts";
import { open, ports } from "../../support/this-runtime.ts";

const series = (count: number) => `WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT ${count})`;
const jobs = `CREATE TABLE jobs(id INTEGER PRIMARY KEY, owner, state); CREATE VIRTUAL TABLE notes USING fts5(text);
  CREATE INDEX by_owner ON jobs(owner, id); CREATE INDEX by_state ON jobs(state, id DESC);
  INSERT INTO jobs VALUES(1, 1, 1), (2, 1, 1); ${series(40)} INSERT INTO jobs SELECT NULL, 2, i + 1 FROM s`;

/** The indexes sort in opposite directions, so the first row shows which one the query has used. */
async function usedIndex(db: Pick<Database, "query">): Promise<string> {
  const [first] = await db.query("SELECT id FROM jobs WHERE owner = 1 AND state = 1");
  return first?.id === 1 ? "by_owner" : "by_state";
}

async function opened(options = {}) {
  const node = await open({ dir: workspace(), ...options });
  onTestFinished(() => node.close());
  return node;
}

test.each([
  "ANALYZE",
  "PRAGMA optimize=0x10012",
  "UPDATE sqlite_stat1 SET stat = iif(idx = 'by_owner', '5000 1 1', '5000 900 1'); ANALYZE sqlite_schema",
])("reads and transactions use the new plan after %s", async (analysis) => {
  const node = await opened();
  for (const db of [node, await node.databases.create("shop")]) {
    const used = async () => [await usedIndex(db), await db.transaction(usedIndex)];
    await db.exec(`${jobs}; ANALYZE`);
    await db.exec(`${series(5000)} INSERT INTO jobs SELECT NULL, i + 2, 2 FROM s`);
    for (let round = 0; round < 3; round++) expect(await used()).toEqual(["by_state", "by_state"]);
    await db.exec(analysis);
    expect(await used()).toEqual(["by_owner", "by_owner"]);
    const version = await db.query("PRAGMA schema_version");
    await db.exec("PRAGMA optimize(-1); EXPLAIN ANALYZE");
    expect(await db.query("PRAGMA schema_version")).toEqual(version);
  }
});

test("an analysis in the middle of a transaction keeps its full-text changes", async () => {
  const db = await opened();
  await db.exec(`${jobs}; ANALYZE`);
  const statements = ["INSERT INTO notes VALUES('tea')", "ANALYZE", "INSERT INTO notes VALUES('more tea')"];
  await db.batch(statements);
  await db.transaction(async (tx) => {
    for (const sql of statements) await tx.execute(sql);
    expect(await tx.query("SELECT * FROM notes('tea')")).toHaveLength(4);
  });
  expect(await db.query("PRAGMA integrity_check")).toEqual([{ integrity_check: "ok" }]);
});

const padding = "CREATE TABLE padding AS SELECT zeroblob(1100000)";
const table = (name: string, rows: number) =>
  `CREATE TABLE ${name}(v UNIQUE); ${series(rows)} INSERT INTO ${name} SELECT i FROM s`;
/** Leaves out the tables that have only a row count. */
const analyzedTables = async (db: Pick<Database, "query">) =>
  (await db.query("SELECT DISTINCT tbl FROM sqlite_stat1 WHERE idx NOT NULL ORDER BY 1")).map(({ tbl }) => tbl);
const countOf = async (db: Pick<Database, "query">, name: string) =>
  (await db.query("SELECT stat FROM sqlite_stat1 WHERE tbl = ? AND idx IS NULL", name))[0]?.stat;

/** Opens a node that optimizes all the time. `pass` resolves after a whole pass that began after the call. */
async function optimizing() {
  const lines: string[] = [];
  const node = await opened({ autoOptimizeInt: "100ms", log: (line: string) => lines.push(line) });
  const pass = async () => {
    lines.length = 0;
    const passCount = () => lines.filter((line) => line.includes("1 of 1 large named databases optimized")).length;
    await expect.poll(passCount, { timeout: 30_000 }).toBeGreaterThan(1);
    expect(lines.join()).not.toContain("could not");
  };
  return { node, pass, databases: [node, await node.databases.create("large")] };
}

test("the leader analyzes large tables and counts the small ones of the default database", async () => {
  const { node, pass, databases } = await optimizing();
  const smallTables = Array.from({ length: 60 }, (_, at) => table(`t${at}`, 1)).join(";");
  for (const db of databases) await db.exec(`${jobs}; ${padding}; ${table(`"it's ""1"""`, 9999)}; ${smallTables}`);
  const small = await node.databases.create("small");
  await small.exec(table("t", 10_000));
  const lastIndex = async () => (await node.fetch("/status?key=store.raft.last_log_index")).json();
  const expectNoWrite = async () => {
    const before = await lastIndex();
    await pass();
    expect(Number(await lastIndex()) - Number(before)).toBe(0);
  };
  await expectNoWrite();
  for (const db of [small, ...databases]) await expect(analyzedTables(db)).rejects.toThrow("no such table");
  for (const db of databases)
    await db.exec(`INSERT INTO "it's ""1""" VALUES(0); CREATE INDEX none ON "it's ""1"""(v) WHERE v < 0;
      ${series(10_000)} INSERT INTO notes SELECT 'tea' FROM s`);
  await pass();
  for (const db of databases) {
    expect(await analyzedTables(db)).toEqual([`it's "1"`]);
    expect(await countOf(db, "t59")).toBe(db === node ? "100" : undefined);
    expect(Number(await countOf(db, "notes_content"))).toBeGreaterThan(999);
  }
  await expectNoWrite();
});

test("the statistics of a small table stay until its size has changed tenfold", async () => {
  const { pass, databases } = await optimizing();
  for (const db of databases) {
    await db.exec(`${table("kept", 50)}; ${table("grown", 1)}; ${table("emptied", 20_000)}; ANALYZE; ${padding}`);
    await db.exec(
      `CREATE INDEX later ON kept(-v); DELETE FROM emptied; ${series(5000)} INSERT INTO grown SELECT -i FROM s`,
    );
  }
  await pass();
  for (const db of databases) {
    expect(await analyzedTables(db)).toEqual(["kept"]);
    expect([await countOf(db, "grown"), await countOf(db, "emptied")]).toEqual([undefined, undefined]);
    const plan = "EXPLAIN QUERY PLAN SELECT * FROM grown WHERE rowid IN (4, 5, 6)";
    const plans = [await db.query(plan), (await db.batch([plan]))[0]?.rows];
    expect(plans).toMatchObject(Array(2).fill([{ detail: expect.stringContaining("SEARCH") }]));
  }
});

test("the manual's migration step removes the statistics of small tables", async () => {
  const [step = ""] = /ANALYZE sqlite_schema;[^`]+/.exec(readFileSync("docs/reference/versions.md", "utf8")) ?? [];
  const node = await opened();
  const analyzed = await node.databases.create("analyzed");
  await node.databases.create("plain");
  const first = `${table("small", 1)}; ${table("large", 10_000)}`;
  await node.databases.migrate([first]);
  await analyzed.exec("PRAGMA optimize=0x10012");
  expect((await node.databases.migrate([first, step])).failed).toEqual(new Map());
  expect(await analyzedTables(analyzed)).toEqual(["large"]);
});

test("quolite migrate analyzes only large tables, in one tenant or in all", async () => {
  const node = await opened();
  const dir = workspace();
  writeFileSync(`${dir}/1_small.sql`, `${padding}; ${table("small", 1)}`);
  for (const [name, rows] of Object.entries({ canary: 10_000, large: 10_000, small: 9999 }))
    await (await node.databases.create(name)).exec(table("orders", rows));
  const quiet = { ...ports, process: { ...ports.process, writeOut: () => true, writeError: () => {} } };
  for (const job of [{ type: "one", name: "canary" }, { type: "many" }] as const)
    expect(
      await migrateDirectory(quiet, node, readDirectory(ports.files, dir), { ...job, options: { baseline: 0 } }),
    ).toBe(0);
  for (const name of ["canary", "large"]) expect(await analyzedTables(node.database(name))).toEqual(["orders"]);
  await expect(analyzedTables(node.database("small"))).rejects.toThrow("no such table");
});
