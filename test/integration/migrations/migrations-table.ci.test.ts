/** Tests how a node hides the record of migrations, and how that record follows dumps, backups and copies. */
import { DatabaseSync } from "node:sqlite";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import { open } from "../../support/this-runtime.ts";

const definition = "quolite_migrations(position INTEGER PRIMARY KEY, name TEXT, hash TEXT NOT NULL, edited_hash TEXT)";
const row = (position: number): string => `INSERT INTO "quolite_migrations" VALUES(${position},NULL,'h',NULL);`;
const record = (position: number): string =>
  `CREATE TABLE IF NOT EXISTS ${definition}; ${row(position)} PRAGMA user_version=${position};`;
const dumpOf = (...lines: readonly string[]): string =>
  ["PRAGMA foreign_keys=OFF;", "BEGIN TRANSACTION;", ...lines, "COMMIT;\n"].join("\n");
const table = "CREATE TABLE t(a);";
const plainDump = dumpOf(`CREATE TABLE ${definition};`, row(1), table);
const historySql = "SELECT user_version, (SELECT count(*) FROM quolite_migrations) AS steps FROM pragma_user_version";

const column = async (db: Pick<Database, "query">, sql: string) => (await db.query(sql)).flatMap(Object.values);
const get = async (db: Database, path: string) => (await db.fetch(path)).text();
const load = async (db: Database, body: Blob | string) => (await db.fetch("/db/load", { method: "POST", body })).text();

const node = await open({ memory: true });
afterAll(() => node.close());
let databaseCount = 0;
const named = (): Promise<Database> => node.databases.create(`d${++databaseCount}`);

async function unnamed(): Promise<Database> {
  const db = await open({ memory: true });
  onTestFinished(() => db.close());
  return db;
}

describe.each([
  ["the default database", unnamed],
  ["a named database", named],
])("in %s", (_, create) => {
  test("no listing shows the record, although SQL can use it by name", async () => {
    const db = await create();
    await db.exec(`${table} CREATE VIEW names AS SELECT name FROM sqlite_master`);
    const queries = [
      "SELECT * FROM sqlite_schema",
      "SELECT count(*) FROM sqlite_master WHERE type = 'table'",
      "SELECT * FROM names",
      "SELECT name FROM pragma_table_list ORDER BY name",
      "PRAGMA table_list(quolite_migrations)",
    ];
    const listings = async () => {
      const found: unknown[] = [await get(db, "/db/tables")];
      for (const sql of queries) {
        found.push(await db.query(sql), await db.transaction((tx) => tx.query(sql)));
        found.push((await db.batch(["DELETE FROM t", sql]))[1]?.rows);
        for (const level of ["none", "strong"])
          found.push(await get(db, `/db/query?level=${level}&q=${encodeURIComponent(sql)}`));
      }
      return found;
    };
    const before = await listings();
    await db.exec(record(1));
    expect(await listings()).toEqual(before);
    expect(await column(db, historySql)).toEqual([1, 1]);
    expect(await column(db, "SELECT count(*) FROM temp.pragma_table_info('quolite_migrations')")).toEqual([4]);
  });

  test("a change stream reports nothing about the record", async () => {
    const db = await create();
    for await (const event of db.changes()) {
      if (event.type === "position") await db.exec(`${record(1)} DROP TABLE quolite_migrations; ${table}`);
      else {
        expect(event).toMatchObject({ events: [{ sql: "CREATE TABLE t(a)" }] });
        break;
      }
    }
  });

  test("a dump and a file restore the history in a new database and in an emptied one", async () => {
    const db = await create();
    await db.exec(table + record(1));
    for (const path of ["/db/backup?fmt=sql", "/db/backup"]) {
      const response = await db.fetch(path);
      expect(response.status, path).toBe(200);
      const backup = await response.blob();
      await db.exec(`${record(2)} DROP TABLE t`);
      for (const target of [db, await named()]) {
        expect(await load(target, backup)).not.toContain("error");
        expect(await column(target, historySql)).toEqual([1, 1]);
        expect(await column(target, "SELECT name FROM sqlite_schema")).toEqual(["t"]);
      }
    }
  });
});

