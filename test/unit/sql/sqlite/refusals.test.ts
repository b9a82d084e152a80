import { beforeAll, describe, expect, test } from "vitest";
import type { SqlConnection, Sqlite } from "../../../../src/core/sql/sqlite/mod.ts";
import { type PragmaRule, pragmaRules } from "../../../../src/core/sql/sqlite/pragma-rules.ts";
import { type Database, database, refusal, rows, startSqlite } from "./sqlite-fixture.ts";

let sqlite: Sqlite;
let made: Database;
let writer: SqlConnection;
let reader: SqlConnection;
beforeAll(async () => {
  sqlite = await startSqlite();
  made = database(sqlite, "CREATE TABLE t(a); INSERT INTO t VALUES(1); CREATE VIRTUAL TABLE f USING fts5(x)");
  writer = made.writer;
  reader = made.reader().connection;
});

const named = (kind: PragmaRule["kind"]): string[] =>
  Object.entries(pragmaRules)
    .filter(([, rule]) => rule.kind === kind)
    .map(([name]) => name);

/** PRAGMAs without a rule: those that change the database file within the transaction, and those without a lasting effect. */
const writing = ["application_id", "incremental_vacuum", "user_version"];
const plain = [
  "collation_list",
  "compile_options",
  "data_version",
  "database_list",
  "foreign_key_check",
  "foreign_key_list",
  "freelist_count",
  "function_list",
  "index_info",
  "index_list",
  "index_xinfo",
  "integrity_check",
  "module_list",
  "optimize",
  "page_count",
  "pragma_list",
  "quick_check",
  "shrink_memory",
  "table_info",
  "table_list",
  "table_xinfo",
];

describe("PRAGMAs", () => {
  test("the table of PRAGMA restrictions accounts for every PRAGMA in this SQLite build, and for no others", () => {
    const known = rows(writer, "SELECT name FROM pragma_pragma_list ORDER BY name").map(([name]) => name);
    expect([...Object.keys(pragmaRules), ...writing, ...plain].sort()).toEqual([...known, "encoding"].sort());
  });

  for (const name of [...named("fixed"), ...named("constant")]) {
    test(`setting PRAGMA ${name} has no effect`, () => {
      for (const connection of [writer, reader]) {
        const before = rows(connection, `PRAGMA ${name}`);
        for (const form of [`PRAGMA ${name}=1`, `PRAGMA main.${name.toUpperCase()}(-1)`, `PRAGMA ${name} = 'off'`]) {
          const answer = rows(connection, form);
          if (answer.length > 0) expect(answer).toEqual(before);
        }
        rows(connection, `EXPLAIN PRAGMA ${name}=1`);
        rows(connection, `BEGIN; PRAGMA ${name}=1; COMMIT`);
        expect(rows(connection, `PRAGMA ${name}`)).toEqual(before);
      }
    });
  }

  test("setting a fixed PRAGMA such as journal_mode returns the value in effect, where SQLite returns one", () => {
    for (const connection of [writer, reader]) {
      expect(rows(connection, "PRAGMA journal_mode=WAL")).toEqual([["wal"]]);
      expect(rows(connection, "SELECT 1; PRAGMA main.journal_mode(DELETE)")).toEqual([["wal"]]);
      expect(rows(connection, "PRAGMA encoding")).toEqual([["UTF-8"]]);
      expect(rows(connection, "PRAGMA mmap_size=268435456")).toEqual(rows(connection, "PRAGMA mmap_size"));
      expect(rows(connection, "PRAGMA synchronous=NORMAL; PRAGMA cache_size=-64000; PRAGMA temp_store=2")).toEqual([]);
    }
  });

  for (const name of named("reading")) {
    test(`PRAGMA ${name} can be read but not set`, () => {
      for (const connection of [writer, reader]) {
        rows(connection, `PRAGMA ${name}`);
        rows(connection, `PRAGMA main.${name.toUpperCase()}`);
        const before = rows(connection, `PRAGMA ${name}`);
        for (const form of [
          `PRAGMA ${name}=1`,
          `PRAGMA ${name}(1)`,
          `PRAGMA main.${name} = -1`,
          `PRAGMA "main"."${name.toUpperCase()}"='off'`,
          `EXPLAIN PRAGMA ${name}=1`,
          `/* x */ pragma\n${name} /* y */ = OFF`,
        ]) {
          const { code, message } = refusal(connection, form);
          expect(code).toBe(23);
          expect(message).toMatch(
            new RegExp(`^PRAGMA ${name} can't be set: the |^PRAGMA ${name} can't be set: whether`),
          );
        }
        expect(rows(connection, `PRAGMA ${name}`)).toEqual(before);
      }
    });
  }

  for (const name of named("refused")) {
    test(`PRAGMA ${name} is rejected as unsupported`, () => {
      for (const form of [
        `PRAGMA ${name}`,
        `PRAGMA ${name}=1`,
        `PRAGMA main.${name}(full)`,
        `EXPLAIN PRAGMA ${name}`,
      ]) {
        for (const connection of [writer, reader]) {
          expect(refusal(connection, form).message).toBe(
            `PRAGMA ${name} is not supported: the Raft log is this database's journal`,
          );
        }
      }
    });
  }

  for (const name of [...plain, ...named("setting"), ...writing]) {
    test(`PRAGMA ${name} can be read`, () => {
      rows(writer, `PRAGMA ${name}`);
      rows(writer, `PRAGMA main.${name}`);
      rows(reader, `PRAGMA ${name === "incremental_vacuum" || name === "optimize" ? "user_version" : name}`);
    });
  }

  for (const name of writing) {
    test(`setting PRAGMA ${name} is allowed on the writer as a transactional write`, () => {
      rows(writer, `PRAGMA ${name}=7`);
      expect(writer.resetState()).toBe(false);
      if (name === "incremental_vacuum") return;
      expect(rows(writer, `PRAGMA ${name}`)).toEqual([[7]]);
      rows(writer, `BEGIN; PRAGMA ${name}=8; ROLLBACK`);
      expect(rows(writer, `PRAGMA ${name}`)).toEqual([[7]]);
      expect(refusal(reader, `PRAGMA ${name}=9`).code & 0xff).toBe(8);
    });
  }

  test("table-valued PRAGMA functions follow the same rules as PRAGMA statements", () => {
    expect(rows(writer, "SELECT * FROM pragma_journal_mode")).toEqual([["truncate"]]);
    expect(rows(writer, "SELECT name FROM pragma_table_info('t')")).toEqual([["a"]]);
    expect(refusal(writer, "SELECT * FROM pragma_wal_checkpoint").message).toMatch(/no such table|not supported/);
  });

  test("an unknown PRAGMA has no effect, as in SQLite", () => {
    expect(rows(writer, "PRAGMA no_such_thing=1")).toEqual([]);
  });
});

