/** Changes of rows that wait for "Save". */
import { computed, signal } from "@preact/signals";
import { quoted, type Row, type Value } from "../../core/tabular/writing/mod.ts";
import { readRows } from "../client/statements.ts";
import { transact } from "../client/transaction.ts";
import { counted, lineOf, messageOf } from "../parts/wording.ts";
import { equals, insertInto, stillIs } from "../sql/quoting.ts";
import { hasKey, keyOf, selectFrom, type Table, witnessesOf } from "../sql/table.ts";
import { expectsNumber, isSame } from "../sql/values.ts";
import { touch } from "../state/counts.ts";
import { notify } from "../state/notice.ts";

interface Edit {
  readonly kind: "update" | "delete" | "insert";
  readonly table: Table;
  /** The row's condition, or a name for a new row. */
  readonly key: string;
  /** The row as the user has seen it. */
  readonly before: Row;
  /** New values by the column's place. */
  readonly values: ReadonlyMap<number, Value>;
}

export const edits = signal<ReadonlyMap<string, Edit>>(new Map());
export const isSaving = signal(false);
export const saveError = signal<string | null>(null);
/** Reads rows again after a save, so that their old values don't flash up. */
export const afterSave = new Set<(mayHaveMoved: boolean) => Promise<void>>();

/** Edits name columns by their places, so they belong to one version of a table. */
const idOf = ({ name, definitions }: Table, key: string): string => `${key}\0${name}\0${definitions[0]}`;

export const editOf = (table: Table, key: string | null): Edit | undefined =>
  key === null ? undefined : edits.value.get(idOf(table, key));

/** Returns the value that a cell shows: the edited one, or else the stored one. */
export const shownValue = (edit: Edit | undefined, row: Row, column: number): Value =>
  (edit?.values.has(column) ? edit.values.get(column) : row[column]) ?? null;

/** Returns the new values of a table's edited rows, with NULL for the other cells. */
export const editedValues = (table: Table): readonly Row[] =>
  [...edits.peek().values()].flatMap((edit) =>
    edit.table === table ? [table.columns.map((_, at) => edit.values.get(at) ?? null)] : [],
  );

function sqlOf({ kind, table, key, before, values }: Edit): string {
  const named = [...values].map(([at, value]) => ({ column: table.columns[at], value, old: before[at] ?? null }));
  const pairs = named.map(({ column, value }) => [column?.name ?? "", value] as const);
  const where = (): string => {
    const checks = named.map(({ column, old }) => stillIs(column?.name ?? "", old));
    return [key, ...checks, ...witnessesOf(table, before, [...values.keys()])].join(" AND ");
  };
  switch (kind) {
    case "insert":
      return `INSERT ${insertInto(table.name, pairs)}`;
    case "delete":
      return `DELETE FROM ${quoted(table.name)} WHERE ${where()}`;
    case "update": {
      const set = pairs.map(([name, value]) => equals(name, value)).join(", ");
      return `UPDATE ${quoted(table.name)} SET ${set} WHERE ${where()}`;
    }
  }
}

export const editStatements = computed(() => [...edits.value.values()].map(sqlOf));

/** A warning for each edit that puts text into a cell for numbers, which SQLite would store without complaint. */
export const textWarnings = computed(() =>
  [...edits.value.values()].flatMap(({ table, before, values }) =>
    [...values].flatMap(([at, value]) => {
      const { name = "", type = "" } = table.columns[at] ?? {};
      const isStray = typeof value === "string" && expectsNumber(type, before[at] ?? null);
      return isStray ? [`${name} holds numbers, but “${lineOf(value, 40)}” would be stored as text.`] : [];
    }),
  ),
);

function put(edit: Edit, isKept = edit.kind !== "update" || edit.values.size > 0): void {
  const all = new Map(edits.peek());
  if (isKept) all.set(idOf(edit.table, edit.key), edit);
  else all.delete(idOf(edit.table, edit.key));
  edits.value = all;
  saveError.value = null;
}

