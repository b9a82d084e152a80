/** Reads the tables in which other migration tools record their work, and finds the steps that their entries stand for. */
import { foldCase } from "../../sql/words/mod.ts";
import type { KnownStep } from "./known-steps.ts";
import { type MigrationTarget, readRows } from "./target.ts";

/**
 * What a journal says about a step. An "edited" step has run, but under another name or with other SQL. A "numbered" one only has a small
 * number that the journal has too, which proves nothing, because a new directory may count from 1 again.
 */
export type Evidence = "named" | "edited" | "numbered" | "failed" | "absent";

export interface Journal {
  readonly table: string;
  /** The evidence for each step. */
  readonly steps: readonly Evidence[];
  /** Whether it also records steps that are not given, as after a squash. */
  readonly hasOthers: boolean;
}

interface Entry {
  /** A file name, a version, or `VERSION__DESCRIPTION`. */
  readonly name: string;
  /** The SHA-256 of the file, if the tool records it. */
  readonly hash: string | null;
  /** These two are SQL booleans. */
  readonly hasFailed: number | null;
  readonly coversEarlier: number | null;
}

/** Besides `table` and `columns`, each property is an SQL expression over a row. */
interface Tool {
  readonly table: string;
  /** A table that lacks one of these belongs to another tool or to the application. */
  readonly columns: readonly string[];
  readonly name: string;
  readonly hash?: string;
  readonly where?: string;
  readonly hasFailed?: string;
  readonly coversEarlier?: string;
}

const tools: readonly Tool[] = [
  {
    table: "__drizzle_migrations",
    columns: ["hash", "created_at"],
    name: "strftime('%Y%m%d%H%M%S', created_at / 1000, 'unixepoch')",
    hash: "hash",
  },
  {
    table: "_prisma_migrations",
    columns: ["migration_name", "checksum", "finished_at", "rolled_back_at"],
    name: "migration_name",
    hash: "checksum",
    where: "rolled_back_at ISNULL",
    hasFailed: "finished_at ISNULL",
  },
  { table: "d1_migrations", columns: ["name"], name: "name" }, // wrangler
  {
    table: "goose_db_version",
    columns: ["id", "version_id", "is_applied"],
    name: "version_id",
    // Older versions of goose record a rollback as a further row.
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

/** Returns the journals of the known tools that have migrated the database. */
export async function readJournals(target: MigrationTarget, steps: readonly KnownStep[]): Promise<Journal[]> {
  const query = `SELECT s.name, json_group_array(c.name) AS columns FROM sqlite_schema AS s, temp.pragma_table_info(s.name, 'main') AS c
    WHERE s.type = 'table' AND s.name IN (${tools.map(({ table }) => `'${table}'`)}) GROUP BY s.name`;
  const journals: Journal[] = [];
  for (const { name, columns } of await readRows<{ name: string; columns: string }>(target, query)) {
    const present: readonly string[] = JSON.parse(columns);
    const tool = tools.find((one) => one.table === name && one.columns.every((column) => present.includes(column)));
    if (tool !== undefined) journals.push(await compare(name, await readEntries(target, tool), steps));
  }
  return journals;
}

/** Concurrent runners may have recorded a step twice. */
function readEntries(target: MigrationTarget, tool: Tool): Promise<Entry[]> {
  const { table, name, hash = "NULL", where = "1", hasFailed = "0", coversEarlier = "0" } = tool;
  const query = `SELECT DISTINCT concat(${name}) AS name, ${hash} AS hash, ${hasFailed} AS hasFailed,
    ${coversEarlier} AS coversEarlier FROM ${table} WHERE ${where} LIMIT ${entriesMax}`;
  return readRows<Entry>(target, query);
}

/** What identifies a file, in a form that is the same for its path and its journal entry. Either part may be empty. */
interface FileKey {
  /** Each number is padded, so that versions compare as strings. */
  readonly version: string;
  readonly description: string;
}

/** Matches Flyway's `V1_2__`, Diesel's `2024-01-31-120000`, or plain and dotted numbers with Postgrator's `.do`. */
const versionPattern = /^[vu]?(\d[\d._]*(?=__)|\d{4}-\d\d-\d\d[\d-]*|\d+(?:\.\d+)*)(?:\.do\b)?/;

function keyOf(name: string): FileKey {
  const path = foldCase(name).replace(/(?:[./]up|\/migration)?\.sql$/, "");
  const stem = path.slice(path.lastIndexOf("/") + 1);
  const [prefix = "", version = ""] = versionPattern.exec(stem) ?? [];
  const numbers = version.replaceAll("-", "").match(/\d+/g) ?? [];
  return {
    version: numbers.map((number) => number.padStart(20, "0")).join("."),
    description: stem.slice(prefix.length).replace(/[\s._-]/g, ""),
  };
}

/** Pages without HTTPS lack Web Crypto, and get an empty text. */
const hashOf = async (text: string): Promise<string> =>
  new Uint8Array(await crypto.subtle?.digest("SHA-256", new TextEncoder().encode(text))).toHex();

/** A checkout may have changed the line ends. */
const hashesOf = (sql: string): Promise<string[]> =>
  Promise.all(["$&", "\n", "\r\n"].map((lineEnd) => hashOf(sql.replace(/\r?\n/g, lineEnd))));

type Rule = (entry: Entry & FileKey, file: FileKey & { readonly hashes: readonly string[] }) => boolean;

const hasNumber: Rule = (entry, file) => entry.version !== "" && entry.version === file.version;
const isTimestamp = (version: string): boolean => Number(version) > 10_000_000;
const hasName: Rule = (entry, file) =>
  entry.version === file.version &&
  (entry.description === "" ? isTimestamp(entry.version) : entry.description === file.description);
const identifies: Rule = (entry, file) =>
  entry.hash === null ? hasName(entry, file) : file.hashes.includes(entry.hash);

/** The surest rule comes first, because two files may have the same SQL or the same number. */
const rules: readonly (readonly [Rule, Evidence])[] = [
  [(entry, file) => identifies(entry, file) && hasNumber(entry, file), "named"],
  [identifies, "named"],
  [(entry, file) => hasNumber(entry, file) && isTimestamp(file.version), "edited"],
  [hasNumber, "numbered"],
];

async function compare(table: string, rows: readonly Entry[], steps: readonly KnownStep[]): Promise<Journal> {
  const files = await Promise.all(
    steps.map(async ({ name, sql }) => ({ ...keyOf(name ?? ""), hashes: await hashesOf(sql) })),
  );
  const entries = rows.map((row) => ({ ...row, ...keyOf(row.name) }));
  const unpaired = new Set(entries);
  const found = new Map<number, Evidence>();
  for (const [rule, evidence] of rules)
    for (const entry of unpaired) {
      const at = files.findIndex((file, index) => !found.has(index) && rule(entry, file));
      if (at < 0) continue;
      found.set(at, entry.hasFailed ? "failed" : evidence);
      unpaired.delete(entry);
    }
  const isCovered = ({ version }: FileKey): boolean =>
    version !== "" && entries.some((entry) => entry.coversEarlier && version < entry.version);
  const evidence = files.map((file, at) => found.get(at) ?? (isCovered(file) ? "numbered" : "absent"));
  // Flyway's repeatable files come last, and run again after a pending step.
  const isRepeated = (at: number): boolean =>
    steps[at]?.isUnordered === true && evidence.slice(0, at).includes("absent");
  return { table, steps: evidence.map((one, at) => (isRepeated(at) ? "absent" : one)), hasOthers: unpaired.size > 0 };
}
