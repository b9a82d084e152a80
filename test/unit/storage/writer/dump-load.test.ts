import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { GroupEngine, sqlite } from "./group-fixture.ts";

const dump = readFileSync(join(import.meta.dirname, "../../../fixtures/sqlite3-dumps/3.53.4.sql"), "utf8");
const withoutTransaction = dump.replace("BEGIN TRANSACTION;", "").replace("COMMIT;", "");

const tableRow = (name: string, sql: string): string =>
  `INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES('table','${name}','${name}',0,'${sql}');`;

/** Loads SQL into a database with one table. Returns the response, the table names and the integrity check. */
async function load(
  sql: string,
): Promise<{ readonly answer: string; readonly tables: string; readonly check: string }> {
  const engine = new GroupEngine(await sqlite());
  engine.run({ sql: ["CREATE TABLE old(a)"] });
  const [answer = ""] = engine.run({ endpoint: "load", sql });
  const [tables = ""] = engine.run({ endpoint: "request", sql: ["SELECT group_concat(name) AS n FROM sqlite_schema"] });
  const [check = ""] = engine.run({ endpoint: "request", sql: ["PRAGMA integrity_check"] });
  engine.close();
  return { answer, tables, check };
}

describe("loading a SQL dump that would corrupt the database", () => {
  test.each([
    [
      "an FTS5 table that lacks its shadow tables",
      tableRow("f", "CREATE VIRTUAL TABLE f USING fts5(a)"),
      "virtual table f: ",
    ],
    [
      "a schema row whose SQL names another table",
      tableRow("f", "CREATE VIRTUAL TABLE g USING dbstat"),
      "malformed database schema (f)",
    ],
    [
      "a schema-qualified virtual table name",
      tableRow("f", "CREATE VIRTUAL TABLE main.f USING dbstat"),
      "malformed database schema (f)",
    ],
    [
      "two statements in one schema row",
      tableRow("f", "CREATE VIRTUAL TABLE f USING dbstat; SELECT 1"),
      "malformed database schema (f)",
    ],
    [
      "a virtual table whose name is taken",
      tableRow("old", "CREATE VIRTUAL TABLE old USING dbstat"),
      "table old already exists",
    ],
    [
      "the same virtual table twice",
      tableRow("f", "CREATE VIRTUAL TABLE f USING dbstat").repeat(2),
      "table f already exists",
    ],
    ["an inconsistent full-text index", withoutTransaction.replace("666f78", "666f79"), "virtual table own 'text: "],
    [
      "a syntax error among the shadow tables",
      withoutTransaction.replace(/CREATE TABLE IF NOT EXISTS 'words_idx'[\s\S]*/, "x"),
      "near",
    ],
    ["a final ROLLBACK", dump.replace("COMMIT;", "ROLLBACK; -- due to errors"), "nothing was loaded: the dump ends"],
  ])("loading a SQL dump with %s fails and changes nothing", async (_name, sql, error) => {
    const { answer, tables, check } = await load(sql);
    expect(answer).toContain(`{"results":[{"error":"`);
    expect(answer).toContain(error);
    expect(tables).toContain('[["old"]]');
    expect(check).toContain('[["ok"]]');
  });
});

test.each([
  "INSERT INTO sqlite_schema VALUES('table','u','u',2,'CREATE TABLE u(a)')",
  "INSERT INTO sqlite_schema VALUES('trigger','u','old',0,'CREATE VIRTUAL TABLE u USING dbstat')",
  "INSERT OR REPLACE INTO sqlite_schema(rowid,type,name,tbl_name,rootpage,sql)VALUES(1,'table','u','u',0,'CREATE VIRTUAL TABLE u USING dbstat')",
  "INSERT INTO sqlite_schema VALUES('table','sqlite_u','sqlite_u',0,'CREATE VIRTUAL TABLE sqlite_u USING dbstat')",
  "INSERT INTO sqlite_schema SELECT * FROM sqlite_schema",
  "UPDATE sqlite_schema SET sql = 'x'",
  "DELETE FROM sqlite_schema",
])("a SQL dump can't modify sqlite_schema except to add a virtual table: %s", async (sql) => {
  const { answer, tables, check } = await load(`PRAGMA writable_schema=ON; ${sql}; PRAGMA writable_schema=OFF`);
  expect(answer).toContain("table sqlite_master may not be modified");
  expect(tables).toContain('[["old"]]');
  expect(check).toContain('[["ok"]]');
});

