/** Reads the sheets of an Excel file. */

import { type Allowance, type Archive, type ArchiveBytes, archiveOf } from "./archive.ts";
import { type Cell, type Epoch, isoCell, numberCell, type TypedCell, textCell } from "./cells.ts";
import { builtInFormats, type Format, formatOf } from "./number-formats.ts";
import { decoded, visit } from "./xml.ts";

/** A sheet of a workbook. Its lines have the numbers of its rows. */
export interface Page {
  readonly name: string;
  readonly isHidden: boolean;
  lines(): Iterable<{ readonly number: number; readonly fields: readonly Cell[] }>;
}

/** The parts of a workbook that all its sheets refer to. */
interface Book {
  readonly strings: Cell[];
  /** The number format of each cell style. */
  readonly formats: Format[];
  epoch: Epoch;
  /** Whether Excel is told to compute all formulas on opening. Libraries set this, and store 0 as each result. */
  isUncomputed: boolean;
}

/** A cell as the XML has it. */
interface RawCell {
  readonly attributes: Readonly<Record<string, string>>;
  formula?: string;
  value?: string;
  inline?: string;
}

const [memoryPerRow, memoryPerCell, memoryPerFormat] = [64, 16, 400];
const [rowsMax, placesMax] = [9_999_999, 16_384];

const isTrue = (flag = ""): boolean => /^(?:1|true|on)$/i.test(flag.trim());
/** Replaces the escapes for characters that XML can't hold. */
const unescaped = (text: string): string =>
  text.replace(/_x([\da-fA-F]{4})_/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 16)));

/** Returns the type and the path of each part that the part at `path` refers to, by the ID of the relationship. */
async function relationsOf(parts: Archive, path: string, allowance: Allowance) {
  const relations = new Map<string, { readonly type: string; readonly path: string }>();
  const dir = path.slice(0, path.lastIndexOf("/") + 1);
  const chunks = parts.get(`${dir}_rels/${path.slice(dir.length)}.rels`)?.();
  if (chunks === undefined) return relations;
  await visit(chunks, allowance, {
    open(_, attributes) {
      const { Id = "", Type = "", Target } = attributes();
      const [type] = /(?<=\/)(?:officeDocument|\w+sheet|styles|sharedStrings)$/.exec(Type) ?? [];
      if (type === undefined) return;
      allowance.take(memoryPerRow + path.length);
      const { pathname } = new URL(decoded(Target).toLowerCase(), `file:///${path}`);
      relations.set(Id, { type, path: decodeURI(pathname.slice(1)) });
    },
  });
  return relations;
}

function readStyles(chunks: Iterable<Uint8Array>, { formats }: Book, allowance: Allowance): Promise<void> {
  const known = new Map(builtInFormats);
  return visit(chunks, allowance, {
    open(name, attributes, parent) {
      const { numFmtId = 0, formatCode = "" } = attributes();
      if (name === "xf" && parent === "cellXfs") formats.push(known.get(Number(numFmtId)) ?? []);
      if (name !== "numFmt" || parent !== "numFmts") return;
      allowance.take(memoryPerFormat + formatCode.length * memoryPerCell);
      known.set(Number(numFmtId), formatOf(decoded(formatCode)));
    },
  });
}

function readStrings(chunks: Iterable<Uint8Array>, { strings }: Book, allowance: Allowance): Promise<void> {
  let string = "";
  return visit(chunks, allowance, {
    close(name, text) {
      if (name === "t") string += unescaped(text);
      if (name !== "si") return;
      allowance.take(memoryPerRow);
      strings.push(textCell(string));
      string = "";
    },
  });
}

function cellOf({ attributes: { t: type, s: style }, formula, value, inline }: RawCell, book: Book): Cell {
  if (inline !== undefined) return textCell(inline);
  if (value !== undefined && (type === "str" || type === "inlineStr")) return textCell(unescaped(value));
  const content = value?.trim() ?? "";
  const isPlaceholder = content === "" || (book.isUncomputed && content === "0" && type !== "s" && type !== "b");
  if (formula !== undefined && isPlaceholder) return { type: null, text: `=${formula}`, isUncomputed: true };
  if (content === "") return "";
  if (type === "e") return { type: null, text: content };
  if (type === "b") return { type: "INTEGER", text: isTrue(content) ? "1" : "0" };
  // Without its format, a date would seem to be a number.
  if (type !== "s" && Number(style) > 0 && Number(style) >= book.formats.length)
    throw new Error(`the style ${style} is missing`);
  const format = book.formats[Number(style ?? 0)] ?? [];
  const cell =
    type === "s" ? book.strings[Number(content)] : (type === "d" ? isoCell : numberCell)(content, format, book.epoch);
  if (cell === undefined) throw new Error(`the shared string ${content} is missing`);
  return cell;
}

