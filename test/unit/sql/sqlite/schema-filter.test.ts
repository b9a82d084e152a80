import { describe, expect, test } from "vitest";
import { ownTables, type SqlConnection } from "../../../../src/core/sql/sqlite/mod.ts";
import { wholeSchema } from "../../../../src/core/sql/words/mod.ts";
import { database, prepare, refusal, rows, startSqlite, stepAll, utf8 } from "./sqlite-fixture.ts";

const sqlite = await startSqlite();
const schema = `CREATE TABLE t(a UNIQUE); CREATE TABLE log(n); CREATE VIRTUAL TABLE docs USING fts5(a); CREATE TABLE qlite_master(x);
  CREATE VIEW tables AS SELECT name FROM sqlite_master WHERE type = 'table';
  CREATE TRIGGER counted AFTER INSERT ON t BEGIN INSERT INTO log SELECT count(*) FROM sqlite_schema; END`;

/** Returns two databases that differ only in quolite's own tables. */
function pair() {
  const [plain, marked] = [database(sqlite, schema), database(sqlite, schema)];
  for (const sql of Object.values(ownTables)) expect(marked.writer.runOnSchema(sql).ok).toBe(true);
  marked.store.publish();
  return { plain, marked };
}

function shapeOf(connection: SqlConnection, sql: string) {
  const statement = prepare(connection, sql);
  const shape = Array.from({ length: statement.columnCount() }, (_, at) => [
    statement.columnName(at),
    statement.columnDeclaredType(at),
    statement.columnTableName(at),
  ]);
  statement.release();
  return shape;
}

describe("quolite's internal tables are hidden from schema queries", () => {
  const { plain, marked } = pair();
  const reader = marked.reader().connection;

  test.each([
    ["SELECT * FROM sqlite_master"],
    ["SELECT rowid, * FROM main.sqlite_schema ORDER BY rowid DESC"],
    ['SELECT count(*) FROM "SQLITE_MASTER"'],
    ["SELECT count(*) FROM [main].`sqlite_schema`"],
    ["SELECT main.sqlite_master.name FROM 'sqlite_master'"],
    ["SELECT (SELECT count(*) FROM sqlite_master), EXISTS(SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_tokens')"],
    [
      "WITH all_names AS (SELECT name FROM sqlite_master UNION ALL SELECT name FROM sqlite_temp_master) SELECT * FROM all_names",
    ],
    ["SELECT a.name, b.name FROM sqlite_master a LEFT JOIN sqlite_schema b ON b.tbl_name = a.name ORDER BY 1, 2"],
    ["SELECT m.name, c.name FROM sqlite_master m, pragma_table_info(m.name) c ORDER BY 1, 2"],
    [
      "SELECT a.name, b.name FROM sqlite_master a JOIN sqlite_master b ON b.name = upper(a.name) COLLATE NOCASE ORDER BY 1",
    ],
    [
      "SELECT name FROM sqlite_master WHERE name = 't  ' COLLATE RTRIM OR tbl_name IN ('log', 'sqlite_tokens', 7, NULL) ORDER BY 1",
    ],
    [
      "SELECT name FROM sqlite_master WHERE name IN ('docs', 'log', 'x') OR tbl_name IN ('t', 'tables', 'y') ORDER BY 1",
    ],
    [
      "SELECT a.name, b.name FROM sqlite_master a LEFT JOIN sqlite_master b ON b.name = a.name OR b.tbl_name = a.name ORDER BY 1, 2",
    ],
    ["SELECT * FROM tables"],
    ["SELECT * FROM temp.sqlite_master"],
    ["SELECT name FROM sqlite_master WHERE name LIKE ? LIMIT ?", "sqlite%", 10],
    ["SELECT * FROM pragma_table_list ORDER BY name"],
    ["SELECT count(*) FROM pragma_table_list() WHERE name LIKE ?", "sqlite%"],
    ["SELECT l.* FROM sqlite_master m, pragma_table_list(m.name) l ORDER BY 2"],
    ["PRAGMA table_list(sqlite_tokens)"],
  ])("internal tables don't change the rows or columns of %s", (sql, ...values) => {
    const expected = rows(plain.writer, sql, ...values);
    for (const connection of [marked.writer, reader, reader]) {
      expect(rows(connection, sql, ...values)).toEqual(expected);
      expect(shapeOf(connection, sql)).toEqual(shapeOf(plain.writer, sql));
    }
  });

  test.each(["table_list", "main.table_list", "TEMP.table_list", "table_list('T')", 'table_list = "it\'s"'])(
    "PRAGMA %s hides the internal tables, and otherwise matches SQLite's own output",
    (pragma) => {
      const original = [];
      // EXPLAIN shows the rows that SQLite's own PRAGMA returns.
      for (const [, opcode, , register, , text] of rows(plain.writer, `EXPLAIN PRAGMA ${pragma}`))
        if (opcode === "String8" && register === 2) original.push(text);
      const listed = rows(reader, `PRAGMA ${pragma}`).map(([, name]) => name);
      expect(listed.sort()).toEqual(original.sort());
      for (const [, type, table] of shapeOf(reader, `PRAGMA ${pragma}`)) expect([type, table]).toEqual([null, null]);
    },
  );

  test.each([
    ["INSERT INTO t VALUES(?)", "SELECT * FROM log", 1],
    ["INSERT INTO t SELECT name FROM sqlite_master WHERE name GLOB ?", "SELECT * FROM t", "s*"],
    ["CREATE TABLE copy AS SELECT name FROM sqlite_master UNION SELECT name FROM sqlite_schema", "SELECT * FROM copy"],
    ["CREATE TABLE copy AS SELECT name FROM sqlite_master WHERE ?", "SELECT * FROM copy", 0],
    ["CREATE TABLE copy AS SELECT name FROM sqlite_master WHERE name LIKE ? LIMIT ?", "SELECT * FROM copy", "s%", 9],
    [
      "ALTER TABLE t RENAME TO u; ALTER TABLE u ADD b; DROP TABLE docs; ANALYZE; VACUUM",
      "SELECT * FROM tables ORDER BY 1",
    ],
  ])("internal tables don't change the effect of %s", (sql, query, ...values) => {
    const [expected, found] = Object.values(pair()).map(({ writer }) => {
      rows(writer, sql, ...values);
      const result = [rows(writer, query), rows(writer, "PRAGMA integrity_check")];
      writer.close();
      return result;
    });
    expect(found).toEqual(expected);
  });

  test("a join with pragma_table_list scans it once instead of once per outer row", () => {
    const sql = "EXPLAIN QUERY PLAN SELECT * FROM sqlite_schema s JOIN pragma_table_list l USING (name)";
    for (const { writer } of [plain, marked]) expect(rows(writer, sql)[0]?.[3]).toMatch(/^SCAN l /);
  });

  test("hidden internal tables can still be read by name, and internal queries see them in the schema", () => {
    expect(rows(reader, "SELECT count(*) FROM sqlite_requests")).toEqual([[0]]);
    const sql = "WHERE name = 'sqlite_tokens'";
    expect(rows(reader, `SELECT count(*) FROM ${wholeSchema} ${sql}`)).toEqual([[1]]);
    expect(reader.firstColumn(`SELECT name FROM sqlite_schema ${sql}`)).toEqual(["sqlite_tokens"]);
  });

  test("selecting from sqlite_master of an unknown database fails with 'no such table'", () => {
    expect(refusal(reader, "SELECT * FROM missing.sqlite_master").message).toContain("no such table");
  });
});

