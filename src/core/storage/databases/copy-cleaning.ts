/**
 * Removes what SQL could still read of a source's past from its copy: the words of deleted rows in FTS5 indexes, the cells of deleted rows
 * in R-trees, samples in the planner's statistics, and stored replies.
 *
 * The schema determines a list of tasks. Cleaning never changes the schema, so a position in that list stays valid between steps.
 */
import { done, failed, type Outcome } from "../../base/mod.ts";
import { type SqlConnection, textRows } from "../../sql/sqlite/mod.ts";
import { contentOf, moduleOf, quotedName, quotedText } from "../../sql/words/mod.ts";
import { type FtsStructure, readStructure, withOneLevel } from "./fts-structure.ts";

/** How much one step rewrites. Each of these costs about 1 MiB of log. */
const mergedPagesMax = 250;
const clearedKeysMax = 2_000;
const clearedNodesMax = 1_000;
const checkedRowsMax = 5_000;
const structureId = 10;
/** Other builds of SQLite write them, and this one neither reads nor updates them. */
const sampleTables = ["sqlite_stat2", "sqlite_stat3", "sqlite_stat4"];
const virtualTablesSql = "SELECT name, sql FROM main.sqlite_schema WHERE type = 'table' AND rootpage = 0 ORDER BY name";

/** Does one step's share of its work. `after` is empty at first, and then what it has returned. Returns null once it is complete. */
type Task = (connection: SqlConnection, after: string) => Outcome<string | null>;

export interface CleaningPosition {
  readonly task: number;
  readonly after: string;
}

export const firstPosition: CleaningPosition = { task: 0, after: "" };

function tasksIn(connection: SqlConnection): Outcome<readonly Task[]> {
  const found = textRows(connection, virtualTablesSql);
  if (!found.ok) return failed(found.error.message);
  const tables = found.value.map(([name = "", sql = ""]) => ({ name, sql, module: moduleOf(sql) }));
  const indexes = tables.filter(({ module }) => module === "fts5");
  const external = indexes.filter(({ name, sql }) => contentOf(sql) && connection.hasTable(`${name}_docsize`));
  const rtrees = tables.filter(({ module }) => module === "rtree" || module === "rtree_i32");
  return done([
    // FTS5 keeps a structure in memory once it has used the index, so all of them are rearranged first.
    ...indexes.map(({ name }) => onIndex(name, rearrange(name))),
    ...external.map(({ name }) => onIndex(name, requireContent(name))),
    ...indexes.map(({ name }) => onIndex(name, merge(name))),
    ...rtrees.map(({ name }) => onIndex(name, clearCells(name))),
    ...sampleTables.filter((name) => connection.hasTable(name)).map(clearTable),
    ...(connection.hasTable("sqlite_requests") ? [clearReplies] : []),
  ]);
}

/** True also if the schema can't be read, so that `cleanSome` reports that. */
export function needsCleaning(connection: SqlConnection): boolean {
  const tasks = tasksIn(connection);
  return !tasks.ok || tasks.value.length > 0;
}

/** Takes one step in the open transaction of a new connection. Returns where the next one begins, or null once the database is clean. */
export function cleanSome(connection: SqlConnection, from: CleaningPosition): Outcome<CleaningPosition | null> {
  const tasks = tasksIn(connection);
  if (!tasks.ok) return tasks;
  for (const [task, advance] of [...tasks.value.entries()].slice(from.task)) {
    const after = advance(connection, task === from.task ? from.after : "");
    if (!after.ok) return after;
    if (after.value !== null) return done({ task, after: after.value });
  }
  return done(null);
}

/** Names the index in a task's error. */
function onIndex(index: string, task: Task): Task {
  return (connection, after) => {
    const next = task(connection, after);
    if (next.ok) return next;
    return failed(`deleted rows can't be removed from its index ${index}, so rebuild or drop that: ${next.error}`);
  };
}

/** Goes through a table in the order of its key. `work` gets the range of one step's keys, as `BETWEEN … AND …`. */
function inBatches(
  { table, key, rowsMax }: { readonly table: string; readonly key: string; readonly rowsMax: number },
  work: (connection: SqlConnection, range: string) => Outcome<null>,
): Task {
  return (connection, after) => {
    const some = `SELECT ${key} FROM ${table} ${after && `WHERE ${key} > ${after}`} ORDER BY 1 LIMIT ${rowsMax}`;
    const found = textRows(connection, `SELECT quote(min(${key})), quote(max(${key})), count(*) FROM (${some})`);
    if (!found.ok) return failed(found.error.message);
    const [first, last = "", count] = found.value[0] ?? [];
    const worked = work(connection, `BETWEEN ${first} AND ${last}`);
    return worked.ok ? done(Number(count) < rowsMax ? null : last) : worked;
  };
}

