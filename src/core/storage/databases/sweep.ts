/**
 * Incremental garbage collection after drops and copies. `sqlite_sweeps` lists the entries that may need it. Each step
 * preserves the content of all databases, so writes, commands and power loss may happen between any two steps.
 *
 * Sweeps run in the background and get only a part of the writer's time, so clients could leave garbage faster than it is collected.
 * Writes therefore take steps too, in proportion to the pages that they write (`keepPace`). A write that finds unmerged layers below its
 * database moves more pages out of them than it adds, so that a database takes its base, one unmerged version, and the write in progress.
 *
 * A file is loaded in chunks, into an entry without a name. Meanwhile that entry is listed under its negated ID, with
 * the load's key in `pgno`, so that its pages can be found and freed if the load never finishes.
 */
import { type DatabaseRows, pgnoMax, rowOf, rowsOf, type StoredDatabase } from "./database-rows.ts";
import { requestErasure } from "./erasure.ts";
import { fileHeaderBytes, pageCountIn, setPageCountIn } from "./packed-page.ts";
import { unreadPages } from "./unread-pages.ts";

/** Rows that one sweep changes, which costs about 1 MiB of log and a few ms of writer time. */
const rowsPerSweep = 256;
/** Fixed cost of a step, counted in rows. */
const rowsPerStep = 8;
/** Pages that a write merges for each one that it writes. With more than one, a backlog shrinks. */
const mergesPerWrite = 2;
/** Pages of a base that one search examines, and that one step may delete. */
const pagesPerSearch = 512;
/**
 * Maximum layers of a database that is copied repeatedly, since reading an old page takes a lookup in each. Beyond
 * that, the database gets its own copy of all pages.
 */
export const layersMax = 32;

/** An entry that is marked for sweeping. */
interface Marked {
  readonly id: number;
  /** The last page that `separate` or `prune` has handled, or `mergeOnly`. */
  readonly pgno: number;
  readonly isNamed: boolean;
  /** 0: none. */
  readonly base: number;
}

/** A `pgno` past the last page, so that sweeps skip `prune`. Hidden copies use it, as they drop no data, and pruning makes all nodes erase logs. */
export const mergeOnly: number = pgnoMax;

/** Marks an entry for sweeping, unless `id` is 0. `cause` is the mark that led here: `mergeOnly` is passed on, and replaces no other. */
export function markForSweep(rows: DatabaseRows, id: number, cause = 0): void {
  const [conflict, pgno] = cause === mergeOnly ? ["IGNORE", mergeOnly] : ["REPLACE", 0];
  if (id !== 0) rows.run(`INSERT OR ${conflict} INTO sqlite_sweeps VALUES(?1, ?2)`, id, pgno);
}

const unmark = (rows: DatabaseRows, id: number): void => rows.run("DELETE FROM sqlite_sweeps WHERE id = ?1", id);

/** Marks the entries of all loads for sweeping, except the `running` ones. Negative keys belong to `clean-copies.ts`. */
export function abandonLoads(rows: DatabaseRows, running: readonly number[]): void {
  const sql =
    "UPDATE OR REPLACE sqlite_sweeps SET id = -id, pgno = ?2 WHERE id < 0 AND pgno >= 0 AND pgno NOT IN (SELECT value FROM json_each(?1))";
  rows.run(sql, JSON.stringify(running), mergeOnly);
}

/** Marks a dropped database's hidden copies for sweeping (see `hidden-copy.ts`), so that they are erased with it. */
export function abandonHiddenCopies(rows: DatabaseRows, { identity }: StoredDatabase): void {
  const owner =
    "SELECT iif(json_valid(settings), settings ->> 'identity', NULL) FROM sqlite_databases WHERE id = -mark.id";
  rows.run(`UPDATE OR REPLACE sqlite_sweeps AS mark SET id = -id, pgno = 0 WHERE id < 0 AND (${owner}) = ?1`, identity);
}

