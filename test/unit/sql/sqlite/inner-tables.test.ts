import { describe, expect, test } from "vitest";
import { ownerFinder } from "../../../../src/core/sql/sqlite/mod.ts";
import { database, refusal, rows, startSqlite } from "./sqlite-fixture.ts";

const sqlite = await startSqlite();
const options = { foreignKeys: false };
const virtual = "CREATE VIRTUAL TABLE my_docs USING fts5(a); CREATE VIRTUAL TABLE boxes USING rtree(id, x0, x1)";

describe("shadow tables", () => {
  const fullText = ["data", "idx", "content", "docsize", "config"].map((ending) => `my_docs_${ending}`);

  test.each([...fullText, "boxes_node", "boxes_rowid", "boxes_parent"])(
    "clients can't modify, drop or rename the shadow table %s",
    (table) => {
      const { writer } = database(sqlite, `${virtual}; CREATE TABLE t(a)`);
      rows(writer, `CREATE TRIGGER clear AFTER INSERT ON t BEGIN DELETE FROM ${table}; END`);
      for (const [sql, verb] of [
        [`DELETE FROM ${table.toUpperCase()}`, "modified"],
        [`REPLACE INTO main.${table} SELECT * FROM ${table}`, "modified"],
        ["INSERT INTO t VALUES(1)", "modified"],
        [`DROP TABLE ${table}`, "dropped"],
        [`ALTER TABLE ${table} RENAME TO other`, "altered"],
      ] as const) {
        expect(refusal(writer, sql).message, sql).toBe(`table ${table} may not be ${verb}`);
      }
      writer.close();
    },
  );

  test("FTS5 and R-Tree can write their shadow tables, even in the first statement of a connection", () => {
    const { store, writer } = database(sqlite, virtual);
    writer.close();
    for (const sql of [
      "INSERT INTO boxes VALUES(1, 2, 3); INSERT INTO my_docs VALUES('a')",
      "PRAGMA table_list",
      "ALTER TABLE boxes RENAME TO b; ALTER TABLE my_docs RENAME TO d",
      "VACUUM; DROP TABLE b; DROP TABLE d",
    ]) {
      const fresh = sqlite.openWriter(store, options);
      rows(fresh, sql);
      fresh.close();
    }
  });

  test("a statement cached before a virtual table was created can't modify its shadow table", () => {
    const { writer } = database(sqlite, "CREATE TABLE my_docs_data(block)");
    const statements = ["DELETE FROM my_docs_data", "DROP TABLE my_docs_data", "DROP TABLE IF EXISTS my_docs_data"];
    for (const sql of ["DELETE FROM my_docs_data", ...statements, virtual]) rows(writer, sql);
    for (const sql of statements) expect(refusal(writer, sql).message).toContain("may not be");
    writer.close();
  });

  test.each(["this", "another"])(
    "a cached statement can't modify a shadow table through a trigger that %s connection adds later",
    (maker) => {
      const { store, writer } = database(sqlite, `${virtual}; CREATE TABLE t(a)`);
      rows(writer, "INSERT INTO t VALUES(1)");
      const other = maker === "this" ? writer : sqlite.openWriter(store, options);
      rows(other, "CREATE TRIGGER clear AFTER INSERT ON t BEGIN DELETE FROM my_docs_data; END");
      if (other !== writer) {
        other.close();
        expect(writer.refresh()).toBe(true);
      }
      expect(refusal(writer, "INSERT INTO t VALUES(1)").message).toBe("table my_docs_data may not be modified");
      writer.close();
    },
  );
});

test.each([
  ["content='s_content'", "s_content", "TABLE s_content(id INTEGER PRIMARY KEY, c0)", "AFTER"],
  ["/* none */ content = ''", "s_content", "TABLE s_content(id, c0)", "AFTER"],
  ["columnsize=0", "s_docsize", "TABLE s_docsize(id, sz)", "AFTER"],
  ["content=s_content", "s_content", "VIEW s_content AS SELECT 1 AS id, 2 AS c0", "INSTEAD OF"],
  ["detail=full", "s_node", "TABLE s_node(id, nodeno)", "AFTER"],
])(
  "with the FTS5 option %s, %s is a writable user object instead of a shadow table",
  (option, table, definition, time) => {
    const { store, writer } = database(
      sqlite,
      `CREATE VIRTUAL TABLE s USING fts5(c0, ${option}); CREATE ${definition};
     CREATE TRIGGER ai ${time} INSERT ON ${table} BEGIN INSERT INTO s(rowid, c0) VALUES(new.id, 'word'); END`,
    );
    writer.close();
    const again = sqlite.openWriter(store, options);
    expect(rows(again, `INSERT INTO ${table}(id) VALUES(7); SELECT rowid FROM s('word')`)).toEqual([[7]]);
    rows(again, `DROP ${definition.split(" ")[0]} ${table}`);
    again.close();
  },
);

test("a user's trigger on a shadow table fires when FTS5 writes to the table", () => {
  const { store, writer } = database(
    sqlite,
    `${virtual}; CREATE TABLE seen(a);
     CREATE TRIGGER ai AFTER INSERT ON my_docs_content BEGIN INSERT INTO seen VALUES(new.c0); END`,
  );
  writer.close();
  const again = sqlite.openWriter(store, options);
  expect(rows(again, "INSERT INTO my_docs VALUES('word'); SELECT a FROM seen")).toEqual([["word"]]);
  again.close();
});

test("clients can't modify sqlite_schema, the schema version or the journal mode", () => {
  const { writer } = database(sqlite, "CREATE TABLE t(a)");
  const version = rows(writer, "PRAGMA schema_version");
  for (const prefix of ["", "EXPLAIN "]) {
    for (const pragma of ["writable_schema=ON", "main.WRITABLE_SCHEMA(1)", "schema_version=99", "journal_mode=OFF"])
      rows(writer, `${prefix}PRAGMA ${pragma}`);
  }
  expect(refusal(writer, "DELETE FROM sqlite_schema").message).toBe("table sqlite_master may not be modified");
  expect(refusal(writer, "SELECT * FROM sqlite_dbpage").message).toBe("no such table: sqlite_dbpage");
  expect(rows(writer, "PRAGMA schema_version")).toEqual(version);
  expect(writer.firstColumn("PRAGMA journal_mode")).toEqual(["truncate"]);
  writer.close();
});

test("the virtual table that owns a shadow table is found without scanning all virtual tables", () => {
  let looks = 0;
  const tables = ["a", "A_b", ...Array.from({ length: 500 }, (_, at) => `f${at}`)].map((name) => ({
    get name() {
      looks++;
      return name;
    },
    sql: `CREATE VIRTUAL TABLE ${name} USING fts5(x)`,
  }));
  const ownerOf = ownerFinder({ isShadowName: () => false }, tables);
  looks = 0;
  const owners = ["a_data", "a_B_idx", "f499_config", "a_b_notes", "a"].map((name) => ownerOf(name)?.name);
  expect(owners).toEqual(["a", "A_b", "f499", undefined, undefined]);
  expect(looks).toBeLessThan(20);
});
