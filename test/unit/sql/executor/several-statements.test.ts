import { describe, expect, test } from "vitest";
import { startSqlite, type TestDatabase } from "./database.ts";
import { duplicate, entries, inserted, openTableT, rows } from "./table-t.ts";

const sqlite = await startSqlite();
const database = (): TestDatabase => openTableT(sqlite, false, []);
const insert = (id: number): string => `INSERT INTO t VALUES(${id}, ${id})`;
const idEntry = (id: number): string => `{"columns":["id"],"types":["integer"],"values":[[${id}]]}`;
const newest = "SELECT max(id) AS id FROM t";
const refused = '{"error":"attempt to change database via query operation"}';
const endings = ["; -- note", ";--", "; /* ; DELETE FROM t */\n", "; /* open", ";; -- a\n/* b */ ;", ";;", "; ;\n"];

describe("the text after a string's last statement", () => {
  test.each(endings)("%j doesn't hide the rows of a query", (ending) => {
    const made = database();
    const body = [`SELECT 1 AS id${ending}`, [`/* first */; SELECT ?; SELECT ? AS id${ending}`, 1, 2]];
    for (const answer of [made.query(body), made.request(body), made.inGroup("request", body)])
      expect(answer).toBe(entries(idEntry(1), idEntry(2)));
  });

  test.for([
    { body: ["BEGIN;;", "SELECT 1 AS id"] },
    { body: ["COMMIT; ;\n", "SELECT 1 AS id"] },
    { body: ["BEGIN;;", "SELECT 1 AS id", "COMMIT; SELECT 1 AS id"] },
    { body: ["SELECT 1 AS id", "COMMIT;;"], transaction: true },
    { body: ["BEGIN; -- read", "SELECT 1 AS id", "COMMIT"] },
  ])("doesn't make a read fail at its BEGIN or COMMIT: %j", ({ body, transaction = false }) => {
    const made = database();
    const expected = entries(...body.map((sql) => (sql.includes("SELECT") ? idEntry(1) : "{}")));
    expect(made.query(body, { transaction })).toBe(expected);
    expect(made.request(body, { transaction })).toBe(expected);
  });

  test("doesn't make a query fail at a BEGIN IMMEDIATE with a second semicolon", () => {
    const body = ["BEGIN IMMEDIATE;;", "SELECT 1 AS id", "COMMIT;;"];
    expect(database().query(body)).toBe(entries("{}", idEntry(1), "{}"));
  });

  test.each(endings)("%j changes neither the effect nor the result of a write", (ending) => {
    const made = database();
    const returning = (id: number): string[] => [`${insert(id)} RETURNING id${ending}`];
    expect(made.execute(returning(1))).toBe(entries(idEntry(1)));
    expect(made.request(returning(2), { transaction: true })).toBe(entries(idEntry(2)));
    expect(made.inGroup("execute", returning(3))).toBe(entries(idEntry(3)));
    expect(made.execute([insert(4) + ending])).toBe(entries(inserted(4)));
    expect(made.query(returning(5))).toBe(entries(refused));
    expect(made.request([`BEGIN${ending}`, insert(6), `ROLLBACK${ending}`])).not.toContain("error");
    expect(rows(made)).toBe('"1,2,3,4"');
  });
});

