import { readFileSync } from "node:fs";
import { afterAll, expect, test } from "vitest";
import type { Database } from "../../../../src/core/client/mod.ts";
import { open } from "../../../support/this-runtime.ts";
import { database, startSqlite } from "../../../unit/sql/sqlite/sqlite-fixture.ts";

const node = await open({ memory: true });
afterAll(() => node.close());
let count = 0;

async function tenant(script: string) {
  const db = await node.databases.create(`tenant${++count}`);
  await db.exec(script);
  return db;
}

const textOf = async (db: Pick<Database, "query">) =>
  (await db.query("SELECT sql FROM sqlite_schema WHERE name = 't'"))[0]?.sql;
const values = async (db: Database) => (await db.query("SELECT quote(c) AS c FROM t NOT INDEXED")).map(({ c }) => c);
const isIntact = async (db: Database) =>
  expect(await db.query("PRAGMA integrity_check")).toEqual([{ integrity_check: "ok" }]);

test("only the column's definition changes in the table's text", async () => {
  const table = (definition: string) =>
    `CREATE TABLE "t" /* (, */ ([a,b] TEXT DEFAULT 'x,)', -- c, d\n ${definition} /* kept */, g AS (max(c, 1)) STORED, CHECK ("t".c <> 9), UNIQUE (g))`;
  await node.exec(table("c DECIMAL(5, 2) CHECK (c IN (1, 2))"));
  await node.exec(
    'ALTER TABLE main.`t` ALTER COLUMN "C" TO "c" integer NOT NULL DEFAULT (min(7, 8)) -- why\n; INSERT INTO t DEFAULT VALUES',
  );
  expect([await textOf(node), await values(node)]).toEqual([table('"c" integer NOT NULL DEFAULT (min(7, 8))'), ["7"]]);
});

test.each([
  [
    "rows that are older than the column",
    "CREATE TABLE t(a); INSERT INTO t VALUES(1); ALTER TABLE t ADD c DEFAULT 'old'",
    "c DEFAULT 'new'",
    ["'old'"],
  ],
  [
    "older rows without a default",
    "CREATE TABLE t(a); INSERT INTO t VALUES(1); ALTER TABLE t ADD c; CREATE INDEX i ON t(c)",
    "c DEFAULT 5",
    ["NULL"],
  ],
  [
    "older rows with a new type",
    "CREATE TABLE t(a); INSERT INTO t VALUES(1); ALTER TABLE t ADD c INTEGER DEFAULT 5; INSERT INTO t VALUES(2, 6)",
    "c REAL DEFAULT 7",
    ["5.0", "6.0"],
  ],
  [
    "whole reals in a key",
    "CREATE TABLE t(c PRIMARY KEY, a); CREATE INDEX i ON t(c / 2); INSERT INTO t VALUES(5.0, 1)",
    "c INT PRIMARY KEY",
    ["5"],
  ],
  ["fractions", "CREATE TABLE t(c REAL); INSERT INTO t VALUES(5), (2.5), (1e30)", "c INTEGER", ["5", "2.5", "1.0e+30"]],
  [
    "whole reals",
    "CREATE TABLE t(c REAL); CREATE INDEX i ON t(c || ''); INSERT INTO t VALUES(5), (2.5)",
    "c",
    ["5.0", "2.5"],
  ],
  [
    "an index in a new collation",
    "CREATE TABLE t(c TEXT); CREATE INDEX i ON t(c); INSERT INTO t VALUES('a'), ('B')",
    "c TEXT COLLATE NOCASE",
    ["'a'", "'B'"],
  ],
  [
    "a key in a new collation",
    "CREATE TABLE t(c PRIMARY KEY, d) WITHOUT ROWID; INSERT INTO t VALUES('a', 1), ('B', 2)",
    "c PRIMARY KEY COLLATE NOCASE",
    ["'a'", "'B'"],
  ],
  [
    "the row ID",
    "CREATE TABLE t(c INTEGER PRIMARY KEY); INSERT INTO t VALUES(4)",
    "c INTEGER PRIMARY KEY NOT NULL",
    ["4"],
  ],
  [
    "a generated column",
    "CREATE TABLE t(a, c AS (a + a) STORED); INSERT INTO t VALUES(4)",
    "c INTEGER AS (2 * a) STORED",
    ["8"],
  ],
])("%s keep their values", async (_, script, definition, expected) => {
  const db = await tenant(script);
  await db.execute(`ALTER TABLE t ALTER COLUMN c TO ${definition}`);
  expect([await values(db), await textOf(db)]).toEqual([expected, expect.stringContaining(definition)]);
  await isIntact(db);
});