describe("databases and files", () => {
  for (const sql of [
    "ATTACH 'other.db' AS other",
    "ATTACH DATABASE ':memory:' AS other",
    "ATTACH '' AS other",
    "ATTACH 'file:x?vfs=kvvfs&mode=memory' AS other",
    "ATTACH ? AS other",
    "EXPLAIN ATTACH 'other.db' AS other",
    "-- a comment\nATTACH 'other.db' AS other",
  ]) {
    test(`${JSON.stringify(sql)} is rejected in the default database`, () => {
      for (const connection of [writer, reader]) {
        expect(refusal(connection, sql)).toEqual({
          code: 23,
          message: "ATTACH is not supported in the default database: only named databases can attach each other",
        });
      }
    });
  }

  test("DETACH is rejected in the default database", () => {
    expect(refusal(writer, "DETACH main").message).toBe(
      "DETACH is not supported in the default database: only named databases can attach each other",
    );
  });

  test("VACUUM works on the writer, but VACUUM INTO is rejected", () => {
    rows(writer, "VACUUM; VACUUM main");
    for (const sql of ["VACUUM INTO 'copy.db'", "VACUUM main INTO '/tmp/copy.db'", "VACUUM INTO 'file:x?vfs=memdb'"]) {
      expect(refusal(writer, sql)).toEqual({
        code: 23,
        message: "VACUUM INTO is not supported: SQL can't write files; use /db/backup instead",
      });
      expect(refusal(reader, sql).code & 0xff).toBeOneOf([8, 23]);
    }
    expect(refusal(reader, "VACUUM").code & 0xff).toBe(8);
    expect(refusal(writer, "ATTACH '' AS still").message).toContain("ATTACH is not supported");
  });

  for (const call of [
    "readfile('/etc/passwd')",
    "writefile('x', 'y')",
    "edit('x')",
    "fsdir('/')",
    "zipfile('a', 'b')",
    "sqlar_compress('x')",
    "lsmode(0)",
    "load_extension('x')",
    "fts3_tokenizer('simple')",
    "fts3_tokenizer('simple', x'00')",
    "fileio_read('x')",
  ]) {
    test(`the SQL function ${call} isn't available`, () =>
      expect(refusal(writer, `SELECT ${call}`).message).toContain("no such function"));
  }

  for (const table of [
    "fsdir('/')",
    "zipfile('x.zip')",
    "sqlite_stmt",
    "sqlite_dbpage",
    "bytecode('SELECT 1')",
    "tables_used('SELECT 1')",
    "sqlite_memstat",
    "completion('s')",
  ]) {
    test(`the table or table-valued function ${table} isn't available`, () =>
      expect(refusal(writer, `SELECT * FROM ${table}`).message).toContain("no such table"));
  }

  for (const module of ["csv(filename='/etc/passwd')", "zipfile('x.zip')", "sqlite_dbpage", "fts3(a)", "bytecode"]) {
    test(`a virtual table can't be created with the module ${module}`, () => {
      expect(refusal(writer, `CREATE VIRTUAL TABLE x USING ${module}`).message).toContain("no such module");
    });
  }

  test("R-Tree, fts5vocab and dbstat are available, as in rqlite", () => {
    rows(writer, "CREATE VIRTUAL TABLE r USING rtree(id, x0, x1); INSERT INTO r VALUES(1, 2, 3)");
    expect(rows(writer, "SELECT * FROM r WHERE x0 > 1")).toEqual([[1, 2, 3]]);
    rows(writer, "CREATE VIRTUAL TABLE terms USING fts5vocab(f, 'row'); INSERT INTO f VALUES('one two')");
    expect(rows(writer, "SELECT term FROM terms")).toEqual([["one"], ["two"]]);
    expect(rows(writer, "SELECT count(*) > 0 FROM dbstat")).toEqual([[1]]);
  });
});

