import * as fc from "fast-check";
import { afterAll, describe, expect, test } from "vitest";
import { anyCharacter } from "../../../support/characters.ts";
import { bodyOf, type Options, startSqlite, TestDatabase } from "../executor/database.ts";

const database = new TestDatabase(await startSqlite());
afterAll(() => database.close());

const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n";
const resultsOf = (body: string): Record<string, unknown>[] => JSON.parse(body).results;
const rowOf = (statement: unknown, options: Options): string | undefined =>
  /"values":\[\[(.*)\]\]/.exec(database.query([statement], options))?.[1];

describe("rows_max", () => {
  test("rows_max truncates each query result, and sets 'more' if rows were omitted", () => {
    const body = [endless, `${endless} LIMIT 2`, `${endless} LIMIT 0`];
    const head = { columns: ["i"], types: ["integer"] };
    const expected = [
      { ...head, values: [[1], [2]], more: true },
      { ...head, values: [[1], [2]] },
      { columns: ["i"], types: [""] },
    ];
    expect(resultsOf(database.query(body, { rowsMax: 2 }))).toEqual(expected);
    expect(resultsOf(database.read("query", bodyOf(body), { rowsMax: 2, pretty: true }, 1))).toEqual(expected);
    expect(resultsOf(database.write("request", body, { rowsMax: 2, transaction: true }))).toEqual(expected);
    expect(database.query([endless], { rowsMax: 1, associative: true })).toBe(
      '{"results":[{"types":{"i":"integer"},"rows":[{"i":1}],"more":true}]}',
    );
  });

  test("rows_max truncates the RETURNING rows of a write, but lets the write complete", () => {
    database.execute(["CREATE TABLE whole(i)"]);
    const insert = [`INSERT INTO whole ${endless} LIMIT 5 RETURNING i`];
    const cut = '{"results":[{"columns":["i"],"types":["integer"],"values":[[1]],"more":true}]}';
    expect(database.request(insert, { rowsMax: 1 })).toBe(cut);
    expect(database.inGroup("execute", insert, { rowsMax: 1 })).toBe(cut);
    expect(rowOf("SELECT count(*) FROM whole", {})).toBe("10");
  });
});

describe("value_max", () => {
  test("value_max truncates only the strings and BLOBs that exceed it, and reports their full size", () => {
    expect(rowOf("SELECT 'abc', 'abcd', 'aa€', x'ff0102', x'ff010203', 123456", { valueBytesMax: 3 })).toBe(
      '"abc",{"text":"abc","bytes":4},{"text":"aa","bytes":5},"/wEC",{"blob":"/wEC","bytes":4},123456',
    );
  });

  test("value_max truncates a string at a character boundary", async () => {
    const bytesOf = (text: string): number => Buffer.byteLength(text);
    await fc.assert(
      fc.property(
        fc.string({ unit: anyCharacter, minLength: 9 }),
        fc.integer({ min: 1, max: 8 }),
        (text, valueBytesMax) => {
          let start = "";
          for (const character of text) {
            if (bytesOf(start + character) > valueBytesMax) break;
            start += character;
          }
          const [result] = resultsOf(database.query([["SELECT ?", text]], { valueBytesMax }));
          expect(result?.values).toEqual([[{ text: start, bytes: bytesOf(text) }]]);
        },
      ),
      { seed: 1 },
    );
  });
});

describe("exact", () => {
  test("?exact returns stored values without converting them by declared type", () => {
    database.execute([
      "CREATE TABLE typed(b BOOLEAN, d DATE, s DATETIME, t TEXT, u)",
      "INSERT INTO typed VALUES(7, '2021-01-02', 1700000000, x'41', x'41')",
    ]);
    expect(database.query(["SELECT * FROM typed"], { exact: true, blobArray: true })).toContain(
      '"types":["boolean","date","datetime","text","blob"],"values":[[7,"2021-01-02",1700000000,{"blob":"QQ=="},{"blob":"QQ=="}]]',
    );
  });

  test.each<[expression: string, parameter: unknown, written: string]>([
    ["?", 9007199254740991, "9007199254740991"],
    ["CAST(? AS INTEGER)", "-9007199254740993", '{"integer":"-9007199254740993"}'],
    ["?", 1.5, "1.5"],
    ["CAST(? AS REAL)", 2, "2.0"],
    ["?", 1e21, "1e+21"],
    ["CAST(? AS REAL)", "-9e999", '{"real":"-Infinity"}'],
    ["?", "x'00ff'", '{"blob":"AP8="}'],
    ["?", [], '{"blob":""}'],
    ["CAST(? AS TEXT)", [...Buffer.from("x'00'")], `"x'00'"`],
    ["?", null, "null"],
  ])("with ?exact, SELECT %s with the parameter %j returns %s", (expression, parameter, written) => {
    expect(rowOf([`SELECT ${expression}`, parameter], { exact: true })).toBe(written);
  });
});
