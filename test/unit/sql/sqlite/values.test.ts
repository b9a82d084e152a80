import * as fc from "fast-check";
import { beforeAll, expect, test } from "vitest";
import type { SqlConnection } from "../../../../src/core/sql/sqlite/mod.ts";
import { anyCharacter } from "../../../support/characters.ts";
import { bind, database, prepare, rows, startSqlite, utf8, type Value } from "./sqlite-fixture.ts";

let writer: SqlConnection;
beforeAll(async () => {
  writer = database(await startSqlite(), "CREATE TABLE v(id INTEGER PRIMARY KEY, a)").writer;
});

const value: fc.Arbitrary<Value> = fc.oneof(
  fc.constant(null),
  fc.integer(),
  fc.maxSafeInteger(),
  fc
    .bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n })
    .map((big) => (big >= -(2n ** 53n) + 1n && big < 2n ** 53n ? Number(big) : big)),
  fc.double({ noNaN: true }).filter((real) => !Number.isInteger(real)),
  fc.string({ unit: anyCharacter, maxLength: 50 }),
  fc.uint8Array({ maxLength: 100 }),
);

test("a bound parameter of any type is returned unchanged by SELECT", async () => {
  const statement = prepare(writer, "SELECT ?, ?, ?");
  await fc.assert(
    fc.property(fc.tuple(value, value, value), (values) => {
      bind(statement, values);
      expect(statement.step()).toBe("row");
      const read = rows(writer, "SELECT ?, ?, ?", ...values);
      statement.reset();
      expect(read).toEqual([values]);
    }),
  );
  statement.release();
});

test("64-bit integers are bound and read exactly, even beyond the precision of doubles", () => {
  const edges = [0n, 1n, -1n, 2n ** 31n, -(2n ** 31n), 2n ** 53n, 2n ** 53n + 1n, 2n ** 63n - 1n, -(2n ** 63n)];
  for (const edge of edges) {
    const statement = prepare(writer, "SELECT ?, typeof(?1), CAST(?1 AS TEXT)");
    statement.bindInteger(1, edge);
    expect(statement.step()).toBe("row");
    expect(statement.columnBigInt(0)).toBe(edge);
    expect(new TextDecoder().decode(statement.columnBytes(1))).toBe("integer");
    expect(new TextDecoder().decode(statement.columnBytes(2))).toBe(edge.toString());
    statement.release();
  }
});

test("a whole number bound as a REAL keeps the type real", () => {
  const statement = prepare(writer, "SELECT typeof(?), typeof(?)");
  statement.bindReal(1, 3);
  statement.bindInteger(2, 3);
  statement.step();
  expect(new TextDecoder().decode(statement.columnBytes(0))).toBe("real");
  expect(new TextDecoder().decode(statement.columnBytes(1))).toBe("integer");
  statement.release();
});

test("empty, long and NUL-containing strings and BLOBs are bound and read intact", () => {
  const long = "ä".repeat(300_000);
  const blob = new Uint8Array(5_000_000).fill(7);
  expect(rows(writer, "SELECT ?, typeof(?1), length(CAST(?1 AS BLOB))", "a\0b")).toEqual([["a\0b", "text", 3]]);
  expect(rows(writer, "SELECT ?, typeof(?1)", "")).toEqual([["", "text"]]);
  expect(rows(writer, "SELECT ?, typeof(?1)", new Uint8Array(0))).toEqual([[new Uint8Array(0), "blob"]]);
  expect(rows(writer, "SELECT ?", long)).toEqual([[long]]);
  expect(rows(writer, "SELECT length(?), ?1 = zeroblob(3)", blob)).toEqual([[5_000_000, 0]]);
  expect(rows(writer, "SELECT zeroblob(4)")).toEqual([[new Uint8Array(4)]]);
});

test("columnBytes returns views of the right length after the WASM memory has grown", () => {
  rows(writer, "DELETE FROM v; INSERT INTO v(a) VALUES(randomblob(1000000)), ('x')");
  const statement = prepare(writer, "SELECT a, hex(a) FROM v ORDER BY id");
  for (let at = 0; at < 3; at += 1) {
    rows(writer, "SELECT length(zeroblob(?))", 1);
    rows(writer, "SELECT length(hex(zeroblob(?)))", 20_000_000 * (at + 1));
    expect(statement.step()).toBe("row");
    expect(statement.columnBytes(0).length).toBe(1_000_000);
    expect(statement.columnBytes(1).length).toBe(2_000_000);
    statement.reset();
  }
  statement.release();
});

