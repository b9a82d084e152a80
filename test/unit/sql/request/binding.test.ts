import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { present } from "../../../../src/core/base/mod.ts";
import { bindParameters } from "../../../../src/core/sql/request/mod.ts";
import { StorageClass } from "../../../../src/core/sql/sqlite/mod.ts";
import { startSqlite, TestDatabase } from "../executor/database.ts";

const sqlite = await startSqlite();
let database: TestDatabase;
beforeAll(() => {
  database = new TestDatabase(sqlite);
  database.execute(["CREATE TABLE t(a, b, c)"]);
});
afterAll(() => database.close());

/** Returns the values of a query's only row, or the entry's error. */
function row(...statement: readonly unknown[]): string {
  const text = database.query([statement]);
  return /"values":\[(.*)\]\}\]/.exec(text)?.[1] ?? /"error":"(.*)"\}\]/.exec(text)?.[1] ?? text;
}

describe("parameter binding", () => {
  test.each<[name: string, statement: readonly unknown[], shown: string]>([
    ["assigns values to ? by position", ["SELECT ?, ?, ?", 1, "x", null], '[1,"x",null]'],
    [
      "keeps the storage class of each value",
      ["SELECT typeof(?), typeof(?), typeof(?), ?", 1, 1.5, [65], true],
      '["integer","real","blob",1]',
    ],
    ["keeps large and negative integers exact", ["SELECT ?, ?", 9007199254740991, -1], "[9007199254740991,-1]"],
    ["assigns values to ?N by number", ["SELECT ?2, ?1", 1, 2], "[2,1]"],
    ["assigns positional values to named placeholders", ["SELECT :a, @b, $c", 1, 2, 3], "[1,2,3]"],
    [
      "matches a name with any of the prefixes :, @ and $",
      ["SELECT :v, @v, $v, :w", { v: 1, w: 2, x: 3, y: 4 }],
      "[1,1,1,2]",
    ],
    ["accepts named and positional values together", ["SELECT :v, ?", { v: 1 }, 2], "[1,2]"],
    [
      "rejects a named value for a positional placeholder",
      ["SELECT ?", { a: 1 }],
      String.raw`no parameter has the name \"a\", and parameter 1 has no value`,
    ],
    [
      "rejects a name that differs in case",
      ["SELECT :v", { V: 1 }],
      String.raw`no parameter has the name \"V\", and :v has no value`,
    ],
    [
      "rejects a misspelled name among other parameters",
      ["SELECT ?, :name", 1, { nme: 2 }],
      String.raw`no parameter has the name \"nme\", and :name has no value`,
    ],
    ["rejects a placeholder whose name has no value", ["SELECT :v, :w", { v: 1 }, { v: 2 }], ":w has no value"],
    ["ignores names that no placeholder has", ["SELECT :v", { a: 0, v: 1, z: 2 }], "[1]"],
    ["ignores names beside positional values", ["SELECT ?", 1, { a: 0 }], "[1]"],
    ["treats a value with an empty name as positional", ["SELECT ?, :v", { "": 7, v: 8 }], "[7,8]"],
    ["rejects surplus values", ["SELECT ?", 1, 2, 3], "too many args to execute query: want 1 got 3"],
    ["rejects a value without any placeholder", ["SELECT '?' -- ?", 1], "too many args to execute query: want 0 got 1"],
    ["rejects a surplus value after names", ["SELECT :v", { v: 1 }, 2], "too many args to execute query: want 1 got 2"],
    [
      "rejects a positional value whose place a name takes",
      ["SELECT :v", 2, { v: 1 }],
      ":v has a value both by name and by position",
    ],
    [
      "counts repeated and numbered placeholders as SQLite does, in each statement of a script",
      ["SELECT :a, :a, ?3, '?', ? /* ; ? */; SELECT :a, ?1, ? AS \"?\";; -- ?", 1, 2, 3, 4, 5, 6],
      "[5,5,6]",
    ],
    ["rejects too few values", ["SELECT ?, ?", 1], "not enough args to execute query: want 2 got 1"],
    [
      "rejects a query with a placeholder and no values",
      ["SELECT ?"],
      "not enough args to execute query: want 1 got 0",
    ],
    ["counts the gaps before ?N as parameters", ["SELECT ?3", 1, 2], "not enough args to execute query: want 3 got 2"],
    [
      "rejects a name that doesn't begin with a letter",
      ["SELECT 1", { ":id": 1 }],
      String.raw`name \":id\" does not begin with a letter`,
    ],
    [
      "reports an invalid name before a syntax error",
      ["SELEC", { _id: 1 }],
      String.raw`name \"_id\" does not begin with a letter`,
    ],
    ["distributes values over the statements of a script in order", ["SELECT ?; SELECT ?, ?", 1, 2, 3], "[2,3]"],
    [
      "rejects too few values for the last statement of a script",
      ["SELECT ?; SELECT ?, ?", 1, 2],
      "not enough args to execute query: want 3 got 2",
    ],
    [
      "rejects too few values for an earlier statement of a script",
      ["SELECT ?, ?; SELECT 1", 1],
      "not enough args to execute query: want 2 got 1",
    ],
    ["shares named values among the statements of a script", ["SELECT :v; SELECT :v", { v: 1, w: 2 }], "[1]"],
    [
      "gives each statement of a script its own value of a repeated name",
      ["SELECT ?, :v; SELECT ?, :v", 0, { v: 1 }, 2, { v: 9 }],
      "[2,9]",
    ],
  ])("parameter binding %s", (_name, statement, shown) => {
    expect(row(...statement)).toBe(shown);
  });

  test("a cached statement doesn't reuse the parameter values of its previous run", () => {
    expect(row("SELECT :a AS x, ? AS y", 1, 2)).toBe("[1,2]");
    expect(row("SELECT :a AS x, ? AS y", { a: 1 }, { a: 3 })).toBe("parameter 2 has no value");
  });

  test("a statement binds very long strings and 2,000 parameters", () => {
    const long = "é".repeat(100_000);
    expect(row("SELECT length(?), ? = ?", long, long, long)).toBe("[100000,1]");
    const escaped = '"é"\n'.repeat(50_000);
    expect(row("SELECT length(?1), ?1 = replace(?2, '_', ?3)", escaped, "_".repeat(50_000), '"é"\n')).toBe(
      "[200000,1]",
    );
    const many = Array.from({ length: 2000 }, (_, i) => i);
    expect(row(`SELECT sum(column1) FROM (VALUES ${many.map(() => "(?)").join()})`, ...many)).toBe(`[${1000 * 1999}]`);
  });
});

