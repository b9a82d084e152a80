/** Reads the tables in which other migration tools record their work. */
import { foldCase, quotedName, quotedText } from "../../sql/words/mod.ts";
import { hasCode } from "../calls/mod.ts";
import { type MigrationTarget, readRows } from "./target.ts";

export interface JournalEntry {
  /** A file name, a version, or `VERSION__DESCRIPTION`. */
  readonly name: string;
  /** These two are SQL booleans. */
  readonly hasFailed: number | null;
  readonly coversEarlier: number | null;
}

export interface Journal {
  readonly table: string;
  readonly entries: readonly JournalEntry[];
  /** True for a column of a table that no listed tool owns, which is a journal only if it names the steps. */
  readonly isCandidate: boolean;
}

/** Besides `table` and `columns`, each property is an SQL expression over a row. */
interface Tool {
  readonly table: string;
  /** A table that lacks one of these belongs to another tool or to the application. */
  readonly columns: readonly string[];
  readonly name: string;
  readonly where?: string;
  readonly hasFailed?: string;
  readonly coversEarlier?: string;
}

const tools: readonly Tool[] = [
  { table: "d1_migrations", columns: ["name"], name: "name" }, // wrangler
  {
    table: "goose_db_version",
    columns: ["id", "version_id", "is_applied"],
    name: "version_id",
    // Older releases record a rollback as a further row.
    where: "version_id AND is_applied AND id IN (SELECT max(id) FROM goose_db_version GROUP BY version_id)",
  },
  {
    table: "schema_migrations", // golang-migrate
    columns: ["version", "dirty"],
    name: "version",
    hasFailed: "dirty IN (1, 'true')",
    coversEarlier: "1",
  },
  { table: "schema_migrations", columns: ["version"], name: "version" }, // dbmate
  {
    table: "_sqlx_migrations",
    columns: ["version", "description", "success"],
    name: "concat(version, '__', description)",
    hasFailed: "NOT success",
  },
  {
    table: "flyway_schema_history",
    columns: ["installed_rank", "version", "type", "script", "success"],
    name: "iif(type GLOB '*BASELINE', version, script)",
    where: `type <> 'SCHEMA' AND NOT (type GLOB 'UNDO*' AND success)
      AND installed_rank IN (SELECT max(installed_rank) FROM flyway_schema_history GROUP BY ifnull(version, script))`,
    hasFailed: "NOT success",
    coversEarlier: "type GLOB '*BASELINE'",
  },
  {
    table: "atlas_schema_revisions",
    columns: ["version", "description", "type", "applied", "total"],
    name: "concat(version, '__', description)",
    where: "version NOT GLOB '.*'",
    // In `type`, 1 marks a baseline, and 4 a step that was resolved by hand.
    hasFailed: "applied < total AND NOT type & 4",
    coversEarlier: "type & 1",
  },
  { table: "__diesel_schema_migrations", columns: ["version"], name: "version" },
  { table: "_yoyo_migration", columns: ["migration_id"], name: "migration_id" },
  { table: "gorp_migrations", columns: ["id"], name: "id" }, // sql-migrate
  {
    table: "schemaversion", // Postgrator
    columns: ["version", "name", "md5"],
    name: "concat(version, '__', name)",
    where: "version",
  },
  { table: "migrations", columns: ["id", "name", "up", "down"], name: "concat(id, '__', name)" }, // npm's sqlite
];

const entriesMax = 10_000;
/** These limits keep the search through an application's tables cheap, and each query within a short `timeout_ms`. */
const searchedRowsMax = 200;
const searchedColumnsMax = 20;
const tablesPerQueryMax = 20;
/** yoyo's log also names the steps that were rolled back. */
const neverJournal = /^(?:sqlite_|quolite_|_yoyo_log$)/;
/** In such a table, a timestamp or a plain word also identifies a step. Elsewhere, it may be the application's data. */
const likelyJournal = /migrat|schema_?(?:version|history|change)/i;
/** .NET's tools put dots between the directories, as in `App.Scripts.001_init.sql`. */
const dottedPath = /^(?:[a-z_]+\.)+(?=[a-z_]*\d[^.]*\.sql$)/i;

export const baseNameOf = (path: string): string => path.slice(path.lastIndexOf("/") + 1);
export const stemOf = (name: string): string => baseNameOf(foldCase(name).replace(/(?:[./]up|\/migration)?\.sql$/, ""));

export interface Table {
  readonly name: string;
  readonly columns: readonly string[];
}

