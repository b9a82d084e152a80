/** Changes of rows as `/db/changes` reports them. */
import type { Value } from "../../core/tabular/writing/mod.ts";
import { keyOf, type Table } from "./table.ts";
import { isSame } from "./values.ts";

export type Fields = Readonly<Record<string, Value>>;

export interface Change {
  readonly op: "INSERT" | "UPDATE" | "DELETE" | "SCHEMA";
  readonly table?: string;
  readonly old_row_id?: Value;
  readonly new_row_id?: Value;
  readonly before?: Fields;
  readonly after?: Fields;
  readonly sql?: string;
}

/** Returns the columns to which an `UPDATE` has given another value. */
export const changedColumns = ({ before = {}, after = {} }: Change): readonly string[] =>
  Object.keys(after).filter((name) => !isSame(before[name], after[name]));

/** Returns the condition for the row as the change has left it, or for the deleted row. */
export function keyAfter(table: Table, { before, after = before, new_row_id, old_row_id }: Change): string | null {
  const row = table.columns.map(({ name }) => after?.[name] ?? null);
  return keyOf(table, [...row, new_row_id ?? old_row_id ?? null]);
}
