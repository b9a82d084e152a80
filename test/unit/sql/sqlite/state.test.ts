import { beforeAll, beforeEach, describe, expect, test } from "vitest";
import type { SqlConnection, Sqlite } from "../../../../src/core/sql/sqlite/mod.ts";
import { pragmaRules } from "../../../../src/core/sql/sqlite/pragma-rules.ts";
import { database, prepare, refusal, rows, startSqlite, type Value } from "./sqlite-fixture.ts";

let sqlite: Sqlite;
beforeAll(async () => {
  sqlite = await startSqlite();
});

/** Queries that show a setting if reading the PRAGMA doesn't. */
const probes: Readonly<Record<string, string>> = {
  case_sensitive_like: "SELECT 'a' LIKE 'A'",
};
/** Values that differ from the initial ones. */
const others: Readonly<Record<string, string>> = {
  analysis_limit: "100",
  automatic_index: "0",
  auto_vacuum: "1",
  busy_timeout: "77",
  secure_delete: "FAST",
  short_column_names: "0",
  trusted_schema: "0",
};
/** Settings that SQLite ignores in this build, so that no query shows them. */
const unseen = new Set(["threads"]);

const settings = Object.entries(pragmaRules)
  .filter(([, rule]) => rule.kind === "setting")
  .map(([name]) => name);

describe("resetState restores connection PRAGMAs", () => {
  for (const foreignKeys of [false, true]) {
    describe(`with foreign keys ${foreignKeys ? "on" : "off"} by default`, () => {
      let writer: SqlConnection;
      let reader: SqlConnection;
      beforeEach(() => {
        const made = database(sqlite, "CREATE TABLE t(a)", { foreignKeys });
        writer = made.writer;
        reader = made.reader().connection;
      });
      for (const name of settings) {
        test(`resetting a connection between requests restores PRAGMA ${name} to its default`, () => {
          for (const connection of [writer, reader]) {
            const see = (): Value[][] => rows(connection, probes[name] ?? `PRAGMA ${name}`);
            const before = see();
            const isForeignKeys = name === "foreign_keys" && connection === writer && foreignKeys;
            const other = isForeignKeys ? "0" : (others[name] ?? "1");
            // An existing database has no pointer map that could be enabled.
            const changes = !unseen.has(name) && name !== "auto_vacuum";
            rows(connection, `PRAGMA ${name}=${other}`);
            if (changes) expect(see()).not.toEqual(before);
            expect(connection.resetState()).toBe(false);
            expect(see()).toEqual(before);
            // A PRAGMA takes effect when it is prepared.
            prepare(connection, `PRAGMA main.${name.toUpperCase()}(${other})`).release();
            connection.resetState();
            expect(see()).toEqual(before);
            rows(connection, `BEGIN; PRAGMA ${name}=${other}`);
            expect(connection.resetState()).toBe(true);
            expect(see()).toEqual(before);
          }
        });
      }
    });
  }
});

test.each(["ON", "OFF"])("after PRAGMA case_sensitive_like=%s and a reset, a schema may use LIKE again", (value) => {
  const { writer } = database(sqlite, "CREATE TABLE t(a); CREATE INDEX i ON t(a) WHERE a LIKE 'x%'");
  rows(writer, `PRAGMA case_sensitive_like=${value}`);
  writer.resetState();
  rows(writer, "ALTER TABLE t ADD b AS (a LIKE 'y!%' ESCAPE '!')");
  writer.forgetSchema();
  expect(rows(writer, "INSERT INTO t VALUES('Y%') RETURNING b")).toEqual([[1]]);
  // An index that is built with the other LIKE would be corrupt for everybody else.
  rows(writer, "PRAGMA case_sensitive_like=ON");
  expect(refusal(writer, "CREATE INDEX j ON t(a) WHERE a LIKE 'z%'").message).toContain("non-deterministic");
});

test("PRAGMA case_sensitive_like after a write to an R-Tree doesn't make other connections miss rows", async () => {
  const schema = "CREATE VIRTUAL TABLE r USING rtree(id, low, high); CREATE TABLE t(a UNIQUE)";
  const made = database(await startSqlite(), `${schema}; INSERT INTO t VALUES('p')`);
  rows(made.writer, "BEGIN; INSERT INTO r VALUES(1, 1, 2); PRAGMA case_sensitive_like=ON");
  made.writer.resetState();
  for (const connection of [made.writer, made.reader().connection])
    expect(rows(connection, "SELECT a FROM t WHERE a LIKE 'P'")).toEqual([["p"]]);
});

