/** A database keeps its leases when a load replaces its data, so that an old backup neither revives a lease nor takes one from its holder. */
import { type SqlConnection, untrustedColumn } from "../sqlite/mod.ts";

/** Without the first NOT NULL, `drizzle-kit push` would rebuild the table to match its own definition. */
export const createLeasesSql =
  "CREATE TABLE IF NOT EXISTS quolite_leases(id INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL, name TEXT UNIQUE, holder TEXT, ttl_ms INTEGER NOT NULL)";
const sequence = "sqlite_sequence WHERE name = 'quolite_leases'";
/** An ID is at least the time in microseconds, so that IDs keep growing after a restore has set the sequence back. */
export const nextLeaseIdSql = `SELECT max(ifnull(max(seq), 0) + 1, CAST(unixepoch('subsec') * 1000 AS INTEGER) * 1000) AS next FROM ${sequence}`;
/** Selects each row as SQL values. The limits are above those of grants, and bound what SQL has put into the table. */
const rowsSql = "SELECT format('%d,%!.255Q,%!.255Q,%d', id, name, holder, ttl_ms) FROM quolite_leases LIMIT 30000";
const insertSql = "INSERT OR IGNORE INTO quolite_leases(id, name, holder, ttl_ms)";
const rowsPerStatement = 200;

interface Leases {
  /** Each lease as SQL values: `id,name,holder,ttl_ms`. */
  readonly rows: ReadonlySet<string>;
  /** The highest ID that the database has issued, or 0. */
  readonly lastId: number;
}

export const noLeases: Leases = { rows: new Set(), lastId: 0 };

/** Returns a database's leases. A missing or unreadable table has none. */
export function leasesIn(connection: SqlConnection): Leases {
  const rows = untrustedColumn(connection, rowsSql);
  const last = untrustedColumn(connection, `SELECT CAST(seq AS INTEGER) FROM ${sequence}`);
  return { rows: new Set(rows.ok ? rows.value : []), lastId: last.ok ? Number(last.value[0] ?? 0) : 0 };
}

/** Replaces the leases of a loaded database with `kept`, in a transaction of its own. Returns the error or null. */
export function keepLeases(connection: SqlConnection, kept: Leases): string | null {
  const statements = replacements(leasesIn(connection), kept);
  // If a trigger or a cascade fails, the leases are replaced without them.
  if (statements.length === 0 || commit(connection, statements, true) === null) return null;
  return commit(connection, statements, false);
}

function replacements(loaded: Leases, kept: Leases): readonly string[] {
  const ended = [...loaded.rows].filter((row) => !kept.rows.has(row)).map((row) => row.split(/,(.*)/s));
  const missing = [...kept.rows].filter((row) => !loaded.rows.has(row));
  // A lock from elsewhere may still have a holder. A new ID keeps its name taken for one TTL, and nobody can renew that.
  const foreignLocks = ended.filter(([id, terms]) => Number(id) > kept.lastId && !terms?.startsWith("NULL"));
  const numbered = `SELECT next + row_number() OVER (), terms.* FROM (${nextLeaseIdSql})`;
  const raise = [`DELETE FROM ${sequence}`, `INSERT INTO sqlite_sequence VALUES('quolite_leases', ${kept.lastId})`];
  return [
    ...(kept.lastId > loaded.lastId ? raise : []),
    ...valueLists(ended.map(([id]) => id)).map((ids) => `DELETE FROM quolite_leases WHERE id IN (${ids})`),
    ...valueLists(missing).map((rows) => `${insertSql} ${rows}`),
    ...valueLists(foreignLocks.map(([, terms]) => terms)).map((rows) => `${insertSql} ${numbered}, (${rows}) terms`),
  ];
}

function valueLists(rows: readonly unknown[]): readonly string[] {
  const lists: string[] = [];
  for (let at = 0; at < rows.length; at += rowsPerStatement)
    lists.push(`VALUES (${rows.slice(at, at + rowsPerStatement).join("),(")})`);
  return lists;
}

/** Returns the error or null. `hasActions` enables triggers and the actions of foreign keys. */
function commit(connection: SqlConnection, statements: readonly string[], hasActions: boolean): string | null {
  connection.setForeignKeys(hasActions);
  connection.settings.setTriggers(hasActions);
  let result = untrustedColumn(connection, "BEGIN");
  // Ending the deferral forgets the violations, so a foreign key without an action can't keep a lease alive.
  const deferred = ["PRAGMA defer_foreign_keys=ON", createLeasesSql, ...statements, "PRAGMA defer_foreign_keys=OFF"];
  for (const sql of [...deferred, "COMMIT"]) if (result.ok) result = untrustedColumn(connection, sql);
  connection.resetState();
  connection.settings.setTriggers(true);
  return result.ok ? null : `the database's leases can't be kept: ${result.error.message}`;
}
