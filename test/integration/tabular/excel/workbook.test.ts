import * as fc from "fast-check";
import { Zip, ZipDeflate } from "fflate";
import { afterAll, describe, expect, test } from "vitest";
import { readExcel } from "../../../../src/core/tabular/excel/mod.ts";
import { textIn } from "../../../../src/core/tabular/reading/lines.ts";
import { open } from "../../../support/this-runtime.ts";
import { type BookForm, escaped, partsOf, textCell, workbook, zipped } from "../../../support/workbook.ts";

const db = await open({ memory: true });
afterAll(() => db.close());

async function linesOf(bytes: Uint8Array) {
  const [page] = await readExcel(bytes, { take: () => undefined, pause: async () => undefined });
  return [...(page?.lines() ?? [])].map(({ number, fields }) => ({ number, fields: fields.map(textIn) }));
}

/** Imports a file into a new table. Returns its rows without the added key. */
async function imported(bytes: Uint8Array, query = "") {
  await db.execute("DROP TABLE IF EXISTS t");
  const response = await db.fetch(`/db/import?table=t&${query}`, { method: "POST", body: Buffer.from(bytes) });
  const text = await response.text();
  const rows = response.ok ? (await db.query("SELECT * FROM t")).map((row) => Object.values(row).slice(1)) : [];
  return { status: response.status, rows, warnings: (response.ok ? JSON.parse(text).warnings : [text]) as string[] };
}

const rowsXml = (rows: readonly (readonly string[])[]): string =>
  rows.map((cells) => `<row>${cells.join("")}</row>`).join("");
const numberCell = (value: number | string, style = 0): string => `<c s="${style}"><v>${value}</v></c>`;

/** Returns a workbook with these cells below the name `x`. */
const column = (cells: readonly string[], form: Omit<BookForm, "sheets"> = {}): Uint8Array =>
  zipped(partsOf({ ...form, sheets: { Data: rowsXml([textCell("x"), ...cells].map((cell) => [cell])) } }));

test("the Excel reader returns all 3,000 rows of a sheet with their row numbers", async () => {
  expect((await linesOf(workbook(3000))).slice(1)).toEqual(
    Array.from({ length: 3000 }, (_, at) => ({ number: at + 2, fields: [`0${at + 2}`, `${at + 2}.5`, "2026-01-01"] })),
  );
});

test("the Excel reader places cells by their addresses, despite gaps and out-of-order rows", async () => {
  const rows = `<row r="9"><c r="C9"><v>3</v></c><c r="A9"><v>1</v></c><c><v>2</v></c></row><row><c/><c><v>4</v></c></row>
    <row><c r="B5"><v>5</v></c></row>`;
  expect(await linesOf(zipped(partsOf({ sheets: { Data: rows } })))).toEqual([
    { number: 5, fields: ["", "5", ""] },
    { number: 9, fields: ["1", "2", "3"] },
    { number: 10, fields: ["", "4", ""] },
  ]);
});

test.each([
  ["<t><![CDATA[tea &amp; <milk>]]> &amp;lt;</t>", "tea &amp; <milk> &lt;"],
  ['<r><rPr><b/></rPr><t>a</t></r>\n <r><t xml:space="preserve"> b </t></r>', "a b "],
  ['<t>東京</t><rPh sb="0" eb="2"><t>トウキョウ</t></rPh>', "東京"],
  ["<t>a_x000D_\r\nb_x005F_x0041_</t>", "a\r\nb_x0041_"],
  ["<t>&#x1F375;<!-- c -->&#127861;</t>", "🍵🍵"],
])("an Excel import decodes the inline or shared string %j as %j", async (xml, text) => {
  const file = column([`<c t="inlineStr"><is>${xml}</is></c>`, '<c t="s"><v>1</v></c>'], { strings: ["", xml] });
  expect((await imported(file)).rows).toEqual([[text], [text]]);
});

test.each([
  ["1", "2026-01-05"],
  ["true", "2026-01-05"],
  ["false", "2022-01-04"],
])("an Excel import chooses the date epoch from date1904=%s", async (flag, day) => {
  const settings = `<workbookPr date1904="${flag}"/><extLst><x15:workbookPr/></extLst>`;
  expect((await imported(column([numberCell(44565, 1)], { formats: [14], settings }))).rows).toEqual([[day]]);
});