describe("parameter binding in writes", () => {
  const insert = "INSERT INTO t VALUES(?, ?, :v)";
  const last = (): string => row("SELECT a, b, c FROM t ORDER BY rowid DESC LIMIT 1");

  const count = (): string => row("SELECT count(*) FROM t");

  test.each<[name: string, statement: unknown, error: string]>([
    ["no list of values", insert, "not enough args to execute query: want 3 got 0"],
    ["an empty object", [insert, {}], "want 3 got 0"],
    ["no values and RETURNING", `${insert} RETURNING a`, "want 3 got 0"],
    ["a misspelled name and a comment", [`${insert}; -- c`, 1, 2, { w: 3 }], ":v has no value"],
    ["a value too many", [insert, 1, 2, 3, 4], "too many args to execute query: want 3 got 4"],
    ["too few values for its last statement", [`${insert}; ${insert}`, 1, 2, 3, 4], "want 6 got 4"],
    ["too many values for its statements", [`${insert}; ${insert}`, 1, 2, 3, 4, 5, 6, 7], "want 6 got 7"],
  ])("a write with %s fails and changes nothing", (_name, statement, error) => {
    const before = count();
    expect(database.execute([statement])).toContain(error);
    expect(database.request([statement])).toContain(error);
    expect(database.inGroup("execute", [statement])).toContain(error);
    expect(count()).toBe(before);
  });

  test("a load fails at a placeholder", () => {
    const before = count();
    expect(database.write("load", `BEGIN; INSERT INTO t VALUES(1, 2, 3); ${insert}; COMMIT`)).toContain("want 3 got 0");
    expect(count()).toBe(before);
  });

  test("EXPLAIN needs no values", () => {
    expect(database.execute([`EXPLAIN ${insert}`])).not.toContain("error");
    expect(database.request(["EXPLAIN QUERY PLAN SELECT * FROM t WHERE a = ?"])).toContain("SCAN t");
  });

  test("each statement of a multi-statement write consumes its own positional parameters", () => {
    const script = `${insert}; CREATE TABLE later(a); INSERT INTO later VALUES(?); INSERT INTO t VALUES(?, :w, ?)`;
    expect(database.execute([[script, 1, 2, 3, 4, 5, { w: "w" }, 6]])).toContain("affected");
    expect(last()).toBe('[5,"w",6]');
  });

  test("the statements of a string don't each search its whole list of values", () => {
    const values = Array.from({ length: 100 }, (_, value) => ({ name: "id", class: StorageClass.integer, value }));
    let readCount = 0;
    const list = new Proxy(values, {
      get(target, key) {
        readCount++;
        return Reflect.get(target, key);
      },
    });
    const prepared = database.writer.prepare(new TextEncoder().encode("SELECT :id"), 0);
    const statement = present(prepared.ok ? prepared.value.statement : null, "the statement");
    for (const start of values.keys()) expect(bindParameters(statement, list, start)).toBeNull();
    statement.release();
    expect(readCount).toBeLessThan(20 * values.length);
  });
});
