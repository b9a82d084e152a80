import { done, failed, type Outcome } from "../../base/mod.ts";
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

/** Runs a statement with a client's rights, and returns the texts in its first column. */
export function untrustedColumn(connection: SqlConnection, sql: string): Outcome<readonly string[], SqlError> {
  const prepared = connection.prepare(new TextEncoder().encode(sql), 0);
  if (!prepared.ok) return prepared;
  const { statement } = prepared.value;
  if (statement === null) return done([]);
  const values: string[] = [];
  let step = statement.step();
  for (; step === "row"; step = statement.step()) values.push(decoder.decode(statement.columnBytes(0)));
  statement.release();
  return step === "done" ? done(values) : failed(step);
}