/** Returns the entry to sweep next, or null. Newest first, because a base must not be merged with a half-freed entry. */
export function nextMarked(rows: DatabaseRows, onlyFrees: boolean): Marked | null {
  const isNeedless =
    "name IS NULL AND NOT EXISTS(SELECT 1 FROM sqlite_databases WHERE base = mark.id AND id > mark.id)";
  const sql = `SELECT id, pgno, name IS NOT NULL, base FROM sqlite_sweeps AS mark LEFT JOIN sqlite_databases USING (id)
    WHERE id > 0 ${onlyFrees ? `AND ${isNeedless}` : ""} ORDER BY id DESC LIMIT 1`;
  return rows.first(sql, [], (row) => ({
    id: row.columnNumber(0),
    pgno: row.columnNumber(1),
    isNamed: row.columnNumber(2) === 1,
    base: row.columnNumber(3),
  }));
}

/** Does a bounded amount of garbage collection in the open transaction. For `onlyFrees`, see `DatabaseCommand`. */
export function sweep(rows: DatabaseRows, onlyFrees: boolean, rowsMax = rowsPerSweep): void {
  for (let left = rowsMax; left > 0;) {
    const marked = nextMarked(rows, onlyFrees);
    if (marked === null) return;
    left -= rowsPerStep + step(rows, marked, left);
  }
}

/** Frees as many pages of dropped databases as were recently written, and merges layers of the databases that were just written. */
export function keepPace(rows: DatabaseRows): void {
  if (rows.unpaidPages >= rowsPerSweep) {
    sweep(rows, true, rows.unpaidPages);
    rows.unpaidPages = 0;
  }
  for (const [id, pageCount] of rows.layeredWrites) {
    for (let left = rowsPerStep + mergesPerWrite * pageCount; left > 0;) {
      const count = mergeBelow(rows, id, left);
      if (count === null) break;
      // A search in progress would miss the pages that have moved.
      rows.search = null;
      left -= 1 + count;
    }
  }
  rows.layeredWrites.clear();
}

/**
 * Takes one step in merging the bases of an entry with each other. Oldest first, because each page then moves only once.
 * Returns the number of changed rows, or null if there is nothing to merge.
 */
function mergeBelow(rows: DatabaseRows, top: number, limit: number): number | null {
  const layers = rows.layersOf(top, rows.number("SELECT base FROM sqlite_databases WHERE id = ?1", top));
  const bases = layers.slice(1).reverse();
  for (const [at, id] of bases.entries()) {
    const pgno = rows.first("SELECT pgno FROM sqlite_sweeps WHERE id = ?1", [id], (row) => row.columnNumber(0));
    if (pgno === null) continue;
    const marked = { id, pgno, isNamed: false, base: bases[at - 1] ?? 0 };
    if (!hasPages(rows, id)) return bypass(rows, marked);
    const child = bases[at + 1];
    if (child === undefined || childOf(rows, id, 1) !== 0) continue;
    // The merge overwrites pages for which `prune` would have asked for an erasure. A sweep prunes the others afterwards.
    if (needsPruning(rows, marked)) requestErasure(rows, false);
    return join(rows, marked, child, limit);
  }
  return null;
}

/** Returns one of the entries that are built directly on `id`, or 0 if there are not that many. */
const childOf = (rows: DatabaseRows, id: number, position: number): number =>
  rows.number("SELECT id FROM sqlite_databases WHERE base = ?1 AND id > ?1 LIMIT 1 OFFSET ?2", id, position);

/** False once an entry has been merged into its base. */
const hasPages = (rows: DatabaseRows, id: number): boolean =>
  rows.number(`SELECT 1 FROM sqlite_pages WHERE ${rowsOf("?1", 1)}`, id) === 1;

const needsPruning = (rows: DatabaseRows, { id, pgno }: Marked): boolean => pgno < (rows.pageCountOf(id) ?? 0);

/** Frees the first pages of a dropped database. Returns true if that has removed it completely. */
export const freeAtOnce = (rows: DatabaseRows, { id, layers }: StoredDatabase, pgno = 0): boolean =>
  free(rows, { id, pgno, base: layers[1] ?? 0 }, rowsPerSweep) < rowsPerSweep;

