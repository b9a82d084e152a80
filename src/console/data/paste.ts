import { batch } from "@preact/signals";
import { cutBytes } from "../../core/tabular/writing/mod.ts";
import type { Pasted } from "../grid/clipboard.ts";
import type { Cursor } from "../grid/cursor.ts";
import { counted } from "../parts/wording.ts";
import { typedValue } from "../sql/values.ts";
import { editedValues, newKey, setValue } from "./edits.ts";
import { loadLabels } from "./labels.ts";
import type { RowWindow } from "./row-window.ts";

const pastedRowsMax = 500;

/** Turns pasted cells into edits, all or none. One value fills the selection, and rows past the table's end are added. */
export async function paste(window: RowWindow, cursor: Cursor, { rows, isExact }: Pasted): Promise<void> {
  const { table } = window;
  const [[top = 0], [left = 0], cells] = [cursor.rows, cursor.columns, rows.flat()];
  const isFill = cells.length === 1 && cursor.rows.length > 0;
  const block = isFill ? cursor.rows.map(() => cursor.columns.map(() => cells[0] ?? null)) : rows;
  const total = window.total.peek();
  const isNew = (step: number): boolean => total.is === "exact" && top + step >= total.rows;
  const refusal = (reason: string): Error => new Error(`Nothing was pasted, because ${reason}.`);
  if (cursor.rows.length === 0 && total.rows > 0) throw refusal("no cell is selected");
  if (block.length > pastedRowsMax || block.some((_, step) => !isNew(step) && window.keyAt(top + step) === null))
    throw refusal(`${counted(block.length, "row")} can’t be edited here at once. Paste fewer, or import a file`);
  if (block.some((values) => left + values.length > table.columns.length))
    throw refusal("the cells reach past the last column");
  if (cells.some((value) => cutBytes(value) !== null)) throw refusal("only the start of a long value was copied");
  batch(() => {
    for (const [step, values] of block.entries()) {
      const key = window.keyAt(top + step) ?? newKey();
      const row = window.rows.peek().get(top + step) ?? null;
      for (const [offset, cell] of values.entries()) {
        const at = left + offset;
        const value = isExact ? cell : typedValue(String(cell), table.columns[at]?.type ?? "", row?.[at] ?? null);
        setValue(table, key, row, at, isNew(step) && !isExact && cell === "" ? undefined : value);
      }
    }
  });
  await loadLabels(table, editedValues(table));
}
