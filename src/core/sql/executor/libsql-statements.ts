/**
 * Statements of libSQL's dialect, which SQLite rejects or would run differently.
 *
 * CREATE INDEX for a vector index and ALTER COLUMN each stand for several statements. SQLite prepares one that needs the same rights, and
 * our code runs in its place.
 */
import { done, failed, type Outcome } from "../../base/mod.ts";
import {
  namingRandomRowId,
  type PreparedText,
  ResultCode,
  type SqlConnection,
  type SqlError,
  type StatementTape,
} from "../sqlite/mod.ts";
import { createVectorIndex, isVectorIndex } from "../vectors/mod.ts";
import { quotedName, WordReader } from "../words/mod.ts";
import { alterColumn, readColumnChange } from "./alter-column.ts";

const decoder = new TextDecoder();

/** Like `SqlConnection.prepare`. */
export function prepareInLibsqlDialect(
  connection: SqlConnection,
  sql: Uint8Array,
  from: number,
  tape: StatementTape | null,
): Outcome<PreparedText, SqlError> {
  const prepared = connection.prepare(sql, from, tape);
  if (prepared.ok) {
    const { statement, tail } = prepared.value;
    if (statement?.kind !== "other" || statement.readonly) return prepared;
    const own = sql.subarray(from, tail);
    if (isVectorIndex(connection, own))
      statement.runInstead(decoder.decode(own), () => createVectorIndex(connection, own));
    return prepared;
  }
  if (prepared.error.code !== ResultCode.error) return prepared;
  const change = readColumnChange(sql, from);
  if (change === null) {
    const { offset = from, message } = prepared.error;
    let followsRandom = false;
    for (const words = new WordReader(sql, from); words.at < offset && !words.isAtEnd;) {
      followsRandom = words.take("random");
      if (!followsRandom) words.skip();
    }
    return followsRandom ? failed({ ...prepared.error, message: namingRandomRowId(message) }) : prepared;
  }
  tape?.spoil();
  // This statement never runs, but it is a write that needs the same table, column and rights.
  const [schema, table, column] = [change.schema, change.table, change.column].map(quotedName);
  const similar = connection.prepare(
    new TextEncoder().encode(`ALTER TABLE ${schema}.${table} RENAME ${column} TO ${column}`),
    0,
  );
  if (!similar.ok)
    return failed({
      code: similar.error.code,
      message: similar.error.message
        .replace(/^cannot rename/, "cannot alter")
        .replace(/^(no such column: )"(".*")"$/s, "$1$2"),
    });
  const { statement } = similar.value;
  statement?.runInstead(decoder.decode(sql.subarray(from, change.end)), () => alterColumn(connection, change));
  return done({ statement, tail: change.end });
}
