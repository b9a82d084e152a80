import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { csvLines } from "../../../../src/core/tabular/reading/csv.ts";
import { dateIn } from "../../../../src/core/tabular/reading/dates.ts";
import {
  type Choices,
  creationOf,
  readingOf,
  rowsOf,
  separators,
  sourceOf,
} from "../../../../src/core/tabular/reading/mod.ts";
import { distinctNames } from "../../../../src/core/tabular/writing/mod.ts";

/** Returns the columns and the values that a file gets, and the warnings about it. */
function imported(text: string, choices: Choices = {}): readonly string[] {
  const plan = { ...readingOf(Buffer.from(text), choices), table: "t" };
  const values = [...rowsOf(plan)].flatMap((rows) => rows?.values ?? []);
  return [creationOf(plan).replace(/^CREATE TABLE t \((.*)\)$/, "$1"), ...values, ...plan.remarks];
}

const usual = ["id INTEGER PRIMARY KEY, name TEXT, price REAL", "(1,'Tea, green',1234.5),(2,'Cup',7)"];

describe("a CSV file", () => {
  test("a row of more than a million characters becomes SQL with a pause after each value", () => {
    const long = "x".repeat(600_000);
    const plan = { ...readingOf(Buffer.from(`a,b,c\ny,z,1\n${long},${long}',2\n`)), table: "t" };
    const lines = [...plan.sheet.rows()].filter((row) => row !== null);
    const steps = [...rowsOf({ ...plan, sheet: { ...plan.sheet, rows: () => lines } }, { isNumbered: true })];
    expect(steps.map((rows) => rows?.values.replaceAll(long, "…"))).toEqual([
      undefined,
      undefined,
      undefined,
      "(2,'y','z',1),(3,'…','…''',2)",
    ]);
  });

  // Copying the record for each piece would take an hour.
  test("the CSV reader joins a record of millions of pieces", () => {
    const pieces = Array<string>(2_000_000).fill("abcd");
    const lengths = [...csvLines(pieces.values(), ",", 10_000_000)].map(({ fields }) => fields[0]?.length);
    expect(lengths).toEqual([8_000_000]);
  });

  test("the CSV reader returns the written fields and their line numbers, regardless of chunk boundaries", async () => {
    const field = fc.string({ unit: fc.constantFrom(...'a ,;\t|"\r\nü') });
    const records = fc.array(fc.array(field, { minLength: 2 }), { minLength: 1 });
    await fc.assert(
      fc.property(
        records,
        fc.constantFrom(...separators),
        fc.constantFrom("\n", "\r\n", "\r"),
        fc.integer({ min: 1, max: 40 }),
        (rows, separator, end, pieceLength) => {
          const written = (text: string): string => (/^[a ü]*$/.test(text) ? text : `"${text.replaceAll('"', '""')}"`);
          const lines = rows.map((row) => row.map(written).join(separator) + end);
          const pieces =
            lines
              .join("")
              .slice(0, -end.length)
              .match(new RegExp(`.{1,${pieceLength}}`, "gs")) ?? [];
          const numberAt = (at: number): number =>
            lines
              .slice(0, at)
              .join("")
              .split(/\r\n?|\n/).length;
          expect([...csvLines(pieces.values(), separator, 10_000)]).toEqual(
            rows.map((fields, at) => ({ number: numberAt(at), fields, lacksEnd: at === rows.length - 1 || undefined })),
          );
        },
      ),
    );
  });

  test("arbitrary CSV input is either read or rejected with a readable error message", async () => {
    await fc.assert(
      fc.property(fc.string({ unit: fc.constantFrom(...'a1.,;\t" \n\0') }), (text) => {
        try {
          imported(text);
        } catch (error) {
          expect(String(error)).toMatch(/^Error: (?:This file is (?:empty|neither)|The quote in line|Line \d+ has)/);
        }
      }),
    );
  });

  test.each([
    ["commas", 'id,name,price\n1,"Tea, green",1234.5\n2,Cup,7\n'],
    ["semicolons and decimal commas", "id;name;price\r\n1;Tea, green;1.234,5\r\n2;Cup;7"],
    ["tabs and thousands separators", "id\tname\tprice\n1\tTea, green\t1,234.5\n2\tCup\t7\n"],
    ["Excel's sep= line", "\ufeffsep=|\nid|name|price\n1|Tea, green|1234.5\n2|Cup|7\n\x1a"],
    ["spaces after separators", 'id, name, price\n1, "Tea, green", 1234.5\n2, Cup, 7\n'],
    [
      "empty lines, an empty column and a repeated header",
      ";id;name;price;\n\n;1;Tea, green;1234.5;\n;;;;\n;id;name;price;\n;2;Cup;7;\n",
    ],
  ])("a CSV file with %s is imported with the expected columns and values", (_, text) => {
    expect(imported(text).slice(0, 2)).toEqual(usual);
  });

  test("a CSV import omits a title line and a total line, and reports them in a warning", () => {
    const text = "Prices;;\nid;name;price\n1;Tea, green;1234.5\n2;Cup;7\nTotal;;1241.5\n";
    expect(imported(text)).toEqual([...usual, "Left out: Prices · Total 1241.5 (2 lines, the first at line 1)"]);
  });

  test.each([
    ["a;b\nx;1.234,50 €\ny;-2\u00a0€", "('x',1234.50),('y',-2)"],
    ['a,b\nx,1.234 €\ny,"2,5 €"', "('x',1234),('y',2.5)"],
    ["a;b\nx;$1,234\ny;-$2.5", "('x',1234),('y',-2.5)"],
    ["a,b\nx,Rs.500\ny,$.5\nz,CHF 1'234.50-", "('x',500),('y',.5),('z',-1234.50)"],
    ["a;b\nx;12,00 S\ny;5,00 H", "('x',-12.00),('y',5.00)"],
  ])("importing the CSV file %j into a REAL column converts its currency amounts to numbers", (text, stored) => {
    expect(imported(text, { types: [undefined, "REAL"] })[1]).toBe(stored);
  });

  test.each([
    ["0123\n456", "TEXT", "('0123'),('456')"],
    ["+4930123456\n+4940123456", "TEXT", "('+4930123456'),('+4940123456')"],
    ["1 Marketing 20\n2 Decks 30", "TEXT", "('1 Marketing 20'),('2 Decks 30')"],
    ["12E4\n13E5", "TEXT", "('12E4'),('13E5')"],
    ["9007199254740993\n-1", "INTEGER", "(9007199254740993),(-1)"],
    ["+100\n0", "INTEGER", "(100),(0)"],
    ["+100\n-50", "INTEGER", "(100),(-50)"],
    ["+2500.75\n(900.00)\n12.50-\n−1\n3.5+", "REAL", "(2500.75),(-900.00),(-12.50),(-1),(3.5)"],
    ["+49 30 1234\n+34 601 234 567", "TEXT", "('+49 30 1234'),('+34 601 234 567')"],
    ["18+\n65+", "TEXT", "('18+'),('65+')"],
    ["0.10000000000000001\n1.000000000000000056e-01", "REAL", "(0.10000000000000001),(1.000000000000000056e-01)"],
    ["1,5\n2,25", "REAL", "(1.5),(2.25)"],
    ["NA\nx'00'", "TEXT", "('NA'),('x''00''')"],
  ])("a CSV column with the values %j is imported as %s", (values, type, stored) => {
    expect(imported(`a\n${values}\n`)).toEqual([`id INTEGER PRIMARY KEY, a ${type}`, stored]);
  });

  test.each<[string, RegExp, Choices?]>([
    ["a,b\nx,9223372036854775808\n", /^b is text because “9223372036854775808” would be rounded/],
    ['a,b,c\n1.5,2.5,"3,5"\n', /^c is text because “3,5” has another decimal mark/],
    ["a\n+1 000\n+2 500", /^a is text because “\+1 000” may be a code/],
    ["a;b\nx;601 234 567\n", /^b is text because “601 234 567” may be a code/],
    ["colour,36,38,40\nred,1,2,3\n", /^Line 1 was read as a row.* set the option header to true/],
    ["prices.csv", /^This file has only one line/],
    ["a,b\nx,12/22/25\n", /^b has dates: 12\/22\/25 becomes 2025-12-22/, { dates: "mdy" }],
    ["a,b\nx,1\ny,n/a\n", /^b .*“n\/a”, which become NULL/],
    ["a,b\n1,2\na,b\n3,4\n", /^Left out: a b \(1 line, at line 3\)$/],
  ])("importing the CSV file %j produces a warning", (text, remark, choices = {}) => {
    expect(imported(text, choices).at(-1)).toMatch(remark);
  });

  test("a CSV import warns about every affected column, even if the value is on the last of 9,002 lines", () => {
    const remarks = imported(`a,b,c,d,e,f,g\n${"1,1,1,1,1,1,1.1\n".repeat(9000)}x,x,x,x,x,x,1.10\n`);
    expect(remarks.slice(-7).map((remark) => remark.replace(/ .*\(/, " ("))).toEqual(
      [..."abcdefg"].map((name) => `${name} (1 value, at line 9002)`),
    );
  });

  const notes = (line: string): string => `${line}\n`.repeat(600);
  test.each<[string, string, string, number, Choices?]>([
    ["label lines above the header", "Account:;DE00\nBalance:;1.200,00\n\na;b;c\n05.01.2026;x;-9,00\n", "a b c", 1],
    ["padded label lines above text columns", "Account:;DE00;\nPeriod:;May;\n;;\na;b;c\nx;y;z\n", "a b c", 1],
    ["a summary above the table", "What,,Sum\nStart,,1.5\nEnd,,2.5\n\na,b,c,d\n1/13/2026,x,1,2\n", "a b c d", 1],
    ["a summary below the table", "a,b\nx,1\ny,2\nz,3\n\nwhat,sum\nall,6\n", "a b", 5],
    ["many leading comment lines", `${notes("# by, the, bank").repeat(30)}a;b\nx;y\n`, "a b", 1],
    ["many leading lines of prose", `${notes("Dear customer, hello")}a;b\nx;1\ny;2\n`, "a b", 2],
    ["an unclosed quote in a skipped line", '"Title\r\nx,y,z\r\na;b\r\n1;2\r\n', "a b", 1, { skip: 2 }],
    ["one full-width line above the header", "Account,1234,EUR\na,b,c\n2026-01-05,x,1\n", "a b c", 1],
    ["a leading line set off by an empty line", "Exported,2026-01-31\n\na,b\nx,1\ny,2\n", "a b", 2],
    ["padded notes above text columns", "Bank,X,\nOwner,Ann,\n,,\na,b,c\nx,y,z\nu,v,w\n", "a b c", 2],
    ["colons in its column names", "a:,b:\nx,y\nz,5\n", "a: b:", 2],
    ["comments among rows", "#made,by,us\na,b\n1,2\n# more\n3,4\n", "a b", 2],
    ["a string among numbers", "a,b\nx,unknown\ny,1\nz,2\n", "a b", 3],
    ["an empty line among rows", "a,b\nx,y\nv,w\n\nz,u\nq,r\n", "a b", 4],
    ["dates as column names", "item,2026-01-01,2026-02-01\ntea,1,2\n", "item 2026-01-01 2026-02-01", 1],
    ["years as column names", "2024,2025\n1,2\n", "2024 2025", 1],
    ["keywords of SQL as column names", "Drop table,it's\nx,1\n", "Drop table it's", 1],
    ["angle brackets in its column names", "<TICKER>,<CLOSE>\nAAA,1.5\n", "<TICKER> <CLOSE>", 1],
    ["commas in its only column", "name\nSmith, Ann\nReed, Tom\nHolt, Mia\n", "name", 3],
    ["payment rows and no header", "31.01.2026,Rent,-$5.00\n01.02.2026,Food,-$6.00\n", "column_1 column_2 column_3", 2],
    ["years in all rows and no header", "Ann,1990\nBob,1985\n", "column_1 column_2", 2],
    [
      "label lines above payment rows and no header",
      "Account:;DE00\n\n31.01.2026;x;1\n01.02.2026;y;2\n",
      "column_1 column_2 column_3",
      2,
    ],
  ])("a CSV import finds the header and the rows of a file with %s", async (_, text, names, rows, choices = {}) => {
    const { columns, rowCount } = readingOf(await sourceOf(Buffer.from(text)), choices);
    expect([columns.map(({ name }) => name).join(" "), rowCount]).toEqual([names, rows]);
  });

  test("a CSV import generates column names for missing and duplicate headers", () => {
    expect(imported("id,ID,,order\n1,2,3,4\n1,2,3,4")[0]).toBe(
      'id INTEGER, ID_2 INTEGER, column_3 INTEGER, "order" INTEGER',
    );
    expect(imported("a,1\nb,2")).toEqual([
      "id INTEGER PRIMARY KEY, column_1 TEXT, column_2 INTEGER",
      "('a',1),('b',2)",
      "Line 1 was read as a row, because it is like those below it. If it names the columns, set the option header to true.",
    ]);
  });

  test("a CSV file with an unclosed quote or too many values in a row is rejected with the line number", () => {
    expect(() => imported('a,b\n1,"open\n2,3\n')).toThrow("The quote in line 2 is never closed.");
    expect(() => imported("a,b\n1,2\n3,4\n5,6,7\n")).toThrow("Line 4 has 3 values for 2 columns.");
  });

  test("a CSV import detects the comma separator even if a text column contains semicolons", () => {
    expect(readingOf(Buffer.from("a,b\n1,x; y\n2,z\n")).used.separator).toBe(",");
  });
});

test.each([
  ["\xd0\xcf\x11\xe0", "the old .xls format"],
  ["PK\x03\x04rest", "not an Excel workbook"],
  ["%PDF-1.7\n", "a PDF document"],
  ["\x37\x7f\x06\x82\0\x2d", "write-ahead log"],
  ["PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n", "This file is SQL"],
  ["--\r\n-- A dump\r\n\r\n/*!40101 SET NAMES utf8 */;\r\nDROP TABLE a;", "This file is SQL"],
  ["[[1,2]]", "looks like JSON"],
  ["<rows><row>1</row>", "looks like JSON or XML"],
])("an import rejects an unsupported file that begins with %j", async (start, message) => {
  await expect(sourceOf(Buffer.from(start, "latin1"))).rejects.toThrow(message);
});

describe("dates", () => {
  test("an import converts dates in numeric and month-name formats to ISO 8601", async () => {
    const days = fc.date({ min: new Date("1900-01-01"), max: new Date("2200-01-01"), noInvalidDate: true });
    await fc.assert(
      fc.property(days, (date) => {
        const iso = date.toISOString().slice(0, 10);
        const [y, m, d] = iso.split("-").map(Number);
        const name = date.toUTCString().slice(8, 11);
        for (const text of [
          `${m}.${d}.${y}`,
          `${m}/${d}/${y}`,
          `${y}/${m}/${d}`,
          `${d} ${name} ${y}`,
          `${name} ${d}, ${y}`,
        ])
          expect(dateIn(text, "mdy")).toBe(iso);
        expect(dateIn(`${d}/${m}/${y} 12:05 AM`, "dmy")).toBe(`${iso} 00:05:00`);
      }),
    );
  });

  test.each<[string, Choices, string]>([
    ["01/02/2024\n13/02/2024", {}, "('2024-02-01'),('2024-02-13')"],
    ["01/02/2024\n02/13/2024", {}, "('2024-01-02'),('2024-02-13')"],
    ["01/02/2024\n03/02/2024", {}, "('01/02/2024'),('03/02/2024')"],
    ["01/02/2024\n03/02/2024", { dates: "dmy" }, "('2024-02-01'),('2024-02-03')"],
    ["12/22/25\n3/1/99", { dates: "mdy" }, "('2025-12-22'),('1999-03-01')"],
    ["05.01.26\n05-Jan-26", { dates: "dmy" }, "('2026-01-05'),('2026-01-05')"],
    ["20-11-05\n30-12-99", {}, "('20-11-05'),('30-12-99')"],
    ["1.2.10\n1.3.11", {}, "('1.2.10'),('1.3.11')"],
    ["01.02.2026\n02.03.2026", {}, "('2026-02-01'),('2026-03-02')"],
    ["01.02.2026\n02.03.2026", { dates: "mdy" }, "('2026-01-02'),('2026-02-03')"],
    ["13.02.2024", { dates: "keep" }, "('13.02.2024')"],
    ["13.02.2024\n30.02.2024", {}, "('13.02.2024'),('30.02.2024')"],
  ])(
    "an import converts the dates %j with the options %j only if the whole column is unambiguous",
    (values, choices, stored) => {
      expect(imported(`day\n${values}\n`, choices)[1]).toBe(stored);
    },
  );
});

test("an import applies one column's unambiguous day-month order to the whole file, unless another contradicts it", () => {
  expect(imported("a,b\n01/02/2024,01/13/2024\n")[1]).toBe("('2024-01-02','2024-01-13')");
  expect(imported("a,b,c\n01/02/2024,01/13/2024,13/01/2024\n")[1]).toBe("('01/02/2024','2024-01-13','2024-01-13')");
});

describe("a JSON array of objects", () => {
  test("a JSON array of objects is imported like NDJSON, regardless of chunk boundaries", () => {
    const rows = Array.from({ length: 4000 }, (_, id) => ({ id, text: '\\"},{'.repeat(id % 7), more: [{ id }] }));
    expect(imported(JSON.stringify(rows, null, 1))).toEqual(
      imported(rows.map((row) => JSON.stringify(row)).join("\n")),
    );
  });

  test.each([
    ['[{"a":1},\n{"a":2}', "cut off in line 2"],
    ['[{"a":1},\n2]', "Line 2 has “2” instead of “{”"],
    ['[{"a":1}]\n[{"a":2}]', "Line 2 has “[” instead of the end of the file"],
    ['[\n{"a":}]', "Line 2 is not a JSON object"],
  ])("an import rejects the malformed JSON array %j with: %s", (text, message) =>
    expect(() => imported(text)).toThrow(message),
  );
});

describe("an NDJSON file", () => {
  test("an NDJSON import keeps JSON types and exact digits, and creates a column for each key", () => {
    expect(imported('{"a":"01","n":9007199254740993}\r\n\r\n{"r":2.0,"a":"","o":{"x":[1.0]},"n":true}')).toEqual([
      "id INTEGER PRIMARY KEY, a TEXT, n INTEGER, r REAL, o TEXT",
      `('01',9007199254740993,NULL,NULL),('',1,2.0,'{"x":[1.0]}')`,
    ]);
  });

  test.each(['```json\n{"a":1,"b":2}\n{"a":3,"b":4}\n```\n', '// export\r{"a":1,"b":2}\r{"a":3,"b":4}\r'])(
    "an import detects %j as NDJSON despite its non-JSON lines",
    (text) =>
      expect(imported(text)).toEqual([
        "id INTEGER PRIMARY KEY, a INTEGER, b INTEGER",
        "(1,2),(3,4)",
        expect.stringMatching(/^Left out: /),
      ]),
  );

  test.each<[string, string, RegExp, Choices?]>([
    ['{"a":"yes"}\n{"a":true}', "('yes'),('1')", /^a is text because “yes” is not a number/],
    ['{"a":"1.10"}\n{"a":1}', "('1.10'),('1')", /^a is text because the file marks “1.10” as text/],
    ['{"a":1}\n#{"a":2}', "(1)", /^Left out: #\{"a":2\} \(1 line, at line 2\)$/],
  ])("importing the NDJSON file %j produces a warning", (text, values, warning, choices = {}) => {
    expect(imported(text, choices).slice(1)).toEqual([values, expect.stringMatching(warning)]);
  });

  test("a JSON import stores nested values as compact JSON text, at any depth and with duplicate keys", async () => {
    const stored = (json: string) => readingOf(Buffer.from(`[ { "a" : ${json} } , { } ]`)).firstRows[0]?.fields;
    const expectText = (json: string, text = json) => {
      expect(stored(json)).toEqual([{ type: "TEXT", text }]);
    };
    expectText("[".repeat(100_000) + "]".repeat(100_000));
    expectText('{"x": "\\u00e9", "x": 2}', '{"x":"é","x":2}');
    await fc.assert(
      fc.property(fc.array(fc.jsonValue()), (list) =>
        expectText(JSON.stringify(list, null, "\t"), JSON.stringify(list)),
      ),
    );
  });

  test("an NDJSON import has one row per line for any values, and reports a truncated line", async () => {
    const objects = fc.array(fc.dictionary(fc.string(), fc.jsonValue(), { minKeys: 1 }), { minLength: 1 });
    await fc.assert(
      fc.property(objects, (rows) => {
        const text = rows.map((row) => `${JSON.stringify({ ...row, a: 1 })}\n`).join("");
        expect(readingOf(Buffer.from(text)).rowCount).toBe(rows.length);
        expect(() => imported(text.slice(0, -2))).toThrow(`Line ${rows.length} is not a JSON object`);
      }),
    );
  });
});

test("an import stores a column with fractions as TEXT if REAL would round one of its integers", () => {
  expect(imported("a,b\n9007199254740993,10000000000000000\n1.5,1.5\n").slice(0, 2)).toEqual([
    "id INTEGER PRIMARY KEY, a TEXT, b REAL",
    "('9007199254740993',10000000000000000),('1.5',1.5)",
  ]);
  expect(imported('{"a":1.5}\n{"a":9007199254740993}\n')[1]).toBe("('1.5'),('9007199254740993')");
});

// Quadratic work would take many minutes for each of these files.
test.each<readonly [string, () => string, Choices]>([
  ["spaces after a plus", () => `a,b\n+1${" ".repeat(900_000)}x,2\n1,2\n3,4`, {}],
  ["zeros in a fraction", () => `{"a":1.${"0".repeat(2_000_000)}1}`, {}],
  ["a long header whose first name recurs", () => `a,${"b".repeat(4_000_000)}\n${"a,1\n".repeat(50_000)}`, {}],
  ["spaces as separators", () => `a b\n${`1${" ".repeat(16_000)}\n`.repeat(200)}`, { separator: " " }],
])("an imported file with %s is read in linear time", (_, text, choices) => {
  expect(readingOf(Buffer.from(text()), choices).rowCount).toBeGreaterThan(0);
});

test.each([
  ["31.01.2026 10:00:99", "dmy", null],
  ["1/31/2026 10:00:60", "mdy", null],
  ["1/31/2026 13:00 AM", "mdy", null],
  ["1/31/2026 12:00:59 AM", "mdy", "2026-01-31 00:00:59"],
  ["1 Sept 2026", "dmy", "2026-09-01"],
  ["1 Juli 2026", "dmy", "2026-07-01"],
  ["MARCH 1, 2026", "dmy", "2026-03-01"],
] as const)("an import parses %s in the date order %s as %s", (text, order, date) =>
  expect(dateIn(text, order)).toBe(date),
);

test("duplicate column names get numeric suffixes in linear time", () => {
  expect(distinctNames(["a", "a_3", "A", "a", "a_2"])).toEqual(["a", "a_3", "A_2", "a_4", "a_2_2"]);
  expect(distinctNames(Array(50_000).fill("a")).at(-1)).toBe("a_50000");
});

test("an import rejects a file with too many columns before reading its later rows", () => {
  const text = `${`${"1,".repeat(5000)}1\n`.repeat(40)}"`;
  expect(() => imported(text, { hasHead: false })).toThrow("more than 1999 columns");
});

test("a lossless import supports skipped lines, and a file without a header that begins with a number", () => {
  expect(imported('Title, "x\n"a";"b"\n1;"x"\n', { isLossless: true, skip: 1 })[1]).toBe("(1,'x')");
  expect(imported('-1.5;"x"\n', { isLossless: true, hasHead: false })[1]).toBe("(-1.5,'x')");
});

test("a CSV import doesn't mistake decimal commas for the separator of a semicolon-separated file", () => {
  const text = "Balance;1.234,56\n\nDay;Text;Amount\n2026-01-05;a;-5,25\n2026-01-06;b;-12,75\n\nOld balance;252,06\n";
  expect(imported(text, { footer: "drop" })[1]).toBe("('2026-01-05','a',-5.25),('2026-01-06','b',-12.75)");
  expect(imported("n,codes\n1,2;3\n4,5;6\n")[1]).toBe("(1,'2;3'),(4,'5;6')");
});

test("an import keeps amounts with CR or DR as text with a warning, or as signed numbers if REAL is chosen", () => {
  const text = 'what,amount\na,"1,200.50 Dr"\nb,500.25CR\nc,₹3.75 DR.\n';
  expect(imported(text)[2]).toContain("amount is text because “1,200.50 Dr” has a unit");
  expect(imported(text, { types: [undefined, "REAL"] })[1]).toBe("('a',-1200.50),('b',500.25),('c',-3.75)");
  expect(imported("code\n12CR\n7DR\n")).toHaveLength(2);
});

test("a single-column CSV import warns about omitted empty lines, because they may be values", () => {
  expect(imported('t\na\n\n""\nb\n').slice(1)).toEqual([
    "('a'),('b')",
    "Empty lines were left out. (2 lines, the first at line 3)",
  ]);
});

test.each<[string, string, Choices?]>([
  ["a row of spaces", "n|v\na|x\n\u3000|\u00a0\nb|y\n"],
  ["rows without values", ",\na,x\n\n,\nb,y\n", { hasHead: false }],
  ["an empty column", "a,,x\nb,,y\n", { hasHead: false }],
  ["empty columns at the end", "n,v,\na,x,, \nb,y\n"],
])("a CSV import leaves out %s without a warning", (_, text, choices) => {
  expect(imported(text, choices).slice(1)).toEqual(["('a','x'),('b','y')"]);
});

test("a CSV import accepts backslashes in correctly quoted values", () => {
  expect(imported('n,v\n"C:\\dir\\","{""a"":""x\\""y""}"\n').slice(1)).toEqual([`('C:\\dir\\','{"a":"x\\"y"}')`]);
});
