/** The plan of an import, worked out in the page by the code that the node uses. */
import { type Plan, planFor, type Reading } from "../../core/tabular/reading/mod.ts";
import { messageOf } from "../parts/wording.ts";
import type { Table } from "../sql/table.ts";

/** Returns the result of some work, or the message of its error. */
export function orFault<T extends object>(work: () => T): T | string {
  try {
    return work();
  } catch (error) {
    return messageOf(error);
  }
}

export const storedColumns = ({ columns }: Table): Table["columns"] =>
  columns.filter(({ isGenerated }) => !isGenerated);

/** Returns the plan for an existing table, or why the file doesn't fit it. */
export function planInto({ name, columns, rowid }: Table, reading: Reading): Plan | string {
  const existing = columns.map((column) => (column.name === rowid ? { ...column, defaultSql: null } : column));
  return orFault(() => planFor(reading, name, existing));
}

/** Returns the name under which each column of a file is stored. Null: it is left out. One that fits nowhere keeps its own. */
export function targetsOf(whole: Reading, named: Reading, table: Table | undefined): readonly (string | null)[] {
  const columnsOf = (reading: Reading): Plan["columns"] | null => {
    const plan = table && planInto(table, reading);
    return typeof plan === "object" ? plan.columns : null;
  };
  const columns = columnsOf(named) ?? named.columns.flatMap((one) => columnsOf({ ...named, columns: [one] }) ?? one);
  return whole.columns.map(({ place }) => columns.find((column) => column.place === place)?.name ?? null);
}
