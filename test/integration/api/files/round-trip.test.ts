/** Exports a table and imports it again, with a whole node in this process. */
import * as fc from "fast-check";
import { afterAll, expect, test } from "vitest";
import { open } from "../../../support/this-runtime.ts";

const db = await open({ memory: true });
afterAll(() => db.close());

const exported = async (query: string) => (await db.fetch(`/db/query?q=SELECT * FROM a&${query}`)).arrayBuffer();
async function imported(query: string, body: ArrayBuffer | string) {
  const response = await db.fetch(`/db/import?table=b&${query}`, { method: "POST", body });
  return response.ok ? ((await response.json()) as { warnings: string[] }).warnings : await response.text();
}
const stored = (table: string, columns: readonly string[]) =>
  db.query(
    `SELECT ${columns.map((name) => `typeof(${name}), iif(typeof(${name}) = 'real', ${name}, hex(${name}))`)} FROM ${table} ORDER BY rowid`,
  );
const reset = (sql: string) => db.exec(`DROP TABLE IF EXISTS a; DROP TABLE IF EXISTS b; ${sql}`);

const value = fc.oneof(
  fc.constantFrom(
    null,
    "",
    " ",
    "NA",
    "NULL",
    "12",
    "1.10",
    "1.2.2026",
    "x'00'",
    "Total",
    "# a",
    "sep=;",
    '{"blob":""}',
  ),
  fc.string({ unit: fc.constantFrom(..."=+-@'\",;\t\r\n\0\x1a\ufeff\ufffd é1") }),
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
  fc.double({ noNaN: true }).filter((number) => !Object.is(number, -0)),
  fc.uint8Array({ maxLength: 4 }),
);

test.each(["fmt=csv", "fmt=csv&separator=semicolon&bom", "fmt=ndjson"])(
  "an export with %s&lossless and a lossless import preserve every value and its type",
  async (format) => {
    await fc.assert(
      fc.property(
        fc.array(fc.tuple(value, value), { minLength: 1, maxLength: 20 }),
        fc.constantFrom(["x"], ["x", "y"]),
        fc.boolean(),
        async (rows, columns, exists) => {
          await reset(`CREATE TABLE a(${columns}); ${exists ? `CREATE TABLE b(${columns})` : ""}`);
          for (const row of rows)
            await db.query(`INSERT INTO a VALUES(${columns.map(() => "?")})`, ...row.slice(0, columns.length));
          expect(await imported("lossless", await exported(`${format}&lossless`))).toEqual([]);
          expect(await stored("b", columns)).toEqual(await stored("a", columns));
        },
      ),
      { seed: 43, numRuns: 40 },
    );
  },
);

test.each([true, false])(
  "a default CSV export is imported again with the same values (target table exists: %s)",
  async (exists) => {
    const columns = "id INTEGER PRIMARY KEY, t TEXT, b BLOB, r REAL";
    await reset(`CREATE TABLE a(${columns}); ${exists ? `CREATE TABLE b(${columns});` : ""}
    INSERT INTO a VALUES(1, '+49 30 1', x'00ff', -1.5), (2, '', NULL, NULL), (3, '@ann', x'', 2), (4, char(39) || '=1', NULL, 0),
      (5, 'a;=b', NULL, 1), (6, NULL, NULL, 1)`);
    expect(await imported("", await exported("fmt=csv"))).toContainEqual(
      expect.stringMatching(/^t has guards .*4 values/),
    );
    expect(await stored("b", ["t", "b", "r"])).toEqual(await stored("a", ["t", "b", "r"]));
  },
);

test("a CSV import restores both BLOBs and strings in a column without a declared type", async () => {
  await reset("CREATE TABLE a(x); CREATE TABLE b(x); INSERT INTO a VALUES('tea'), (x'00')");
  expect(await imported("header=true", await exported("fmt=csv"))).toEqual([]);
  expect(await stored("b", ["x"])).toEqual(await stored("a", ["x"]));
});

test.each([
  ["", 'n,t\n"1",""\n"2","a"\n', [null, "a"]],
  ["", "n,t\n1,'-5'\n2,'a'\n", ["'-5'", "'a'"]],
  ["types=,text", "n,t\n1,'=a\n2,x'00'\n", ["'=a", "x'00'"]],
])(
  "an import with the options '%s' keeps the apostrophes and NULLs of the third-party CSV file %j",
  async (query, file, texts) => {
    await reset("");
    await imported(query, file);
    expect((await db.query("SELECT t FROM b")).map(({ t }) => t)).toEqual(texts);
  },
);

test("a lossless import rejects a file in another format, and options that would have no effect", async () => {
  await reset("");
  expect(await imported("lossless", '"a"\n1\nb\n')).toContain("Line 3 has “b”, but a lossless file has quotes");
  expect(await imported("lossless", '"a"\n1,2\n')).toContain("Line 2 has 2 values for 1 columns");
  expect(await imported("lossless&dates=dmy", '"a"\n1\n')).toContain("leave out dates");
});
