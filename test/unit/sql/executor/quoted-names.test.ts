import { describe, expect, test } from "vitest";
import { protocolTexts } from "../../../../src/core/base/mod.ts";
import { bodyOf, show, startSqlite, type TestDatabase } from "./database.ts";
import { openTableT, rows } from "./table-t.ts";

const sqlite = await startSqlite();
const strict = { isStrict: true };

const unknown = (name: string): string =>
  `no such column: "${name}" - should this be a string literal in single-quotes?`;

/** Its definitions have strings in double quotes, as those from rqlite's routes may. */
const database = (): TestDatabase =>
  openTableT(sqlite, false, [
    "INSERT INTO t VALUES(1, 'a'), (2, 'b')",
    `CREATE TABLE old(a CHECK (a <> "bad"), b DEFAULT "none", c AS (a || "!"), "x""y", "x\`y")`,
    'CREATE INDEX partial ON old(a) WHERE a <> "skipped"',
    'CREATE VIEW labels AS SELECT id, "label" AS label FROM t',
    'CREATE TRIGGER copies AFTER INSERT ON old BEGIN INSERT INTO t(v) VALUES("copy of " || new.a); END',
  ]);

interface Entry {
  readonly error?: string;
  readonly columns?: readonly string[];
  readonly values?: readonly unknown[];
}

const entryOf = (response: string): Entry => JSON.parse(response).results[0];
const strictly = (made: TestDatabase, sql: string): Entry => entryOf(made.request([sql], strict));

function overHrana(made: TestDatabase, ...requests: readonly object[]): string {
  const outcome = made.run("request", bodyOf(JSON.stringify({ requests }), "pipeline"), {}, "alone");
  made.store.publish();
  return show(outcome);
}

