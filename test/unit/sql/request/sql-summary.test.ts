import * as fc from "fast-check";
import { expect, test } from "vitest";
import { sqlSummary } from "../../../../src/core/sql/request/mod.ts";

const summaryOf = (sql: string): string => sqlSummary(new TextEncoder().encode(sql));

test.each([
  ["SELECT * FROM t1 WHERE a = 'it''s' AND b=12", "SELECT * FROM t1 WHERE a = ? AND b=?"],
  [
    "  INSERT INTO t\n\tVALUES (1, -2.5e3, .5, 0xFF, x'ab', ?, ?2, :a3, @b4, $c5)",
    "INSERT INTO t VALUES (?, ?, ?, ?, ?, ?, ?2, :a3, @b4, $c5)",
  ],
  ['SELECT "maybe a value", [first name], t2.c3 FROM `my table`', "SELECT ?, [first name], t2.c3 FROM `my table`"],
  ["INSERT INTO t /* don't */ SELECT 'secret' -- it's\n, 1_000", "INSERT INTO t SELECT ? , ?"],
  ["SELECT [it's], `it's`, $a('), 'secret', a$b('secret')", "SELECT [it's], `it's`, ?, ?, a$b(?)"],
  ["SELECT 'never closed, and secret", "SELECT ?"],
  ['SELECT "never closed, and secret', "SELECT ?"],
  ["SELECT [never closed, and 'secret'", "SELECT ?"],
  ["SELECT 1 /* never closed, and 'secret'", "SELECT ?"],
  ['select "id" from "users" where "users"."id" = "secret";', 'select "id" from "users" where "users"."id" = ?'],
  ['SELECT a IS DISTINCT FROM "secret"', "SELECT a IS DISTINCT FROM ?"],
  ['VACUUM INTO "secret"', "VACUUM INTO ?"],
  ["SELECT a IN (1, -2, NULL, :b), a IN (1, 2 + b)", "SELECT a IN (?), a IN (?, ? + b)"],
  ["INSERT INTO t VALUES (1, f(2)), (NULL, f('')) RETURNING a", "INSERT INTO t VALUES (?, f(?)) RETURNING a"],
  ["SELECT true, a IS NOT TRUE ORDER BY 2, 7 + a LIMIT 5, 6", "SELECT ?, a IS NOT TRUE ORDER BY 2, ? + a LIMIT ?, ?"],
  ["SELECT [a\nb]", "SELECT [a b]"],
  ["DROP TABLE IF EXISTS 'main'.'t'", "DROP TABLE IF EXISTS 'main'.'t'"],
  ["ALTER TABLE 't' ADD a DEFAULT 'secret'", "ALTER TABLE 't' ADD a DEFAULT ?"],
  ["CREATE TABLE 't' AS SELECT 'secret'", "CREATE TABLE 't' AS SELECT ?"],
  ["", ""],
])("the SQL summary of %j hides literals and comments", (sql, summary) => {
  expect(summaryOf(sql)).toBe(summary);
});

test("the SQL summary truncates a long statement without revealing a truncated literal", () => {
  expect(summaryOf(`SELECT ${"a + ".repeat(300)}1`)).toMatch(/^SELECT [a +]{993}…$/);
  expect(summaryOf(`INSERT INTO t VALUES ('${"secret ".repeat(10_000)}')`)).toBe("INSERT INTO t VALUES (?…");
});

test("the SQL summary never reveals quoted text or comments, wherever the SQL is cut off", async () => {
  const hidden = fc.string({ unit: fc.constantFrom("S", "'", '"', "`", "[", "]", "-", "/", "*", "(", "\n", "x", "1") });
  const token = fc.oneof(
    hidden.map((text) => [`'${text.replaceAll("'", "''")}'`, "?"] as const),
    hidden.map((text) => [`= "S${text.replaceAll('"', '""')}" AND`, "= ? AND"] as const),
    hidden.map((text) => [`/*${text.replaceAll("/", "")}*/`, ""] as const),
    hidden.map((text) => [`--${text.replaceAll("\n", "")}\n`, ""] as const),
    fc
      .constantFrom("[a'b]", '[a"b--]', "`a'``b/*`", "x", "t1", "?", "?1", ":a", "/", "-", "(")
      .map((same) => [same, same] as const),
  );
  await fc.assert(
    fc.property(fc.array(token, { maxLength: 12 }), fc.nat(200), (parts, cutAt) => {
      const sql = parts.map(([text]) => text).join(" ");
      const summary = parts.flatMap(([, shown]) => (shown === "" ? [] : [shown])).join(" ");
      expect(summaryOf(sql)).toBe(summary);
      expect(summaryOf(sql.slice(0, cutAt))).not.toContain("S");
    }),
  );
});