describe("the schema", () => {
  for (const sql of [
    "INSERT INTO sqlite_schema VALUES('table', 'x', 'x', 0, 'CREATE TABLE x(a)')",
    "UPDATE sqlite_master SET sql = 'CREATE TABLE t(b)'",
    "DELETE FROM sqlite_schema",
    "UPDATE f_data SET block = x'00'",
    "DROP TABLE f_data",
  ]) {
    test(`the write to a system or shadow table ${JSON.stringify(sql)} is rejected`, () =>
      expect(refusal(writer, sql).message).toMatch(/may not be (modified|dropped)/));
  }
});

describe("temporary objects", () => {
  const forms = [
    "CREATE TEMP TABLE x(a)",
    "CREATE TEMPORARY TABLE x AS SELECT 1",
    "CREATE TABLE temp.x(a)",
    "CREATE TEMP VIEW x AS SELECT 1",
    "CREATE VIEW temp.x AS SELECT 1",
    "CREATE TRIGGER temp.x AFTER INSERT ON t BEGIN SELECT 1; END",
    "CREATE TEMP TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END",
    "CREATE VIRTUAL TABLE temp.x USING fts5(a)",
    "EXPLAIN CREATE TEMP TABLE x(a)",
  ];
  for (const sql of forms) {
    test(`the shared writer connection rejects the temporary object in ${JSON.stringify(sql)}`, () => {
      expect(refusal(writer, sql)).toEqual({
        code: 23,
        message:
          "temporary objects are not supported: all writes share one connection, and it keeps nothing between requests",
      });
      // A reader can write nothing, and fails with the same error as for any write.
      if (!sql.startsWith("EXPLAIN")) expect(refusal(reader, sql).code & 0xff).toBe(8);
    });
  }
});

test("a reader connection rejects every write with SQLITE_READONLY", () => {
  for (const sql of [
    "INSERT INTO t VALUES(1)",
    "UPDATE t SET a = 2",
    "DELETE FROM t RETURNING a",
    "CREATE TABLE x(a)",
    "DROP TABLE t",
    "CREATE INDEX x ON t(a)",
    "REINDEX",
    "ANALYZE",
    "INSERT INTO f VALUES('x')",
    "BEGIN IMMEDIATE",
  ]) {
    expect(refusal(reader, sql)).toEqual({ code: 8, message: "attempt to write a readonly database" });
  }
  expect(rows(reader, "CREATE TABLE IF NOT EXISTS t(a); DROP TABLE IF EXISTS missing")).toEqual([]);
  expect(rows(reader, "EXPLAIN INSERT INTO t VALUES(1)").length).toBeGreaterThan(3);
});

test("internal SQL bypasses the restrictions on client SQL", () => {
  const { writer: own } = database(sqlite);
  expect(own.run("PRAGMA cache_size=100")).toEqual({ ok: true, value: null });
  expect(rows(own, "PRAGMA cache_size")).toEqual([[100]]);
  expect(own.run("CREATE TEMP TABLE x(a); INSERT INTO x VALUES(1)")).toEqual({ ok: true, value: null });
  expect(rows(own, "SELECT a FROM x")).toEqual([[1]]);
  expect(own.run("SELECT * FROM nowhere; SELECT 1")).toEqual({
    ok: false,
    error: { code: 1, message: "no such table: nowhere" },
  });
  expect(refusal(own, "DETACH main").code).toBe(23);
});
