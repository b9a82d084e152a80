/** Tables as the console knows them, and the SQL that finds their rows. */
import { codeOf } from "../../core/sql/words/mod.ts";
import { cutBytes, quoted, type Row } from "../../core/tabular/writing/mod.ts";
import { equals } from "./quoting.ts";
import { mayBeGarbled } from "./values.ts";

/** The target of a foreign key of one column. */
export interface Reference {
  readonly table: string;
  readonly column: string;
}

export interface Column {
  readonly name: string;
  readonly type: string;
  readonly isRequired: boolean;
  readonly defaultSql: string | null;
  readonly isKey: boolean;
  readonly isGenerated: boolean;
  readonly reference: Reference | null;
}

export interface Table {
  readonly name: string;
  readonly type: "table" | "view" | "virtual";
  readonly columns: readonly Column[];
  /** Name of the rowid: the `INTEGER PRIMARY KEY`, or `rowid`. Null: there is none, or columns have all its names. */
  readonly rowid: string | null;
  /** Statements that create the table, its indexes and its triggers. */
  readonly definitions: readonly string[];
  /** The tables that refer to this one with `ON DELETE CASCADE`. */
  readonly cascadesTo: readonly string[];
}

/** Returns the place of the rowid in a row of `selectFrom`, or -1. */
export function rowidPlace({ rowid, columns }: Table): number {
  const place = columns.findIndex(({ name }) => name === rowid);
  return place >= 0 || rowid === null ? place : columns.length;
}

/** Returns the start of a query for all columns. The rowid follows them, unless it is one of them. */
export const selectFrom = (table: Table): string =>
  `SELECT *${rowidPlace(table) === table.columns.length ? `, ${table.rowid}` : ""} FROM ${quoted(table.name)}`;

/** Returns the condition for exactly this row of `selectFrom`, or null if the row has no key. */
export function keyOf(table: Table, row: Row): string | null {
  const keys = table.columns.flatMap(({ name, isKey }, at) => (isKey ? [{ name, value: row[at] ?? null }] : []));
  const rowid = row[rowidPlace(table)] ?? null;
  const byRowid = table.rowid === null || rowid === null ? null : equals(table.rowid, rowid);
  if (keys.length === 0 || keys.some(({ value }) => value === null || cutBytes(value) !== null)) return byRowid;
  const byKeys = keys.map(({ name, value }) => equals(name, value)).join(" AND ");
  // A key with invalid UTF-8 would find no row, or the one that really has U+FFFD.
  return keys.some(({ value }) => mayBeGarbled(value)) ? (byRowid ?? byKeys) : byKeys;
}

export const hasKey = ({ columns }: Table): boolean => columns.some(({ isKey }) => isKey);

/** Whether a write may silently delete another row, through a constraint with `ON CONFLICT REPLACE`. */
export const mayReplaceRows = ({ definitions }: Table): boolean =>
  definitions.some((sql) => /^create table .* on conflict replace\b/s.test(codeOf(sql)));

/** Returns the column that names a row for people. */
export const labelColumn = ({ columns }: Table): Column | undefined =>
  ["name", "title", "label", "last_name", "email"]
    .map((label) => columns.find(({ name }) => name.toLowerCase() === label))
    .find((column) => column !== undefined);
