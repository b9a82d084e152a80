/** Adds copy-on-write entries to the catalog of named databases. */
import { type DatabaseRows, hasOwnPages, rowOf, type StoredDatabase } from "./database-rows.ts";
import { layersMax, markForSweep, removeName } from "./sweep.ts";

/** Returns a SQL expression that applies the JSON patch `changes` to `settings`. */
export const patched = (settings: string, changes: string): string =>
  `nullif(json_patch(iif(json_valid(${settings}), ${settings}, '{}'), ${changes}), '{}')`;

/** The numbers are IDs of other entries. */
interface NewEntry {
  readonly name: string | null;
  readonly base: number | null;
  readonly firstPageFrom: number;
  readonly settingsFrom: number;
  /** A JSON patch for the settings. */
  readonly changes: string;
}

/** Returns the ID of the new entry. */
export function addEntry(rows: DatabaseRows, { name, base, firstPageFrom, settingsFrom, changes }: NewEntry): number {
  const sql = `INSERT INTO sqlite_databases(name, base, settings)
    SELECT ?2, ?3, ${patched("settings", "?4")} FROM sqlite_databases WHERE id = ?1 RETURNING id`;
  const added = rows.number(sql, settingsFrom, name, base, changes);
  const firstPage = `SELECT data FROM sqlite_pages WHERE id = ${rowOf("?1", 1)}`;
  rows.run(`INSERT INTO sqlite_pages VALUES(${rowOf("?2", 1)}, (${firstPage}))`, firstPageFrom, added);
  return added;
}

/** Adds a copy-on-write copy of the database `from`, with the JSON patch `changes` applied to its settings. Returns the copy's ID. */
export function copyEntry(
  rows: DatabaseRows,
  from: string,
  { id, layers }: StoredDatabase,
  name: string | null,
  changes: string,
): number {
  // An original that is unchanged since its last copy needs no new layer, so a template can have any number of copies at one depth.
  const isChanged = hasOwnPages(rows, id);
  const base = isChanged ? id : (layers[1] ?? null);
  const original = { base, firstPageFrom: id, settingsFrom: id };
  if (isChanged) {
    removeName(rows, id);
    const added = addEntry(rows, { ...original, name: from, changes: "{}" });
    // A hidden copy's layer is merged again soon.
    if (layers.length >= layersMax && name !== null) markForSweep(rows, added);
  }
  return addEntry(rows, { ...original, name, changes });
}
