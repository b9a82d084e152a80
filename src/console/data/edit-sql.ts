/** What a pending edit would do to today's schema. */
import { quoted } from "../../core/tabular/writing/mod.ts";
import { lineOf } from "../parts/wording.ts";
import { equals, insertInto } from "../sql/quoting.ts";
import { mayReplaceRows, type Table } from "../sql/table.ts";
import { tableNamed } from "../state/schema.ts";
import type { Edit } from "./edits.ts";

export const rowNameOf = ({ kind, table, key }: Edit): string =>
  `${table.name} (${kind === "insert" ? key : lineOf(key, 60)})`;

export function sqlOf({ kind, table, key, values }: Edit): string {
  // The clause also overrides those in the table's triggers, so other tables go without it.
  const onConflict = mayReplaceRows(tableNamed(table.name) ?? table) ? " OR ABORT" : "";
  switch (kind) {
    case "insert":
      return `INSERT${onConflict} ${insertInto(table.name, [...values])}`;
    case "delete":
      return `DELETE FROM ${quoted(table.name)} WHERE ${key}`;
    case "update": {
      const set = [...values].map(([name, value]) => equals(name, value)).join(", ");
      return `UPDATE${onConflict} ${quoted(table.name)} SET ${set} WHERE ${key}`;
    }
  }
}

const keyNamesOf = ({ columns }: Table): string => columns.flatMap(({ name, isKey }) => (isKey ? [name] : [])).join();

/** Returns why an edit doesn't fit today's schema, or null. */
export function misfitOf({ kind, table, values }: Edit): string | null {
  const now = tableNamed(table.name);
  if (now === undefined || now.type === "view") return `The table ${table.name} has been dropped or renamed.`;
  if (kind !== "insert" && keyNamesOf(now) !== keyNamesOf(table))
    return `The primary key of ${table.name} has changed.`;
  const written = kind === "delete" ? [] : [...values.keys()];
  const gone = written.find((name) => !now.columns.some((column) => column.name === name));
  return gone === undefined ? null : `The column ${gone} of ${table.name} has been dropped or renamed.`;
}
