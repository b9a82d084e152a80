import { done, type Outcome } from "../../base/mod.ts";
import type { SqlConnection, SqlError } from "./api.ts";

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Runs an internal query with a small result, and returns its first `rowsMax` rows as strings. NULL becomes an empty string. */
export function textRows(
  connection: Pick<SqlConnection, "read">,
  sql: string,
  rowsMax = Number.POSITIVE_INFINITY,
): Outcome<readonly (readonly string[])[], SqlError> {
  const rows: string[][] = [];
  const read = connection.read(sql, (row) => {
    if (rows.length >= rowsMax) return;
    rows.push(Array.from({ length: row.columnCount() }, (_, column) => decoder.decode(row.columnBytes(column))));
  });
  return read.ok ? done(rows) : read;
}