test("an oversized value or an out-of-range parameter index fails the step with SQLite's own error", () => {
  expect(rows(writer, "SELECT length(zeroblob(268435456))")).toEqual([[268_435_456]]);
  for (const sql of [
    "SELECT zeroblob(268435457)",
    "SELECT randomblob(1000000000)",
    "SELECT printf('%*s', 2000000000, '')",
  ]) {
    const statement = prepare(writer, sql);
    expect(statement.step()).toEqual({ code: 18, message: "string or blob too big" });
    statement.release();
  }
  const statement = prepare(writer, "SELECT ?");
  statement.bindInteger(2, 1);
  expect(statement.step()).toMatchObject({ code: 25 });
  statement.reset();
  statement.bindInteger(1, 1);
  expect(statement.step()).toBe("row");
  statement.release();
});

test("a prepared statement reports the count and names of its parameters", () => {
  const statement = prepare(writer, "SELECT ?, :a, @b, $c, ?7, :a");
  expect(statement.parameterCount).toBe(7);
  expect(Array.from({ length: 7 }, (_, at) => statement.parameterName(at + 1))).toEqual([
    null,
    ":a",
    "@b",
    "$c",
    null,
    null,
    "?7",
  ]);
  expect(statement.parameterName(8)).toBeNull();
  statement.release();
});

test("releasing a statement clears its bound parameters", () => {
  const statement = prepare(writer, "SELECT ?");
  statement.bindText(1, utf8("secret"));
  statement.step();
  statement.release();
  expect(rows(writer, "SELECT ?")).toEqual([[null]]);
});

test("a prepared statement reports each column's name, declared type and table", () => {
  rows(writer, "CREATE TABLE typed(a VARCHAR(36), b TEXT, c); CREATE VIEW seen AS SELECT a AS x, b FROM typed");
  const info = (sql: string) => {
    const statement = prepare(writer, sql);
    statement.step();
    const columns = Array.from({ length: statement.columnCount() }, (_, at) => [
      new TextDecoder().decode(statement.columnName(at)),
      statement.columnDeclaredType(at),
      statement.columnTableName(at),
    ]);
    statement.release();
    return columns;
  };
  expect(info("SELECT * FROM typed AS t")).toEqual([
    ["a", "VARCHAR(36)", "typed"],
    ["b", "TEXT", "typed"],
    ["c", null, "typed"],
  ]);
  expect(info('SELECT x, b, +b, 1 AS [ä"], CAST(x AS TEXT) FROM seen')).toEqual([
    ["x", "VARCHAR(36)", "typed"],
    ["b", "TEXT", "typed"],
    ["+b", null, null],
    ['ä"', null, null],
    ["CAST(x AS TEXT)", null, null],
  ]);
  expect(info("INSERT INTO typed VALUES(1,2,3)")).toEqual([]);
});

test("values replace their parameters in the expanded SQL only if SQLite has little to read for that", () => {
  const expanded = (uses: number, bound: Value): string | null => {
    const statement = prepare(writer, `SELECT 1 IN (${Array(uses).fill("?1")})`);
    bind(statement, [bound]);
    const sql = statement.expandedSql(16_384);
    statement.release();
    return sql;
  };
  // SQLite prints a text only up to a NUL, so the result would fit, and only the estimate of the work can refuse it.
  expect(expanded(2_000, `\0${"a".repeat(10_000)}`)).toBeNull();
  expect(expanded(2_000, new Uint8Array(1_000_000))).toBeNull();
  // This statement is too long for the cache.
  expect(expanded(100_000, new Uint8Array(1_000_000))).toBeNull();
  expect(expanded(2_000, "a")).toBe(`SELECT 1 IN (${Array(2_000).fill("'a'")})`);
  expect(expanded(1, "a".repeat(16_000))).toBe(`SELECT 1 IN ('${"a".repeat(16_000)}')`);
});