test("a copy has the record, and hides it also while it is attached", async () => {
  const source = await node.databases.create("source");
  await source.exec(table + record(1));
  const copy = await node.databases.create("copy", { from: "source" });
  expect(await column(copy, historySql)).toEqual([1, 1]);
  const [, schema, list] = await (await named()).batch([
    "ATTACH 'copy' AS other",
    "SELECT name FROM other.sqlite_schema",
    "SELECT name FROM pragma_table_list WHERE name NOT GLOB 'sqlite_*'",
  ]);
  expect([schema?.rows, list?.rows]).toEqual([[{ name: "t" }], [{ name: "t" }]]);
});

test("only a whole dump of a database with a record has the version, and plain SQLite loads it", async () => {
  const db = await named();
  await db.exec(`${table} PRAGMA user_version=7`);
  expect(await get(db, "/db/backup?fmt=sql")).toBe(dumpOf(table));
  await db.exec(record(1));
  expect(await get(db, "/db/backup?fmt=sql&tables=t")).toBe(dumpOf(table));
  expect(await get(db, "/db/backup?fmt=sql&tables=t,quolite_migrations")).toBe(plainDump);
  const plain = new DatabaseSync(":memory:");
  onTestFinished(() => plain.close());
  plain.exec(await get(db, "/db/backup?fmt=sql"));
  expect(plain.prepare(historySql).get()).toEqual({ user_version: 1, steps: 1 });
});

test.each([
  ["keeps the version that matches its record", record(1), "", [1, 1]],
  ["clears the version of a longer record", record(1) + record(2), "", [0, 1]],
  ["may be followed by its version", record(1) + record(2), "PRAGMA user_version=1", [1, 1]],
])("in an emptied database, a dump by sqlite3 %s", async (_, history, ending, expected) => {
  const db = await named();
  await db.exec(history);
  expect(await load(db, plainDump + ending)).not.toContain("error");
  expect(await column(db, historySql)).toEqual(expected);
});

const steps = [`${table} INSERT INTO t VALUES(5)`, "UPDATE t SET a = a * 100"];
const oldDump = dumpOf(table, "INSERT INTO t VALUES(5);");

async function migrated(own = steps): Promise<Database> {
  const db = await named();
  await db.migrate(own);
  return db;
}

const dumpAfter = async (own: string[]) => get(await migrated(own), "/db/backup?fmt=sql");
const ownDump = await dumpAfter(steps.slice(0, 1));
const otherDump = await dumpAfter(["CREATE TABLE towns(name)"]);
const execute = (db: Database, sql: string) =>
  db.fetch("/db/execute", { method: "POST", headers: { "Content-Type": "text/plain" }, body: sql });

async function expectEachStepOnce(db: Database, from: number, baseline?: number): Promise<void> {
  expect(await db.migrate(steps, { baseline, onWarning: expect.fail })).toEqual({ from, to: 2 });
  expect(await column(db, "SELECT a FROM t")).toEqual([500]);
}

describe.each([
  ["/db/load", load],
  ["/db/execute", execute],
  ["exec", (db: Database, sql: string) => db.exec(sql)],
])("through %s", (_, run) => {
  test.each(["SELECT 1", "DROP TABLE quolite_migrations"])(
    "another database's dump leaves the history (%s)",
    async (sql) => {
      const db = await migrated();
      await db.exec(sql);
      await run(db, otherDump);
      await run(db, `DROP TABLE towns; ${otherDump}`);
      expect(await column(db, "SELECT count(*) FROM towns")).toEqual([0]);
      await (sql === "SELECT 1" ? expectEachStepOnce(db, 2) : expectEachStepOnce(db, 0, 2));
    },
  );

  test("a database's own dump restores its history beside an unrelated table", async () => {
    const db = await migrated();
    await db.exec("DROP TABLE t; CREATE TABLE scratch(a)");
    await run(db, ownDump);
    await expectEachStepOnce(db, 1);
  });

  test("a dump without a record clears that of the dropped tables", async () => {
    const db = await migrated();
    await db.exec("DROP TABLE t");
    await run(db, oldDump);
    expect(await column(db, historySql)).toEqual([2, 0]);
    await expect(db.migrate(steps)).rejects.toThrow("pass -baseline");
    await db.exec("PRAGMA user_version=1");
    await expectEachStepOnce(db, 0, 1);
  });
});

