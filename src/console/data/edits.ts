/**
 * Changes of rows that wait for "Save". An edit remembers the row as the user saw it when the edit began, which `save.ts` compares
 * with the stored row. It names tables and columns, so that it outlives a change of the schema.
 */
import { batch, computed, signal } from "@preact/signals";
import type { Row, Value } from "../../core/tabular/writing/mod.ts";
import { fieldBytesMax, readRows } from "../client/statements.ts";
import { lineOf } from "../parts/wording.ts";
import { type Difference, isExact, mayBeSame, type StoredRow, storedRowOf, storedRowQuery } from "../sql/stored-row.ts";
import { keyOf, type Table } from "../sql/table.ts";
import { expectsNumber, isSame } from "../sql/values.ts";
import { tableNamed } from "../state/schema.ts";

/** Values by the name of their column. */
type Values = ReadonlyMap<string, Value>;

export interface Edit {
  readonly kind: "update" | "delete" | "insert";
  /** The table as it was when the edit began. */
  readonly table: Table;
  /** The row's condition, or a name for a new row. */
  readonly key: string;
  /** The row as the page showed it. */
  readonly shown: Values;
  /** The same row with all that the page left out. */
  readonly seen: Promise<StoredRow>;
  /** The new values. A deletion keeps them in case it is taken back. */
  readonly values: Values;
  /** What the last save found instead of the row that the user saw. */
  readonly conflict?: Conflict | undefined;
  /** Whether the user has chosen to overwrite a conflict. */
  readonly overwrites?: boolean;
}

export interface Conflict {
  /** Null: the row is gone. */
  readonly now: StoredRow | null;
  readonly differences: readonly Difference[];
}

export const edits = signal<ReadonlyMap<string, Edit>>(new Map());
export const isSaving = signal(false);
/** Reads rows again after a save, so that their old values don't flash up. */
export const afterSave = new Set<(mayHaveMoved: boolean) => Promise<void>>();
export const saveError = signal<string | null>(null);
/** The new row whose panel is open. It becomes an edit with its first value. */
export const newRow = signal<{ readonly table: Table; readonly key: string } | null>(null);

const idOf = ({ name }: Table, key: string): string => `${key}\0${name}`;

export const editOf = (table: Table, key: string | null): Edit | undefined =>
  key === null ? undefined : edits.value.get(idOf(table, key));

/** Returns the new value of the column at a place, or undefined if it has none. */
export const pendingValue = (edit: Edit | undefined, { columns }: Table, column: number): Value | undefined =>
  edit?.values.get(columns[column]?.name ?? "");

/** Returns the value that a cell shows: the edited one, or else the stored one. */
export function shownValue(edit: Edit | undefined, table: Table, row: Row, column: number): Value {
  const pending = pendingValue(edit, table, column);
  return pending === undefined ? (row[column] ?? null) : pending;
}

/** Returns whether the stored value of a cell has visibly changed since the edit of its row began. */
export function isOvertaken(edit: Edit | undefined, { columns }: Table, row: Row, column: number): boolean {
  const shown = edit?.shown.get(columns[column]?.name ?? "");
  return shown !== undefined && !mayBeSame(shown, row[column] ?? null);
}

/** Returns the new values of a table's edited rows, with NULL for the other cells. */
export const editedValues = (table: Table): readonly Row[] =>
  [...edits.peek().values()].flatMap((edit) =>
    edit.table.name === table.name ? [table.columns.map(({ name }) => edit.values.get(name) ?? null)] : [],
  );

/** A warning for each edit that puts text into a cell for numbers, which SQLite would store without complaint. */
export const textWarnings = computed(() =>
  [...edits.value.values()].flatMap(({ kind, table, shown, values }) =>
    [...(kind === "delete" ? [] : values)].flatMap(([name, value]) => {
      const type = tableNamed(table.name)?.columns.find((column) => column.name === name)?.type ?? "";
      const isStray = typeof value === "string" && expectsNumber(type, shown.get(name) ?? null);
      return isStray ? [`${name} holds numbers, but “${lineOf(value, 40)}” would be stored as text.`] : [];
    }),
  ),
);

