/**
 * Makes a database's migration history, which is its record and its `user_version`, follow its tables when a dump runs. As plain SQL, a dump
 * with a history overwrites that of the tables beside it, and a dump without one leaves the hidden record of tables that are gone. So the
 * history is read before the dump, and corrected afterwards in the same log entry.
 */
import { done, failed, type Outcome } from "../../base/mod.ts";
import { migrationsTable, type SqlConnection, untrustedColumn } from "../sqlite/mod.ts";
import { ScriptSummary, usersTables } from "./script-summary.ts";

const record = `main.${migrationsTable}`;
/** Far more than any real record has. It bounds what SQL has put into the table. */
const rowsMax = 30_000;
const rowValues = "format('%d,%!.1024Q,%!.64Q,%!.64Q', position, name, hash, edited_hash)";

interface History {
  readonly version: number;
  /** Each recorded step as SQL values. */
  readonly rows: readonly string[];
}

interface State extends History {
  readonly hashes: readonly string[];
  /** The definitions of the user's tables. */
  readonly tables: readonly string[];
}

interface Correction extends History {
  readonly warning: string | null;
}

function stateOf(connection: SqlConnection): State {
  const column = (value: string): readonly string[] => {
    const found = untrustedColumn(connection, `SELECT ${value} FROM ${record} ORDER BY position LIMIT ${rowsMax}`);
    return found.ok ? found.value : [];
  };
  return {
    version: Number(connection.firstColumn("PRAGMA main.user_version")[0]),
    rows: column(rowValues),
    hashes: column("substr(hash, 1, 64)"),
    tables: connection.firstColumn(`SELECT sql FROM ${usersTables} ORDER BY name`),
  };
}

const isPrefix = (start: readonly string[], whole: readonly string[]): boolean =>
  start.every((text, at) => text === whole[at]);
const isSame = (a: readonly string[], b: readonly string[]): boolean => a.length === b.length && isPrefix(a, b);

/** Whether one record continues the other, as those of a database and its own dump do. */
const areRelated = ({ hashes: a }: State, { hashes: b }: State): boolean =>
  a.length > 0 && b.length > 0 && (isPrefix(a, b) || isPrefix(b, a));

const noHistory = (version: number): string =>
  `the dump has no migration history, and user_version is still ${version}: set it to the number of steps that the loaded tables have had, and pass that number as the baseline of the next migration`;

function afterDumpWithRecord(script: ScriptSummary, before: State, after: State): Correction | null {
  if (before.version === after.version && isSame(before.rows, after.rows)) return null;
  const { versionSetter } = script;
  const isOnlyRecord = !script.createsTables && versionSetter !== "dump";
  if (script.keepsTables && !isOnlyRecord && !areRelated(before, after))
    return {
      version: versionSetter === "user" ? after.version : before.version,
      rows: before.rows,
      warning:
        "the dump's migration history was ignored, because a database with other tables keeps its own: to restore it, drop all tables first",
    };
  const count = after.rows.length;
  if (count === before.rows.length) return null;
  // A dump by `sqlite3` has no version, and the old one must not vouch for steps that the data lacks.
  if (versionSetter === "nobody" && count < after.version) {
    const warning = `the dump records its migration steps, but has no version: set PRAGMA user_version=${count}`;
    return count === 0 ? { ...after, warning: noHistory(after.version) } : { ...after, version: 0, warning };
  }
  const warning = `the database has taken the dump's migration history, and now has version ${after.version}: check that its other tables match that version`;
  return script.keepsTables ? { ...after, warning } : null;
}

function afterDumpWithoutRecord(script: ScriptSummary, before: State, after: State): Correction | null {
  if (script.keepsTables || !script.createsTables) return null;
  if (before.rows.length === 0 || !isSame(before.rows, after.rows)) return null;
  const { version } = after;
  // A script that drops the tables and defines them as they were only refreshes their rows.
  if (version >= before.rows.length && isSame(before.tables, after.tables)) return null;
  return { version, rows: [], warning: script.versionSetter === "nobody" ? noHistory(version) : null };
}

export class MigrationHistory {
  readonly #connection: SqlConnection;
  readonly #before: State;
  /** Null if the database has no history, and so takes any that a dump brings. */
  readonly #script: ScriptSummary | null;

  /** Call before the texts run. */
  constructor(texts: readonly Uint8Array[], connection: SqlConnection) {
    this.#connection = connection;
    this.#before = stateOf(connection);
    const hasHistory = this.#before.version !== 0 || this.#before.rows.length > 0;
    this.#script = hasHistory ? new ScriptSummary(texts, connection) : null;
  }

  /** Call after the texts have run, outside of a transaction. Returns a warning or null. After an error, the caller must roll back. */
  followTables(hasSucceeded: boolean): Outcome<string | null> {
    const script = this.#script;
    if (script === null || !(script.hasRecord || hasSucceeded)) return done(null);
    const after = stateOf(this.#connection);
    const correction = (script.hasRecord ? afterDumpWithRecord : afterDumpWithoutRecord)(script, this.#before, after);
    if (correction === null) return done(null);
    for (const sql of correctingStatements(after, correction)) {
      const ran = untrustedColumn(this.#connection, sql);
      if (!ran.ok) return failed(`the database's migration history can't be updated: ${ran.error.message}`);
    }
    return done(correction.warning);
  }
}

function* correctingStatements(found: History, { version, rows }: History): Generator<string> {
  if (found.version !== version) yield `PRAGMA main.user_version=${version}`;
  if (isSame(found.rows, rows)) return;
  yield `DELETE FROM ${record}`;
  if (rows.length > 0) yield `INSERT INTO ${record}(position, name, hash, edited_hash) VALUES (${rows.join("),(")})`;
}
