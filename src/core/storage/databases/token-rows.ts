/**
 * The table of the cluster's tokens in the default database, and the commands that change it.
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
const deleteFormersSql = `DELETE FROM sqlite_tokens WHERE ${formersOf("?1")}`;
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
      return null;
    }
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
  if (to === null) revoke(rows, "DELETE FROM sqlite_tokens WHERE db = ?1", from);
  else revoke(rows, "UPDATE sqlite_tokens SET db = ?2 WHERE db = ?1", from, to);
}

/** Runs a statement that takes rights away. Returns whether it has found a token. */
function revoke(rows: DatabaseRows, sql: string, ...values: readonly (string | null)[]): boolean {
  const isFound = rows.hasTable("sqlite_tokens") && rows.number(`${sql} RETURNING 1`, ...values) === 1;
  if (isFound) rows.run(newEpochSql);
  return isFound;
}

/** Replaces the tokens of `to` by those of `from`. Leaves out those whose database `to` lacks, even if another has its name. */
export function copyTokens(from: DatabaseRows, to: DatabaseRows): void {
  to.ensureTable("sqlite_tokens");
  to.run("DELETE FROM sqlite_tokens");
  const read = from.connection.read("SELECT * FROM sqlite_tokens", (row) => {
    const values = Array.from({ length: row.columnCount() }, (_, at) =>
      row.columnType(at) === StorageClass.null ? null : decoder.decode(row.columnBytes(at)),
    );
    const [, , db = null] = values;
    if (db === null || to.find(db, from.find(db)?.identity) !== null) to.run(insertSql, ...values);
  });
  if (!read.ok) throw unusable(read.error.message);
  to.run(newEpochSql);
}
