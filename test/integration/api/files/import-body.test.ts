/** Tests `/db/import` with a whole node in this process. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { afterAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { TableWriter } from "../../../../src/core/api/files/table-writer.ts";
import { open } from "../../../support/this-runtime.ts";
import { workbook } from "../../../support/workbook.ts";

const db = await open({ memory: true, httpBodyMax: 4_000_000 });
afterAll(() => db.close());

async function post(query: string, body: string | Uint8Array): Promise<string> {
  const response = await db.fetch(`/db/import?${query}`, { method: "POST", body: Buffer.from(body) });
  return `${response.status} ${(await response.text()).trim()}`;
}
const values = async (sql: string): Promise<unknown[][]> => (await db.query(sql)).map(Object.values);
const numbered = (count: number): string => Array.from({ length: count }, (_, at) => `${at + 1},name ${at}\n`).join("");

test("importing a gzipped CSV file creates a table, and the response lists the inferred types and warnings", async () => {
  const file = Buffer.from(
    "Code;Price;Day;Note\r\n0123;1.234,5;31.01.2026;5 \x80\r\n456;7;01.02.2026;x'00'\r\n",
    "latin1",
  );
  expect(JSON.parse((await post("table=my%20prices&encoding=windows-1252", gzipSync(file))).slice(4))).toEqual({
    table: "my prices",
    created: true,
    rows: 2,
    columns: [
      { name: "id", type: "INTEGER" },
      { name: "Code", type: "TEXT" },
      { name: "Price", type: "REAL" },
      { name: "Day", type: "TEXT" },
      { name: "Note", type: "TEXT" },
    ],
    warnings: ["Day has dates: 31.01.2026 becomes 2026-01-31. (2 values, the first at line 2)"],
  });
  expect(await values('SELECT * FROM "my prices"')).toEqual([
    [1, "0123", 1234.5, "2026-01-31", "5 €"],
    [2, "456", 7, "2026-02-01", "x'00'"],
  ]);
});

test("the import option footer decides whether a last row that may be a total is stored", async () => {
  const file = "company,price\nShell,1\nBP,2\nEni,4\nTotal,7\n";
  expect(await post("table=without_footer", file)).toContain('"rows":3');
  expect(await post("table=with_footer&footer=keep", file)).toContain('"rows":4');
  expect(await post("table=unsure", "a,b\nx,5\nTotal,5\n")).toMatch(/^400 Line 3 .* footer to keep or drop/);
  expect(await post("table=unsure&footer=drop", "a,b\nx,5\nTotal,5\n")).toContain('"rows":1');
});

test("an import infers column types from the whole file, including its last line", async () => {
  await post("table=late", `id,name\n${numbered(20_000)}0123,last\n`);
  expect(await values("SELECT count(*), min(id), typeof(max(id)) FROM late")).toEqual([[20_001, "0123", "text"]]);
});

describe("importing a large file whose types are first guessed from its beginning", () => {
  const start = Array.from({ length: 4000 }, (_, at) => `${at + 1};1,500;01/02/2026;${"x".repeat(120)}\n`).join("");
  async function drafted(table: string, last: string): Promise<string> {
    const draft = vi.spyOn(TableWriter.prototype, "draft");
    onTestFinished(() => draft.mockRestore());
    const answer = await post(`table=${table}`, `id;size;day;note\n${start}${last}\n`);
    expect(draft).toHaveBeenCalledOnce();
    return answer;
  }

  test.each([
    ["nothing", "4001;2,5;01/02/2026;x", [1.5, "01/02/2026"]],
    ["type", "4001;big;01/02/2026;x", ["1,500", "01/02/2026"]],
    ["mark", "4001;2.5;01/02/2026;x", [1500, "01/02/2026"]],
    ["dates", "4001;2,5;31/01/2026;x", [1.5, "2026-02-01"]],
    ["key", "2;2,5;01/02/2026;x", [1.5, "01/02/2026"]],
  ])(
    "a large import corrects its guessed types and formats as needed when the last line is $1",
    async (name, last, first) => {
      expect(await drafted(`guessed_${name}`, last)).toMatch(/^200/);
      expect(await values(`SELECT count(*), min(id), size, day FROM guessed_${name}`)).toEqual([[4001, 1, ...first]]);
    },
  );

  test("a large import reports the line that violates a CHECK constraint, and stores no rows", async () => {
    await db.exec("CREATE TABLE guessed(id, size CHECK (size < 9), day, note)");
    expect(await drafted("guessed", "4001;9,5;01/02/2026;x")).toMatch(/^400 Line 4002: CHECK/);
    expect(await values("SELECT count(*) FROM guessed")).toEqual([[0]]);
  });
});

test("an import into an existing table matches columns by name or position, and uses their declared types", async () => {
  await db.exec("CREATE TABLE people(id INTEGER PRIMARY KEY, first_name TEXT NOT NULL, code TEXT, size REAL)");
  expect(await post("table=PEOPLE", "Size;Code;First Name\n1,5;1,50;\n")).toContain('"created":false,"rows":1');
  await post("table=people&header=false&separator=:", "Ann:B:n/a\n");
  await post("table=people", '{"first_name":"Bo","code":7}\n');
  expect(await values("SELECT * FROM people")).toEqual([
    [1, "", "1,50", 1.5],
    [2, "Ann", "B", null],
    [3, "Bo", "7", null],
  ]);
  expect(await post("table=people", "age\n1\n")).toMatch(
    /^400 people has no column for “age”. Its columns are id, first_name/,
  );
});

test("an import into an existing table refuses values that don't fit the declared types, and stores no row", async () => {
  await db.exec("CREATE TABLE ledger(amount DECIMAL, code INTEGER, day DATE, version TEXT, is_paid BOOLEAN)");
  const start = "amount,code,day,version,is_paid\n($1.50),7,2026-01-05,1.10,TRUE\n";
  for (const [line, message] of [
    ["open,8,2026-01-06,1.1,false", "amount takes numbers, but “open” is not a number."],
    ["2,008,2026-01-06,1.1,false", "code takes numbers, but “008” would lose its leading zeros."],
    ["2,8,06/01/2026,1.1,false", "day takes dates, but “06/01/2026” may have the day or the month first."],
    ["2,8,2026-01-06,1.1,maybe", "is_paid takes true, false, 1 and 0, but has “maybe”."],
  ])
    expect(await post("table=ledger", `${start}${line}\n`)).toContain(`400 Line 3: ${message}`);
  await post("table=ledger&types=,integer&dates=dmy", `${start}2,008,06/01/2026,1.1,false\n`);
  expect(await values("SELECT amount, code, date(day), version, is_paid + 0 FROM ledger")).toEqual([
    [-1.5, 7, "2026-01-05", "1.10", 1],
    [2, 8, "2026-01-06", "1.1", 0],
  ]);
});

test("an import reports the line that violates a constraint, and rolls back all rows", async () => {
  await db.exec("CREATE TABLE strict(id INTEGER PRIMARY KEY, name TEXT)");
  const file = `id,name\n0,"two\nlines"\n${numbered(10_000)}17,again\n10001,more\n`;
  expect(await post("table=strict", file)).toBe("400 Line 10004: UNIQUE constraint failed: strict.id");
  expect(await post("table=strict", "id,name\n1,a\n1.5,b\n")).toBe("400 Line 3: datatype mismatch");
  expect(await values("SELECT count(*) FROM strict")).toEqual([[0]]);
});

test("the import option types overrides the inferred types of individual columns", async () => {
  await db.import("typed", "a,b,c\n1.50,2,3\n", { types: ["text", undefined, "real"] });
  expect(await values("SELECT a, typeof(b), typeof(c) FROM typed")).toEqual([["1.50", "integer", "real"]]);
});

test("the import option skip ignores leading lines, and columns renames or omits columns", async () => {
  await db.import("picked", "a,b,c\n\nno,note,sum\n7,x,1.5\n", { skip: 2, columns: ["id", null, "amount"] });
  await db.import("picked", "title\n2.5,y\n", { skip: 1, header: false, columns: ["amount", null] });
  expect(await db.query("SELECT * FROM picked")).toEqual([
    { id: 7, amount: 1.5 },
    { id: 8, amount: 2.5 },
  ]);
});

describe("importing a file larger than the request body limit", async () => {
  const small = await open({ memory: true, httpBodyMax: 100_000 });
  afterAll(() => small.close());
  const rows = numbered(10_000);
  const tables = async (): Promise<unknown[]> =>
    (await small.query("SELECT name FROM sqlite_schema")).map(({ name }) => name);

  test("a staged import infers types from the whole file, and drops stale staging tables", async () => {
    await small.exec("CREATE TABLE _quolite_import_1700000000000_0123abcd (line)");
    const file = Buffer.from(`code,name\n${rows}0123,caf\xe9\n`, "latin1");
    expect(await small.import("big", file, { encoding: "windows-1252" })).toMatchObject({
      created: true,
      rows: 10_001,
    });
    expect((await small.query("SELECT * FROM big WHERE id % 5000 = 1")).map(Object.values)).toEqual([
      [1, "1", "name 0"],
      [5001, "5001", "name 5000"],
      [10_001, "0123", "café"],
    ]);
    expect(await tables()).toEqual(["big"]);
  });

  test("a staged import appears once in the change stream, without the rows of its staging table", async () => {
    const changes = await small.fetch("/db/changes?row_ids_only");
    await small.import("followed", `id,name\n${numbered(2000)}`);
    await small.exec("CREATE TABLE last(a)");
    let text = "";
    for await (const piece of changes.body ?? []) {
      text += Buffer.from(piece);
      if (text.includes("last(a)")) break;
    }
    expect(text).toContain("DROP TABLE IF EXISTS _quolite_import_");
    expect(text.match(/"table":"\w+"/g)).toEqual(Array(2000).fill('"table":"followed"'));
  });

  test("a staged import accepts a one-line JSON array, and reports errors by the number of the object", async () => {
    const json = JSON.stringify(Array.from({ length: 6000 }, (_, at) => ({ id: at + 1, name: `name ${at}` })));
    expect(await small.import("array", json)).toMatchObject({ rows: 6000, warnings: [] });
    await expect(small.import("array", '[{"id":0},{"id":7}]')).rejects.toThrow("Line 2: UNIQUE constraint failed");
  });

  test("a staged import that violates a constraint reports the line, and leaves no rows or staging tables", async () => {
    await small.exec("CREATE TABLE keyed(id INTEGER PRIMARY KEY, name TEXT)");
    const before = await tables();
    await expect(small.import("keyed", `id,name\n${rows}17,again\n10001,more\n`)).rejects.toThrow(
      "Line 10002: UNIQUE constraint failed: keyed.id",
    );
    expect(await small.query("SELECT * FROM keyed")).toEqual([]);
    expect(await tables()).toEqual(before);
  });

  test("a staged import drops its staging tables when the client aborts it", async () => {
    const before = await tables();
    const leaving = new AbortController();
    const imported = small.import("gone", `id,name\n${numbered(60_000)}`, { signal: leaving.signal });
    await expect.poll(tables, { interval: 1 }).not.toEqual(before);
    leaving.abort();
    await expect(imported).rejects.toThrow();
    await expect.poll(tables).toEqual(before);
  });
});

test("an import reads the chosen sheet of an Excel file, even with a cell at the last possible address", async () => {
  expect(await post("table=stock&sheet=stock", workbook(500))).toContain('"rows":500');
  expect(await values("SELECT * FROM stock LIMIT 1")).toEqual([[1, "02", 2.5, "2026-01-01"]]);
  // A cell at the last address must not allocate memory for the empty cells before it.
  const far = workbook(1, '<row r="1048576"><c r="XFD1048576"><v>1</v></c></row>');
  expect(await post("table=far", far)).toContain('"rows":2');
});

test.each<[string, () => string | Uint8Array, string]>([
  ["table=", () => "a\n1\n", "the parameter table is missing"],
  ["table=no&dates=soon", () => "a\n1\n", "dates must be one of dmy, mdy, keep"],
  ["table=no&skip=-1", () => "a\n1\n", "skip must be the number of lines"],
  ['table=no&columns=["a","A"]', () => "a,b\n1,2\n", "columns must be a JSON array"],
  ["table=no&columns=[1]", () => "a\n1\n", "columns must be a JSON array"],
  ['table=no&columns=["a"]', () => "a,b\n1,2\n", "This file has 2 columns, but the parameter columns has 1 items."],
  ["table=no&encoding=klingon", () => "a\n1\n", "encoding must be"],
  ["table=sqlite_no", () => "a\n1\n", "object name reserved for internal use"],
  ["table=no", () => "", "This file is empty."],
  ["table=no", () => Buffer.from(`id,name\n${numbered(9000)}1,caf\xe9\n`, "latin1"), "Line 9002 is not valid UTF-8."],
  ["table=no", () => '{"a":1}\n{"a": NaN}', "Line 2 has NaN, which JSON doesn't allow."],
  ["table=no", () => '[{"a":[1,-Infinity]}]', "Line 1 has -Infinity, which JSON doesn't allow."],
  ["table=no", () => '{"a":null,"\\u0061":2}', "Line 1 has the key “a” twice."],
  ["table=no", () => '{"a":"\\ud83c\\udf75"}\n{"a":"\\ud800"}', "Line 2 has half of a Unicode surrogate pair"],
  ["table=no&lossless", () => workbook(1), "This is an Excel file, so leave out lossless."],
  ["table=no", () => `id,name\n${numbered(9000)}1,2,3\n`, "Line 9002 has 3 values for 2 columns."],
  ["table=no", () => `id,name\n1,"open\n${numbered(50_000)}`, "Line 2 has more than 250000 characters."],
  ["table=no", () => '--x\r\nContent-Disposition: form-data; name="f"\r\n', "the body is a form"],
  ["table=no", () => gzipSync("a\n1\n").subarray(0, -4), "the gzip data is damaged"],
  ["table=no&types=text,date", () => "a,b\n1,2\n", "types must be a list"],
  ["table=no&types=,text", () => "a\n1\n", "This file has 1 columns, but there are more types."],
  ["table=no&sheet=other", () => workbook(1), "This file has no such sheet. Those with cells are: Stock."],
  ["table=no", () => workbook(1, " ".repeat(5_000_000)), "This file needs more than"],
  ["table=no", () => workbook(1, '<row><c><row r="9999999"/></c></row>'), "This file is damaged"],
])(
  "/db/import?%s returns 400 for an invalid file or option, and creates no table (case %#)",
  async (query, file, message) => {
    expect(await post(query, file())).toContain(`400 ${message}`);
    expect(await values("SELECT name FROM sqlite_schema WHERE name = 'no'")).toEqual([]);
  },
);

test("db.import accepts strings, bytes and streams, and unlike /db/import needs no credentials", async () => {
  const dir = mkdtempSync(join(tmpdir(), "quolite-import-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, "users.json"), '[{"username":"writer","password":"p","perms":["execute"]}]');
  const own = await open({ memory: true, auth: join(dir, "users.json") });
  onTestFinished(() => own.close());
  const bytes = Buffer.from("a;b\n1.234;x\n");
  expect(await own.import("t", bytes, { decimal: ".", separator: ";" })).toMatchObject({ created: true, rows: 1 });
  await own.import("t", new Blob([bytes]).stream(), { decimal: "," });
  await own.import("t", '{"a":2}');
  const headers = { Authorization: `Basic ${btoa("writer:p")}` };
  expect((await own.fetch("/db/import?table=t&decimal=comma", { method: "POST", body: bytes, headers })).status).toBe(
    200,
  );
  expect((await own.fetch("/db/import?table=t", { method: "POST", body: bytes })).status).toBe(401);
  expect((await own.query("SELECT a FROM t")).map(({ a }) => a)).toEqual([1.234, 1234, 2, 1234]);
  await expect(own.import("t", "people.csv")).rejects.toMatchObject({ code: "ARGS_INVALID" });
  await expect(own.import("t", "a\n1,2,3\n", { separator: "," })).rejects.toMatchObject({ code: "FILE_INVALID" });
});
