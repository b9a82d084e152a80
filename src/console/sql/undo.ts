/** The SQL that takes a change back. */
import { quoted, type Value } from "../../core/tabular/writing/mod.ts";
import { type Change, changedColumns, type Fields, keyAfter } from "./changes.ts";
import { equals, insertInto, stillIs } from "./quoting.ts";
import { hasKey, type Table, witnessesOf } from "./table.ts";

/** Returns a condition for each foreign key to `table`, which holds if no row refers to the one with these values. */
const unreferenced = (table: Table, values: Fields, tables: readonly Table[]): readonly string[] =>
  tables.flatMap((child) =>
    child.columns.flatMap(({ name, reference }) => {
      const key = reference?.table === table.name ? (values[reference.column] ?? null) : null;
      return key === null ? [] : `NOT EXISTS (SELECT 1 FROM ${quoted(child.name)} WHERE ${equals(name, key)})`;
    }),
  );

/**
 * Returns the statement that takes a change back. It leaves a row alone that has changed since, or that other rows of `tables` still
 * refer to, because they would be deleted with it. Null: there is nothing to take back.
 */
export function reverseOf(table: Table, change: Change, tables: readonly Table[]): string | null {
  const { before = {}, after = {} } = change;
  const stored = (fields: Fields) =>
    table.columns.filter(({ name, isGenerated }) => !isGenerated && Object.hasOwn(fields, name));
  const key = keyAfter(table, change);
  const unchanged = (names: readonly string[]): string =>
    [key, ...names.map((name) => stillIs(name, after[name] ?? null))].join(" AND ");
  switch (change.op) {
    case "INSERT": {
      const others = stored(after).flatMap(({ name, isKey }) => (isKey ? [] : [name]));
      const where = [unchanged(others), ...unreferenced(table, after, tables)].join(" AND ");
      return key === null ? null : `DELETE FROM ${quoted(table.name)} WHERE ${where}`;
    }
    case "DELETE": {
      const values = stored(before).map(({ name }): [string, Value] => [name, before[name] ?? null]);
      // Without a primary key, only the rowid keeps a second undo from doubling the row.
      if (table.rowid !== null && !hasKey(table)) values.unshift([table.rowid, change.old_row_id ?? null]);
      return `INSERT OR IGNORE ${insertInto(table.name, values)}`;
    }
    case "UPDATE": {
      const names = changedColumns(change).filter((name) => stored(after).some((column) => column.name === name));
      const set = names.map((name) => equals(name, before[name] ?? null)).join(", ");
      const row = table.columns.map(({ name }) => after[name] ?? null);
      const checked = table.columns.flatMap(({ name }, at) =>
        names.includes(name) || !Object.hasOwn(after, name) ? [at] : [],
      );
      const where = [unchanged(names), ...witnessesOf(table, row, checked)].join(" AND ");
      return key === null || set === "" ? null : `UPDATE ${quoted(table.name)} SET ${set} WHERE ${where}`;
    }
    case "SCHEMA":
      return null;
  }
}
