import fc from "fast-check";
import { unzipSync, zipSync } from "fflate";
import { expect, test } from "vitest";
import { readExcel } from "../../../../src/core/tabular/excel/mod.ts";
import { textIn } from "../../../../src/core/tabular/reading/lines.ts";
import { workbook } from "../workbook.ts";

async function linesOf(bytes: Uint8Array) {
  const [page] = await readExcel(bytes, { take: () => undefined, pause: async () => undefined });
  return [...(page?.lines() ?? [])].map(({ number, fields }) => ({ number, fields: fields.map(textIn) }));
}

test("a sheet of many slices keeps its rows and their numbers", async () => {
  expect((await linesOf(workbook(3000))).slice(1)).toEqual(
    Array.from({ length: 3000 }, (_, at) => ({ number: at + 2, fields: [`0${at + 2}`, `${at + 2}.5`, "2026-01-01"] })),
  );
});

test("shared strings come to their cells, whatever gaps lie between them", async () => {
  const text = fc.string({ unit: fc.constantFrom(..."c<>&:/ü"), minLength: 1 });
  const cells = fc.array(fc.record({ gap: fc.integer({ min: 1, max: 1000 }), place: fc.nat(25), text }));
  await fc.assert(
    fc.asyncProperty(cells, async (drawn) => {
      let last = 1;
      const placed = drawn.map(({ gap, ...cell }) => {
        last += gap;
        return { ...cell, number: last };
      });
      const rows = placed.map(
        ({ number, place }, at) =>
          `<row r="${number}"><c r="${String.fromCharCode(65 + place)}${number}" t="s"><v>${at + 1}</v></c><c s="1"/></row>`,
      );
      const strings = placed.map(
        ({ text }) => `<si><r><t>${text.replace(/[<>&]/g, (sign) => `&#${sign.charCodeAt(0)};`)}</t></r></si>`,
      );
      const parts = {
        ...unzipSync(workbook(0, rows.join(""))),
        "xl/sharedStrings.xml": Buffer.from(`<sst><si/>${strings.join("")}</sst>`),
      };
      const lines = (await linesOf(zipSync(parts))).slice(1);
      expect(
        lines.map(({ number, fields }) => ({ number, place: fields.findIndex(Boolean), text: fields.join("") })),
      ).toEqual(placed);
    }),
    { numRuns: 30 },
  );
});

test("a sheet with only a chart is left out", async () => {
  const parts = unzipSync(workbook(1));
  const book = Buffer.from(parts["xl/workbook.xml"] ?? []).toString();
  const withChart = Buffer.from(book.replace("<sheets>", '<sheets><sheet name="Chart" sheetId="2" r:id="c"/>'));
  expect(await linesOf(zipSync({ ...parts, "xl/workbook.xml": withChart }))).toHaveLength(2);
});