test("a pending PRAGMA auto_vacuum applies to a VACUUM in the same request, but not in the next one", () => {
  const { writer } = database(sqlite, "CREATE TABLE t(a)");
  rows(writer, "PRAGMA auto_vacuum=FULL");
  writer.resetState();
  rows(writer, "VACUUM");
  expect(rows(writer, "PRAGMA auto_vacuum")).toEqual([[0]]);
  rows(writer, "PRAGMA auto_vacuum=FULL; VACUUM");
  writer.resetState();
  expect(rows(writer, "PRAGMA auto_vacuum")).toEqual([[1]]);
  rows(writer, "PRAGMA auto_vacuum=INCREMENTAL");
  writer.resetState();
  expect(rows(writer, "PRAGMA auto_vacuum; PRAGMA incremental_vacuum; PRAGMA integrity_check")).toEqual([["ok"]]);
});

test("PRAGMA auto_vacuum on an empty database writes the first page, so that the setting persists", () => {
  const { writer, store } = database(sqlite);
  rows(writer, "PRAGMA auto_vacuum=FULL");
  writer.resetState();
  expect(store.pageCount).toBe(1);
  rows(writer, "CREATE TABLE t(a)");
  expect(rows(writer, "PRAGMA auto_vacuum")).toEqual([[1]]);
});

test("resetting a connection between requests rolls back an open transaction, including its savepoints", () => {
  const { writer } = database(sqlite, "CREATE TABLE t(a)");
  for (const begin of ["BEGIN", "SAVEPOINT s", "BEGIN EXCLUSIVE; SAVEPOINT a; SAVEPOINT b"]) {
    rows(writer, `${begin}; INSERT INTO t VALUES(1)`);
    expect(writer.inTransaction).toBe(true);
    expect(writer.resetState()).toBe(true);
    expect(writer.inTransaction).toBe(false);
    expect(rows(writer, "SELECT count(*) FROM t")).toEqual([[0]]);
  }
  expect(writer.resetState()).toBe(false);
});

test("a rejected CREATE TEMP TABLE or ATTACH leaves no temporary object or attached database", () => {
  const { writer } = database(sqlite, "CREATE TABLE t(a)");
  refusal(writer, "CREATE TEMP TABLE x(a)");
  refusal(writer, "ATTACH '' AS x");
  expect(rows(writer, "SELECT name FROM pragma_database_list WHERE name <> 'temp'")).toEqual([["main"]]);
  expect(rows(writer, "SELECT count(*) FROM sqlite_temp_schema")).toEqual([[0]]);
});

test("a new writer connection has the expected PRAGMA defaults and the requested foreign_keys setting", () => {
  const { writer } = database(sqlite, "CREATE TABLE t(a)", { foreignKeys: true });
  const read = ["recursive_triggers", "trusted_schema", "foreign_keys", "synchronous", "temp_store"];
  expect(read.map((name) => rows(writer, `PRAGMA ${name}`)[0]?.[0])).toEqual([0, 1, 1, 0, 1]);
  expect(rows(writer, "PRAGMA journal_mode")).toEqual([["wal"]]);
  expect(rows(writer, "PRAGMA locking_mode")).toEqual([["exclusive"]]);
});

