/**
 * The tables of the cluster's tokens and their sightings in the default database, and the commands that change them.
 *
 * These are commands of the catalog of named databases, so that a drop takes its tokens along. The receiving node makes the secret and
 * seals the row, and forwards only the hash.
 */
import { unreachable } from "../../base/mod.ts";
import {
  formersOf,
  noSuchDatabase,
  noSuchToken,
  type TokenCommand,
  type TokenRow,
  tokenChangedMeanwhile,
} from "../../sql/request/mod.ts";
import { refusal, type TextReply } from "../../sql/results/mod.ts";
import { StorageClass } from "../../sql/sqlite/mod.ts";
import { type DatabaseRows, unusable } from "./database-rows.ts";

const insertSql = "INSERT INTO sqlite_tokens VALUES(?1, ?2, ?3, ?4, ?5, ?6, ?7)";
/** Makes all nodes empty their caches of tokens. */
const newEpochSql = "INSERT OR REPLACE INTO sqlite_tokens(name, seal) VALUES('', hex(randomblob(16)))";
const nowSql = "CAST(round(unixepoch('subsec') * 1000) AS INTEGER)";
const deleteFormersSql = `DELETE FROM sqlite_tokens WHERE ${formersOf("?1")}`;
/** A time in the future comes from a wrong clock, and would keep all later sightings out. */
const seeSql = `INSERT INTO sqlite_seen SELECT ?1, min(?3, ${nowSql}), ?4, ?5 FROM sqlite_tokens WHERE hash = ?2
  ON CONFLICT DO UPDATE SET at = excluded.at, pending = coalesce(?4, pending), rejected = coalesce(?5, rejected)
  WHERE at NOT BETWEEN excluded.at + 1 AND ${nowSql}`;
const decoder = new TextDecoder();

/** Returns the error reply, or null on success. */
export function changeTokens(rows: DatabaseRows, command: TokenCommand): TextReply | null {
  switch (command.type) {
    case "add-token": {
      const { name, hash, db } = command.token;
      if (db !== null && rows.find(db) === null) return noSuchDatabase(db);
      rows.ensureTable("sqlite_tokens");
      const otherSql = "SELECT name FROM sqlite_tokens WHERE name = ?1 OR hash = ?2";
      const other = rows.first(otherSql, [name, hash], (row) => decoder.decode(row.columnBytes(0)));
      if (other !== null)
        return refusal("CONFLICT", `token ${other} ${other === name ? "exists" : "has this subject"}`);
      insert(rows, command.token);
      // A node of 0.8.0 leaves the sighting behind when it withdraws a token.
      forgetSightings(rows, "name = ?1", name);
      return null;
    }
    case "change-token": {
      const { token, formers, oldSeal } = command;
      const sql = "DELETE FROM sqlite_tokens WHERE name = ?1 AND db IS ?2 AND seal = ?3";
      if (!revoke(rows, sql, token.name, token.db, oldSeal)) return refusal("CONFLICT", tokenChangedMeanwhile);
      rows.run(deleteFormersSql, token.name);
      for (const row of [token, ...formers]) insert(rows, row);
      return null;
    }
    case "drop-token": {
      const { token, db = null } = command;
      if (!revoke(rows, "DELETE FROM sqlite_tokens WHERE name = ?1 AND (?2 IS NULL OR db = ?2)", token, db))
        return noSuchToken(token, db);
      rows.run(deleteFormersSql, token);
      forgetSightings(rows, "name = ?1", token);
      return null;
    }
    case "see-tokens":
      if (!rows.hasTable("sqlite_tokens")) return null;
      rows.ensureTable("sqlite_seen");
      for (const { name, hash, atMs, pending, rejected } of command.sightings)
        rows.run(seeSql, name, hash, atMs, pending, rejected);
      return null;
    case "seal-tokens":
      for (const [name, before, after] of command.seals)
        rows.run("UPDATE sqlite_tokens SET seal = ?3 WHERE name = ?1 AND seal = ?2", name, before, after);
      return null;
    default:
      return unreachable(command);
  }
}

function insert(rows: DatabaseRows, { name, hash, db, perms, expires, subject, seal }: TokenRow): void {
  rows.run(insertSql, name, hash, db, perms, expires, subject, seal);
}

/** Moves the tokens of a renamed database, or deletes those of a dropped one. */
export function moveTokens(rows: DatabaseRows, from: string, to: string | null): void {
  if (to === null) {
    forgetSightings(rows, "name IN (SELECT name FROM sqlite_tokens WHERE db = ?1)", from);
    revoke(rows, "DELETE FROM sqlite_tokens WHERE db = ?1", from);
  } else revoke(rows, "UPDATE sqlite_tokens SET db = ?2 WHERE db = ?1", from, to);
}

function forgetSightings(rows: DatabaseRows, condition: string, ...values: readonly string[]): void {
  if (rows.hasTable("sqlite_seen")) rows.run(`DELETE FROM sqlite_seen WHERE ${condition}`, ...values);
}

/** Runs a statement that takes rights away. Returns whether it has found a token. */
function revoke(rows: DatabaseRows, sql: string, ...values: readonly (string | null)[]): boolean {
  const isFound = rows.hasTable("sqlite_tokens") && rows.number(`${sql} RETURNING 1`, ...values) === 1;
  if (isFound) rows.run(newEpochSql);
  return isFound;
}

/** Replaces the tokens and sightings of `to` by those of `from`. Leaves out those whose database `to` lacks, even if another has its name. */
export function copyTokens(from: DatabaseRows, to: DatabaseRows): void {
  to.ensureTable("sqlite_tokens");
  to.run("DELETE FROM sqlite_tokens");
  forEachRow(from, "sqlite_tokens", (values) => {
    const [, , db = null] = values;
    if (db === null || to.find(db, from.find(db)?.identity) !== null) to.run(insertSql, ...values);
  });
  forgetSightings(to, "true");
  if (from.hasTable("sqlite_seen")) {
    to.ensureTable("sqlite_seen");
    const sql = "INSERT INTO sqlite_seen SELECT ?1, ?2, ?3, ?4 FROM sqlite_tokens WHERE name = ?1";
    forEachRow(from, "sqlite_seen", (values) => to.run(sql, ...values));
  }
  to.run(newEpochSql);
}

/** Passes the values as text, which a column's affinity converts back. */
function forEachRow(rows: DatabaseRows, table: string, use: (values: readonly (string | null)[]) => void): void {
  const read = rows.connection.read(`SELECT * FROM ${table}`, (row) =>
    use(
      Array.from({ length: row.columnCount() }, (_, at) =>
        row.columnType(at) === StorageClass.null ? null : decoder.decode(row.columnBytes(at)),
      ),
    ),
  );
  if (!read.ok) throw unusable(read.error.message);
}
