import * as fc from "fast-check";
import { expect, test } from "vitest";
import { insertsRows, readStatement, statementEnd } from "../../../../src/core/sql/words/mod.ts";
import { startSqlite, TestDatabase } from "../executor/database.ts";
import { MemoryTransaction } from "../sqlite/memory-store.ts";

const sqlite = await startSqlite();
const encoder = new TextEncoder();

/** Statements with their meaning. A space stands for any gap, `$` for any string, and `#` for any quoted name. */
const statements: readonly (readonly [string, string])[] = [
  ["SELECT $ AS #", "read"],
  ["VALUES ( $ )", "read"],
  ["WITH replace ( # ) AS ( SELECT ( $ ) ) , b AS ( VALUES ( 1 ) ) SELECT * FROM replace", "read"],
  ["INSERT INTO t VALUES ( $ )", "insert"],
  ["REPLACE INTO t VALUES ( $ )", "insert"],
  ["WITH RECURSIVE # AS NOT MATERIALIZED ( SELECT $ ) INSERT INTO t SELECT 1", "insert"],
  ["WITH a AS ( SELECT $ ) UPDATE t SET x = replace ( x , 1 , 2 )", "write"],
  ["DELETE FROM t WHERE x = $", "write"],
  ["CREATE TABLE temp_files ( # DEFAULT $ )", "write"],
  ["CREATE TRIGGER # AFTER INSERT ON t BEGIN SELECT CASE 1 WHEN 1 THEN $ END ; DELETE FROM t ; END", "write"],
  ["ALTER TABLE t ADD y DEFAULT $", "write"],
  ["DROP TABLE t", "write"],
  ["CREATE TEMP TABLE u ( # )", "temporary"],
  ["CREATE TABLE IF NOT EXISTS temp . u ( # )", "temporary"],
  ["CREATE VIEW temp . v AS SELECT $", "temporary"],
  ["CREATE TABLE temp ( # )", "write"],
  ["CREATE TEMPORARY TRIGGER # AFTER INSERT ON t BEGIN SELECT $ ; END", "temporary"],
  ["EXPLAIN QUERY PLAN CREATE TRIGGER a AFTER INSERT ON t BEGIN SELECT $ ; END", "other"],
  ["BEGIN IMMEDIATE TRANSACTION #", "begin"],
  ["END", "commit"],
  ["ROLLBACK TRANSACTION", "rollback"],
  ["ROLLBACK TO #", "other"],
  ["SAVEPOINT #", "savepoint"],
  ["RELEASE SAVEPOINT #", "release"],
  ["PRAGMA main . table_info ( $ )", "pragma"],
];

const pieces = ["'", '"', "`", "[", ";", "; END;", "--", "/*", "*", ")", "(", "\n", " BEGIN ", "create temp ", "é😀"];
const content = fc.array(fc.constantFrom(...pieces), { maxLength: 5 }).map((parts) => `a${parts.join("")}`);
const quoted = (quote: string) => content.map((text) => quote + text.replaceAll(quote, quote + quote) + quote);
const gap = fc.oneof(
  fc.constantFrom(" ", "\t\r\n\f", "/**/", " \ufeff"),
  content.map((text) => `/*${text.replaceAll("*/", "")} */`),
  content.map((text) => `--${text.replaceAll("\n", "")}\n`),
);

function token(word: string): fc.Arbitrary<string> {
  if (word === "$") return quoted("'");
  if (word !== "#") return fc.mixedCase(fc.constant(word));
  return fc.oneof(
    quoted('"'),
    quoted("`"),
    content.map((text) => `[${text}]`),
  );
}

const statement = fc
  .constantFrom(...statements)
  .chain(([pattern, meaning]) =>
    fc
      .tuple(...pattern.split(" ").flatMap((word) => [gap, token(word)]), gap)
      .map((tokens) => ({ text: tokens.join(""), meaning })),
  );

test("the keyword scanner agrees with SQLite on where a statement ends and whether it writes", async () => {
  const database = new TestDatabase(sqlite);
  database.execute(["CREATE TABLE t(x)"]);
  const connection = sqlite.openSession(new MemoryTransaction(database.store), { foreignKeys: false });
  await fc.assert(
    fc.property(fc.array(statement, { minLength: 1, maxLength: 4 }), fc.constantFrom(";", ";;"), (parts, between) => {
      const sql = encoder.encode(parts.map(({ text }) => text).join(between));
      let from = 0;
      for (const { text, meaning } of parts) {
        const { type } = readStatement(sql, from);
        expect(insertsRows(encoder.encode(text)) && type === "write" ? "insert" : type).toBe(meaning);
        const prepared = connection.prepare(sql, from);
        if (!prepared.ok) throw new Error(prepared.error.message);
        if (type === "read" || type === "write") expect(prepared.value.statement?.readonly).toBe(type === "read");
        prepared.value.statement?.release();
        from = statementEnd(sql, from);
        expect(from).toBe(prepared.value.tail);
      }
    }),
    { numRuns: 400 },
  );
  connection.close();
  database.close();
});

test("the keyword scanner always advances to the end of arbitrary bytes", async () => {
  const words = statements.flatMap(([pattern]) => pattern.split(" "));
  const text = fc.array(fc.constantFrom(...words, ...pieces, "]", " ")).map((parts) => encoder.encode(parts.join(" ")));
  await fc.assert(
    fc.property(fc.oneof(text, fc.uint8Array()), (sql) => {
      for (let from = 0; from < sql.length;) {
        expect(readStatement(sql, from).type).toBeTypeOf("string");
        const end = statementEnd(sql, from);
        expect(end > from && end <= sql.length).toBe(true);
        from = end;
      }
    }),
    { numRuns: 1000 },
  );
});

test.each([
  ['savepoint "A""b"', { type: "savepoint", name: 'a"b' }],
  ["RELEASE [Ä;]", { type: "release", name: "Ä;" }],
  ["PRAGMA 'Foreign_Keys' = 1", { type: "pragma", name: "foreign_keys", argument: "1" }],
  ["PRAGMA main.user_version; SELECT 1", { type: "pragma", name: "user_version", argument: null }],
  ["INSERTED", { type: "other" }],
  [" ; -- only a comment", { type: "nothing" }],
])("the keyword scanner classifies %j as %j", (sql, words) =>
  expect(readStatement(encoder.encode(sql))).toEqual(words),
);