describe("an unknown name in double quotes", () => {
  test.each([
    'SELECT "typo" FROM t',
    'SELECT "typo"',
    'VALUES("typo")',
    'SELECT id FROM t WHERE id = 1 ORDER BY "typo"',
    'WITH c AS (SELECT "typo" FROM t) SELECT * FROM c',
    'SELECT "label", "typo" FROM labels',
    'SELECT "typo"`alias` FROM t',
    'SELECT "typo" FROM sqlite_schema, t',
    'EXPLAIN QUERY PLAN SELECT "typo" FROM t',
    'DELETE FROM "t" WHERE "typo" IS NOT NULL',
    'DELETE FROM t WHERE "typo" NOT IN (SELECT name FROM sqlite_schema)',
    'UPDATE t SET v = id || "typo"',
    'INSERT INTO t(v) VALUES("typo")',
    "INSERT INTO t VALUES(1, 'a') ON CONFLICT DO UPDATE SET v = \"typo\"",
    "INSERT INTO old(a) VALUES('x') RETURNING \"typo\"",
    'CREATE INDEX i ON t("typo")',
    'CREATE UNIQUE INDEX IF NOT EXISTS i ON t(v) WHERE "typo" IS NULL',
    'CREATE TABLE u(a CHECK ("typo" > 0))',
    'CREATE TABLE u(a, b AS ("typo"))',
    'CREATE TABLE IF NOT EXISTS u AS SELECT "typo" FROM t',
    'CREATE VIEW w(a) AS SELECT "typo" FROM labels',
    'CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW WHEN new.v = "typo" BEGIN SELECT 1; END',
    'CREATE TRIGGER g AFTER DELETE ON t BEGIN SELECT 1; DELETE FROM t WHERE id = "old"."id" OR "typo"; END',
    'CREATE TRIGGER g BEFORE DELETE ON t BEGIN SELECT RAISE(ABORT, "typo"); END',
    'ALTER TABLE t ADD COLUMN w AS (v || "typo")',
    'ALTER TABLE t ADD w DEFAULT 1 CHECK (w > 0 AND w <> "typo")',
  ])("fails %s, which runs by rqlite's rules", (sql) => {
    const made = database();
    const state = "SELECT (SELECT group_concat(v) FROM t), (SELECT group_concat(sql) FROM sqlite_schema)";
    const before = rows(made, state);
    expect(strictly(made, sql).error).toBe(unknown("typo"));
    expect(overHrana(made, { type: "sequence", sql })).toContain("should this be a string literal");
    expect(rows(made, state)).toBe(before);
    expect(entryOf(made.request([sql])).error).toBeUndefined();
  });

  test.each(["", 'a""b', "a`b", "a]b"])("is found if it is %j", (name) => {
    expect(strictly(database(), `SELECT "${name}" FROM t`).error).toBe(unknown(name));
  });

  test.each([
    [['PRAGMA foreign_keys=OFF; BEGIN; DELETE FROM t WHERE "typo" IS NOT NULL; COMMIT']],
    [['PRAGMA foreign_keys=OFF; BEGIN TRANSACTION; CREATE TABLE u(a); UPDATE t SET v = "typo"; COMMIT']],
    [['PRAGMA busy_timeout=5; PRAGMA foreign_keys=ON; BEGIN; CREATE INDEX i ON t("typo"); COMMIT']],
    [["PRAGMA foreign_keys=OFF; BEGIN; COMMIT", 'DELETE FROM t WHERE "typo" IS NOT NULL']],
    [['PRAGMA foreign_keys=OFF; BEGIN; CREATE TABLE u(a); INSERT INTO u SELECT "typo" FROM t; COMMIT']],
    [["PRAGMA foreign_keys=OFF", "BEGIN", 'DELETE FROM t WHERE "typo" IS NOT NULL', "COMMIT"]],
  ])("fails %j, which only begins as a dump does", (texts) => {
    const made = database();
    const requests = texts.map((sql) => ({ type: "sequence", sql }));
    expect(made.request(texts, strict)).toContain("should this be a string literal");
    expect(overHrana(made, ...requests, { type: "close" })).toContain("should this be a string literal");
    expect(rows(made, "SELECT group_concat(v) FROM t")).toBe('"a,b"');
  });

  test("fails libSQL's describe", () => {
    const answer = overHrana(database(), { type: "describe", sql: 'SELECT "typo" FROM t' });
    expect(answer).toContain("should this be a string literal");
  });

  test("is found in each statement of a script that is longer than SQLite's window on it", () => {
    const made = database();
    const filler = `UPDATE "t" SET "v" = "v" WHERE "v" = '${"x".repeat(30_000)}';`.repeat(5);
    const long = `DELETE FROM "t" WHERE "v" = '${"x".repeat(200_000)}' OR "typo" IS NOT NULL`;
    expect(entryOf(made.execute([`${filler} INSERT INTO "t" VALUES(3, 'c'); ${long}`], strict)).error).toBe(
      unknown("typo"),
    );
    expect(rows(made)).toBe('"1,2,3"');
  });

  test("fails a cached statement after a rename, and the two rules don't share one", () => {
    const made = database();
    const [read, purge] = ['SELECT "v" FROM "t" WHERE "id" = 1', 'DELETE FROM "t" WHERE "v" = \'v\''];
    for (const options of [{}, strict]) for (const sql of [read, purge]) made.request([sql], options);
    made.execute(["ALTER TABLE t RENAME v TO w"]);
    for (let round = 0; round < 2; round++) {
      expect(strictly(made, read).error).toBe(unknown("v"));
      expect(entryOf(made.request([read])).values).toEqual([["v"]]);
      expect(strictly(made, purge).error).toBe(unknown("v"));
    }
    expect(rows(made)).toBe('"1,2"');
  });

  test.each(['DELETE FROM t WHERE "v" IS NOT NULL', 'CREATE INDEX i ON t("v")'])(
    "fails %s if the column is renamed after it was prepared",
    (sql) => {
      const { writer } = database();
      writer.hasStrictNames = true;
      const prepared = writer.prepare(new TextEncoder().encode(sql), 0);
      const statement = prepared.ok ? prepared.value.statement : null;
      expect(writer.run("ALTER TABLE t RENAME v TO w").ok).toBe(true);
      expect(statement?.step()).toMatchObject({ message: unknown("v") });
      statement?.release();
    },
  );
});

