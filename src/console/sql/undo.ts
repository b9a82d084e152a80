/** The SQL that takes a change back, and the reasons why there may be none. */
import { tokensOf, wordOf } from "../../core/sql/words/mod.ts";
import { affinityOf, isNumber, literal, quoted, type Value } from "../../core/tabular/writing/mod.ts";
import { type Change, changedColumns, type Fields, keyAfter } from "./changes.ts";
import { equals, insertInto } from "./quoting.ts";
import { type Column, hasKey, type Table } from "./table.ts";
import { isSame, mayBeGarbled } from "./values.ts";

/** Returns the kinds of statement for which a table has triggers, in lower case. */
const triggerEventsOf = ({ definitions }: Table): readonly string[] =>
  definitions.flatMap((sql) => {
    const words = tokensOf(sql).map(wordOf);
    if (words[1] !== "trigger") return [];
    return words.find((word) => ["insert", "update", "delete"].includes(word)) ?? [];
  });

/** Returns why taking back the change of a row would not restore the earlier data, or null. `table` is undefined if it is gone. */
export function obstacleOf(table: Table | undefined, change: Change): string | null {
  if (table === undefined) return `The table ${change.table} is gone.`;
  const { op, before = {}, after = {} } = change;
  const fields = Object.keys({ ...before, ...after });
  const gone = fields.find((field) => !table.columns.some(({ name }) => name === field));
  if (gone !== undefined) return `The table ${table.name} has no column ${gone} any more.`;
  const added = table.columns.find(({ name, isGenerated }) => !isGenerated && !fields.includes(name));
  if (op === "INSERT" && added !== undefined)
    return `This commit can't be undone, because its rows may have values in the newer column ${added.name} of ${table.name}.`;
  // A trigger of the change may have written where the page can't see it, and one of its reverse would write anew.
  const events = op === "UPDATE" ? ["update"] : ["insert", "delete"];
  if (triggerEventsOf(table).some((event) => events.includes(event)))
    return `This commit can't be undone, because ${table.name} has triggers, whose effects can't be taken back reliably.`;
  if ([...Object.values(before), ...Object.values(after)].some(mayBeGarbled))
    return `This commit can't be undone, because a text in ${table.name} has U+FFFD, which may stand for bytes that are unknown here.`;
  return null;
}

/** Returns the condition that a column has exactly this value, whatever its collation. */
function stillIs({ name, type }: Column, value: Value): string {
  const condition = `${quoted(name)} IS ${literal(value)}`;
  if (typeof value === "string") return `${condition} COLLATE BINARY`;
  // Only a column without affinity can hold both 1 and 1.0.
  const isAmbiguous = isNumber(value) && affinityOf(type) === "BLOB";
  return isAmbiguous ? `${condition} AND typeof(${quoted(name)}) = typeof(${literal(value)})` : condition;
}

/** Returns a condition for each foreign key to `table`, which holds if no row refers to the one with these values. */
const unreferenced = (table: Table, values: Fields, tables: readonly Table[]): readonly string[] =>
  tables.flatMap((child) =>
    child.columns.flatMap(({ name, reference }) => {
      const key = reference?.table === table.name ? (values[reference.column] ?? null) : null;
      return key === null ? [] : `NOT EXISTS (SELECT 1 FROM ${quoted(child.name)} WHERE ${equals(name, key)})`;
    }),
  );

/** Returns queries that find a row if a foreign key that the reverse of a change restores has lost the row it refers to. */
export const orphanQueriesOf = (table: Table, { before = {}, after = {} }: Change): readonly string[] =>
  table.columns.flatMap(({ name, reference }) => {
    const key = before[name] ?? null;
    if (reference === null || key === null || isSame(key, after[name])) return [];
    const parent = `SELECT 1 FROM ${quoted(reference.table)} WHERE ${equals(reference.column, key)}`;
    return `SELECT 1 FROM ${quoted(table.name)} WHERE NOT EXISTS (${parent}) AND ${equals(name, key)} LIMIT 1`;
  });

/**
 * Returns the statement that takes a change back. It leaves a row alone that has changed since, or that other rows of `tables` still
 * refer to, because they would be deleted with it. Null: there is nothing to take back.
 */
export function reverseOf(table: Table, change: Change, tables: readonly Table[]): string | null {
  const { before = {}, after = {} } = change;
  const stored = (fields: Fields) =>
    table.columns.filter(({ name, isGenerated }) => !isGenerated && Object.hasOwn(fields, name));
  const key = keyAfter(table, change);
  const compared = stored(after).filter(({ name }) => name !== table.rowid);
  const unchanged = [key, ...compared.map((column) => stillIs(column, after[column.name] ?? null))].join(" AND ");
  switch (change.op) {
    case "INSERT": {
      const where = [unchanged, ...unreferenced(table, after, tables)].join(" AND ");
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
      const terms = names.map((name) => equals(name, before[name] ?? null));
      const { old_row_id = null, new_row_id } = change;
      const hasMoved = old_row_id !== null && !isSame(old_row_id, new_row_id);
      if (hasMoved && table.rowid !== null && !names.includes(table.rowid)) terms.push(equals(table.rowid, old_row_id));
      const set = terms.join(", ");
      // A constraint with `ON CONFLICT REPLACE` would delete another row that has taken the old value.
      return key === null || set === "" ? null : `UPDATE OR ABORT ${quoted(table.name)} SET ${set} WHERE ${unchanged}`;
    }
    case "SCHEMA":
      return null;
  }
}
