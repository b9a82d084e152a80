import { expect, test } from "vitest";
import { IndexedLiterals, parameterizeSelect } from "../../../../src/core/sql/words/mod.ts";

const decoder = new TextDecoder();

function rewritten(sql: string) {
  const found = parameterizeSelect(new TextEncoder().encode(sql));
  const values = found?.literals.map((value) => (typeof value === "number" ? value : decoder.decode(value)));
  return found && [decoder.decode(found.text), ...(values ?? [])];
}

test.each([
  ["id = 42", "id = ?", 42],
  ["id=42;", "id=?;", 42],
  ["a >= 2 AND b <> 'ž' AND c != '' LIMIT 5", "a >= ? AND b <> ? AND c != ? LIMIT 5", 2, "ž", ""],
  [`("t"."a" = 7 AND ("t"."b" < 'x')) ORDER BY 2`, `("t"."a" = ? AND ("t"."b" < ?)) ORDER BY 2`, 7, "x"],
  ["id IN (5, 1, 'a') AND a BETWEEN 3 AND 9", "id IN (?, 1, ?) AND a BETWEEN ? AND ?", 5, "a", 3, 9],
  ["substr(a, 2, 3) = 'abc' GROUP BY a = 5", "substr(a, 2, 3) = ? GROUP BY a = 5", "abc"],
  ["a ->> '$.b' = 'c' AND a % 10 = 3", "a ->> '$.b' = ? AND a % 10 = ?", "c", 3],
  ["a IN (SELECT 5 FROM u WHERE b = 6) AND c = 7", "a IN (SELECT 5 FROM u WHERE b = 6) AND c = ?", 7],
  ["a = 2 UNION SELECT b = 3 FROM u WHERE c = 4", "a = ? UNION SELECT b = 3 FROM u WHERE c = ?", 2, 4],
  ["a = /* 5 */ 9007199254740991 -- = 6", "a = /* 5 */ ? -- = 6", 9007199254740991],
])("the literals of WHERE %s become parameters", (condition, expected, ...values) => {
  expect(rewritten(`SELECT a = 5, 'x' FROM t WHERE ${condition}`)).toEqual([
    `SELECT a = 5, 'x' FROM t WHERE ${expected}`,
    ...values,
  ]);
});

test.each([
  ...["a = 0", "a = 1", "a = -5", "a = 2.5", "a = 5e3", "a = 0x10", "a = 1_000", "a = 9007199254740993", "a = x'20'"],
  ...["a = 'it''s'", "a = 'open", "a = '", "a = 'a\0b'", "a = 't'.b", "a LIKE 'b%'", "a -> 'b'", "a ->> 2", "a << 2"],
  ...["a = 10 * b", "iif(a = 5, 2, 3)", "(a = 5) IS TRUE", "CASE WHEN a = 5 AND b THEN 2 END", "a = 5 OR a = 6"],
  ...["a = 5 AND b = ?", "a = 5 AND b = :b", "a = 5; SELECT 2", `a = 5 AND b = '${"x".repeat(1024)}'`],
])("a SELECT with the condition %j stays as it is", (condition) => {
  expect(rewritten(`SELECT * FROM t WHERE ${condition}`)).toBeNull();
});

test.each([
  "UPDATE t SET a = 5 WHERE id = 7",
  "EXPLAIN SELECT * FROM t WHERE id = 7",
  "SELECT * FROM (SELECT a = 5 FROM t WHERE id = 7)",
  "SELECT count(*) FILTER (WHERE a = 5) FROM t",
])("%s stays as it is", (sql) => {
  expect(rewritten(sql)).toBeNull();
});

test.each(["3000", "3_000", "3000.0", "30000e-1", ".3E+4", "0xbb8", "'3000'"])(
  "an index with %s has the literal 3000",
  (spelling) => {
    const [literals, sql] = [
      new IndexedLiterals(),
      new TextEncoder().encode(`CREATE INDEX é ON t(r) WHERE a = ${spelling}`),
    ];
    literals.add(sql.length, sql);
    expect([3000, 3001].map(literals.has)).toEqual([true, false]);
  },
);
