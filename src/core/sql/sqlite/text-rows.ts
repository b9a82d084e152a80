import { done, type Outcome } from "../../base/mod.ts";
import type { SqlConnection, SqlError } from "./api.ts";

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Reads with SQL of quolite itself. Returns all rows of a small result as texts. NULL becomes an empty text. */
export function textRows(
  connection: Pick<SqlConnection, "read">,
  sql: string,
): Outcome<readonly (readonly string[])[], SqlError> {
  const rows: string[][] = [];
  const read = connection.read(sql, (row) => {
    rows.push(Array.from({ length: row.columnCount() }, (_, column) => decoder.decode(row.columnBytes(column))));
  });
  return read.ok ? done(rows) : read;
}