/** Gives a cell a new value. With undefined, or with the stored value, the cell is no longer edited. */
export function setValue(table: Table, key: string, row: Row, column: number, value: Value | undefined): void {
  const old = editOf(table, key);
  if (old?.kind === "delete" || table.columns[column]?.isGenerated) return;
  const before = row.map((stored, at) => (old?.values.has(at) ? (old.before[at] ?? null) : stored));
  const values = new Map(old?.values);
  if (value === undefined || (old?.kind !== "insert" && !isSaving.peek() && isSame(value, before[column])))
    values.delete(column);
  else values.set(column, value);
  put({ kind: old?.kind ?? "update", table, key, before, values });
}

export function deleteRow(table: Table, row: Row): void {
  const key = keyOf(table, row);
  if (key !== null) put({ kind: "delete", table, key, before: row, values: new Map() });
}

let addedRows = 0;

/** Begins a new row, and returns its key among the edits. */
export function addRow(table: Table): string {
  const key = `new ${++addedRows}`;
  put({ kind: "insert", table, key, before: [], values: new Map() });
  return key;
}

export const dropEdit = (edit: Edit): void => put(edit, false);

export function discard(): void {
  edits.value = new Map();
  saveError.value = null;
}

/** Bases an edit on the row as it is now. Returns what others have done to the row. */
async function rebase(edit: Edit): Promise<string> {
  const { table, key, before, values } = edit;
  const [row] = await readRows(`${selectFrom(table)} WHERE ${key}`, { valueBytesMax: 100_000 });
  const name = `${table.name} (${lineOf(key, 60)})`;
  if (row === undefined) {
    dropEdit(edit);
    return `Somebody has deleted the row of ${name}, so its edit is dropped.`;
  }
  put({ ...edit, before: row });
  const other = hasKey(table) ? -1 : before.findIndex((old, at) => !values.has(at) && !isSame(old, row[at]));
  if (other >= 0) {
    const value = `${table.columns[other]?.name} ${lineOf(row[other] ?? null, 60)}`;
    return `The row of ${name} now has ${value}, so it may be another row. Look at it before you save again.`;
  }
  const others = [...values.keys()].filter((at) => !isSame(before[at], row[at]));
  if (others.length === 0) return `The row of ${name} did not take the change. A trigger may have ignored it.`;
  const now = others.map((at) => `${table.columns[at]?.name} to ${lineOf(row[at] ?? null, 60)}`).join(", ");
  return `Somebody has changed ${now} in ${name}. Save again to overwrite that.`;
}

/** Forgets an edit that is saved. What the user has changed meanwhile now builds on it. */
function settle(saved: Edit): void {
  const now = editOf(saved.table, saved.key);
  if (now === undefined) return;
  if (now.kind === "delete" && saved.kind !== "delete") return;
  const values = new Map([...now.values].filter(([at, value]) => !isSame(saved.values.get(at), value)));
  const before = now.before.map((_, at) => shownValue(saved, now.before, at));
  put({ ...now, before, values }, now.kind === "update" && values.size > 0);
}

/** Returns whether the statement of an edit compares old values. */
const isChecked = ({ kind, table }: Edit): boolean => kind === "update" || (kind === "delete" && !hasKey(table));

let isAskedAgain = false;

/** Sends all edits in one transaction. Nothing is saved if somebody else has changed one of the cells. */
export async function save(): Promise<void> {
  const sent = [...edits.peek().values()];
  isAskedAgain = isSaving.peek();
  if (sent.length === 0 || isSaving.peek()) return;
  isSaving.value = true;
  try {
    let missed: readonly Edit[] = [];
    await transact(sent.map(sqlOf), (results) => {
      missed = sent.filter((edit, at) => isChecked(edit) && !results[at]?.rows_affected);
      return missed.length === 0;
    });
    if (missed.length > 0)
      throw new Error(`Nothing was saved. ${(await Promise.all(missed.map(rebase))).slice(0, 3).join(" ")}`);
    await Promise.allSettled([...afterSave].map((reload) => reload(sent.some(({ kind }) => kind !== "update"))));
    for (const edit of sent) settle(edit);
    touch(sent.map(({ table }) => table.name));
    notify(`${sent.every(({ kind }) => kind === "delete") ? "Deleted" : "Saved"} ${counted(sent.length, "row")}`);
  } catch (error) {
    saveError.value = messageOf(error);
    isAskedAgain = false;
  }
  isSaving.value = false;
  if (isAskedAgain) await save();
}
