/** Says what a backup contains, and what restoring one replaces. */
import { counted, lineOf } from "../parts/wording.ts";

/** Null if the user may not see the names, or the node can't read them. */
export type Names = readonly string[] | null;

/** What the page's database has now. */
export interface Contents {
  /** Null for the default database, whose SQLite file contains all named ones and the tokens. */
  readonly database: string | null;
  /** Tables and views. */
  readonly tables: Names;
  readonly namedDatabases: Names;
  /** The tokens that are bound to a named database. */
  readonly boundTokens: Names;
}

/** A dump creates tables as `fmt=sql` and `sqlite3` write them. A script is any other SQL. */
export type BackupKind = "database" | "dump" | "script";

const namesShownMax = 8;

function listed(names: readonly string[]): string {
  const shown = names.slice(0, namesShownMax).map((name) => lineOf(name, 64));
  const leftCount = names.length - shown.length;
  return leftCount === 0 ? shown.join(", ") : `${shown.join(", ")} and ${counted(leftCount, "other")}`;
}

/** Returns the line about one kind of thing. `effect` is what the restore does to them. */
function lineAbout(heading: string, names: Names, effect = ""): string {
  if (names?.length === 0) return `${heading}: none.`;
  return `${heading}: ${names === null ? "unknown" : listed(names)}. ${effect}`.trim();
}

function databaseQuestion(file: string, { database, tables, namedDatabases, boundTokens }: Contents): string[] {
  const name = database === null ? "" : ` ${database}`;
  const withTables = tables?.length ? `, with its ${counted(tables.length, "table")},` : "";
  const lines = [
    `${file} replaces the whole database${name}${withTables} on all nodes. Data that the file lacks is lost.`,
    lineAbout("Tables", tables),
  ];
  if (database !== null) return [...lines, "Other databases and all tokens stay as they are."];
  return [
    ...lines,
    lineAbout("Named databases", namedDatabases, "All are replaced too, and those that the file lacks are deleted."),
    lineAbout(
      "Tokens of named databases",
      boundTokens,
      "Each is withdrawn if the file lacks its database, or that database has been renamed or recreated since.",
    ),
    "Other tokens stay. A cluster that has never had a token takes those of the file.",
  ];
}

const nameOf = ({ database }: Contents): string =>
  database === null ? "the default database" : `the database ${database}`;

function dumpQuestion(file: string, contents: Contents): string[] {
  const { tables } = contents;
  const start = `${file} is a SQL dump for ${nameOf(contents)}. Other databases and all tokens stay as they are.`;
  if (tables === null) return [start, "The present tables are unknown, so it can only run beside them."];
  if (tables.length === 0) return [start, lineAbout("Tables", tables)];
  return [
    start,
    `“Replace the tables” first drops ${counted(tables.length, "table")} on all nodes: ${listed(tables)}. Data that the file lacks is lost.`,
    "“Run the file” drops nothing first, and fails if the file creates a table that exists.",
  ];
}

/** Returns the question before a restore, with one line for each kind of thing that it replaces. */
export function restoreQuestion(file: string, kind: BackupKind, contents: Contents): string {
  switch (kind) {
    case "database":
      return databaseQuestion(file, contents).join("\n");
    case "dump":
      return dumpQuestion(file, contents).join("\n");
    case "script":
      return `This runs all statements of ${file} in ${nameOf(contents)}. They can change or drop any of its tables.`;
  }
}

/** Returns what a backup in a format covers. `database` is null for the default one. */
export function formatText(isSql: boolean, database: string | null): string {
  if (database !== null) return `The backup holds only the database ${database}, without its tokens.`;
  return isSql
    ? "SQL text holds only the default database, without named databases and tokens."
    : "A SQLite file holds the default database, all named databases and the tokens.";
}

/** Returns why SQL text would be an empty backup of a cluster that has data, or null. */
export function emptyDumpRefusal({ tables, namedDatabases }: Contents): string | null {
  if (tables?.length !== 0 || !namedDatabases?.length) return null;
  return `SQL text would be empty, because the default database has no tables. To back up ${listed(namedDatabases)}, choose “SQLite file”, or switch to one of these databases.`;
}

/** Returns what a downloaded backup contains, and which named databases it lacks. */
export function downloadText(file: string, isSql: boolean, { tables, namedDatabases }: Contents): string {
  if (tables === null) return `${file}.`;
  const start = `${file} with ${counted(tables.length, "table")}`;
  if (!namedDatabases?.length) return `${start}.`;
  const named = `${counted(namedDatabases.length, "named database")}: ${listed(namedDatabases)}.`;
  return isSql ? `${start}. It lacks ${named}` : `${start} and ${named}`;
}
