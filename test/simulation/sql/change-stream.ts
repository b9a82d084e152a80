/** Reads a change stream, and applies its changes to a copy in plain SQLite. */
import type { SqlValue } from "@sqlite.org/sqlite-wasm";
import { Violation } from "../harness/simulation.ts";
import { asReplayed } from "./differences.ts";
import type { PlainConnection } from "./plain-sqlite.ts";
import type { RqliteResult } from "./rqlite-paths.ts";

export const asLines = { method: "GET", headers: { accept: "application/x-ndjson" } } as const;

/** A number with a decimal point. JavaScript would take `2.0` for an integer. */
class Real extends Number {}

const keepingReals = (_: string, value: unknown, { source = "" } = {}): unknown =>
  typeof value === "number" && source.includes(".") ? new Real(value) : value;

type Values = Readonly<Record<string, SqlValue | { readonly blob: string } | Real>>;

export interface Change {
  readonly op: "INSERT" | "UPDATE" | "DELETE" | "SCHEMA";
  readonly table: string;
  readonly sql: string;
  readonly old_row_id?: number;
  readonly new_row_id?: number;
  readonly before?: Values;
  readonly after?: Values;
}

interface StreamEvent {
  readonly type: string;
  readonly index: number;
  readonly events?: readonly Change[];
  readonly query?: number;
  readonly result?: RqliteResult;
  readonly error?: string;
}

export const eventsIn = (text: string): StreamEvent[] =>
  text
    .split("\n")
    .filter(Boolean)
    .map((line) => JSON.parse(line, keepingReals));

/** Applies a change as a subscriber would. Each one must fit the rows that the earlier ones have left. */
export function replay(copy: PlainConnection, change: Change): void {
  const { op, table, before, after } = change;
  const run = (sql: string, values: readonly SqlValue[] = []): void => {
    const { error, changes = 1 } = copy.run(sql, values);
    if (error === undefined && changes === 1) return;
    throw new Violation("a change stream can be replayed", `${JSON.stringify(change)}: ${error ?? "no such row"}`);
  };
  if (op === "SCHEMA") {
    // The subscriber has not attached its copy under the writer's alias.
    run(asReplayed(change.sql).replace(/\bother\./, ""));
    return;
  }
  const columns = copy.db.selectValues("SELECT name FROM pragma_table_info(?)", [table]).map(String);
  const hasRowIds = copy.describe(`SELECT rowid FROM ${table}`).error === undefined;
  const names = hasRowIds ? [...columns, "rowid"] : columns;
  const placesOf = (row: Values) => names.map((name) => (row[name] instanceof Real ? "? + 0.0" : "?"));
  const valuesOf = (row: Values, rowid = 0) =>
    names.map((name) => {
      const value = name === "rowid" ? rowid : (row[name] ?? null);
      if (value instanceof Real) return Number(value);
      return value instanceof Object && "blob" in value ? new Uint8Array(Buffer.from(value.blob, "base64")) : value;
    });
  if (before)
    run(`DELETE FROM ${table} WHERE (${names}) IS (${placesOf(before)})`, valuesOf(before, change.old_row_id));
  if (after)
    run(`INSERT OR ABORT INTO ${table}(${names}) VALUES(${placesOf(after)})`, valuesOf(after, change.new_row_id));
}
