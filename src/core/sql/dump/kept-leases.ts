/** A database keeps its leases when a load replaces its data, so that an old backup neither revives a lease nor takes one from its holder. */
import { type SqlConnection, untrustedColumn } from "../sqlite/mod.ts";
import { hasAutoincrement, wholeSchema } from "../words/mod.ts";

/** Without the first NOT NULL, `drizzle-kit push` would rebuild the table to match its own definition. */
export const createLeasesSql =
  "CREATE TABLE IF NOT EXISTS quolite_leases(id INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL, name TEXT UNIQUE, holder TEXT, ttl_ms INTEGER NOT NULL)";
const sequence = "sqlite_sequence WHERE name = 'quolite_leases'";
/** An ID is at least the time in microseconds, so that IDs keep growing after a restore has set the sequence back. */
export const nextLeaseIdSql = `SELECT max(ifnull(max(seq), 0) + 1, CAST(unixepoch('subsec') * 1000 AS INTEGER) * 1000) AS next FROM ${sequence}`;
/** Selects each row as SQL values. The limits are above those of grants, and bound what SQL has put into the table. */
const rowsSql = "SELECT format('%d,%!.255Q,%!.255Q,%d', id, name, holder, ttl_ms) FROM quolite_leases LIMIT 30000";
const insertSql = "INSERT OR IGNORE INTO quolite_leases(id, name, holder, ttl_ms)";
const upsertSql =
  "ON CONFLICT(id) DO UPDATE SET (name, holder, ttl_ms) = (excluded.name, excluded.holder, excluded.ttl_ms)";
/** Has no row if the name is free. Otherwise has the definition if it is a table with quolite's columns, or else "". */
const definitionSql = `SELECT CASE WHEN type = 'table' THEN iif('id,name,holder,ttl_ms' =
  (SELECT group_concat(name) FROM pragma_table_info('quolite_leases') WHERE cid < 4), sql, '') ELSE '' END
  FROM ${wholeSchema} WHERE name = 'quolite_leases' COLLATE NOCASE`;
const rowsPerStatement = 200;

interface Leases {
  /** Each lease as SQL values: `id,name,holder,ttl_ms`. */
  readonly rows: ReadonlySet<string>;
  /** The highest ID that the database has issued, or 0. */
  readonly lastId: number;
}

export const noLeases: Leases = { rows: new Set(), lastId: 0 };

/** Tells whether a user has given the name of the table of leases to something else, which loads leave alone. */
export function hasForeignLeaseTable(connection: SqlConnection): boolean {
  const found = untrustedColumn(connection, definitionSql);
  return !found.ok || found.value.slice(0, 1).some((sql) => !hasAutoincrement(sql));
}

/** Returns a database's leases. A missing, foreign or unreadable table has none. */
export function leasesIn(connection: SqlConnection): Leases {
  if (hasForeignLeaseTable(connection)) return noLeases;
  const rows = untrustedColumn(connection, rowsSql);
  const last = untrustedColumn(connection, `SELECT CAST(seq AS INTEGER) FROM ${sequence}`);
  return { rows: new Set(rows.ok ? rows.value : []), lastId: last.ok ? Number(last.value[0] ?? 0) : 0 };
}

/**
 * Replaces the leases of a loaded database with `kept`, in a transaction of its own. Returns the error or null. `hasActions` enables triggers
 * and the actions of foreign keys; if they fail, the caller tries again without them.
 */
export function keepLeases(connection: SqlConnection, kept: Leases, hasActions: boolean): string | null {
  const statements = hasForeignLeaseTable(connection) ? [] : replacements(leasesIn(connection), kept);
  // A shortage must not pass for a table that is missing or foreign.
  connection.transientErrors.requireReported();
  if (statements.length === 0) return null;
  connection.setForeignKeys(hasActions);
  connection.settings.setTriggers(hasActions);
  let result = untrustedColumn(connection, "BEGIN");
  // Ending the deferral forgets the violations, so a foreign key without an action can't keep a lease alive.
  const deferred = ["PRAGMA defer_foreign_keys=ON", createLeasesSql, ...statements, "PRAGMA defer_foreign_keys=OFF"];
  for (const sql of deferred) if (result.ok) result = untrustedColumn(connection, sql);
  // A trigger can skip a statement without an error.
  const isSkipped = result.ok && hasActions && !hasReplaced(leasesIn(connection), kept);
  if (result.ok && !isSkipped) result = untrustedColumn(connection, "COMMIT");
  connection.resetState();
  connection.settings.setTriggers(true);
  if (!result.ok) connection.transientErrors.reported();
  if (isSkipped) return "a trigger has interfered with the database's leases";
  return result.ok ? null : `the database's leases can't be kept: ${result.error.message}`;
}

const idOf = (row: string): number => Number.parseInt(row, 10);

function hasReplaced({ rows }: Leases, kept: Leases): boolean {
  return (
    [...kept.rows].every((row) => rows.has(row)) &&
    [...rows].every((row) => kept.rows.has(row) || idOf(row) > kept.lastId)
  );
}

function replacements(loaded: Leases, kept: Leases): readonly string[] {
  const keptIds = new Set([...kept.rows].map(idOf));
  const ended = [...loaded.rows].filter((row) => !keptIds.has(idOf(row))).map((row) => row.split(/,(.*)/s));
  const missing = [...kept.rows].filter((row) => !loaded.rows.has(row));
  // A lock from elsewhere may still have a holder. A new ID keeps its name taken for one TTL, and nobody can renew that.
  const foreignLocks = ended.filter(([id, terms]) => Number(id) > kept.lastId && !terms?.startsWith("NULL"));
  const numbered = `SELECT next + row_number() OVER (), terms.* FROM (${nextLeaseIdSql})`;
  const raise = [`DELETE FROM ${sequence}`, `INSERT INTO sqlite_sequence VALUES('quolite_leases', ${kept.lastId})`];
  return [
    ...(kept.lastId > loaded.lastId ? raise : []),
    ...valueLists(ended.map(([id]) => id)).map((ids) => `DELETE FROM quolite_leases WHERE id IN (${ids})`),
    ...valueLists(missing).map((rows) => `${insertSql} ${rows} ${upsertSql}`),
    ...valueLists(foreignLocks.map(([, terms]) => terms)).map((rows) => `${insertSql} ${numbered}, (${rows}) terms`),
  ];
}

function valueLists(rows: readonly unknown[]): readonly string[] {
  const lists: string[] = [];
  for (let at = 0; at < rows.length; at += rowsPerStatement)
    lists.push(`VALUES (${rows.slice(at, at + rowsPerStatement).join("),(")})`);
  return lists;
}
