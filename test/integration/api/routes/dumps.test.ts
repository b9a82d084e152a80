import { gunzipSync } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { open } from "../../../support/this-runtime.ts";

async function startNode() {
  const db = await open({ memory: true });
  onTestFinished(() => db.close());
  await db.exec("CREATE TABLE own(a); INSERT INTO own VALUES('tea')");
  const ask = async (path: string, request?: RequestInit): Promise<string> => {
    const response = await db.fetch(path, request);
    return `${response.status} ${await response.text()}`;
  };
  return { db, ask };
}

const dumpRoutes = ["/db/backup?fmt=sql&", "/db/backup?fmt=sql&tables=own&"];
const whole = /^200 .*'tea'.*COMMIT;\n$/s;

test.each(dumpRoutes)("%s must name its database for as long as there are named ones", async (path) => {
  const { db, ask } = await startNode();
  for (const choice of ["", "db=(default)"]) expect(await ask(path + choice)).toMatch(whole);
  await db.databases.create("acme");
  for (const choice of ["", "compress", "noleader"])
    expect(await ask(path + choice)).toMatch(/^400 a SQL dump holds one database.*db=\(default\)/);
  expect(await ask(`${path}db=(default)`)).toMatch(whole);
  expect(await ask(path, { headers: { "x-namespace": "default" } })).toMatch(whole);
  const packed = await (await db.fetch(`${path}db=%28default%29&compress`)).arrayBuffer();
  expect(String(gunzipSync(packed))).toContain("none of the named ones");
  await db.databases.drop("acme");
  expect(await ask(path)).toMatch(whole);
});