test("an Excel import warns that a column is text because its number format pads with zeros", async () => {
  expect(await imported(column([numberCell(1234, 1), numberCell(90210, 1)], { formats: ["00000"] }))).toMatchObject({
    rows: [["01234"], ["90210"]],
    warnings: [expect.stringContaining("x is text because the file marks “01234” as text.")],
  });
});

test("an Excel import stores error cells as NULL, and counts them in a warning", async () => {
  expect(await imported(column(['<c t="e"><v>#DIV/0!</v></c>', "<c><f>1+1</f><v>2</v></c>"]))).toMatchObject({
    rows: [[null], [2]],
    warnings: ["x has errors such as #DIV/0!, which become NULL. (1 value, at line 2)"],
  });
});

test.each([
  ["<c><f>1+1</f><v/></c>", ""],
  ["<c><f>1+1</f><v>0</v></c>", '<calcPr fullCalcOnLoad="1"/>'],
])("an Excel import refuses the formula %s, which was never computed", async (cell, settings) => {
  expect(await imported(column([cell], { settings }))).toMatchObject({
    status: 400,
    warnings: [expect.stringContaining("Line 2: x has the formula =1+1, which was never computed.")],
  });
});

test("an Excel import with footer=drop omits a total row whose formula has no stored result", async () => {
  const rows = [
    [textCell("item"), textCell("price")],
    ...["tea", "cup"].map((item) => [textCell(item), numberCell(2)]),
    [textCell("Total"), "<c><f>SUM(B2:B3)</f></c>"],
  ];
  expect((await imported(zipped(partsOf({ sheets: { Data: rowsXml(rows) } })), "footer=drop")).rows.flat()).toEqual([
    "tea",
    2,
    "cup",
    2,
  ]);
});

test("an Excel import reads the first visible sheet, unless the parameter sheet chooses another", async () => {
  const sheet = (text: string): string => rowsXml([[textCell("x")], [textCell(text)]]);
  const parts = partsOf({ sheets: { Chart: "", A: sheet("a"), B: sheet("b"), Empty: "", C: sheet("c") } });
  const file = zipped({
    ...parts,
    "xl/workbook.xml": `${parts["xl/workbook.xml"]}`
      .replace('"A"', '"A" state="hidden"')
      .replace('"B"', '"B" state="veryHidden"'),
    "xl/_rels/workbook.xml.rels": `${parts["xl/_rels/workbook.xml.rels"]}`.replace('/worksheet"', '/chartsheet"'),
    "xl/worksheets/sheet0.xml": "",
  });
  expect(await imported(file)).toMatchObject({
    rows: [["c"]],
    warnings: ["Only the first of these sheets is read: C, A (hidden), B (hidden)."],
  });
  expect(await imported(file, "sheet=b")).toMatchObject({ rows: [["b"]], warnings: [] });
});

describe("text cells in an Excel import", () => {
  const texts = (...values: string[]): Uint8Array => column(values.map(textCell));

  test.each<[string[], string, unknown[]]>([
    [["1.10", "1.1"], "", ["1.10", "1.1"]],
    [["101,102", "103,104"], "", ["101,102", "103,104"]],
    [["1.2.2024", "13.4.2024"], "", ["1.2.2024", "13.4.2024"]],
    [["1,234.5", "n/a"], "types=real", [1234.5, null]],
    [["1.234,5"], "types=real&decimal=comma", [1234.5]],
    [["1/2/2024"], "dates=mdy", ["2024-01-02"]],
  ])("an Excel import of the text cells %j with the parameters %j stores %j", async (values, query, expected) => {
    expect((await imported(texts(...values), query)).rows.flat()).toEqual(expected);
  });

  test("an Excel import warns about text cells that look like numbers or dates, unless a type is chosen", async () => {
    expect((await imported(texts("1.10", "2"))).warnings).toEqual([
      "x is text because the file marks “1.10” as text. To compute with it, choose real in the option types. (2 values, the first at line 2)",
    ]);
    expect((await imported(texts("13.4.2024"))).warnings).toEqual([
      expect.stringContaining("x keeps its dates as text"),
    ]);
    expect((await imported(texts("1.10", "2"), "types=text")).warnings).toEqual([]);
  });

  test("a text cell among numbers makes an Excel column TEXT with a warning, unless it is a placeholder like n/a", async () => {
    const among = (text: string): Uint8Array => column([numberCell(1), numberCell(2), textCell(text)]);
    expect(await imported(among("many"))).toMatchObject({
      rows: [["1"], ["2"], ["many"]],
      warnings: [expect.stringMatching(/“many”.*line 4/)],
    });
    expect((await imported(among("n/a"))).rows).toEqual([[1], [2], [null]]);
  });

  test("in an Excel column with date cells and date strings, the option dates converts only the strings", async () => {
    const file = column([numberCell(46027, 1), textCell("1/2/2026")], { formats: [14] });
    expect((await imported(file, "dates=dmy")).rows).toEqual([["2026-01-05"], ["2026-02-01"]]);
  });
});