export async function readTables(target: MigrationTarget): Promise<Table[]> {
  const query = `SELECT name, (SELECT json_group_array(c.name) FROM temp.pragma_table_info(s.name, 'main') AS c) AS columns
    FROM sqlite_schema AS s WHERE type = 'table' AND rootpage`;
  const rows = await readRows<{ name: string; columns: string }>(target, query);
  return rows.map(({ name, columns }) => ({ name, columns: JSON.parse(columns) }));
}

/** Returns the journals among a database's `tables`. `fileNames` are the texts, in lower case, that give away a journal of any name. */
export async function readJournals(
  target: MigrationTarget,
  tables: readonly Table[],
  fileNames: readonly string[],
): Promise<Journal[]> {
  const journals: Journal[] = [];
  const others: Table[] = [];
  for (const table of tables) {
    const tool = tools.find(
      (one) => one.table === table.name && one.columns.every((column) => table.columns.includes(column)),
    );
    if (tool !== undefined) journals.push(await readJournal(target, tool));
    else if (table.columns.length <= searchedColumnsMax && !neverJournal.test(table.name)) others.push(table);
  }
  const naming = await tablesNaming(target, fileNames.length === 0 ? [] : others, fileNames);
  for (const table of others)
    if (naming.includes(table.name) || likelyJournal.test(table.name))
      journals.push(...(await readCandidates(target, table)));
  return journals;
}

async function readJournal(target: MigrationTarget, tool: Tool): Promise<Journal> {
  const { table, name, where = "1", hasFailed = "0", coversEarlier = "0" } = tool;
  const query = `SELECT concat(${name}) AS name, ${hasFailed} AS hasFailed, ${coversEarlier} AS coversEarlier
    FROM ${table} WHERE ${where} LIMIT ${entriesMax}`;
  return { table, entries: await readRows<JournalEntry>(target, query), isCandidate: false };
}

/** Returns a query for a JSON array `texts` for each row. A value that can't be a path is left unread, and is empty. */
function textsQuery({ name, columns }: Table, rowsMax: number): string {
  const texts = columns
    .map((column) => quotedName(column))
    .map(
      (value) =>
        `iif(typeof(${value}) <> 'blob' AND octet_length(${value}) < 256, replace(concat(${value}), '\\', '/'), '')`,
    );
  return `SELECT json_array(${texts}) AS texts FROM main.${quotedName(name)} LIMIT ${rowsMax}`;
}

/** A table can't be read if its key needs a collation that only the application has, for example. */
function nullIfUnreadable(error: unknown): null {
  if (hasCode(error, "SQLITE_UNKNOWN")) return null;
  throw error;
}

async function tablesNaming(
  target: MigrationTarget,
  tables: readonly Table[],
  fileNames: readonly string[],
  tablesPerQuery = tablesPerQueryMax,
): Promise<string[]> {
  const afterLastSlash = "substr(value, length(rtrim(value, replace(value, '/', ''))) + 1)";
  const found: string[] = [];
  for (let at = 0; at < tables.length; at += tablesPerQuery) {
    const some = tables.slice(at, at + tablesPerQuery);
    const samples = some.map(
      (table) => `SELECT ${quotedText(table.name)} AS name, texts FROM (${textsQuery(table, searchedRowsMax)})`,
    );
    const query = `SELECT DISTINCT name FROM (${samples.join(" UNION ALL ")}) CROSS JOIN temp.json_each(texts)
      WHERE lower(${afterLastSlash}) IN (${fileNames.map(quotedText)})`;
    const rows = await readRows<{ name: string }>(target, query).catch(nullIfUnreadable);
    if (rows !== null) found.push(...rows.map(({ name }) => name));
    else if (some.length > 1) found.push(...(await tablesNaming(target, some, fileNames, 1)));
  }
  return found;
}

/** Returns each column as a journal, and also each together with the next, as some tools keep a file's number and description apart. */
async function readCandidates(target: MigrationTarget, table: Table): Promise<Journal[]> {
  const found = await readRows<{ texts: string }>(target, textsQuery(table, entriesMax)).catch(nullIfUnreadable);
  const rows = (found ?? []).map(({ texts }): string[] =>
    JSON.parse(texts).map((text: string) => text.replace(dottedPath, "")),
  );
  // A single row such as (1, 'init') could belong to any set of files.
  const widths = rows.length > 1 ? [1, 2] : [1];
  return widths.flatMap((width) =>
    table.columns.map((_, at) => ({
      table: table.name,
      entries: rows.map((row) => ({ name: row.slice(at, at + width).join("__"), hasFailed: 0, coversEarlier: 0 })),
      isCandidate: true,
    })),
  );
}