/** Stores an edit, or with `isKept` false, removes it. */
export function put(edit: Edit, isKept = edit.kind === "delete" || edit.values.size > 0): void {
  const all = new Map(edits.peek());
  if (isKept) all.set(idOf(edit.table, edit.key), edit);
  else all.delete(idOf(edit.table, edit.key));
  edits.value = all;
  saveError.value = null;
}

/** Removes an edit, and closes its panel if it is a new row. */
export function drop(edit: Edit): void {
  put(edit, false);
  if (newRow.peek()?.key === edit.key) newRow.value = null;
}

/** Reads what the page has left out of shown values. If that fails, they count as changed, so that a save shows them. */
async function completed(table: Table, key: string, shown: Values): Promise<StoredRow> {
  const rows = shown.values().every(isExact)
    ? []
    : await readRows(storedRowQuery(table, key), { valueBytesMax: fieldBytesMax }).catch(() => []);
  const stored = storedRowOf(table, rows);
  return new Map(
    [...shown].map(([name, value]) => {
      const whole = stored?.get(name);
      return [name, whole !== undefined && mayBeSame(value, whole.value) ? whole : { value, bytes: null }];
    }),
  );
}

/** Returns an edit without changes. `row` is null for a new row. */
function begin(table: Table, key: string, row: Row | null): Edit {
  const shown = new Map(row === null ? [] : table.columns.map(({ name }, at) => [name, row[at] ?? null]));
  const kind = row === null ? "insert" : "update";
  return { kind, table, key, shown, seen: completed(table, key, shown), values: new Map() };
}

/** Returns an edit in which the user has seen newer values of some columns. */
export function withSeen(edit: Edit, table: Table, newer: Values): Edit {
  const both = Promise.all([edit.seen, completed(table, edit.key, newer)]);
  const seen = both.then(([old, fresh]) => new Map([...old, ...fresh]));
  return { ...edit, shown: new Map([...edit.shown, ...newer]), seen };
}

/**
 * Gives a cell a new value. With undefined, or with the stored value, the cell is no longer edited. `row` is the row as the user
 * sees it, or null for a new row.
 */
export function setValue(table: Table, key: string, row: Row | null, column: number, value: Value | undefined): void {
  const { name = "", isGenerated = true } = table.columns[column] ?? {};
  let edit = editOf(table, key) ?? begin(table, key, row);
  if (edit.kind === "delete" || isGenerated) return;
  const visible = row?.[column];
  if (visible !== undefined && !edit.values.has(name) && !isSame(visible, edit.shown.get(name)))
    edit = withSeen(edit, table, new Map([[name, visible]]));
  const values = new Map(edit.values);
  if (value === undefined || (!isSaving.peek() && isSame(value, edit.shown.get(name)))) values.delete(name);
  else values.set(name, value);
  put({ ...edit, values, conflict: undefined, overwrites: false });
}

export function deleteRow(table: Table, row: Row): void {
  const key = keyOf(table, row);
  if (key === null) return;
  const edit = editOf(table, key) ?? begin(table, key, row);
  put({ ...edit, kind: "delete", conflict: undefined, overwrites: false });
}

let addedRows = 0;

/** Returns a key for a new row. */
export const newKey = (): string => `new row ${++addedRows}`;

/** Adds a row in which each column has its default. */
export const addDefaultRow = (table: Table, key: string): void => put(begin(table, key, null), true);

/** Takes back one edit. A row that was marked for deletion keeps the values that were typed into it before. */
export function takeBack(edit: Edit): void {
  if (edit.kind === "delete") put({ ...edit, kind: "update", conflict: undefined, overwrites: false });
  else drop(edit);
}

export function discard(): void {
  batch(() => {
    edits.value = new Map();
    saveError.value = null;
    newRow.value = null;
  });
}
