/**
 * The hidden copy-on-write copy into which a large transaction is written, piece by piece. It is listed like a load's entry (see
 * `sweep.ts`), so that any release frees it if the transaction never finishes. Its `settings` have the identity of the original, and the
 * number of pieces that it has taken.
 */
import { type DatabaseRows, hasOwnPages, type StoredDatabase } from "./database-rows.ts";
import { copyEntry } from "./entries.ts";
import { freeAtOnce, handOver, mergeOnly } from "./sweep.ts";

/** Copies a database for the transaction with this key. That may give the original another ID. */
export function beginHiddenCopy(rows: DatabaseRows, name: string, original: StoredDatabase, key: number): void {
  const id = copyEntry(rows, name, original, null, "{}");
  const sql = "UPDATE sqlite_databases SET settings = json_object('identity', ?2, 'pieces', 0) WHERE id = ?1";
  rows.run(sql, id, original.identity);
  rows.run("INSERT INTO sqlite_sweeps VALUES(-?1, ?2)", id, key);
}

/** Returns the hidden copy and counts one more piece in it. Null if it lacks a piece, or if the original may have changed after page 1. */
export function continueHiddenCopy(
  rows: DatabaseRows,
  original: StoredDatabase,
  key: number,
  place: number,
): StoredDatabase | null {
  // A backup from the middle of this transaction may have been restored.
  const sql = `UPDATE sqlite_databases SET settings = json_set(settings, '$.pieces', ?2 + 1)
    WHERE id = (SELECT -id FROM sqlite_sweeps WHERE id < 0 AND pgno = ?1) AND settings ->> 'pieces' = ?2 RETURNING id`;
  const id = rows.number(sql, key, place);
  const base = rows.number("SELECT base FROM sqlite_databases WHERE id = ?1", id);
  const isUnchanged = base === (original.layers[1] ?? 0) && !hasOwnPages(rows, original.id);
  return id !== 0 && isUnchanged ? { ...original, id, layers: rows.layersOf(id, base) } : null;
}

/** Puts the hidden copy in the place of the original, and schedules its merge into the base. */
export function finishHiddenCopy(rows: DatabaseRows, copy: StoredDatabase, original: StoredDatabase): void {
  handOver(rows, original.id, copy.id);
  rows.run("DELETE FROM sqlite_sweeps WHERE id = -?1", copy.id);
  freeAtOnce(rows, original, mergeOnly);
}
