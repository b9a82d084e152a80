import { expect, test } from "vitest";
import { parameterizeInsert } from "../../../../src/core/sql/words/mod.ts";

const decoder = new TextDecoder();

function rewritten(sql: string) {
  const found = parameterizeInsert(new TextEncoder().encode(sql));
  const values = found?.literals.map((value) => (value instanceof Uint8Array ? decoder.decode(value) : value));
  return found && [decoder.decode(found.text), ...(values ?? [])];
}

test.each([
  ["INSERT INTO t VALUES(NULL,1,'ž')", "INSERT INTO t VALUES(NULL,?,?)", 1, "ž"],
  ["replace into t (a, b) values ( -7 , '' ) ; ", "replace into t (a, b) values ( ? , ? ) ; ", -7, ""],
  [`INSERT OR IGNORE INTO "values"('5') VALUES(0), (2)`, `INSERT OR IGNORE INTO "values"('5') VALUES(?), (?)`, 0, 2],
  ["INSERT INTO t VALUES(2.0, -0.25 /* 3 */)", "INSERT INTO t VALUES(?, ? /* 3 */)", { real: 2 }, { real: -0.25 }],
])("the values of %s become parameters", (sql, ...expected) => {
  expect(rewritten(sql)).toEqual(expected);
});

test.each([
  "VALUES(1, ?)",
  "VALUES(1, $a)",
  "VALUES(1 + 2)",
  "VALUES(1, abs(2))",
  "VALUES(1, x'00')",
  "VALUES(1, 'it''s')",
  'VALUES(1, "a")',
  "VALUES(1e3)",
  "VALUES(0x10)",
  "VALUES(1.2.3)",
  "VALUES(1\ufeff)",
  "VALUES(-)",
  "VALUES(1234567890123456)",
  "VALUES('a\0')",
  "VALUES('a",
  "VALUES(NULL)",
  "VALUES(1) RETURNING 2",
  "VALUES(1) UNION SELECT 2",
  "VALUES(1); SELECT 2",
  "SELECT 1 UNION VALUES(2)",
  "WITH c AS (VALUES(1)) SELECT * FROM c",
  "DEFAULT VALUES",
  `VALUES('${"a".repeat(1024)}')`,
])("an INSERT with %j stays as it is", (rest) => {
  expect(rewritten(`INSERT INTO t ${rest}`)).toBeNull();
});
