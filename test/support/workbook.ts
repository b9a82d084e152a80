import { zipSync } from "fflate";

export const escaped = (text: string): string =>
  text.replace(/[<&"\r]|\p{Emoji_Presentation}/gu, (sign) => `&#${sign.codePointAt(0)};`);

export const textCell = (text: string): string => `<c t="inlineStr"><is><t>${escaped(text)}</t></is></c>`;

export interface BookForm {
  /** The XML of each sheet's rows, by the sheet's name. */
  readonly sheets: Readonly<Record<string, string>>;
  /** The number formats of the styles from 1 on: a built-in ID or a code. */
  readonly formats?: readonly (number | string)[];
  /** The XML of each shared string. */
  readonly strings?: readonly string[];
  /** XML in front of the list of sheets. */
  readonly settings?: string;
}

/** Returns the XML of a workbook's parts by their paths. */
export function partsOf({ sheets, formats = [], strings = [], settings = "" }: BookForm): Record<string, string> {
  const relations = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
  const relation = (id: string, type: string, target: string): string =>
    `<Relationship Id="${id}" Type="${relations}/${type}" Target="${target}"/>`;
  const names = Object.keys(sheets);
  // The IDs of a workbook's own formats may lie among the built-in ones.
  const codes = formats.map((code, at) =>
    typeof code === "string" ? `<numFmt numFmtId="${59 + at}" formatCode="${escaped(code)}"/>` : "",
  );
  const styles = formats.map((code, at) => `<xf numFmtId="${typeof code === "string" ? 59 + at : code}"/>`);
  return {
    "xl/workbook.xml": `<workbook xmlns:r="${relations}">${settings}<sheets>${names.map((name, at) => `<sheet name="${name}" r:id="s${at}"/>`).join("")}</sheets></workbook>`,
    "xl/_rels/workbook.xml.rels": `<Relationships>${names.map((_, at) => relation(`s${at}`, "worksheet", `worksheets/sheet${at}.xml`)).join("")}
      ${relation("a", "styles", "styles.xml")}${relation("b", "sharedStrings", "sharedStrings.xml")}</Relationships>`,
    "xl/styles.xml": `<styleSheet><numFmts>${codes.join("")}</numFmts><cellStyleXfs><xf numFmtId="14"/></cellStyleXfs>
      <cellXfs><xf/>${styles.join("")}</cellXfs><dxfs><dxf><numFmt numFmtId="59" formatCode="0%"/></dxf></dxfs></styleSheet>`,
    "xl/sharedStrings.xml": `<sst>${strings.map((xml) => `<si>${xml}</si>`).join("")}</sst>`,
    ...Object.fromEntries(
      Object.values(sheets).map((rows, at) => [
        `xl/worksheets/sheet${at}.xml`,
        `<worksheet><sheetData>${rows}</sheetData></worksheet>`,
      ]),
    ),
  };
}

export const zipped = (parts: Readonly<Record<string, string | Uint8Array>>, level: 0 | 6 = 6): Uint8Array =>
  zipSync(Object.fromEntries(Object.entries(parts).map(([path, xml]) => [path, Buffer.from(xml)])), {
    level,
    mtime: "2026-01-01",
  });

/** Returns an Excel file with a text, a number and a date in each row. `more` is XML behind those rows. */
export function workbook(rows: number, more = ""): Uint8Array {
  const lines = Array.from({ length: rows }, (_, at) => at + 2).map(
    (row) =>
      `<row r="${row}">${textCell(`0${row}`)}<c r="B${row}"><v>${row}.5</v></c><c r="C${row}" s="1"><v>46023</v></c></row>`,
  );
  const head = `<row r="1">${["code", "price", "day"].map(textCell).join("")}</row>`;
  return zipped(partsOf({ sheets: { Stock: head + lines.join("") + more }, formats: [14] }));
}