test.each([
  "t(c INTEGER)",
  "t(c INTEGER, g ANY AS (2 * c) STORED) STRICT",
  "t(c INTEGER, PRIMARY KEY (c)) WITHOUT ROWID",
  "t(c INTEGER, a, PRIMARY KEY (c DESC)) WITHOUT ROWID",
  "t(c INTEGER, UNIQUE (c))",
])("in %s, integers become reals and integers again", async (table) => {
  const db = await tenant(`CREATE TABLE ${table}; CREATE INDEX halves ON t(c / 2); CREATE INDEX texts ON t(c || '');
    CREATE INDEX odd ON t(c) WHERE c / 2 * 2 <> c; INSERT INTO t(c) VALUES(-5), (0), (1 << 50), (1 << 60)`);
  const state = "SELECT typeof(c) AS type, count(*) AS n FROM t WHERE c IN (-5, 0, 1 << 50, 1 << 60) GROUP BY 1";
  for (const type of ["real", "integer"]) {
    await db.execute(`ALTER TABLE t ALTER COLUMN c TO c ${type}`);
    expect(await db.query(state)).toEqual([{ type, n: 4 }]);
    await isIntact(db);
  }
});

test("an unchanged definition works in every kind of transaction, and leaves the schema's version", async () => {
  const db = await tenant("CREATE TABLE t(c TEXT NOT NULL)");
  const [sql, version] = ["ALTER TABLE t ALTER COLUMN c TO c TEXT NOT NULL", await db.query("PRAGMA schema_version")];
  await db.execute(sql);
  for (const mode of ["immediate", "deferred", "parallel"] as const) {
    await db.transaction((tx) => tx.execute(sql), mode);
    await db.transaction((tx) => tx.execute(sql).then(() => tx.execute("INSERT INTO t VALUES('a')")), mode);
  }
  expect([await db.query("PRAGMA schema_version"), await values(db)]).toEqual([version, ["'a'", "'a'", "'a'"]]);
});

test("a rewrite doesn't convert a value that libSQL has left with a wrong type in another column", async () => {
  const { store } = database(await startSqlite(), "CREATE TABLE t(c INTEGER, zip INTEGER); INSERT INTO t VALUES(1, 5)");
  const body = Buffer.from(
    Buffer.from(store.image()).toString("latin1").replace("zip INTEGER", "zip VARCHAR"),
    "latin1",
  );
  const db = await tenant("SELECT 1");
  await node.fetch(`/db/load?db=tenant${count}`, { method: "POST", body });
  await expect(db.execute("ALTER TABLE t ALTER COLUMN c TO c REAL")).rejects.toThrow("stored values of zip");
  await db.execute("ALTER TABLE t ALTER COLUMN c TO c INTEGER NOT NULL DEFAULT 2");
  expect(await db.query("SELECT * FROM t")).toEqual([{ c: 1, zip: 5 }]);
});