/** Changes at most about `limit` rows, and returns how many it changed. The functions below do the same. */
function step(rows: DatabaseRows, marked: Marked, limit: number): number {
  const { id, pgno, base } = marked;
  const child = childOf(rows, id, 0);
  if (!marked.isNamed && child === 0) return free(rows, marked, limit);
  if (!marked.isNamed && needsPruning(rows, marked)) return prune(rows, marked);
  // The steps below move pages and entries, which a search in progress would miss.
  rows.search = null;
  if (marked.isNamed) return separate(rows, marked, limit);
  if (!hasPages(rows, id)) return bypass(rows, marked);
  if (childOf(rows, id, 1) === 0) return join(rows, marked, child, limit);
  // Every database has a page 1 of its own. Only the sweeps read the header of this one.
  const header = rows.soundFirstPage(id)?.fill(0, fileHeaderBytes);
  if (header !== undefined) rows.write({ id }, 1, header);
  unmark(rows, id);
  if (base < id) markForSweep(rows, base, pgno);
  return 1;
}

/** Hands the children of a merged entry to its base. It ignores smaller limits, so that a hidden copy stays beside its original. */
function bypass(rows: DatabaseRows, marked: Marked): number {
  const some = "SELECT id FROM sqlite_databases WHERE base = ?1 LIMIT ?3";
  const sql = `UPDATE sqlite_databases SET base = nullif(?2, 0) WHERE id IN (${some})`;
  const count = changed(rows, sql, marked.id, marked.base, rowsPerSweep);
  if (childOf(rows, marked.id, 0) === 0) free(rows, marked, rowsPerSweep);
  return count;
}

/** Deletes the next pages of a base that every database built on it has overwritten, freed or truncated. */
function prune(rows: DatabaseRows, { id, pgno }: Marked): number {
  const last = Math.min(rows.pageCountOf(id) ?? 0, pgno + pagesPerSearch);
  if (rows.search?.id !== id || rows.search.pgno !== pgno) {
    const pgnos = Array.from({ length: last - pgno }, (_, at) => pgno + 1 + at).filter((one) => one > 1);
    rows.search = { id, pgno, steps: unreadPages(rows, id, new Set(pgnos)) };
  }
  const found = rows.search.steps.next();
  if (found.done !== true) return found.value;
  rows.search = null;
  rows.remove({ id }, found.value);
  if (found.value.length > 0) requestErasure(rows, false);
  setProgress(rows, id, last);
  return found.value.length;
}

const setProgress = (rows: DatabaseRows, id: number, pgno: number): void =>
  rows.run("UPDATE sqlite_sweeps SET pgno = ?2 WHERE id = ?1", id, pgno);

function changed(rows: DatabaseRows, sql: string, ...values: readonly number[]): number {
  rows.run(sql, ...values);
  return rows.connection.counters().changes;
}

/** Deletes up to `limit` of an entry's pages, starting at page `from`. */
function remove(rows: DatabaseRows, id: number, from: number, limit: number): number {
  const some = `SELECT id FROM sqlite_pages WHERE ${rowsOf("?1", "?2")} ORDER BY id LIMIT ?3`;
  return changed(rows, `DELETE FROM sqlite_pages WHERE id IN (${some})`, id, from, limit);
}

/** Deletes an entry that nothing depends on. Its base may then be unneeded too. */
function free(rows: DatabaseRows, { id, pgno, base }: Omit<Marked, "isNamed">, limit: number): number {
  const count = remove(rows, id, 1, limit);
  if (count === limit) return count;
  rows.run("DELETE FROM sqlite_databases WHERE id = ?1", id);
  // Another entry may get this number.
  if (rows.search?.id === id) rows.search = null;
  unmark(rows, id);
  // A merge marks a hidden copy that its original has left.
  unmark(rows, -id);
  markForSweep(rows, base, pgno);
  return count;
}