test.each([
  ["a tokenizer", dump.replace("porter unicode61", "own")],
  ["a module", dump.replace("USING fts5(name", "USING fts4(name")],
])("a SQL dump still loads if one of its virtual tables needs %s that this build lacks", async (_name, sql) => {
  const { answer, tables } = await load(sql);
  expect(answer).not.toContain("error");
  expect(tables).toContain("words,words_data");
});

test("after a SQL dump is loaded, later requests can't write to sqlite_schema or to shadow tables", async () => {
  const engine = new GroupEngine(await sqlite());
  expect(engine.run({ endpoint: "load", sql: dump })[0]).not.toContain("error");
  const answers = engine.run(
    { sql: [tableRow("f", "CREATE VIRTUAL TABLE f USING dbstat")] },
    { sql: ["DELETE FROM words_data"] },
    { sql: ["INSERT INTO words(rowid, name, note) VALUES(9, 'yew', '')"] },
  );
  expect(answers[0]).toContain("may not be modified");
  expect(answers[1]).toContain("may not be modified");
  expect(answers[2]).not.toContain("error");
  engine.close();
});

const fixture = (name: string): string =>
  readFileSync(join(import.meta.dirname, "../../../fixtures/schemas", name), "utf8");

test.each([
  [
    "a dump with a trigger on an FTS5 external content table",
    fixture("own-content.sql"),
    "INSERT INTO log_content(t) VALUES('a')",
  ],
  ["Rails' structure.sql", fixture("rails-structure.sql"), "INSERT INTO places VALUES(1, 2, 3)"],
  [
    "a schema that creates shadow tables without IF NOT EXISTS",
    fixture("rails-structure.sql").replaceAll("IF NOT EXISTS ", ""),
    "INSERT INTO fts_notes(title) VALUES('a')",
  ],
])("%s loads successfully, and its tables accept writes", async (_name, sql, write) => {
  const engine = new GroupEngine(await sqlite());
  expect(engine.run({ endpoint: "load", sql })[0]).not.toContain("error");
  engine.writer.close();
  expect(engine.run({ sql: [write] })[0]).toContain('"rows_affected":1');
  expect(engine.rows("PRAGMA integrity_check")).toContain('[["ok"]]');
  engine.close();
});

describe("loading a Cloudflare D1 export with foreign keys on", () => {
  const exported = `PRAGMA defer_foreign_keys=TRUE;
CREATE TABLE child(id INTEGER PRIMARY KEY AUTOINCREMENT, p NOT NULL REFERENCES parent(id) ON DELETE CASCADE);
INSERT INTO "child" VALUES(1,1);
CREATE TABLE parent(id INTEGER PRIMARY KEY);
INSERT INTO "parent" VALUES(1);
DELETE FROM sqlite_sequence;
CREATE TRIGGER t AFTER UPDATE ON parent BEGIN SELECT 1; DELETE FROM child; END;
`;

  test("a D1 export loads although child rows precede their parents, and foreign keys are enforced afterwards", async () => {
    const engine = new GroupEngine(await sqlite(), true);
    expect(engine.run({ endpoint: "load", sql: exported })[0]).not.toContain("error");
    expect(engine.run({ sql: ["INSERT INTO child VALUES(2, 2)"] })[0]).toContain("FOREIGN KEY constraint failed");
    const migration = "PRAGMA defer_foreign_keys=TRUE; DELETE FROM parent";
    expect(engine.run({ endpoint: "load", sql: migration })[0]).not.toContain("error");
    expect(engine.rows("SELECT count(*) FROM child")).toContain("[[0]]");
    engine.close();
  });

  test("a D1 export with a foreign key violation is rolled back completely", async () => {
    const engine = new GroupEngine(await sqlite(), true);
    const [answer] = engine.run({ endpoint: "load", sql: exported.replace("VALUES(1,1)", "VALUES(1,2)") });
    expect(answer).toContain("FOREIGN KEY constraint failed: nothing was loaded");
    expect(engine.rows("SELECT count(*) FROM sqlite_schema")).toContain("[[0]]");
    engine.close();
  });
});