function run(connection: SqlConnection, sql: string): Outcome<null> {
  const ran = connection.run(sql);
  return ran.ok ? ran : failed(ran.error.message);
}

const inMain = (table: string): string => `main.${quotedName(table)}`;
const dataOf = (index: string): string => inMain(`${index}_data`);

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

function rearrange(index: string): Task {
  return (connection) => {
    const structure = structureOf(connection, index);
    if (!structure.ok) return structure;
    if (structure.value.segments.length === 0) return done(null);
    const sql = `UPDATE ${dataOf(index)} SET block = ?1 WHERE id = ${structureId}`;
    const record = withOneLevel(structure.value);
    const written = connection.runNested(
      sql,
      (statement) => statement.bindBlob(1, record),
      () => null,
      "all-tables",
    );
    return written.ok ? written : failed(written.error.message);
  };
}

/**
 * Fails if a row was deleted only from an index's external content, because a merge keeps its words. A rebuild is left to the
 * administrator, since the application may have indexed only some of the rows.
 */
function requireContent(index: string): Task {
  const table = inMain(`${index}_docsize`);
  return inBatches({ table, key: "id", rowsMax: checkedRowsMax }, (connection, range) => {
    const sql = `SELECT id FROM ${table} AS listed WHERE id ${range}
      AND NOT EXISTS (SELECT 1 FROM ${inMain(index)} AS content WHERE content.rowid = listed.id) LIMIT 1`;
    const found = textRows(connection, sql);
    if (!found.ok) return failed(found.error.message);
    const id = found.value[0]?.[0];
    return id === undefined ? done(null) : failed(`it still has the row ${id}, which its content table lacks`);
  });
}

function merge(index: string): Task {
  const progressOf = (connection: SqlConnection): Outcome<"" | null> => {
    const structure = structureOf(connection, index);
    return structure.ok ? done(structure.value.segments.length <= 1 ? null : "") : structure;
  };
  return (connection) => {
    const before = progressOf(connection);
    if (!before.ok || before.value === null) return before;
    const sql = `INSERT INTO ${inMain(index)}(${quotedName(index)}, rank) VALUES('merge', -${mergedPagesMax})`;
    const merged = run(connection, sql);
    return merged.ok ? progressOf(connection) : merged;
  };
}

/**
 * An R-tree's node has 2 bytes of depth, 2 that count its cells, and the cells, each with a row ID of 8 bytes and coordinates of 4. A delete
 * only lowers the count, so the rest of the node has to be zeroed.
 */
function clearCells(rtree: string): Task {
  const table = inMain(`${rtree}_node`);
  const columnsOf = (name: string): string => `(SELECT count(*) FROM pragma_table_info(${quotedText(name)}, 'main'))`;
  // The R-tree has an ID, coordinates and auxiliary columns. Its table of row IDs has an ID, a node and the same auxiliary columns.
  const coordinates = `(${columnsOf(rtree)} - ${columnsOf(`${rtree}_rowid`)} + 1)`;
  const usedBytes = `(4 + (('0x' || hex(substr(data, 3, 2))) ->> '$') * (8 + 4 * ${coordinates}))`;
  const cleared = `CAST(substr(data, 1, ${usedBytes}) || zeroblob(length(data) - ${usedBytes}) AS BLOB)`;
  return inBatches({ table, key: "nodeno", rowsMax: clearedNodesMax }, (connection, range) =>
    run(connection, `UPDATE ${table} SET data = ${cleared} WHERE nodeno ${range}`),
  );
}

function clearTable(table: string): Task {
  return (connection) => run(connection, `DELETE FROM ${inMain(table)}`);
}

/** The keys stay, so that a retry of one of the source's writes is not applied again. */
const clearReplies: Task = inBatches(
  { table: "main.sqlite_requests", key: "key", rowsMax: clearedKeysMax },
  (connection, range) => run(connection, `UPDATE main.sqlite_requests SET size = 0, answer = NULL WHERE key ${range}`),
);
