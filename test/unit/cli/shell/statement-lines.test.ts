import * as fc from "fast-check";
import { expect, test } from "vitest";
import { StatementLines, splitScript } from "../../../../src/core/cli/shell/statement-lines.ts";
import { statementsOf } from "../../../../src/core/cli/shell/statement-text.ts";

function isOpen(sql: string): boolean {
  const statement = new StatementLines("unknown");
  statement.take(sql);
  return statement.progress === "open";
}

const split = (script: string): readonly string[] =>
  [...splitScript(script)].map(({ text }) => text).filter((text) => text !== "");

const trigger = "CREATE TRIGGER t AFTER INSERT ON u BEGIN SELECT CASE WHEN 1 THEN 2 END;";
const statement = fc.constantFrom(
  "SELECT 'a;''b', \"c;\", `d;`, [e;]",
  "SELECT 1 /* it's; */ + 2",
  "-- it's;\nEND",
  "INSERT INTO t VALUES('--', '/*')",
  `${trigger} DELETE FROM u; /* ; */ END`,
);

test("the shell splits a script into its statements, ignoring semicolons in quotes, comments and triggers", async () => {
  const separator = fc.constantFrom(";", " ;\n", ";;", "; /* nothing */ ;");
  await fc.assert(
    fc.property(fc.array(statement), separator, (statements, between) => {
      expect(statementsOf(statements.join(between))).toEqual(statements);
      expect(isOpen(statements.join(between))).toBe(false);
    }),
    { seed: 1 },
  );
});

test.each([trigger, `BEGIN; ${trigger}`, "SELECT 1, -- more"])(
  "the shell treats %j as an incomplete statement",
  (sql) => {
    expect(isOpen(sql)).toBe(true);
  },
);

test.each([
  ["SELECT 1", false],
  ["SELECT 'it''s'", false],
  ["SELECT 'open", true],
  ["INSERT INTO t VALUES(1,", true],
  ["SELECT '(' -- (", false],
  ["SELECT /* open", true],
  ["INSERT INTO t(a)", true],
  ["INSERT INTO t SELECT 1", false],
  ["WITH a AS (SELECT 1)", true],
  ["UPDATE t", true],
  ["SELECT a,", true],
  ["SELECT * FROM a WHERE", true],
  [".dump file", false],
  ["PRAGMA foreign_keys = ON", false],
  ["CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT 1;", true],
  ["CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END;", false],
])("the shell waits for another line after %j: %s", (sql, open) => {
  expect(isOpen(sql)).toBe(open);
});

test("the shell reads an SQL literal of 16 MiB", () => {
  expect(isOpen(`INSERT INTO t VALUES('${"a".repeat(2 ** 24)}')`)).toBe(false);
});

test.each([
  ["DELETE FROM t\n-- only one\n/* of\n\n them */ WHERE a = 1;"],
  ["DELETE FROM t; -- all", "WHERE a = 1;"],
  ["DELETE FROM t", "/* and\nthen */ SELECT 1"],
  ["DELETE FROM t\n\nWHRE a = 1", "SELECT 1"],
  ["EXPLAIN QUERY PLN\nDELETE FROM t", "SELECT 1"],
  ["WITH u (SELECT 1)\nDELETE FROM t WHERE a IN u"],
  ["SELEC 1", "SELECT (1;", "SELECT 2"],
  [".tables", "FROM t"],
  ["SELECT * FROM t", ".timer on", ".print it's", "SELECT * FROM t", ".print (", "SELECT 1;"],
  ["SELECT * FROM main\n.tables;"],
  ["SELECT * FROM t", "exit"],
  ["DELETE FROM t", "quit;"],
  ["BEGIN", "SELECT 1", "END"],
  ["SELECT 1\nEND;"],
  ["SELECT 1;", "SELECT * FROM t", "BEGIN;", "DELETE FROM t;", "ROLLBACK;"],
  ["SELECT a\nbegin FROM t;", "SELECT 1 AS\nbegin;", "SELECT 1\nvacuum;"],
  ["BEGIN", "SELECT * FROM t", "END;", "ALTER TABLE t ADD c", "PRAGMA optimize;"],
  ["CREATE VIEW v AS SELECT * FROM t\n\nWHRE a = 1"],
  ["CREATE UNIQUE INDEX i ON t(a)\n\nWHRE a = 1"],
  ["SELECT 1;", "CREATE TABLE t(a)\n\nSTRCT;"],
  ["SELECT a\nend\nFROM t", "SELECT 2"],
  ["ALTER TABLE t ADD c TEXT", "PRAGMA table_info(t);"],
  ["ALTER TABLE t ADD c TEXT", "VACUUM", "WITH u AS (SELECT 1)\nSELECT 2;"],
  ["UPDATE t SET a = a\n/\n2\nWHERE b"],
])("the shell splits lines before and behind %j", (...statements) => {
  expect(split(statements.join("\n"))).toEqual(statements);
});

test.each(["SELECT 1", "CREATE TABLE t(a)", "COMMIT"])("a mistyped line behind an empty one doesn't fail %j", (sql) => {
  expect(split(`${sql}\n\nSELEC 2\nSELECT 3`)).toEqual([sql, "SELEC 2", "SELECT 3"]);
});

test("the shell knows sqlite3's # comments, and its lines that stand for a semicolon", () => {
  const script = "# it's\nSELECT 1\nGO -- on\n# two\nSELECT 2\n/\nSELECT 3;\ngo\nDELETE FROM t\n/";
  expect(split(script)).toEqual(["SELECT 1", "SELECT 2", "SELECT 3;", "DELETE FROM t"]);
});

test("Adminer's DELIMITER lines are skipped between statements, and only there", () => {
  const script = `SELECT 1;\nDELIMITER ;;\n${trigger} END;;\n\ndelimiter ;\nSELECT a AS\ndelimiter ;\nDELIMITER $$`;
  expect(split(script)).toEqual(["SELECT 1;", `${trigger} END;;`, "SELECT a AS\ndelimiter ;", "DELIMITER $$"]);
});

// Reading the text again for each line would take hours.
test.each([
  ["INSERT INTO t VALUES", "(1, 'a'),", "(2, 'b');"],
  ["SELECT 1", "AND a BETWEEN - 1 AND + - 2", ";"],
  ["SELECT 1", "end, 1", ";"],
  ["SELECT '", "it''s;", "';"],
  ["SELECT 1 /*", "SELECT 2;", "*/;"],
  ["DELETE FROM t", "-- why", "WHERE a;"],
  ["CREATE TRIGGER r DELETE ON t BEGIN", "SELECT 1;", "END;"],
  ["SELECT", "1 + - CASE WHEN 1 THEN 2 END +", "1;"],
])("the shell reads %j and 100,000 lines of %j as one statement", (first, line, last) => {
  expect(split(`${first}\n${`${line}\n`.repeat(100_000)}${last}`)).toHaveLength(1);
});
