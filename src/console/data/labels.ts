/** The names of the rows to which foreign keys refer. */
import { effect, signal } from "@preact/signals";
import { cutBytes, literal, quoted, type Row, type Value } from "../../core/tabular/writing/mod.ts";
import { read } from "../client/statements.ts";
import { labelColumn, type Reference, type Table } from "../sql/table.ts";
import { touched } from "../state/counts.ts";
import { tableNamed } from "../state/schema.ts";

/** The name of a row, which is null if it has none. */
type Label = { readonly name: Value } | "missing";

const labelsMax = 20_000;

const labels = signal<ReadonlyMap<string, Label>>(new Map());

const idOf = ({ table, column }: Reference, key: Value): string => JSON.stringify([table, column, key]);

/** Returns undefined for a label that is not loaded. */
export const labelOf = (reference: Reference | null, key: Value): Label | undefined =>
  reference === null ? undefined : labels.value.get(idOf(reference, key));

/** Returns the expression for the name of a table's row, which is called `parent`. */
export function labelSql(tableName: string): string {
  const table = tableNamed(tableName);
  const column = table && labelColumn(table);
  return column === undefined ? "NULL" : `parent.${quoted(column.name)}`;
}

/** Loads the labels for all foreign keys in rows. Without them the page shows the keys, so this never fails. */
export async function loadLabels({ columns }: Table, rows: readonly Row[]): Promise<void> {
  const wanted = columns.flatMap(({ reference }, at) => {
    const keys = [...new Set(rows.map((row) => row[at] ?? null))].filter(
      (key) => key !== null && cutBytes(key) === null,
    );
    return reference === null || keys.length === 0 ? [] : [{ reference, keys }];
  });
  const queries = wanted.map(({ reference: { table, column }, keys }) => {
    const list = keys.map((key, at) => `(${at}, ${literal(key)})`).join();
    return `SELECT child.column1, ${labelSql(table)} FROM (VALUES ${list}) child
      JOIN ${quoted(table)} parent ON parent.${quoted(column)} = child.column2`;
  });
  const results = await read(queries, { valueBytesMax: 200, timeoutMs: 1000 }).catch(() => []);
  if (results.length === 0) return;
  const fresh = new Map(labels.peek().size > labelsMax ? [] : labels.peek());
  for (const [index, { reference, keys }] of wanted.entries()) {
    const { values = [], error } = results[index] ?? {};
    if (error !== undefined) continue;
    for (const key of keys) fresh.set(idOf(reference, key), "missing");
    for (const [at, name = null] of values) fresh.set(idOf(reference, keys[Number(at)] ?? null), { name });
  }
  labels.value = fresh;
}

/** Loads labels again when a table changes to which rows refer. Returns the function that ends this. */
export function followLabels(table: Table, rows: () => readonly Row[]): () => void {
  let loadedMs = performance.now();
  return effect(() => {
    const changedMs = Math.max(
      0,
      ...table.columns.map(({ reference }) => touched.value.get(reference?.table ?? "") ?? 0),
    );
    if (changedMs <= loadedMs) return;
    loadedMs = changedMs;
    void loadLabels(table, rows());
  });
}
