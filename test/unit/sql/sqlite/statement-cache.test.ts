import { beforeAll, expect, test } from "vitest";
import type { SqlConnection } from "../../../../src/core/sql/sqlite/mod.ts";
import { StatementCache } from "../../../../src/core/sql/sqlite/statement-cache.ts";
import { database, prepare, rows, startSqlite, utf8 } from "./sqlite-fixture.ts";

const entry = (sql: string) => ({ text: utf8(sql), hasStrictNames: false });

let writer: SqlConnection;
beforeAll(async () => {
  writer = database(await startSqlite(), "CREATE TABLE t(a)").writer;
});

test("the statement cache reuses a released statement, and prepares a second one while the first is in use", () => {
  const one = prepare(writer, "SELECT 1 AS one");
  const two = prepare(writer, "SELECT 1 AS one");
  expect(two).not.toBe(one);
  one.release();
  expect(prepare(writer, "SELECT 1 AS one")).toBe(one);
  expect(prepare(writer, "SELECT 1 AS two")).not.toBe(one);
  one.release();
  two.release();
  expect(prepare(writer, "SELECT 1 AS one")).toBe(one);
  one.release();
});

test("the statement cache finds a later statement of a script by the remaining SQL", () => {
  const bytes = utf8("SELECT 1; SELECT 2;");
  const second = writer.prepare(bytes, 9);
  if (!second.ok || second.value.statement === null) throw new Error("not prepared");
  second.value.statement.release();
  const again = writer.prepare(utf8("SELECT 9; SELECT 2;"), 9);
  expect(again).toEqual({ ok: true, value: { statement: second.value.statement, tail: 19 } });
  second.value.statement.release();
});

test("a PRAGMA is never served from the statement cache, because it takes effect when it is prepared", () => {
  for (let time = 0; time < 2; time += 1) {
    rows(writer, "PRAGMA recursive_triggers=1");
    expect(rows(writer, "PRAGMA recursive_triggers")).toEqual([[1]]);
    rows(writer, "EXPLAIN PRAGMA recursive_triggers=0");
    expect(rows(writer, "PRAGMA recursive_triggers")).toEqual([[0]]);
  }
  writer.resetState();
});

test("queries stay correct when there are more distinct statements than the cache holds", () => {
  for (let round = 0; round < 2; round += 1) {
    for (let at = 0; at < 600; at += 1) expect(rows(writer, `SELECT ${at}`)).toEqual([[at]]);
  }
});

test("the statement cache evicts the least recently used entry at its limits on count and bytes", () => {
  const cache = new StatementCache<ReturnType<typeof entry>>();
  const statements = Array.from({ length: 256 }, (_, at) => entry(`number ${at}`));
  for (const one of statements) expect(cache.put(one)).toEqual([]);
  expect(cache.take(utf8("number 0"), 0, false)).toBe(statements[0]);
  expect(cache.take(utf8("number 0"), 0, false)).toBeNull();
  expect(cache.put(statements[0] ?? entry(""))).toEqual([]);
  expect(cache.put(entry("one more"))).toEqual([statements[1]]);
  expect(cache.size).toBe(256);
  expect(cache.put(entry("one more"))).toEqual([entry("one more")]);
  const big = Array.from({ length: 128 }, (_, at) => entry(`${at}`.padEnd(8_192, "x")));
  for (const one of big) cache.put(one);
  expect(cache.size).toBe(128);
  expect(cache.take(utf8("one more"), 0, false)).toBeNull();
  expect(cache.take(big[127]?.text ?? utf8(""), 0, false)).toBe(big[127]);
});

test("the statement cache stops admitting SQL that never repeats, but still admits a repeated statement", () => {
  const cache = new StatementCache<ReturnType<typeof entry>>();
  const isAdded = (sql: string): boolean => {
    const statement = entry(sql);
    cache.take(statement.text, 0, false);
    const { wouldRefuse } = cache;
    expect(cache.put(statement).includes(statement)).toBe(wouldRefuse);
    return !wouldRefuse;
  };
  expect(Array.from({ length: 10_000 }, (_, at) => `SELECT ${at}`).filter(isAdded).length).toBe(1_024);
  expect(["SELECT 'again'", "SELECT 'other'", "SELECT 'again'"].map(isAdded)).toEqual([false, false, true]);
  expect(cache.take(utf8("SELECT 'again'"), 0, false)).not.toBeNull();
  expect(isAdded("SELECT 'new'")).toBe(true);
});

test("the statement cache never hands out a statement that it has evicted, and takes back one that was in use", () => {
  const cache = new StatementCache<ReturnType<typeof entry>>();
  const statement = entry("SELECT 1");
  cache.put(statement);
  expect(cache.take(statement.text, 0, false)).toBe(statement);
  expect(cache.trim(0)).toEqual([]);
  expect(cache.put(statement)).toEqual([]);
  expect(cache.take(statement.text, 0, false)).toBe(statement);
  cache.put(statement);
  expect(cache.trim(0)).toEqual([statement]);
  expect(cache.take(statement.text, 0, false)).toBeNull();
});