test.each([
  ["another database's dump by sqlite3", plainDump.replace(table, "CREATE TABLE u(a);"), [2, 2], "keeps its own"],
  ["another database's dump and a version", `${otherDump} PRAGMA user_version=3`, [3, 2], "keeps its own"],
  ["another database's dump and an error", `${otherDump} wrong`, [2, 2], null],
  ["another database's dump in place of the tables", `DROP TABLE t; ${otherDump}`, [1, 1], null],
  ["an old dump and its version", `DROP TABLE t; ${oldDump} PRAGMA user_version=1`, [1, 0], null],
  ["other tables in place of the present ones", "DROP TABLE t; CREATE TABLE u(a)", [2, 0], "user_version is still 2"],
  ["the same tables again", `DROP TABLE t; ${oldDump}`, [2, 2], null],
  ["a further table", dumpOf("CREATE TABLE u(a);"), [2, 2], null],
  ["a rebuilt table", "CREATE TABLE u(a, b); DROP TABLE t; ALTER TABLE u RENAME TO t", [2, 2], null],
  ["a script that fails before its DROP", "CREATE TABLE u(a); wrong; DROP TABLE t", [2, 2], null],
  ["an empty record", `DROP TABLE t; ${plainDump.replace(row(1), "")}`, [2, 0], "user_version is still 2"],
  ["its own dump beside a table", `ALTER TABLE t RENAME TO u; ${ownDump}`, [1, 1], "now has version 1"],
  ["only a record", plainDump.replace(table, ""), [0, 1], "set PRAGMA user_version=1"],
])("the history after loading %s", async (_, body, history, warning) => {
  const db = await migrated();
  const response = await db.fetch("/db/load", { method: "POST", body });
  expect(await response.json()).toEqual({ results: [expect.anything()] });
  expect(response.headers.get("X-Quolite-Warning")).toEqual(warning && expect.stringContaining(warning));
  expect(await column(db, historySql)).toEqual(history);
});

const prices = [
  "CREATE TABLE price(cents); INSERT INTO price VALUES(20); CREATE VIEW v AS SELECT * FROM price",
  "CREATE TABLE copy AS SELECT * FROM price; UPDATE price SET cents = cents * 100",
];

test.each([
  ["SELECT 1", 1, "is refused"],
  ["DROP TABLE copy", 1, "is refused"],
  ["DROP TABLE copy", 0, "is refused"],
  ["DROP TABLE copy", 2, "is up to date"],
  ["DROP TABLE copy; DROP TABLE price; DROP VIEW v", 0, "starts over"],
  ["DROP TABLE copy; DROP TABLE price; DROP VIEW v", 1, "starts over"],
])("after %s, a database with two recorded steps and version %i %s", async (sql, version, verdict) => {
  const db = await migrated(prices);
  await db.exec(`${sql}; PRAGMA user_version=${version}`);
  const migration = db.migrate(prices);
  if (verdict === "is refused") await expect(migration).rejects.toThrow(`is ${version}, but 2 steps are recorded`);
  else expect(await migration).toEqual({ from: version, to: 2 });
  expect(await column(db, "SELECT cents FROM price")).toEqual([2000]);
});

test("a database doesn't start over while a view is left", async () => {
  const db = await migrated(prices);
  await db.exec("DROP TABLE copy; DROP TABLE price; PRAGMA user_version=0");
  await expect(db.migrate(prices)).rejects.toThrow("drop all tables and views to start over");
});

test.each([{ baseline: 1 }, { repair: 1 }])("%j adopts a database that has only a view", async (options) => {
  const view = "CREATE VIEW settings AS SELECT 1 AS level";
  const db = await unnamed();
  await db.exec(view);
  expect(await db.migrate([view, table], options)).toMatchObject({ to: 2 });
  expect(await column(db, "SELECT level FROM settings")).toEqual([1]);
});

test("a load that fails leaves the history as it is", async () => {
  const db = await named();
  await db.exec(table + record(1));
  const dump = await get(db, "/db/backup?fmt=sql");
  await db.exec(record(2));
  for (const sql of [dump, plainDump, `CREATE TABLE ${definition}; ${table}`]) {
    expect(await load(db, sql)).toContain("table t already exists");
    expect(await column(db, historySql)).toEqual([2, 2]);
  }
});

test("a script that replaces all visible tables forgets the idempotency keys", async () => {
  const db = await named();
  await db.exec(table + record(1));
  await db.batch(["INSERT INTO t VALUES(1)"], { key: "the-first-row-of-t" });
  expect(await db.query("SELECT 1 FROM sqlite_requests")).not.toEqual([]);
  await load(db, `DROP TABLE t; ${table}`);
  expect(await db.query("SELECT 1 FROM sqlite_requests")).toEqual([]);
});
