/** Removes what SQL could still read of a source's past from its copy: the words of deleted rows in FTS5 indexes, and stored replies. */
import { done, failed, type Outcome } from "../../base/mod.ts";
import { type SqlConnection, textRows } from "../../sql/sqlite/mod.ts";
import { quotedName } from "../../sql/words/mod.ts";
import { type FtsStructure, readStructure, withOneLevel } from "./fts-structure.ts";

/** The pages of an index, or the idempotency keys, that one step rewrites. Either costs about 1 MiB of log. */
const mergedPagesMax = 250;
const clearedKeysMax = 2_000;
const structureId = 10;

/** FTS5 is the module whose tables have these shadow tables. */
const indexesSql = `SELECT name FROM main.sqlite_schema AS found WHERE type = 'table' AND rootpage = 0 AND (SELECT count(*) FROM main.sqlite_schema
  WHERE type = 'table' AND name COLLATE NOCASE IN (found.name || '_data', found.name || '_idx', found.name || '_config')) = 3`;

function indexesIn(connection: SqlConnection): Outcome<readonly string[]> {
  const found = textRows(connection, indexesSql);
  return found.ok ? done(found.value.map(([name = ""]) => name)) : failed(found.error.message);
}

/** True also if the schema can't be read, so that `cleanSome` reports that. */
export function needsCleaning(connection: SqlConnection): boolean {
  const indexes = indexesIn(connection);
  return !indexes.ok || indexes.value.length > 0 || connection.hasTable("sqlite_requests");
}

/**
 * Takes one step in the open transaction of a new connection. `after` is null for the first step, and then what the last one has returned:
 * the last idempotency key that is cleared, in hex. Returns null once the database is clean.
 */
export function cleanSome(connection: SqlConnection, after: string | null): Outcome<string | null> {
  const indexes = indexesIn(connection);
  if (!indexes.ok) return indexes;
  // FTS5 keeps a structure in memory once it has used the index, so all of them are rearranged before the first merge.
  for (const name of after === null ? indexes.value : []) {
    const fault = rearrange(connection, name);
    if (fault !== null) return indexFault(name, fault);
  }
  for (const name of indexes.value) {
    const isMerged = mergeSome(connection, name);
    if (!isMerged.ok) return indexFault(name, isMerged.error);
    if (!isMerged.value) return done(after ?? "");
  }
  return connection.hasTable("sqlite_requests") ? clearReplies(connection, after ?? "") : done(null);
}

const indexFault = (name: string, fault: string): Outcome<never> =>
  failed(`the words of deleted rows can't be removed from its index ${name}, so rebuild or drop that: ${fault}`);

const dataOf = (index: string): string => `main.${quotedName(`${index}_data`)}`;

function structureOf(connection: SqlConnection, index: string): Outcome<FtsStructure> {
  const sql = `SELECT block FROM ${dataOf(index)} WHERE id = ${structureId}`;
  const read = connection.runNested(
    sql,
    () => undefined,
    (row) => readStructure(row.columnBytes(0).slice()),
  );
  if (!read.ok) return failed(read.error.message);
  return read.value === null ? failed("its list of segments is corrupt") : done(read.value);
}

/** Returns the error, or null. */
function rearrange(connection: SqlConnection, index: string): string | null {
  const structure = structureOf(connection, index);
  if (!structure.ok) return structure.error;
  if (structure.value.segments.length === 0) return null;
  const sql = `UPDATE ${dataOf(index)} SET block = ?1 WHERE id = ${structureId}`;
  const record = withOneLevel(structure.value);
  const written = connection.runNested(
    sql,
    (statement) => statement.bindBlob(1, record),
    () => null,
    "all-tables",
  );
  return written.ok ? null : written.error.message;
}

/** Returns whether the merge is complete. */
function mergeSome(connection: SqlConnection, index: string): Outcome<boolean> {
  const isMerged = (): Outcome<boolean> => {
    const structure = structureOf(connection, index);
    return structure.ok ? done(structure.value.segments.length <= 1) : structure;
  };
  const before = isMerged();
  if (!before.ok || before.value) return before;
  const table = quotedName(index);
  const merged = connection.run(`INSERT INTO main.${table}(${table}, rank) VALUES('merge', -${mergedPagesMax})`);
  return merged.ok ? isMerged() : failed(merged.error.message);
}

/** The keys stay, so that a retry of one of the source's writes is not applied again. */
function clearReplies(connection: SqlConnection, after: string): Outcome<string | null> {
  const some = `SELECT key FROM main.sqlite_requests WHERE key > unhex('${after}') ORDER BY key LIMIT ${clearedKeysMax}`;
  const found = textRows(connection, `SELECT hex(max(key)), count(*) FROM (${some})`);
  if (!found.ok) return failed(found.error.message);
  const [last = "", count] = found.value[0] ?? [];
  const cleared = connection.run(`UPDATE main.sqlite_requests SET size = 0, answer = NULL WHERE key IN (${some})`);
  if (!cleared.ok) return failed(cleared.error.message);
  return done(Number(count) < clearedKeysMax ? null : last);
}
