/** Cells on the clipboard. */
import { cutBytes, type Row, tabbed } from "../../core/tabular/writing/mod.ts";
import { notify } from "../state/notice.ts";

/** The text for spreadsheets guards against formulas and has no NULL, so exact values travel beside it. */
const exactType = "application/x-quolite-cells";

export function copyCells(clipboard: DataTransfer, rows: readonly Row[]): void {
  clipboard.setData("text/plain", tabbed(rows));
  clipboard.setData(exactType, JSON.stringify(rows));
  if (rows.flat().some((value) => cutBytes(value) !== null)) notify("Only the start of long values was copied.");
}

/** Splits what a spreadsheet has copied. It quotes a cell only if that has a tab, a line break or a quote. */
function cellsIn(text: string): readonly Row[] {
  const rows: string[][] = [[]];
  const cells = /("(?:[^"]|"")*"|[^\t\n]*)(\t|\n|$)/g;
  for (const [, cell = "", end] of text.replace(/\r\n?/g, "\n").replace(/\n$/, "").matchAll(cells)) {
    const isQuoted = /^"(?:[^"]|"")*"$/.test(cell) && /[\t\n"]/.test(cell.slice(1, -1));
    rows.at(-1)?.push(isQuoted ? cell.slice(1, -1).replaceAll('""', '"') : cell);
    if (end === "") break;
    if (end === "\n") rows.push([]);
  }
  return rows;
}

export interface Pasted {
  readonly rows: readonly Row[];
  /** Whether the values come from a grid of the console. Otherwise they are texts, as if typed. */
  readonly isExact: boolean;
}

export function pastedCells(clipboard: DataTransfer): Pasted {
  const [exact, text] = [clipboard.getData(exactType), clipboard.getData("text/plain")];
  return { rows: exact !== "" ? JSON.parse(exact) : text === "" ? [] : cellsIn(text), isExact: exact !== "" };
}
