import { DatabaseSync } from "node:sqlite";
import { type Choices, creationOf, insertOf, planFor, readingOf, rowsOf } from "../../src/core/tabular/reading/mod.ts";

interface Imported {
  readonly names: readonly string[];
  readonly rows: readonly (readonly unknown[])[];
  readonly warnings: readonly string[];
}

/** An integer beyond 53 bits stays a bigint. */
const narrowed = (value: unknown): unknown =>
  typeof value === "bigint" && Number.isSafeInteger(Number(value)) ? Number(value) : value;

/** Stores a file in SQLite, and returns the file's columns. With `declared` types, they go into a table that exists. */
export function importedFile(text: string, choices: Choices = {}, declared?: readonly string[]): Imported {
  const reading = readingOf(Buffer.from(text), choices);
  const existing = declared?.map((type, at) => {
    const name = reading.columns[at]?.name ?? "";
    return { name, type, isRequired: false, isKey: false, isGenerated: false, defaultSql: null };
  });
  const plan = existing === undefined ? { ...reading, table: "t" } : planFor(reading, "t", existing);
  using db = new DatabaseSync(":memory:");
  db.exec(existing ? `CREATE TABLE t (${existing.map(({ name, type }) => `"${name}" ${type}`)})` : creationOf(plan));
  for (const rows of rowsOf(plan)) if (rows !== null) db.exec(`${insertOf(plan)} VALUES ${rows.values}`);
  const names = plan.columns.map(({ name }) => name);
  const select = db.prepare("SELECT * FROM t", { readBigInts: true });
  return { names, rows: select.all().map((row) => names.map((name) => narrowed(row[name]))), warnings: plan.remarks };
}