test("an Excel import stores a zero-padded code as text, unless a numeric type is chosen", async () => {
  const file = column([numberCell(1234, 1), numberCell(54321, 1), numberCell(12345, 1)], { formats: ["00000"] });
  expect((await imported(file)).rows).toEqual([["01234"], ["54321"], ["12345"]]);
  expect((await imported(file, "types=integer")).rows).toEqual([[1234], [54321], [12345]]);
});

test("the option decimal doesn't change the value of a numeric Excel cell", async () => {
  expect((await imported(column([numberCell(1.234)]), "decimal=comma")).rows).toEqual([[1.234]]);
});

type Parts = Record<string, string>;
const mapped = <T>(parts: Parts, change: (xml: string) => T): Record<string, T> =>
  Object.fromEntries(Object.entries(parts).map(([path, xml]) => [path, change(xml)]));

/** Returns an archive with the sizes in data descriptors after each file, as streaming writers produce. */
function streamed(parts: Parts): Uint8Array {
  const chunks: Uint8Array[] = [];
  const zip = new Zip((_, chunk) => chunks.push(chunk));
  for (const [path, xml] of Object.entries(parts)) {
    const file = new ZipDeflate(path);
    zip.add(file);
    file.push(Buffer.from(xml), true);
  }
  zip.end();
  return Buffer.concat(chunks);
}

/** Returns an archive that stores the central directory's offset and the files' sizes and offsets in ZIP64 records. */
function zip64(parts: Parts): Uint8Array {
  const plain = Buffer.from(zipped(parts));
  const words = (...values: number[]): Buffer => Buffer.from(Uint32Array.from(values).buffer);
  const [start, end] = [plain.readUInt32LE(plain.length - 6), plain.length - 22];
  const chunks: Buffer[] = [plain.subarray(0, start)];
  for (let at = start; at < end; at += 46 + plain.readUInt16LE(at + 28)) {
    const entry = plain.subarray(at, at + 46 + plain.readUInt16LE(at + 28));
    chunks.push(entry, words(0x18_0001, ...[24, 20, 42].flatMap((field) => [entry.readUInt32LE(field), 0])));
    entry.fill(0xff, 20, 28).fill(0xff, 42, 46).writeUInt16LE(28, 30);
  }
  const record = words(0x0606_4b50, 44, ...Array(10).fill(0), start, 0);
  const locator = words(0x0706_4b50, 0, Buffer.concat(chunks).length, 0, 1);
  return Buffer.concat([...chunks, record, locator, plain.subarray(end).fill(0xff, 8, 20)]);
}

/** The ways in which programs write the same workbook. */
const dialects: readonly ((parts: Parts) => Uint8Array)[] = [
  zipped,
  streamed,
  zip64,
  (parts) => zipped(parts, 0),
  (parts) => zipped(mapped(parts, (xml) => xml.replace(/<(\/?)(?=\w)/g, "<$1x:").replace(" r:id", " rel:id"))),
  (parts) => zipped(mapped(parts, (xml) => Buffer.from(`\ufeff${xml}`, "utf16le"))),
  (parts) => zipped(mapped(parts, (xml) => Buffer.from(`\ufeff${xml}`, "utf16le").swap16())),
  (parts) => zipped(mapped(parts, (xml) => xml.replaceAll('Target="', 'Target="/XL/'))),
  (parts) =>
    zipped(
      mapped(parts, (xml) =>
        xml.replaceAll("schemas.openxmlformats.org/officeDocument/2006", "purl.oclc.org/ooxml/officeDocument"),
      ),
    ),
  (parts) =>
    zipped({
      ...Object.fromEntries(Object.entries(parts).map(([path, xml]) => [path.replace("xl/", "my book\\"), xml])),
      "_rels/.rels":
        '<Relationships><Relationship Id="a" Type="x/officeDocument" Target="my%20book/workbook.xml"/></Relationships>',
    }),
];