const keys = "PRIMARY KEY, AUTOINCREMENT, UNIQUE and GENERATED must stay as they are";
test.each([
  ["(c)", "NULL", "c NOT NULL ON CONFLICT REPLACE DEFAULT 1", "NULL value in t.c"],
  ["(c)", "5", "c CHECK (c < 5)", "CHECK constraint failed"],
  ["(c INTEGER)", "5", "c TEXT", "that would change stored values of c"],
  ["(c TEXT)", "'007'", "c INTEGER", "that would change stored values of c"],
  ["(c INTEGER)", "9007199254740993", "c REAL", "that would change stored values of c"],
  ["(c INTEGER)", "9223372036854775807", "c REAL", "that would change stored values of c"],
  ["(c REAL)", "5", "c TEXT", "that would change stored values of c"],
  ["(c REAL) STRICT", "2.5", "c INTEGER", "cannot store REAL value in INTEGER column t.c"],
  ["(c INTEGER, g AS (c / 2))", "5", "c REAL", "that would change stored values of g"],
  ["(c INTEGER CHECK (c / 2 = 2))", "5", "c REAL CHECK (c / 2 = 2)", "CHECK constraint failed"],
  ["(c CHECK (c <> 'a'))", "'A'", "c CHECK (c <> 'A')", "CHECK constraint failed"],
  ["(c CHECK (c <> 'a'))", "'A'", "c CHECK (c <> 'a') COLLATE NOCASE", "CHECK constraint failed"],
  ["(c)", "1", "c CHECK (c < date('now'))", "non-deterministic use of date()"],
  ["(c)", "NULL", "c CHECK (1) NOT NULL", "NULL value in t.c"],
  ["(a, c AS (a))", "NULL", "c AS (a) NOT NULL", "NULL value in t.c"],
  ["(a, c AS (a) STORED)", "1", "c AS (a + 1) STORED", "that would change stored values of c"],
  ["(c TEXT) STRICT", "'x'", "c INTEGER", "cannot store TEXT value in INTEGER column t.c"],
  ["(c TEXT) STRICT", "'x'", "c DATE", "unknown datatype"],
  ["(c, g AS (c = 'a') STORED)", "'A'", "c COLLATE NOCASE", "that would change stored values of g"],
  ["(c UNIQUE)", "'a'), ('A'", "c UNIQUE COLLATE NOCASE", "UNIQUE constraint failed"],
  ["(c)", "1", "c UNIQUE", keys],
  ["(c UNIQUE)", "1", "c", keys],
  ["(c)", "1", "c INTEGER PRIMARY KEY", keys],
  ["(c INTEGER, PRIMARY KEY (c))", "1", "c INT", keys],
  ["(c INTEGER PRIMARY KEY)", "1", "c INTEGER PRIMARY KEY AUTOINCREMENT", keys],
  ["(c, g AS (1))", "1", "c, d", "expected the definition of one column"],
  ["(c)", "1", "c) --", "expected the definition of one column"],
  ["(c)", "1", "d", "use ALTER TABLE … RENAME COLUMN"],
  ["(c)", "1", "c COLLATE missing", "no such collation sequence"],
  ["(c)", "1", "c CHECK (d > 0)", "no such column: d"],
])("in t%s with %s, the definition %s is refused and changes nothing", async (table, row, definition, message) => {
  const db = await tenant(`CREATE TABLE t${table}; INSERT INTO t VALUES(${row})`);
  const before = [await textOf(db), await values(db)];
  const error = await db.execute(`ALTER TABLE t ALTER COLUMN c TO ${definition}`).catch((thrown) => thrown);
  expect(error.message).toContain("column c can't be altered: ");
  expect(error.message).toContain(message);
  expect([await textOf(db), await values(db)]).toEqual(before);
  await isIntact(db);
});

test.each([
  ["missing", "no such table"],
  ["t", "no such column"],
  ["v", "view"],
  ["docs", "virtual table"],
  ["docs_content", "may not be altered"],
  ["sqlite_schema", "may not be altered"],
])("a column of %s can't be altered", async (table, message) => {
  const db = await tenant(
    "CREATE TABLE t(a); CREATE VIEW v AS SELECT 1 AS id; CREATE VIRTUAL TABLE docs USING fts5(id)",
  );
  await expect(db.execute(`ALTER TABLE ${table} ALTER COLUMN id TO id TEXT`)).rejects.toThrow(message);
});

test("no trigger fires and no child row changes, and both work again afterwards", async () => {
  const db =
    await tenant(`CREATE TABLE t(c INTEGER UNIQUE); CREATE TABLE child(c REFERENCES t(c) ON DELETE CASCADE ON UPDATE SET NULL);
    CREATE TABLE log(c); CREATE TRIGGER r AFTER UPDATE ON t BEGIN INSERT INTO log VALUES(new.c); END; INSERT INTO t VALUES(1); INSERT INTO child VALUES(1)`);
  const state = "SELECT (SELECT c FROM child) AS child, (SELECT count(*) FROM log) AS logged";
  await db.transaction(async (tx) => {
    await tx.execute("ALTER TABLE t ALTER COLUMN c TO c NUMERIC UNIQUE");
    expect(await tx.query(state)).toEqual([{ child: 1, logged: 0 }]);
    await tx.execute("UPDATE t SET c = 2");
  });
  expect(await db.query(state)).toEqual([{ child: null, logged: 1 }]);
});