describe("change counters", () => {
  test("last_insert_rowid and changes follow SQLite, and survive statements that change no rows", () => {
    const { writer } = database(sqlite, "CREATE TABLE t(a INTEGER PRIMARY KEY, b UNIQUE)");
    expect(writer.counters()).toEqual({ lastInsertRowid: 0n, changes: 0, totalChanges: 0 });
    const countersOf = (sql: string) => {
      rows(writer, sql);
      const { lastInsertRowid, changes } = writer.counters();
      return [lastInsertRowid, changes];
    };
    expect(countersOf("INSERT INTO t VALUES(5, 1), (6, 2)")).toEqual([6n, 2]);
    expect(countersOf("CREATE TABLE u(a)")).toEqual([6n, 2]);
    expect(countersOf("SELECT * FROM t")).toEqual([6n, 2]);
    expect(countersOf("UPDATE t SET b = b + 10")).toEqual([6n, 2]);
    expect(countersOf("DELETE FROM t WHERE a = 5")).toEqual([6n, 1]);
    expect(countersOf("BEGIN; INSERT INTO u VALUES(1); ROLLBACK")).toEqual([1n, 1]);
    refusal(writer, "INSERT INTO t VALUES(7, 12)");
    expect(writer.counters()).toEqual({ lastInsertRowid: 1n, changes: 0, totalChanges: 6 });
    writer.resetState();
    expect(writer.counters()).toEqual({ lastInsertRowid: 1n, changes: 0, totalChanges: 6 });
    expect(countersOf("INSERT INTO t VALUES(9223372036854775807, 0)")).toEqual([2n ** 63n - 1n, 1]);
  });

  test("restored counters are visible in SQL until the next write", () => {
    const { writer } = database(sqlite, "CREATE TABLE t(a INTEGER PRIMARY KEY); INSERT INTO t VALUES(1)");
    const seen = () => rows(writer, "SELECT last_insert_rowid(), changes(), total_changes()");
    writer.restoreCounters({ lastInsertRowid: 77n, changes: 5, totalChanges: 40 });
    expect(writer.counters()).toEqual({ lastInsertRowid: 77n, changes: 5, totalChanges: 40 });
    expect(seen()).toEqual([[77, 5, 40]]);
    rows(writer, "CREATE TABLE u(a); BEGIN; COMMIT; PRAGMA user_version=1; WITH c(x) AS (SELECT 1) SELECT * FROM c");
    expect(seen()).toEqual([[77, 5, 40]]);
    rows(writer, "INSERT INTO u SELECT changes()");
    expect(rows(writer, "SELECT a FROM u")).toEqual([[5]]);
    expect(writer.counters()).toEqual({ lastInsertRowid: 1n, changes: 1, totalChanges: 41 });
    writer.restoreCounters({ lastInsertRowid: 8n, changes: 3, totalChanges: 9 });
    rows(writer, "UPDATE u SET a = 1 WHERE 0");
    expect(writer.counters()).toEqual({ lastInsertRowid: 8n, changes: 0, totalChanges: 9 });
    writer.restoreCounters({ lastInsertRowid: 8n, changes: 3, totalChanges: 9 });
    refusal(writer, "INSERT INTO t VALUES(1)");
    expect(writer.counters().changes).toBe(0);
    writer.restoreCounters({ lastInsertRowid: 8n, changes: 3, totalChanges: 9 });
    refusal(writer, "INSERT INTO nowhere VALUES(1)");
    expect(writer.counters().changes).toBe(3);
    const statement = prepare(writer, "INSERT INTO t VALUES(2), (3) RETURNING a");
    expect(writer.counters().changes).toBe(3);
    expect(statement.step()).toBe("row");
    statement.release();
    expect(writer.counters()).toEqual({ lastInsertRowid: 3n, changes: 2, totalChanges: 11 });
  });

  test.each([1, -1, 2 ** 31, -(2 ** 32), 2 ** 53 - 1, 1 - 2 ** 53, 2n ** 53n + 1n, 2n ** 63n - 1n, -(2n ** 63n)])(
    "a connection reports the row ID %s exactly, as a number if that is safe",
    (rowid) => {
      const { writer } = database(sqlite, "CREATE TABLE t(a INTEGER PRIMARY KEY)");
      rows(writer, `INSERT INTO t VALUES(7), (${rowid})`);
      expect([writer.lastInsertRowid, writer.changes]).toEqual([rowid, 2]);
    },
  );
});

// The parent resolves more violations than the transaction has caused, which makes SQLite's counter negative.
test.each([
  ["a deferred key", "DEFERRABLE INITIALLY DEFERRED", ""],
  ["PRAGMA defer_foreign_keys", "", "PRAGMA defer_foreign_keys=ON;"],
])(
  "hasDeferredViolations is true if the adoption of older orphans would fail the COMMIT, with %s",
  (_, key, pragma) => {
    const schema = `CREATE TABLE p(a PRIMARY KEY); CREATE TABLE c(a REFERENCES p ${key})`;
    const { writer } = database(sqlite, `${schema}; INSERT INTO c VALUES(1)`);
    writer.setForeignKeys(true);
    rows(writer, `BEGIN; ${pragma} INSERT INTO c VALUES(1)`);
    expect(writer.hasDeferredViolations).toBe(true);
    rows(writer, "INSERT INTO p VALUES(1)");
    expect(refusal(writer, "COMMIT").message).toBe("FOREIGN KEY constraint failed");
    expect(writer.hasDeferredViolations).toBe(true);
    rows(writer, "INSERT INTO c VALUES(2)");
    expect(writer.hasDeferredViolations).toBe(false);
    rows(writer, "COMMIT");
  },
);

test("hasDeferredViolations is true exactly while a deferred foreign key would fail the COMMIT", () => {
  const { writer } = database(
    sqlite,
    "CREATE TABLE p(a PRIMARY KEY); CREATE TABLE c(a REFERENCES p DEFERRABLE INITIALLY DEFERRED)",
    { foreignKeys: true },
  );
  expect(writer.hasDeferredViolations).toBe(false);
  rows(writer, "BEGIN; INSERT INTO c VALUES(1)");
  expect(writer.hasDeferredViolations).toBe(true);
  expect(refusal(writer, "COMMIT").message).toBe("FOREIGN KEY constraint failed");
  rows(writer, "INSERT INTO p VALUES(1)");
  expect(writer.hasDeferredViolations).toBe(false);
  rows(writer, "COMMIT; BEGIN; DELETE FROM p");
  expect(writer.hasDeferredViolations).toBe(true);
  writer.resetState();
  expect(writer.hasDeferredViolations).toBe(false);
});
