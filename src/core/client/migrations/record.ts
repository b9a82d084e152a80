/**
 * The history of a database's migrations: one row for each step, in the order in which they were applied. The client keeps it with plain
 * SQL, so that any node can store it, and nodes hide the table from schema tools by its name.
 */
import { eachToken, foldCase, quotedText } from "../../sql/words/mod.ts";
import type { Consistency } from "../calls/mod.ts";
import type { Surrounding } from "./orphans.ts";
import { type MigrationTarget, raise, readRows } from "./target.ts";

export interface RecordedStep {
  /** Null for a step that was given as a string. */
  readonly name: string | null;
  readonly hash: string;
  /** The hash of an edit that a release up to 0.8.0 has accepted. */
  readonly editedHash: string | null;
}

export interface MigrationState {
  /** `PRAGMA user_version`. */
  readonly version: number;
  /** Views count too. */
  readonly hasTables: boolean;
  readonly record: readonly RecordedStep[];
}

/**
 * Returns 64 bits that don't depend on comments, white space, line endings, semicolons, or the case of unquoted words. Hashes are stored,
 * so this function is part of the data format. It detects accidents only, and Web Crypto is missing on pages without HTTPS.
 */
export function hashOfTokens(sql: string): string {
  let first = 0x811c9dc5;
  let second = 0;
  for (const { type, text } of eachToken(sql.replaceAll("\r\n", "\n"))) {
    if (text === ";") continue;
    const token = `${type === "word" ? foldCase(text) : text} `;
    for (let at = 0; at < token.length; at++) {
      first = Math.imul(first ^ token.charCodeAt(at), 0x01000193);
      second = Math.imul(second ^ (second >>> 15) ^ first, 0x85ebca6b);
    }
  }
  return [first, second].map((half) => (half >>> 0).toString(16).padStart(8, "0")).join("");
}

// The prefix `temp.` keeps a table of the same name from hiding a PRAGMA function.
const stateQuery = (record: string): string =>
  `SELECT user_version AS version, ${record} AS record, ` +
  "EXISTS(SELECT 1 FROM sqlite_schema WHERE tbl_name NOT GLOB 'sqlite_*' AND tbl_name NOT GLOB 'quolite_*') AS hasTables " +
  "FROM temp.pragma_user_version";
const recordQuery =
  "(SELECT json_group_array(json_object('name', name, 'hash', hash, 'editedHash', edited_hash) ORDER BY position) FROM quolite_migrations)";

export async function readState(target: MigrationTarget, consistency?: Consistency): Promise<MigrationState> {
  type Row = { readonly version: number; readonly hasTables: number; readonly record: string };
  const read = (record: string): Promise<Row[]> => readRows(target, stateQuery(record), consistency);
  const [row] = await read(recordQuery).catch((error: unknown) => {
    if (!/no such table/.test(Object(error).message)) throw error;
    // If another run creates the table meanwhile, the guard notices it.
    return read("'[]'");
  });
  const state = row as Row;
  return { ...state, hasTables: state.hasTables === 1, record: JSON.parse(state.record) };
}

/** Returns a text that changes whenever a step is applied or the history is repaired. */
export const stampOf = ({ version, record }: MigrationState): string =>
  `${version} ${record.length} ${record.at(-1)?.hash ?? ""}`;

const stampQuery =
  "SELECT format('%d %d %s', user_version, (SELECT count(*) FROM quolite_migrations), " +
  "(SELECT hash FROM quolite_migrations ORDER BY position DESC)) FROM temp.pragma_user_version";

/** Returns the statements that begin a step's transaction. They fail unless the database is still in the state that was planned for. */
export const guardStatements = (state: MigrationState): string[] => [
  "CREATE TABLE IF NOT EXISTS quolite_migrations(position INTEGER PRIMARY KEY, name TEXT, hash TEXT NOT NULL, edited_hash TEXT)",
  `${raise("'the version has changed'")} WHERE (${stampQuery}) <> ${quotedText(stampOf(state))}`,
];

/** Returns the statements around a step that is only counted, in a database without a record. */
export const countingStatements = ({ version }: MigrationState, newVersion: number): Surrounding => ({
  before: [
    `${raise("'the version has changed'")} WHERE (SELECT user_version FROM temp.pragma_user_version) <> ${version}`,
  ],
  after: [`PRAGMA user_version=${newVersion}`],
});

const literal = (text: string | null): string => (text === null ? "NULL" : quotedText(text));
const valuesOf = ({ name, hash, editedHash }: RecordedStep): string => `(${[name, hash, editedHash].map(literal)})`;

/** Returns the statements that give the database this record, and its length as the version. There are none if it has both. */
export function recordStatements(state: MigrationState, record: readonly RecordedStep[]): string[] {
  const rows = record.map(valuesOf);
  const isKept = state.record.every((step, at) => valuesOf(step) === rows[at]);
  const added = isKept ? rows.slice(state.record.length) : rows;
  const statements = isKept ? [] : ["DELETE FROM quolite_migrations"];
  if (added.length > 0) statements.push(`INSERT INTO quolite_migrations(name, hash, edited_hash) VALUES ${added}`);
  if (statements.length > 0 || state.version !== rows.length) statements.push(`PRAGMA user_version=${rows.length}`);
  return statements;
}