/** Returns the rows that have cells, by their numbers. A row or cell without an address follows the one before it. */
async function rowsOf(chunks: Iterable<Uint8Array>, book: Book, allowance: Allowance) {
  const rows = new Map<number, Cell[]>();
  let [number, place, isSheet] = [0, 0, false];
  let raw: RawCell = { attributes: {} };
  function store(cell: TypedCell): void {
    if (!Number.isInteger(number) || number < 0 || number > rowsMax || place > placesMax)
      throw new Error("a cell is outside the sheet");
    const fields = rows.get(number) ?? [];
    const added = Math.max(0, place - fields.length) * memoryPerCell + (fields.length === 0 ? memoryPerRow : 0);
    allowance.take(added + cell.text.length);
    while (fields.length < place) fields.push("");
    fields[place - 1] = cell;
    rows.set(number, fields);
  }
  await visit(chunks, allowance, {
    open(name, attributes, parent) {
      if ((name === "row" || name === "c") && parent === "c") throw new Error("a cell is within another one");
      isSheet ||= name === "sheetData";
      if (name === "row" && parent === "sheetData") [number, place] = [Number(attributes().r ?? number + 1), 0];
      if (name !== "c" || parent !== "row") return;
      raw = { attributes: attributes() };
      const [, letters, digits = number] = /^([A-Z]{1,3})(\d+)?$/.exec(raw.attributes.r?.toUpperCase() ?? "") ?? [];
      place =
        letters === undefined ? place + 1 : [...letters].reduce((sum, sign) => sum * 26 + sign.charCodeAt(0) - 64, 0);
      number = Number(digits);
    },
    close(name, text, parent) {
      if (name === "v") raw.value = text;
      else if (name === "f") raw.formula = text;
      else if (name === "t") raw.inline = (raw.inline ?? "") + unescaped(text);
      const cell = name === "c" && parent === "row" ? cellOf(raw, book) : "";
      if (cell !== "") store(cell);
    },
  });
  if (!isSheet) throw new Error("a sheet is missing");
  return rows;
}

function pageOf(facts: Omit<Page, "lines">, rows: ReadonlyMap<number, readonly Cell[]>): Page {
  const numbers = Uint32Array.from(rows.keys()).sort();
  const width = numbers.reduce((most, number) => Math.max(most, rows.get(number)?.length ?? 0), 0);
  return {
    ...facts,
    *lines() {
      for (const number of numbers) {
        const fields = rows.get(number) ?? [];
        yield { number, fields: fields.concat(Array(width - fields.length).fill("")) };
      }
    },
  };
}

/** Returns the sheets that have cells, the visible ones first. */
export async function readExcel(bytes: ArchiveBytes, allowance: Allowance): Promise<readonly Page[]> {
  const parts = await archiveOf(bytes, allowance);
  const roots = [...(await relationsOf(parts, "", allowance)).values()];
  const path = roots.find(({ type }) => type === "officeDocument")?.path ?? "xl/workbook.xml";
  const relations = await relationsOf(parts, path, allowance);
  const book: Book = { strings: [], formats: [], epoch: 1900, isUncomputed: false };
  const sheets: Readonly<Record<string, string>>[] = [];
  await visit(parts.get(path)?.() ?? [], allowance, {
    open(name, attributes, parent) {
      if (name === "workbookPr" && isTrue(attributes().date1904)) book.epoch = 1904;
      if (name === "calcPr") book.isUncomputed = isTrue(attributes().fullCalcOnLoad);
      if (name !== "sheet" || parent !== "sheets") return;
      allowance.take(memoryPerRow);
      sheets.push(attributes());
    },
  });
  if (sheets.length === 0) throw new Error("the archive has no sheets");
  for (const [kind, read] of Object.entries({ styles: readStyles, sharedStrings: readStrings })) {
    const named = relations.values().find(({ type }) => type === kind)?.path ?? "";
    const part = parts.get(named) ?? parts.get(`xl/${kind.toLowerCase()}.xml`);
    if (part !== undefined) await read(part(), book, allowance);
  }
  const pages: Page[] = [];
  for (const sheet of sheets) {
    const id = Object.entries(sheet).find(([key]) => /(?:^|:)id$/.test(key))?.[1];
    const relation = relations.get(id ?? "");
    // A module of macros has an empty ID.
    if (relation === undefined && id !== "") throw new Error("a sheet is missing");
    // Sheets with a chart, a dialog or macros have no data.
    if (relation?.type !== "worksheet") continue;
    const rows = await rowsOf(parts.get(relation.path)?.() ?? [], book, allowance);
    const isHidden = /hidden/i.test(sheet.state ?? "");
    if (rows.size > 0) pages.push(pageOf({ name: unescaped(decoded(sheet.name)), isHidden }, rows));
  }
  return pages.sort((a, b) => Number(a.isHidden) - Number(b.isHidden));
}