test("a schema query that was cached before the internal tables were created doesn't reveal them", () => {
  const { writer, store, reader } = database(sqlite, "CREATE TABLE t(a)");
  const { connection } = reader();
  const short = () => sqlite.openReader(reader().snapshots, { foreignKeys: false, isShort: true });
  const sql = "SELECT name FROM sqlite_master";
  const early = short();
  for (const one of [writer, connection, early]) {
    const statement = prepare(one, sql);
    expect(stepAll(statement)).toEqual([["t"]]);
    statement.release();
  }
  writer.runOnSchema(ownTables.sqlite_requests);
  store.publish();
  for (const one of [writer, connection]) expect(rows(one, sql)).toEqual([["t"]]);
  for (const one of [early, short()]) expect(one.prepare(utf8(sql), 0)).toMatchObject({ error: { code: 23 } });
});

test("a self-join of the filtered sqlite_master on a name doesn't scan the schema for each row", () => {
  const tables = Array.from({ length: 300 }, (_, at) => `CREATE TABLE t${at}(a)`);
  const { writer } = database(sqlite, `BEGIN; ${tables.join(";")}; COMMIT`);
  writer.runOnSchema(ownTables.sqlite_requests);
  let checks = 0;
  // There is a check every 2,000 steps, and 300 scans would take half a million.
  writer.setInterrupt(() => ++checks > 50);
  const sql = "SELECT count(*) FROM sqlite_master a LEFT JOIN sqlite_master b ON b.tbl_name = a.name";
  expect(rows(writer, sql)).toEqual([[300]]);
});

test.each([
  ["SELECT * FROM pragma_encoding", [["UTF-8"]]],
  ["SELECT rowid, encoding FROM pragma_encoding()", [[1, "UTF-8"]]],
  ["SELECT encoding, page_size FROM pragma_encoding, pragma_page_size", [["UTF-8", 4096]]],
  ["SELECT name, arg FROM pragma_table_list WHERE arg = 'T'", [["t", "T"]]],
  ["SELECT arg FROM t, pragma_table_list(a)", [["t"], ["T"]]],
])("the table-valued PRAGMA query %s returns the expected rows on the writer and on a reader", (sql, expected) => {
  const { writer, reader } = database(sqlite, "CREATE TABLE t(a); INSERT INTO t VALUES('t'), ('gone'), ('T')");
  for (const connection of [writer, reader().connection]) expect(rows(connection, sql)).toEqual(expected);
});

test.each([
  "SELECT name FROM sqlite_master WHERE sql NOT LIKE '%USING fts5%' -- Skip virtual tables. sqlite_master lists them",
  "SELECT name FROM (SELECT '2' AS k UNION ALL SELECT '3.0') LEFT JOIN sqlite_master ON rootpage = CAST(k AS TEXT)",
])("internal tables don't change the rows of %s", (sql) => {
  const { plain, marked } = pair();
  expect(rows(marked.writer, sql)).toEqual(rows(plain.writer, sql));
});
