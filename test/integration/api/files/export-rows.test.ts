/** Tests `/db/query?fmt=` with a whole node in this process. */
import * as fc from "fast-check";
import { afterAll, expect, test } from "vitest";
import { ResultSplitter } from "../../../../src/core/api/files/result-splitter.ts";
import { csvLine, parseExact, type Row } from "../../../../src/core/tabular/writing/mod.ts";
import { open } from "../../../support/this-runtime.ts";

const db = await open({ memory: true });
afterAll(() => db.close());

const get = (options: string, sql: string): Promise<Response> =>
  db.fetch(`/db/query?${options}&q=${encodeURIComponent(sql)}`);
const shown = async (response: Response): Promise<string> =>
  `${response.status} ${Buffer.from(await response.arrayBuffer())}`;
const mixed = `SELECT '=1+1' AS "@a", -2 AS b, 9007199254740993 AS c, 2.0 AS d, NULL AS e, '' AS f, x'00ff' AS g, 'x,"y"' AS b`;
const counted = (value: string): string =>
  `WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100000) SELECT ${value} AS v, 'ü]' AS t FROM n`;

test("a CSV export keeps values intact and escapes strings that a spreadsheet would run as formulas", async () => {
  const response = await get("fmt=csv&pretty&associative", mixed);
  expect(response.headers.get("content-type")).toBe("text/csv; charset=utf-8");
  expect(await shown(response)).toBe(
    `200 '@a,b,c,d,e,f,g,b\r\n'=1+1,-2,9007199254740993,2.0,,"",x'00ff',"x,""y"""\r\n`,
  );
  expect(await shown(await get("fmt=csv&bom", "SELECT 1 AS a WHERE 0"))).toBe("200 \ufeffa\r\n");
});

test("a CSV export supports semicolons and decimal commas, and escapes formulas after either separator", async () => {
  const sql = "SELECT 1.5 AS a, -2 AS b, '1.5' AS c, 'x;=1' AS d, 'x,=1' AS e";
  expect(await shown(await get("fmt=csv&separator=semicolon&decimal=comma", sql))).toBe(
    `200 a;b;c;d;e\r\n1,5;-2;1.5;"x;'=1";x,'=1\r\n`,
  );
  expect(await shown(await get("fmt=csv&decimal=comma", "SELECT 1.5 AS a, 2 AS b"))).toBe('200 a,b\r\n"1,5",2\r\n');
  expect(await shown(await get("fmt=csv&separator=x", sql))).toBe("400 separator must be one of comma, semicolon\n");
});

const textPiece = fc.oneof(
  fc
    .constantFrom(...`",;\t\r\n'=+-@ .a1\0\\é\u00a0\u2028\ufeff😀`)
    .map((character) => Buffer.from(character).toString("hex")),
  fc.constantFrom("61", "37", "ff", "80", "e282", "f09f98", "eda080", "c0af"),
);
const storedValue = fc.oneof(
  { weight: 6, arbitrary: fc.array(textPiece, { maxLength: 5 }).map((hex) => `CAST(x'${hex.join("")}' AS TEXT)`) },
  fc.uint8Array({ maxLength: 4 }).map((bytes) => `x'${bytes.toHex()}'`),
  fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n).map(String),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map((real) => real.toExponential()),
  fc.integer().map((cents) => `${cents} / 100.0`),
  fc.constantFrom("NULL", "0", "-7", "-0.0", "2.0", "0.0001", "1e-7", "1e15", "1e21", "9e999", "-9e999"),
);