describe("a string that returns rows and contains a write", () => {
  test.each([
    `${insert(1)} RETURNING id; ${insert(2)}`,
    `BEGIN; ${insert(1)}; ${insert(2)}; COMMIT`,
    `-- first\n;SELECT ';';; ${insert(1)} RETURNING id; /**/ WITH c AS (SELECT 2, 2) INSERT INTO t SELECT * FROM c`,
    `SAVEPOINT a; ${insert(3)}; ROLLBACK TO a; ${insert(1)}; ${insert(2)}; RELEASE a`,
    `PRAGMA foreign_keys=ON; CREATE TABLE u AS SELECT 1, 1; INSERT INTO t SELECT * FROM u; ${insert(2)}`,
    `DROP TRIGGER IF EXISTS g; CREATE TRIGGER g AFTER INSERT ON t BEGIN ${insert(2)}; END; ${insert(1)}`,
  ])("runs all its statements, or fails as a query: %s", (script) => {
    const made = database();
    const body = [`${script}; ${newest}`];
    expect(made.query(body)).toBe(entries(refused));
    expect(made.write("query", body)).toBe(entries(refused));
    expect(made.request(body)).toBe(entries(idEntry(2)));
    expect(rows(made)).toBe('"1,2"');
  });

  test.each([
    ["PRAGMA user_version=7", "PRAGMA user_version", "7"],
    ['PRAGMA main."application_id"(-7)', "PRAGMA application_id", "-7"],
  ])("%s counts as a write", (sql, check, expected) => {
    const made = openTableT(sqlite, false, [insert(1)]);
    const body = [`SELECT 1; ${sql}; ${newest}`];
    expect(made.query(body)).toBe(entries('{"error":"not authorized"}'));
    expect(made.request(body)).toBe(entries(idEntry(1)));
    expect(rows(made, check)).toBe(expected);
  });

  test.each([
    "PRAGMA optimize=0x10002",
    "ANALYZE",
    "REINDEX; ANALYZE",
    "ANALYZE; VACUUM",
    "ANALYZE; PRAGMA incremental_vacuum",
  ])("skips %s only in a query", (sql) => {
    const made = openTableT(sqlite, false, [insert(1)]);
    const body = [`SELECT 1; ${sql}; ${newest}`];
    expect(made.query(body)).toBe(entries(idEntry(1)));
    expect(made.request(body)).toBe(entries(idEntry(1)));
    expect(rows(made, "SELECT count(*) FROM sqlite_stat1")).toBe("1");
  });

  test("changes auto_vacuum, except in a query, which skips the VACUUM", () => {
    const made = openTableT(sqlite, false, [insert(1)]);
    const body = [`SELECT 1; PRAGMA auto_vacuum=2; VACUUM; ${newest}`];
    expect(made.query(body)).toBe(entries(idEntry(1)));
    expect(rows(made, "PRAGMA auto_vacuum")).toBe("0");
    expect(made.request(body)).toBe(entries(idEntry(1)));
    expect(rows(made, "PRAGMA auto_vacuum")).toBe("2");
  });

  test("skips the creation of a temporary object unless it also writes", () => {
    const made = openTableT(sqlite, false, [insert(1)]);
    const body = [`SELECT 1; CREATE TEMP TABLE u(v); ${newest}`];
    expect(made.query(body)).toBe(entries(idEntry(1)));
    expect(made.request(body)).toBe(entries(idEntry(1)));
    expect(made.request([`SELECT 1; CREATE TEMP TABLE t(v); DELETE FROM t; ${newest}`])).toContain("temporary objects");
    expect(rows(made)).toBe('"1"');
  });

  test("gives each statement its own parameters", () => {
    const made = database();
    const sql = "INSERT INTO t VALUES(?, 1) RETURNING id; SELECT ?; INSERT INTO t VALUES(?, 2) RETURNING id";
    expect(made.inGroup("execute", [[sql, 4, 5, 6]])).toBe(entries(idEntry(6)));
    expect(rows(made)).toBe('"4,6"');
  });

  test("stops at its first error, which rolls back a transaction", () => {
    const made = database();
    const failing = `SELECT 1; ${insert(1)}; INSERT INTO t VALUES(1, 9); ${insert(2)}`;
    expect(made.request([failing], { transaction: true })).toBe(entries(duplicate));
    expect(made.request([`BEGIN; ${failing}; COMMIT`])).toBe(entries(duplicate));
    expect(made.request([`SELECT json('{'); ${insert(3)}`])).toContain("malformed JSON");
    expect(rows(made)).toBe("null");
    expect(made.request([failing])).toBe(entries(duplicate));
    expect(rows(made)).toBe('"1"');
  });

  test("still works as a query if the write has nothing to do", () => {
    expect(database().query(["CREATE TABLE IF NOT EXISTS t(x); SELECT 1 AS id"])).toBe(entries(idEntry(1)));
  });
});

describe("a string without a write", () => {
  const one = insert(1);
  const two = insert(2);
  const leftOpen = "transaction left open";
  test.for([
    { body: ["BEGIN; SELECT 1", one], stored: "1" },
    { body: ["SELECT 1; BEGIN IMMEDIATE; SELECT 1", one], stored: "1" },
    { body: ["SAVEPOINT a; SELECT 1", one], stored: "1" },
    { body: [one, "BEGIN; SELECT 1"], stored: "1" },
    { body: [one, "SELECT 1; COMMIT; SELECT 1"], stored: "1" },
    { body: ["BEGIN", one, "COMMIT", "BEGIN; SELECT 1", two], stored: "1,2" },
    { body: ["BEGIN; SELECT 1; COMMIT; BEGIN; SELECT 1", one], stored: "1" },
    { body: ["BEGIN; SELECT 1", one], transaction: true, stored: "1" },
    { body: ["BEGIN; SELECT 1", one, "COMMIT"], stored: "1" },
    { body: ["BEGIN; SELECT 1", `${one}; END`], stored: "1" },
    { body: ["BEGIN", one, "SELECT 1; COMMIT; SELECT 1"], stored: "1" },
    { body: ["BEGIN; SELECT 1", one, "ROLLBACK; SELECT 1", two], stored: "2" },
    { body: ["SAVEPOINT a; SELECT 1", one, "ROLLBACK TO a; RELEASE a; SELECT 1", two], stored: "2" },
    { body: ["BEGIN", one, "SAVEPOINT a; SELECT 1", two, "ROLLBACK TO a", "COMMIT"], stored: "1" },
    { body: ["BEGIN", one], error: leftOpen },
    { body: ["SELECT 1; BEGIN", one], error: leftOpen },
    { body: [`BEGIN; ${one}; SELECT 1`], error: leftOpen },
  ])(
    "begins or ends a transaction only together with its counterpart: %j",
    ({ body, transaction = false, stored, error }) => {
      const made = database();
      const answer = made.request(body, { transaction });
      if (error === undefined) expect(answer).not.toContain("error");
      else expect(answer).toContain(error);
      expect(rows(made)).toBe(JSON.stringify(stored ?? null));
    },
  );

  test.each(["SELECT json('{')", "BEGIN", "COMMIT", "BEGIN IMMEDIATE", "EXPLAIN DELETE FROM t", "PRAGMA user_version"])(
    "otherwise runs only its last statement, as in rqlite: %s",
    (skipped) => {
      const made = database();
      const body = [`SELECT 1; ${skipped}; SELECT 2 AS id`];
      for (const answer of [made.query(body), made.request(body), made.write("request", body)])
        expect(answer).toBe(entries(idEntry(2)));
    },
  );
});