test.each(["immediate", "deferred", "parallel"] as const)(
  "a transaction of mode %s outlives a refusal, and its rollback undoes a change",
  async (mode) => {
    const db = await tenant("CREATE TABLE t(c DEFAULT 1)");
    const alter = (tx: Pick<Database, "execute">, definition: string) =>
      tx.execute(`ALTER TABLE t ALTER COLUMN c TO ${definition}`);
    await db.transaction(async (tx) => {
      await tx.execute("INSERT INTO t VALUES(NULL)");
      await expect(alter(tx, "c NOT NULL")).rejects.toThrow("NULL value");
      await alter(tx, "c DEFAULT 2");
    }, mode);
    const undone = db.transaction((tx) => alter(tx, "c DEFAULT 3").then(() => Promise.reject(new Error("undo"))), mode);
    await expect(undone).rejects.toThrow("undo");
    await db.execute("INSERT INTO t DEFAULT VALUES");
    expect(await values(db)).toEqual(["NULL", "2"]);
  },
);

test("a table that was rolled back after a refusal is gone, also when another one gets its place", async () => {
  await node.exec("CREATE TABLE nulls(c); INSERT INTO nulls VALUES(NULL)");
  const sql = [
    "BEGIN",
    "CREATE TABLE x(a)",
    "ALTER TABLE nulls ALTER COLUMN c TO c NOT NULL",
    "SELECT * FROM x",
    "ROLLBACK",
  ];
  const steps = sql.map((one) => ({ stmt: { sql: one } }));
  await node.fetch("/v1/batch", { method: "POST", body: Buffer.from(JSON.stringify({ batch: { steps } })) });
  await node.transaction((tx) => tx.execute("CREATE TABLE y(a)"));
  await expect(node.exec("INSERT INTO x SELECT * FROM (VALUES(1))")).rejects.toThrow("no such table: x");
});

test("the manual's steps turn a column's numbers into texts", async () => {
  const page = readFileSync(new URL("../../../../docs/reference/libsql.md", import.meta.url), "utf8");
  const db = await tenant("CREATE TABLE users(zip INTEGER); INSERT INTO users VALUES(5)");
  await db.exec(/ALTER TABLE users ALTER COLUMN zip[^`]*/.exec(page)?.[0] ?? "");
  expect(await db.query("SELECT zip FROM users")).toEqual([{ zip: "5" }]);
});

test("a change stream sees the statement and no rows", async () => {
  const db = await tenant("CREATE TABLE t(c REAL); INSERT INTO t VALUES(5)");
  const sql = "ALTER TABLE t ALTER COLUMN c TO c DEFAULT 1";
  for await (const event of db.changes()) {
    if (event.type === "position") await db.execute(sql);
    else {
      expect(event).toMatchObject({ events: [{ sql }] });
      break;
    }
  }
});

test("a query can't alter a column, a timeout changes nothing, and SQLite's own forms still work", async () => {
  await node.exec(
    "CREATE TABLE big(c); INSERT INTO big WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 50000) SELECT i FROM n",
  );
  const body = Buffer.from('["ALTER TABLE big ALTER COLUMN c TO c INTEGER"]');
  const post = async (path: string) => (await node.fetch(path, { method: "POST", body })).text();
  expect(await post("/db/query")).toContain("attempt to change database via query operation");
  // On a busy machine, the time can be up before the statement begins, which has another message.
  await expect.poll(() => post("/db/execute?db_timeout=5ms")).toContain("timeout");
  await node.execute("ALTER TABLE big ALTER COLUMN c SET NOT NULL");
  expect(await node.query("SELECT sql FROM sqlite_schema WHERE name = 'big'")).toEqual([
    { sql: "CREATE TABLE big(c NOT NULL)" },
  ]);
});