test("db=(default) is refused wherever it would reach other databases, or be ignored", async () => {
  const { db, ask } = await startNode();
  await db.databases.create("acme");
  const body = await (await db.fetch("/db/backup")).arrayBuffer();
  expect(await ask("/db/backup?db=(default)")).toMatch(/^400 .*works only with SQL text/);
  expect(await ask("/db/load?db=(default)", { method: "POST", body })).toMatch(/^400 .*works only with SQL text/);
  for (const path of ["/boot", "/tokens/app", "/db/execute"])
    expect(await ask(`${path}?db=(default)`, { method: "POST", body })).toMatch(/^400 a database's name has/);
});

test.each([
  ["CREATE TABLE a(error); INSERT INTO a VALUES('\"error\":') RETURNING error", /^200 /],
  [
    "BEGIN; DELETE FROM own; CREATE TABLE own(a); COMMIT;",
    /^400 {"results":\[{"error":"table own already exists","error_v2":.*}]}$/,
  ],
  ["DROP TABLE own; CREATE TABLE own(a INT) ENGINE=InnoDB;", /^400 .*"error":/],
  ["DELETE FROM own; BEGIN; SELECT 1;", /^400 .*"error":"transaction left open/],
  ["DELETE FROM own; CREATE TRIGGER t INSTEAD OF INSERT ON own BEGIN SELECT 1; END", /^400 .*cannot create INSTEAD OF/],
  ["DELETE FROM own;\nDELIMITER $$\n", /^400 .*DELIMITER/],
  [`SELECT '${"\x01".repeat(50)}';`, /^200 /],
  ["BEGIN; DELETE FROM own;", /^400 .*"error":"transaction left open/],
  ["DELETE FROM own;\0\0\0\0INSERT INTO own VALUES(1);", /^400 .*NUL at byte 16/],
  ["\0\0\0\0", /^400 .*NUL at byte 0/],
  ["SELECT 1;\0", /^200 /],
  ["BEGIN; DELETE FROM own; INSERT INTO own VALUES('cut o", /^400 .*"error":/],
  ["BEGIN; DELETE FROM own;\nROLLBACK; -- due to errors\n", /^400 .*nothing was loaded/],
])("the status tells whether the load of %j has failed", async (body, answer) => {
  const { ask } = await startNode();
  expect(await ask("/db/load", { method: "POST", body })).toMatch(answer);
  expect(await ask("/db/backup?fmt=sql")).toMatch(whole);
});

test.each(["\n", "\r\n"])("a dump by Adminer loads whole, also over itself, with %j as its line end", async (end) => {
  const { db, ask } = await startNode();
  const body = `-- Adminer 6.3.5 SQLite 3.46.1 dump

DROP TABLE IF EXISTS "books";
CREATE TABLE "books" ("id" integer NOT NULL PRIMARY KEY, "title" text UNIQUE);

CREATE UNIQUE INDEX "sqlite_autoindex_books_1" ON "books" ("title");

INSERT INTO "books" ("id", "title") VALUES (1,\t'DELIMITER ;;');

DELIMITER ;;
CREATE TRIGGER "added" AFTER INSERT ON "books" BEGIN INSERT INTO log VALUES(new.title); END;;
CREATE TRIGGER "removed" AFTER DELETE ON "books" BEGIN DELETE FROM log; SELECT 1; END;;

DELIMITER ;

DROP VIEW IF EXISTS "catalog";
CREATE TABLE "catalog" ("title" text);

DELIMITER ;;
CREATE TRIGGER "listed" INSTEAD OF INSERT ON "catalog" BEGIN INSERT INTO books(title) VALUES(new.title); END;;

DELIMITER ;

DROP TABLE IF EXISTS "log";
CREATE TABLE "log" ("line" text);

DROP TABLE IF EXISTS "catalog";
CREATE VIEW "catalog" AS SELECT title FROM books;

-- 2027-01-05 10:00:00 UTC
`.replaceAll("\n", end);
  for (const _ of ["first", "again"]) {
    expect(await ask("/db/load", { method: "POST", body })).toMatch(/^200 /);
    await db.exec("INSERT INTO catalog VALUES('Tides')");
    expect(await db.query("SELECT title FROM books ORDER BY id")).toEqual([
      { title: "DELIMITER ;;" },
      { title: "Tides" },
    ]);
    expect(await db.query("SELECT line FROM log")).toEqual([{ line: "Tides" }]);
  }
});

type Database = Awaited<ReturnType<typeof startNode>>["db"];

async function insertsOf(db: Database, table: string): Promise<readonly string[]> {
  const columns = await db.query<{ name: string }>(`SELECT name FROM pragma_table_info('${table}')`);
  const values = columns.map((column) => `quote("${column.name}")`);
  const rows = await db.query<{ row: string }>(`SELECT concat_ws(',', ${values}) AS row FROM "${table}"`);
  return rows.map(({ row }) => `INSERT INTO "${table}" VALUES (${row});`);
}

/** Dumps a database as Adminer does: by name, with the rows of a virtual table and then its shadow tables. */
async function adminerDump(db: Database): Promise<string> {
  const parts = ["-- Adminer 6.3.5 SQLite 3.46.1 dump"];
  const schema = await db.query<{ type: string; name: string; sql: string }>(
    "SELECT type, name, sql FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*' ORDER BY tbl_name, type",
  );
  for (const { type, name, sql } of schema) {
    if (type === "trigger") {
      parts.push(`DELIMITER ;;\n${sql};;\nDELIMITER ;`);
      continue;
    }
    parts.push(`DROP TABLE IF EXISTS "${name}";`, `${sql};`, ...(await insertsOf(db, name)));
  }
  return parts.join("\n");
}

test.each(["", ", content=notes, content_rowid=id", ", content=''"])(
  "Adminer's dump of an FTS5 table with the options %j keeps its row IDs, and is refused if a shadow table is lost",
  async (options) => {
    const source = await startNode();
    await source.db.exec(`CREATE TABLE notes(id INTEGER PRIMARY KEY, body);
      CREATE VIRTUAL TABLE search USING fts5(body${options});
      CREATE TRIGGER added AFTER INSERT ON notes BEGIN INSERT INTO search(rowid, body) VALUES(new.id, new.body); END;
      INSERT INTO notes VALUES(5, 'green tea'), (9, 'black coffee')`);
    const body = await adminerDump(source.db);
    const { db, ask } = await startNode();
    const matches = "SELECT rowid AS id FROM search('tea') ORDER BY rowid";
    for (const _ of ["first", "again"]) {
      expect(await ask("/db/load", { method: "POST", body })).toMatch(/^200 /);
      await db.exec("INSERT INTO notes VALUES(12, 'mint tea')");
      expect(await db.query(matches)).toEqual([{ id: 5 }, { id: 12 }]);
    }
    for (const partial of ["DROP TABLE search_data", body.slice(0, body.indexOf('DROP TABLE IF EXISTS "search_idx"'))])
      expect(await ask("/db/load", { method: "POST", body: partial })).toMatch(/^400 .*virtual table search: /);
    expect(await db.query(matches)).toEqual([{ id: 5 }, { id: 12 }]);
  },
);

/** Dumps virtual tables as rqlite does: it creates each, and then replaces the rows of its shadow tables. */
async function rqliteDump(db: Database): Promise<string> {
  const parts = ["PRAGMA foreign_keys=OFF;", "BEGIN TRANSACTION;"];
  const tables = await db.query<{ type: string; name: string; sql: string }>(
    `SELECT list.type, name, sql FROM pragma_table_list AS list JOIN sqlite_schema USING (name)
      WHERE list.type <> 'table' ORDER BY name`,
  );
  for (const { type, name, sql } of tables)
    parts.push(...(type === "virtual" ? [`${sql};`] : [`DELETE FROM "${name}";`, ...(await insertsOf(db, name))]));
  return [...parts, "COMMIT;"].join("\n");
}

test.each(["", ", content=''", ", columnsize=0"])(
  "rqlite's dump of an R-Tree and an FTS5 table with the options %j loads, unless it lacks a shadow table",
  async (options) => {
    const source = await startNode();
    await source.db.exec(`CREATE VIRTUAL TABLE search USING fts5(body${options});
      INSERT INTO search(rowid, body) VALUES(5, 'green tea'), (9, 'black coffee');
      CREATE VIRTUAL TABLE spans USING rtree(id, low, high); INSERT INTO spans VALUES(1, 1, 2), (2, 5, 6)`);
    const body = await rqliteDump(source.db);
    const { db, ask } = await startNode();
    const load = (sql: string): Promise<string> => ask("/db/load", { method: "POST", body: sql });
    expect(await load(body.replace(/^INSERT INTO "search_data".*/gm, ""))).toMatch(/^400 .*virtual table search: /);
    expect(await load(body)).toMatch(/^200 /);
    await db.exec("INSERT INTO search(rowid, body) VALUES(12, 'mint tea')");
    for (const table of ["search_data", "search_config", "spans_node", "spans_parent"])
      expect(await load(`DELETE FROM ${table}`)).toMatch(/^400 .*virtual table /);
    expect(await load("DELETE FROM search_data WHERE id = 1")).toMatch(/^400 .*may not be modified/);
    expect(await db.query("SELECT rowid AS id FROM search('tea') ORDER BY rowid")).toEqual([{ id: 5 }, { id: 12 }]);
    expect(await db.query("SELECT id FROM spans WHERE low > 3")).toEqual([{ id: 2 }]);
  },
);