describe("the strict rule changes nothing about", () => {
  test.each([
    'SELECT "id", "label" FROM "labels"',
    'SELECT count("v"), "id" + 1, max("t"."id") /* "c" */, \'"s"\' FROM "t"',
    'SELECT * FROM (SELECT count("v"), count("v") FROM t)',
    'SELECT "x""y", "x`y", -"x""y", "x""y" + 1, -"x`y" FROM old',
    'SELECT `v`"alias", "rowid", "v" AS "other" FROM t ORDER BY "other"',
    'SELECT name FROM sqlite_master WHERE type="table"',
    'SELECT "name" FROM "sqlite_schema" ORDER BY 1',
    'SELECT m.name, c.name FROM sqlite_master m, pragma_table_info(m.name) c WHERE m.type = "view"',
    'SELECT name FROM pragma_table_info("t")',
    'PRAGMA table_info("t")',
    'INSERT INTO "old"("a") VALUES(\'x\') RETURNING "b", "c", length("a")',
    'INSERT INTO "old"("a") VALUES(\'bad\')',
    'ALTER TABLE "old" RENAME "a" TO "z"',
    'ALTER TABLE "t" RENAME TO "u"',
    'ALTER TABLE "old" DROP COLUMN "b"',
    'ALTER TABLE "old" ADD "d" DEFAULT "none" CHECK ("d" <> "a" AND "rowid" > 0)',
    'CREATE TABLE "u"("a" DEFAULT "none" CHECK ("a" > 0), "b" AS ("a"), UNIQUE("a"))',
    'CREATE TABLE "u" AS SELECT count("label") FROM "labels"',
    'CREATE TABLE IF NOT EXISTS old(a CHECK (a <> "bad"))',
    'CREATE VIEW IF NOT EXISTS "Labels" AS SELECT "label" FROM t',
    'CREATE TRIGGER IF NOT EXISTS copies AFTER INSERT ON old BEGIN SELECT "text"; END',
    'CREATE VIEW "early" AS SELECT "a" FROM "later"',
    'CREATE VIEW "tables" AS SELECT name FROM sqlite_master WHERE type = "table"',
    'CREATE TRIGGER "g" AFTER UPDATE OF "v" ON "t" WHEN new."v" BEGIN UPDATE "t" SET "v" = "v" + old."id"; END',
    'CREATE VIRTUAL TABLE "search" USING fts5("body", tokenize="porter")',
    'INSERT INTO t(v) SELECT name FROM sqlite_master WHERE type = "view"',
    'SELECT "v" "a" "b" FROM t',
    'SELECT "unclosed FROM t',
    'SELECT typo FROM "t"',
    `${protocolTexts.migrationMark}UPDATE t SET v = v || "text"`,
    'PRAGMA foreign_keys=OFF; BEGIN; CREATE TABLE u(a CHECK (a <> "bad")); INSERT INTO u VALUES("x"); COMMIT',
    'PRAGMA foreign_keys=OFF; BEGIN; DELETE FROM "t"; CREATE VIEW w AS SELECT 1 FROM t WHERE v = "x"; COMMIT',
  ])("%s", (sql) => {
    const outcomes = [{}, strict].map((options) => {
      const made = database();
      const answer = made.request([sql], options);
      return [answer, made.query(["SELECT sql FROM sqlite_schema", "SELECT * FROM t"])];
    });
    expect(outcomes[1]).toEqual(outcomes[0]);
  });

  test("a dump as a list of statements", () => {
    const dump = ["PRAGMA foreign_keys=OFF", "BEGIN TRANSACTION", 'CREATE VIEW w AS SELECT "text"', "COMMIT"];
    expect(database().request(dump, strict)).not.toContain("error");
  });

  test("resetting an AUTOINCREMENT counter", () => {
    const made = database();
    made.execute(["CREATE TABLE u(id INTEGER PRIMARY KEY AUTOINCREMENT)", "INSERT INTO u DEFAULT VALUES"]);
    made.execute(['DELETE FROM sqlite_sequence WHERE name = "u"'], strict);
    expect(rows(made, "SELECT count(*) FROM sqlite_sequence")).toBe("0");
  });

  test("a load, and the migrate of libSQL's clients", () => {
    const made = database();
    made.write("load", 'INSERT INTO t VALUES(3, "loaded")', strict);
    const migrate = (setting: string, id: number): string => {
      const texts = [
        `PRAGMA foreign_keys=${setting}`,
        "BEGIN DEFERRED",
        `INSERT INTO t VALUES(${id}, "${id}")`,
        "COMMIT",
      ];
      return overHrana(made, { type: "batch", batch: { steps: texts.map((sql) => ({ stmt: { sql } })) } });
    };
    migrate("off", 4);
    expect(migrate("on", 5)).toContain("should this be a string literal");
    expect(rows(made)).toBe('"1,2,3,4"');
  });

  test("drizzle-kit's rebuild of an empty table", () => {
    const made = database();
    made.execute(["CREATE TABLE __new_t(id, email)"]);
    const copy = 'INSERT INTO `__new_t`("id", "email") SELECT "id", "email" FROM `t`';
    expect(strictly(made, copy).error).toContain("This table rebuild would fill a column");
    made.execute(["DELETE FROM t"]);
    expect(strictly(made, copy).error).toBeUndefined();
  });
});