describe("a random workbook", () => {
  const formats = ["dd\\.mm\\.yyyy hh:mm:ss.000", "[h]:mm:ss", "00000", '[>9]#,##0.00" days";[Red]0'];
  const two = (part: number): string => String(Math.floor(part)).padStart(2, "0");
  /** The XML of a cell and its value. Null: the value is lost, so there must be a warning. */
  type Drawn = readonly [xml: string, value: string | number | null];

  const kindsOf = (epochMs: number): fc.Arbitrary<Drawn>[] => [
    fc.integer().map((value) => [numberCell(value), value]),
    fc.double({ noNaN: true, min: -1e15, max: 1e15 }).map((value) => [numberCell(value, 4), value + 0]),
    fc.boolean().map((value) => [`<c t="b"><v>${Number(value)}</v></c>`, Number(value)]),
    fc.nat(9999).map((value) => [numberCell(value, 3), String(value).padStart(5, "0")]),
    fc
      .string({ unit: fc.constantFrom(..."0123,.-/ <&'\nü🍵") })
      .map((text) => [`<c t="str"><f>A1</f><v>1${escaped(text)}</v></c>`, `1${text}`]),
    fc.integer({ min: -9e6, max: 9e6 }).map((seconds) => {
      const all = Math.abs(seconds);
      const text = `${seconds < 0 ? "-" : ""}${two(all / 3600)}:${two((all / 60) % 60)}:${two(all % 60)}`;
      return [numberCell(seconds / 86_400, 2), text];
    }),
    fc
      .tuple(fc.date({ min: new Date("1904-01-01"), max: new Date("2200-01-01"), noInvalidDate: true }), fc.boolean())
      .map(([date, isIso]) => [
        isIso ? `<c t="d"><v>${date.toISOString()}</v></c>` : numberCell((date.getTime() - epochMs) / 86_400_000, 1),
        date
          .toISOString()
          .replace("T", " ")
          .replace(/(?:(?: 00:00:00)?\.000)?Z/, ""),
      ]),
  ];
  const lost = fc.constant<Drawn>(['<c t="e"><v>#N/A</v></c>', null]);
  const books = fc.tuple(fc.boolean(), fc.integer({ min: 1, max: 6 })).chain(([is1904, length]) => {
    const kinds = kindsOf(is1904 ? Date.UTC(1904, 0, 1) : Date.UTC(1899, 11, 30));
    const cells = (kind: fc.Arbitrary<Drawn>) =>
      fc.array(fc.oneof({ arbitrary: kind, weight: 9 }, { arbitrary: lost, weight: 1 }), {
        minLength: length,
        maxLength: length,
      });
    const columns = fc.array(fc.constantFrom(...kinds).chain(cells), { minLength: 1, maxLength: 6 });
    return fc.tuple(columns, fc.constantFrom(...dialects)).map(([drawn, write]) => {
      const rows = Array.from({ length }, (_, at) => drawn.map((cells) => cells[at] ?? ["", null]));
      const head = drawn.map((_, at) => `<c t="s"><v>${at}</v></c>`);
      const parts = partsOf({
        sheets: { Data: rowsXml([head, ...rows.map((row) => row.map(([xml]) => `${xml}`))]) },
        strings: drawn.map((_, at) => `<t>c${at}</t>`),
        settings: `<workbookPr date1904="${is1904}"/>`,
        formats,
      });
      return { drawn, values: rows.map((row) => row.map(([, value]) => value)), parts, write };
    });
  });

  test("a random Excel workbook is imported with the same values, and warnings count the lost ones", async () => {
    await fc.assert(
      fc.property(books, async ({ drawn, values, parts, write }) => {
        const { rows, warnings } = await imported(write(parts));
        expect(rows).toEqual(values);
        expect(warnings.join()).not.toMatch(/rounds|Left out/);
        for (const [at, cells] of drawn.entries()) {
          const own = warnings.filter((text) => text.startsWith(`c${at} `) && text.includes("NULL"));
          const counted = own.reduce((sum, text) => sum + Number(/\((\d+) value/.exec(text)?.[1]), 0);
          expect(counted).toBe(cells.filter(([, value]) => value === null).length);
        }
      }),
      { seed: 43, numRuns: 100 },
    );
  });

  test("an Excel workbook with corrupted bytes is imported unchanged, or rejected", async () => {
    await fc.assert(
      fc.property(books, fc.nat(), fc.nat(255), async ({ values, parts, write }, place, bits) => {
        const whole = write(parts);
        const at = 4 + (place % (whole.length - 4));
        const file = bits < 20 ? whole.subarray(0, at) : whole.map((byte, own) => (own === at ? byte ^ bits : byte));
        const { status, rows, warnings } = await imported(file);
        if (status !== 200)
          expect([status, ...warnings]).toEqual([400, expect.stringContaining("This file is damaged")]);
        else expect(rows).toEqual(values);
      }),
      { seed: 43, numRuns: 100 },
    );
  });

  test("an Excel workbook with corrupted XML is either imported or rejected with 400", async () => {
    const junk = fc.constantFrom("", "<", '"', "&#99999999;", "-1", "9e999", "<c>", "<![CDATA[", "\0", "_xD800_", "[");
    await fc.assert(
      fc.property(books, fc.nat(4), fc.nat(), junk, async ({ parts }, part, place, text) => {
        const [path = "", xml = ""] = Object.entries(parts)[part] ?? [];
        const at = place % xml.length;
        const { status, warnings } = await imported(
          zipped({ ...parts, [path]: xml.slice(0, at) + text + xml.slice(at + 1) }),
        );
        if (status !== 200) expect([status, ...warnings]).toEqual([400, expect.stringMatching(/^This file is /)]);
      }),
      { seed: 43, numRuns: 100 },
    );
  });
});

test.each([
  ["a missing shared string", '<row><c t="s"><v>7</v></c></row>'],
  ["a cell beyond the last column", '<row><c r="ZZZ9"><v>1</v></c></row>'],
  ["deeply nested elements", `${"<a>".repeat(200)}${"</a>".repeat(200)}`],
  ["a string of 1.2 million characters", `<row>${textCell("a".repeat(1_200_000))}</row>`],
])("an Excel sheet with %s is rejected as damaged", async (_, xml) => {
  expect(await imported(workbook(1, xml))).toMatchObject({ status: 400, warnings: [expect.stringMatching(/damaged/)] });
});

test.each([
  [1, { status: 400, warnings: [expect.stringMatching(/damaged/)] }],
  [0, { status: 200, rows: [[7]], warnings: [] }],
])("an Excel workbook whose ZIP checksums are all %i is rejected, unless that means none", async (crc, answer) => {
  const file = Buffer.from(column([numberCell(7)]));
  for (let at = file.indexOf("PK\x01\x02"); at >= 0; at = file.indexOf("PK\x01\x02", at + 4))
    file.writeUInt32LE(crc, at + 16);
  expect(await imported(file)).toMatchObject(answer);
});

describe.each([
  ["missing", undefined],
  ["empty", ""],
  ["not XML", "garbage"],
  ["another document", "<other/>"],
])("a workbook with a part that is %s", (_, content) => {
  const sheet = rowsXml([[textCell("x")], [numberCell(46023, 1)]]);
  const damaged = (path: string, sheets: BookForm["sheets"]): Uint8Array => {
    const { [path]: _whole, ...others } = partsOf({ sheets, formats: [14] });
    return zipped(content === undefined ? others : { ...others, [path]: content });
  };
  const damage = expect.arrayContaining([expect.stringMatching(/^This file is damaged/)]);

  test.each(["xl/worksheets/sheet0.xml", "xl/_rels/workbook.xml.rels", "xl/workbook.xml"])(
    "an Excel import fails if the workbook's only sheet is unreachable because %s is damaged",
    async (path) => {
      expect(await imported(damaged(path, { Data: sheet }))).toMatchObject({ status: 400, warnings: damage });
    },
  );

  test.each(["xl/worksheets/sheet0.xml", "xl/styles.xml"])(
    "an Excel import reports that %s is damaged even if another sheet is readable",
    async (path) => {
      expect((await imported(damaged(path, { Data: sheet, More: sheet }))).warnings).toEqual(damage);
    },
  );
});

test("an Excel import skips a chart sheet without a warning, and rejects a workbook without cells as empty", async () => {
  const parts = partsOf({ sheets: { Chart: "", Data: rowsXml([[textCell("x")], [numberCell(7)]]) } });
  const relations = parts["xl/_rels/workbook.xml.rels"]?.replace("/worksheet", "/chartsheet") ?? "";
  const file = zipped({ ...parts, "xl/_rels/workbook.xml.rels": relations });
  expect(await imported(file)).toEqual({ status: 200, rows: [[7]], warnings: [] });
  expect((await imported(zipped(partsOf({ sheets: { Data: "" } })))).warnings).toEqual(["This file is empty.\n"]);
});
