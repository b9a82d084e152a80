/** Results of `quolite sql`, which gets values as they are stored. */
import { literal, quoted, textOf, type Value } from "../../tabular/writing/mod.ts";
import { displayWidth, modes, type Rows, rowsText, visible } from "./result-text.ts";
import { goText, isNumber, isObject, type Json } from "./verbatim-json.ts";

export const allModes = ["box", "table", "markdown", "insert", "list", "tabs", "quote", ...modes] as const;
export type AnyMode = (typeof allModes)[number];

/** Settings for results that rqlite's shell lacks. Null: as the mode has it. */
export interface OutputStyle {
  headers: boolean | null;
  nullText: string | null;
  separator: string | null;
  /** Widths of the first columns; 0: as needed; negative: aligned to the right. */
  widths: readonly number[];
  /** The table that the mode `insert` names. */
  table: string;
  /** Whether the mode `csv` writes a file that `.import --lossless` reads back exactly. */
  isLossless: boolean;
  /** Rows of a box or table in a terminal. Null: as many as fit. 0: all, and nothing is cut. */
  rowsMax: number | null;
}

/** Returns a value of an answer with `exact`. Numbers keep their text. */
export function exactValue(json: Json): Value {
  if (isNumber(json)) return { integer: json["#number"] };
  if (!isObject(json)) return json === null ? null : goText(json);
  if (typeof json.blob === "string") return { blob: json.blob };
  return { integer: goText(json.integer ?? json.real ?? null) };
}

const cellTexts = ({ values }: Rows, nullText: string): readonly (readonly string[])[] =>
  values.map((row) => row.map((value) => (value === null ? nullText : textOf(exactValue(value)))));

/** Left, middle and right of the top, of the line under the head, and of the bottom; then the two strokes. */
const frames = {
  box: ["┌┬┐", "├┼┤", "└┴┘", "─│"],
  table: ["+++", "+++", "+++", "-|"],
  markdown: ["", "|||", "", "-|"],
} as const;

/** Narrower columns tell nothing. */
const cutWidthLeast = 8;
/** A stroke and two spaces. */
const gapWidth = 3;

function fitted(text: string, width: number, isRight: boolean): string {
  let shown = text;
  if (displayWidth(text) > width) {
    shown = "";
    for (const character of text) {
      if (displayWidth(shown + character) >= width) break;
      shown += character;
    }
    shown += "…";
  }
  const space = " ".repeat(Math.max(0, width - displayWidth(shown)));
  return isRight ? space + shown : shown + space;
}

/** Narrows the widest columns, and then drops the last ones, until a table fits into a window. */
function narrowed(wanted: readonly number[], windowWidth: number): readonly number[] {
  const total = (widths: readonly number[]): number => widths.reduce((sum, width) => sum + width + gapWidth, 1);
  const capped = (cap: number, count: number): number[] => wanted.slice(0, count).map((width) => Math.min(width, cap));
  let count = 1;
  while (count < wanted.length && total(capped(cutWidthLeast, count + 1)) <= windowWidth) count++;
  let cap = windowWidth;
  while (cap > 1 && total(capped(cap, count)) > windowWidth) cap--;
  return capped(cap, count);
}

function framedText(rows: Rows, mode: keyof typeof frames, style: OutputStyle, windowWidth: number | null): string {
  const { columns, values } = rows;
  const shown = (text: string): string => (mode === "markdown" ? visible(text).replaceAll("|", "\\|") : visible(text));
  const head = style.headers === false && mode !== "markdown" ? [] : [columns.map(shown)];
  const body = cellTexts(rows, style.nullText ?? "NULL").map((row) => row.map(shown));
  const lines = [...head, ...body];
  const wanted = columns.map(
    (_, at) =>
      Math.abs(style.widths[at] ?? 0) || lines.reduce((most, row) => Math.max(most, displayWidth(row[at] ?? "")), 1),
  );
  const widths = windowWidth === null ? wanted : narrowed(wanted, windowWidth);
  const areRight = columns.map(
    (_, at) =>
      (style.widths[at] ?? 0) < 0 ||
      (values.some((row) => isNumber(row[at] ?? null)) && values.every((row) => typeof row[at] !== "string")),
  );
  const [top, middle, bottom, [across = "", down = ""]] = frames[mode];
  const rule = ([left, cross, right]: string): string =>
    left === undefined ? "" : `${left}${widths.map((width) => across.repeat(width + 2)).join(cross)}${right}\n`;
  const line = (row: readonly string[]): string =>
    `${down} ${widths.map((width, at) => fitted(row[at] ?? "", width, areRight[at] === true)).join(` ${down} `)} ${down}\n`;
  const hidden = columns.length - widths.length;
  const note = hidden > 0 ? `${hidden} more ${hidden > 1 ? "columns" : "column"}: .mode line shows all\n` : "";
  return (
    rule(top) + head.map((row) => line(row) + rule(middle)).join("") + body.map(line).join("") + rule(bottom) + note
  );
}

/** Returns rows as text. `windowWidth` is the width to which a box or table is cut, or null. */
export function tableText(
  rows: Rows,
  mode: Exclude<AnyMode, "csv" | "json">,
  style: OutputStyle,
  windowWidth: number | null,
): string {
  const { columns, values } = rows;
  switch (mode) {
    case "box":
    case "table":
    case "markdown":
      return framedText(rows, mode, style, windowWidth);
    case "column":
    case "line":
      return rowsText({ columns, values: cellTexts(rows, style.nullText ?? "NULL") }, mode, style.headers !== false);
    case "insert": {
      const names = style.headers === true ? `(${columns.map(quoted).join()})` : "";
      const start = `INSERT INTO ${quoted(style.table)}${names} VALUES`;
      return values.map((row) => `${start}(${row.map((value) => literal(exactValue(value))).join()});\n`).join("");
    }
    case "quote": {
      const cell = (value: Json): string => literal(exactValue(value)).replace(/^x'/, "X'");
      const lines = [...(style.headers === true ? [columns] : []), ...values];
      return lines.map((row) => `${row.map(cell).join(style.separator ?? ",")}\n`).join("");
    }
    case "list":
    case "tabs": {
      const texts = cellTexts(rows, style.nullText ?? "");
      const separator = mode === "tabs" ? "\t" : (style.separator ?? "|");
      return [...(style.headers === true ? [columns] : []), ...texts].map((row) => `${row.join(separator)}\n`).join("");
    }
  }
}