test.each([
  ["", {}],
  ["decimal=comma", { mark: "," }],
  ["separator=semicolon", { separator: ";" }],
  ["separator=semicolon&decimal=comma", { separator: ";", mark: "," }],
  ["lossless", { isLossless: true }],
] as const)(
  "a reader writes the same CSV as is made from its JSON, as for a forwarded read (%s)",
  async (options, format) => {
    const post = async (query: string, sql: string): Promise<Buffer> => {
      const response = await db.fetch(`/db/query?${query}`, {
        method: "POST",
        body: Buffer.from(JSON.stringify([sql])),
      });
      return Buffer.from(await response.arrayBuffer());
    };
    const rows = fc.array(fc.tuple(storedValue, storedValue, storedValue), { minLength: 40, maxLength: 40 });
    await fc.assert(
      fc.asyncProperty(rows, async (values) => {
        const sql = `SELECT column1 AS "-a", column2 AS "b;", column3 AS "" FROM (VALUES ${values.map((row) => `(${row})`)})`;
        const json = parseExact<{ results: [{ columns: Row; values: Row[] }] }>(String(await post("exact", sql)));
        const [{ columns, values: parsed }] = json.results;
        const expected = [columns, ...parsed].map((row) => csvLine(row, format)).join("");
        expect((await post(`fmt=csv&${options}`, sql)).toString("latin1")).toBe(
          Buffer.from(expected).toString("latin1"),
        );
      }),
      { numRuns: 25 },
    );
  },
);

test("a CSV export heeds rows_max, and begins with one byte order mark", async () => {
  expect(await shown(await get("fmt=csv&bom&rows_max=2", counted("i")))).toBe("200 \ufeffv,t\r\n1,ü]\r\n2,ü]\r\n");
});

test("an NDJSON export writes one object per row, for GET and for a POST with parameters", async () => {
  expect(await shown(await get("fmt=ndjson", mixed))).toBe(
    `200 {"@a":"=1+1","b":-2,"c":9007199254740993,"d":2.0,"e":null,"f":"","g":"AP8=","b_2":"x,\\"y\\""}\n`,
  );
  expect(
    await shown(
      await db.fetch("/db/query?fmt=ndjson", { method: "POST", body: Buffer.from('[["SELECT ? AS a", 1]]') }),
    ),
  ).toBe('200 {"a":1}\n');
});

test("a large CSV export is streamed in chunks, and a late SQL error aborts the response", async () => {
  const pieces: Uint8Array[] = [];
  for await (const piece of (await get("fmt=csv", counted("i"))).body ?? []) pieces.push(piece);
  expect(pieces.length).toBeGreaterThan(1);
  expect(Buffer.concat(pieces).toString()).toBe(
    `v,t\r\n${Array.from({ length: 100_000 }, (_, at) => `${at + 1},ü]\r\n`).join("")}`,
  );
  await expect(
    (await get("fmt=csv", counted("iif(i = 99999, json('{' || i), format('%020d', i))"))).text(),
  ).rejects.toThrow();
});

test("a CSV export reports errors with status 400 instead of writing them as rows", async () => {
  expect(await shown(await get("fmt=csv", "SELECT * FROM missing"))).toBe("400 no such table: missing\n");
  const two = await db.fetch("/db/query?fmt=csv", { method: "POST", body: Buffer.from('["SELECT 1", "SELECT 2"]') });
  expect(await shown(two)).toBe("400 CSV and NDJSON hold the rows of one statement\n");
});

test("the result splitter extracts all rows from a JSON response, regardless of chunk boundaries", async () => {
  const text = fc.string({ unit: fc.constantFrom(...'[]{}"\\,a') });
  const rows = fc.array(fc.array(fc.oneof(text, fc.integer(), fc.record({ blob: text }, { noNullPrototype: true }))));
  await fc.assert(
    fc.property(fc.array(text), rows, fc.integer({ min: 1, max: 60 }), (columns, values, length) => {
      const splitter = new ResultSplitter();
      const pieces = JSON.stringify({ results: [{ columns, values }] }).match(new RegExp(`.{1,${length}}`, "g")) ?? [];
      expect(pieces.flatMap((piece) => splitter.push(piece))).toEqual(values);
      expect(splitter.end()).toEqual({ results: [{ columns, values: [] }] });
    }),
  );
});
