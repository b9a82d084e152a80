import { quotedField } from "../../tabular/writing/mod.ts";
import { goText, isNumber, type Json } from "./verbatim-json.ts";

export const modes = ["column", "csv", "json", "line"] as const;
export type Mode = (typeof modes)[number];

/** The rows of a statement. */
export interface Rows {
  readonly columns: readonly string[];
  readonly values: readonly (readonly Json[])[];
}

/** Returns rows as text in one of rqlite's modes. */
export function rowsText(rows: Rows, mode: Mode, hasHeaders = true): string {
  switch (mode) {
    case "column":
      return boxText(rows, hasHeaders);
    case "csv":
      return csvText(rows);
    case "json":
      return jsonText(rows);
    case "line":
      return linesText(rows);
  }
}

function boxText({ columns, values }: Rows, hasHeaders: boolean): string {
  const lines = [...(hasHeaders ? [columns] : []), ...values.map((row) => row.map((value) => goText(value)))].map(
    (row) => row.map(visible),
  );
  const widths = columns.map((_, column) =>
    lines.reduce((most, row) => Math.max(most, displayWidth(row[column] ?? "")), 0),
  );
  const border = `+${widths.map((width) => `${"-".repeat(width + 2)}+`).join("")}\n`;
  const line = (row: readonly string[]): string =>
    `|${widths.map((width, column) => ` ${padded(row[column] ?? "", width)} |`).join("")}\n`;
  return border + lines.map((row) => line(row) + border).join("");
}

const padded = (text: string, width: number): string => text + " ".repeat(Math.max(0, width - displayWidth(text)));

const shortEscapes = new Map([
  ["\n", "\\n"],
  ["\r", "\\r"],
  ["\t", "\\t"],
]);

/** Escapes control characters, which would break the table or change the terminal. */
export function visible(text: string): string {
  return text.replace(
    /\p{Cc}/gu,
    (character) => shortEscapes.get(character) ?? `\\x${(character.codePointAt(0) ?? 0).toString(16).padStart(2, "0")}`,
  );
}

/** Marks, and what continues an emoji. U+FE0F is left, because it widens the character before it. */
const zeroWidth = /(?!\ufe0f)\p{M}|\p{Emoji_Modifier}|\u200b|\u200d(?:\p{Extended_Pictographic}\ufe0f?)?/gu;
const wide =
  /.\ufe0f|\p{RI}{2}|[\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff00-\uff60\uffe0-\uffe6\u{20000}-\u{3fffd}\p{Emoji_Presentation}]/gu;

/**
 * Returns the number of columns that a terminal needs for a text. With the library string-width, the shell took 15% more CPU time to start,
 * and twice as much for 100,000 rows of Japanese.
 */
export function displayWidth(text: string): number {
  if (/^[\x20-\x7e]*$/.test(text)) return text.length;
  return [...text.replace(zeroWidth, "").replace(wide, "  ")].length;
}

function csvText({ columns, values }: Rows): string {
  const field = (text: string): string => (/[",\r\n]|^ /.test(text) ? quotedField(text) : text);
  const line = (row: readonly string[]): string => `${row.map(field).join(",")}\n`;
  return [columns, ...values.map((row) => row.map((value) => goText(value, "NULL")))].map(line).join("");
}

function linesText({ columns, values }: Rows): string {
  const width = Math.max(...columns.map((name) => name.length));
  return values
    .map((row) =>
      columns.map((name, column) => `${name.padStart(width)} = ${goText(row[column] ?? null, "NULL")}\n`).join(""),
    )
    .join("\n");
}

function jsonText({ columns, values }: Rows): string {
  if (values.length === 0) return "[]\n";
  const order = columns.map((name, column) => [name, column] as const).sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
  // Of several columns with one name, the last counts.
  const places = [...new Map(order)];
  const rows = values.map((row) => {
    const members = places.map(([name, column]) => `    ${quoted(name)}: ${valueText(row[column] ?? null)}`);
    return `  {\n${members.join(",\n")}\n  }`;
  });
  return `[\n${rows.join(",\n")}\n]\n`;
}

const quoted = (text: string): string =>
  JSON.stringify(text).replace(/[<>&]/g, (character) => `\\u00${(character.codePointAt(0) ?? 0).toString(16)}`);

function valueText(value: Json): string {
  if (typeof value === "string") return quoted(value);
  if (value === null || typeof value === "boolean") return String(value);
  if (isNumber(value)) return value["#number"];
  return Array.isArray(value) ? `[${value.map(valueText).join(",")}]` : "{}";
}