/** Merges a base's only child into the base. The child's pages are the changes since the copy, which are usually few. */
function join(rows: DatabaseRows, { id: base, pgno }: Marked, child: number, limit: number): number {
  const isNamed = rows.number("SELECT name IS NOT NULL FROM sqlite_databases WHERE id = ?1", child) === 1;
  const move = (from: number, count: number): number => {
    // An UPDATE moves one row at a time, so that the file needs no room for a second copy of them.
    const some = `SELECT id FROM sqlite_pages WHERE ${rowsOf("?1", "?3")} ORDER BY id LIMIT ?4`;
    const sql = `UPDATE OR REPLACE sqlite_pages SET id = ${rowOf("?2", `(id & ${pgnoMax})`)} WHERE id IN (${some})`;
    return changed(rows, sql, child, base, from, count);
  };
  // Merging invalidates any progress of `separate`.
  if (isNamed) unmark(rows, child);
  else coverStoredPages(rows, child);
  let count = 0;
  if (hasPages(rows, child)) {
    count = move(2, limit);
    if (count < limit) count += remove(rows, base, (rows.pageCountOf(child) ?? pgnoMax) + 1, limit - count);
    if (count === limit) return count;
    move(1, 1);
  }
  unmark(rows, base);
  if (!isNamed) {
    markForSweep(rows, child, pgno);
    return count;
  }
  // The next base may have pages that only the dropped database was reading.
  markForSweep(rows, rows.number("SELECT base FROM sqlite_databases WHERE id = ?1 AND base < id", base), pgno);
  handOver(rows, child, base);
  rows.run("DELETE FROM sqlite_databases WHERE id = ?1", child);
  return count;
}

/**
 * Raises a base's page count to its last stored page. An unfinished merge may have given it pages of a larger child, and `join` would
 * mistake those for truncated ones.
 */
function coverStoredPages(rows: DatabaseRows, id: number): void {
  const last = rows.number(`SELECT max(id) & ${pgnoMax} FROM sqlite_pages WHERE ${rowsOf("?1", 1)}`, id);
  const header = rows.soundFirstPage(id);
  if (header === null || pageCountIn(header) >= last) return;
  setPageCountIn(header, last);
  rows.write({ id }, 1, header);
}

/** Gives the name and the settings of one entry to another. */
export function handOver(rows: DatabaseRows, from: number, to: number): void {
  const name = rows.first("SELECT name FROM sqlite_databases WHERE id = ?1", [from], (row) =>
    row.columnBytes(0).slice(),
  );
  removeName(rows, from);
  const settings = "(SELECT settings FROM sqlite_databases WHERE id = ?1)";
  rows.run(`UPDATE sqlite_databases SET name = CAST(?3 AS TEXT), settings = ${settings} WHERE id = ?2`, from, to, name);
}

export const removeName = (rows: DatabaseRows, id: number): void =>
  rows.run("UPDATE sqlite_databases SET name = NULL WHERE id = ?1", id);

/** Gives a database its own copy of all pages, and then detaches it from its base. */
function separate(rows: DatabaseRows, { id, pgno, base }: Marked, limit: number): number {
  const pageCount = rows.pageCountOf(id);
  if (pageCount === null) {
    unmark(rows, id);
    return 0;
  }
  const last = Math.min(pageCount, pgno + limit);
  const some = `SELECT ${rowOf("?1", `(id & ${pgnoMax})`)}, data FROM sqlite_pages
    WHERE id > ${rowOf("?2", "?3")} AND id <= ${rowOf("?2", "?4")}`;
  for (const layer of rows.layersOf(id, base).slice(1))
    rows.run(`INSERT OR IGNORE INTO sqlite_pages ${some}`, id, layer, pgno, last);
  if (last < pageCount) setProgress(rows, id, last);
  else {
    rows.run("UPDATE sqlite_databases SET base = NULL WHERE id = ?1", id);
    unmark(rows, id);
    markForSweep(rows, base);
  }
  return Math.max(0, last - pgno);
}
