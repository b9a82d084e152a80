import { DatabaseSync } from "node:sqlite";
import { expect, test } from "vitest";
import { excerptsOf } from "../../../src/console/changes/excerpts.ts";
import type { Change } from "../../../src/console/sql/changes.ts";
import { contains } from "../../../src/console/sql/quoting.ts";
import { differencesOf, mayBeSame, type StoredRow } from "../../../src/console/sql/stored-row.ts";
import { keyOf, type Table } from "../../../src/console/sql/table.ts";
import { obstacleOf, reverseOf } from "../../../src/console/sql/undo.ts";
import { withLineEnds } from "../../../src/console/sql/values.ts";
import type { Value } from "../../../src/core/tabular/writing/mod.ts";

const database = new DatabaseSync(":memory:");

test.each([
  ["Émilie", "éMI", 1],
  ["ΟΔΟΣ", "οδος", 1],
  ["οδος", "ΟΣ", 1],
  ["é*?[x]", "É*?[X]", 1],
  ["éa", "é?", 0],
  ["Emilie", "émilie", 0],
])("the console's filter looks in %j for %j, and finds %i rows", (stored, text, count) => {
  expect(database.prepare(`SELECT 1 FROM (SELECT ? AS a) WHERE ${contains("a", text)}`).all(stored)).toHaveLength(
    count,
  );
});

test.each([
  ["a\r\nb", "ax\nb", "ax\r\nb"],
  ["a\r\nb", "a\nb\nc", "a\r\nb\r\nc"],
  ["a\r\nb\nc\rd", "a\nbx\nc\nd", "a\r\nbx\nc\rd"],
  ["a\r\nb\nc\r\n", "b\nc\n", "b\nc\r\n"],
  ["a\nb", "a\n\nb", "a\n\nb"],
])("editing %j to %j in the console stores %j", (old, entered, stored) => {
  expect(withLineEnds(entered, old)).toBe(stored);
});

test.each<[Value, Value, boolean]>([
  [{ text: "ab", bytes: 3 }, "abc", true],
  [{ text: "ab", bytes: 3 }, "abcd", false],
  [{ text: "ab", bytes: 3 }, "aBc", false],
  [{ text: "ab", bytes: 3 }, { blob: btoa("abc") }, false],
  [{ blob: btoa("ab"), bytes: 3 }, { blob: btoa("abc") }, true],
  [1, { real: 1 }, false],
])("whether the console may have shown %j for %j is %j", (shown, stored, expected) => {
  expect(mayBeSame(shown, stored)).toBe(expected);
});

test("the console counts a new column as a difference unless it is NULL", () => {
  const row = (values: Record<string, Value>): StoredRow =>
    new Map(Object.entries(values).map(([name, value]) => [name, { value, bytes: null }]));
  expect(differencesOf(row({ a: 1, gone: 2 }), row({ a: 1, b: null, c: 3 }))).toEqual([
    { column: "c", was: undefined, now: 3 },
  ]);
});

test.each<[Value, Value, string, string]>([
  ["a", null, "a", "NULL"],
  [1, "1", "1", '"1"'],
  ["a\r\nb", "a\nb", '"a\\r\\nb"', '"a\\nb"'],
  ["a", "a ", '"a"', '"a "'],
  [{ blob: "AA==" }, { blob: "AQ==" }, "x'00'", "x'01'"],
  [`${"z".repeat(60)}1`, `${"z".repeat(60)}2`, `…${"z".repeat(16)}1`, `…${"z".repeat(16)}2`],
])("the console shows how %j and %j differ", (was, now, ...excerpts) => {
  expect(excerptsOf(was, now, 48)).toEqual(excerpts);
});

const plain = { type: "", isRequired: false, defaultSql: null, isKey: false, isGenerated: false, reference: null };
const table: Table = {
  name: "t",
  type: "table",
  columns: [{ ...plain, name: "a" }],
  rowid: "rowid",
  definitions: [],
  cascadesTo: [],
};
const trigger = 'CREATE TRIGGER "update" AFTER DELETE ON t BEGIN UPDATE u SET b = 1; END';

test.each<[Change, readonly string[], RegExp]>([
  [{ op: "INSERT", after: { a: 1 } }, [trigger], /has triggers/],
  [{ op: "UPDATE", before: { a: 1 }, after: { a: 2 } }, [trigger], /^null$/],
  [{ op: "DELETE", before: { a: "\ufffd" } }, [], /U\+FFFD/],
  [{ op: "INSERT", after: {} }, [], /newer column a/],
])("the console's obstacle to undoing %j with %j is %s", (change, definitions, obstacle) => {
  expect(String(obstacleOf({ ...table, definitions }, change))).toMatch(obstacle);
});

test("undo in the console restores a rowid, and tells 1 from 1.0", () => {
  const change: Change = { op: "UPDATE", old_row_id: 1, new_row_id: 2, before: { a: 1 }, after: { a: 1 } };
  database.exec("CREATE TABLE t (a); INSERT INTO t (rowid, a) VALUES (2, 1.0)");
  const undo = database.prepare(reverseOf(table, change, []) ?? "");
  expect(undo.run().changes).toBe(0);
  database.exec("UPDATE t SET a = 1");
  undo.run();
  expect(database.prepare("SELECT rowid FROM t").get()?.rowid).toBe(1);
});

test.each([
  ["tea", "rowid", "name = 'tea'"],
  ["t\ufffda", "rowid", "rowid = 7"],
  ["t\ufffda", null, "name = 't\ufffda'"],
])("the row with the key %j and the rowid column %j is found by %s", (name, rowid, condition) => {
  const key = { name: "name", type: "TEXT", isRequired: false, defaultSql: null, isGenerated: false, reference: null };
  const keyed: Table = {
    name: "t",
    type: "table",
    columns: [{ ...key, isKey: true }],
    rowid,
    definitions: [],
    cascadesTo: [],
  };
  expect(keyOf(keyed, [name, 7])).toBe(condition);
});
