/** Finds the pages of a base that no database built on it reads any more, and the free pages of a database. */
import { type DatabaseRows, rowOf, type StoredDatabase } from "./database-rows.ts";
import { requestErasure } from "./erasure.ts";
import { pageCountIn } from "./packed-page.ts";
import { forEachLeaf, trunksOf } from "./unused-bytes.ts";

/** Looking for this many pages costs about as much as changing one row. */
const lookupsPerRow = 32;
/** Pages that one step of a release examines, which costs up to 1 MiB of log. */
const pagesPerRelease = 256;
const storedSql = `SELECT json_group_array(value) FROM json_each(?2)
  WHERE EXISTS(SELECT 1 FROM sqlite_pages WHERE id = ${rowOf("?1", "value")})`;
/** A version in `clean-copies.ts` has no name, but needs its pages like a database. */
const nextSql = `SELECT id, name IS NOT NULL OR EXISTS(SELECT 1 FROM sqlite_sweeps WHERE id = -entry.id AND pgno < 0)
  FROM sqlite_databases AS entry WHERE base = ?1 AND id > ?2 ORDER BY id LIMIT 1`;
const decoder = new TextDecoder();

const filtered = (pgnos: ReadonlySet<number>, isKept: (pgno: number) => boolean): ReadonlySet<number> =>
  new Set([...pgnos].filter(isKept));

/** Returns those of `pgnos` that the entry stores itself. */
const storedBy = (rows: DatabaseRows, id: number, pgnos: ReadonlySet<number>): ReadonlySet<number> =>
  new Set<number>(
    rows.first(storedSql, [id, JSON.stringify([...pgnos])], (row) => JSON.parse(decoder.decode(row.columnBytes(0)))),
  );

/** The children of `base` with an ID above `after`. Their reads of `pgnos` would fall through to the base being examined. */
interface Readers {
  readonly base: number;
  readonly after: number;
  readonly pgnos: ReadonlySet<number>;
}

/** Returns those of `pgnos` that a database has truncated or put on its freelist. Empty for a corrupt database. */
function unusedBy(rows: DatabaseRows, id: number, base: number, pgnos: ReadonlySet<number>): ReadonlySet<number> {
  const first = rows.soundFirstPage(id);
  if (first === null) return new Set();
  const [layers, pageCount] = [rows.layersOf(id, base), pageCountIn(first)];
  const readPages = (pgno: number, into: Uint8Array): void => {
    if (!rows.readIfSound({ layers }, pgno, into)) into.fill(0);
  };
  const unused = new Set(filtered(pgnos, (pgno) => pgno > pageCount));
  for (const [, trunk] of trunksOf({ pageSize: first.length, pageCount, readPages }))
    forEachLeaf(trunk, (leaf) => {
      if (pgnos.has(leaf)) unused.add(leaf);
    });
  return unused;
}

/** Deletes a database's own versions of some free pages that follow `after`. Returns the last page examined, or null at the end. */
export function releaseFreePages(rows: DatabaseRows, { id, layers }: StoredDatabase, after: number): number | null {
  const pgnos = new Set(Array.from({ length: pagesPerRelease }, (_, at) => Math.max(1, after) + 1 + at));
  rows.remove({ id }, [...storedBy(rows, id, unusedBy(rows, id, layers[1] ?? 0, pgnos))]);
  const last = Math.max(...pgnos);
  return last < (rows.pageCountOf(id) ?? 0) ? last : null;
}

/**
 * Returns those of a base's pages that can be deleted. Also deletes a database's own version of such a page if that is
 * on its freelist. Yields the cost of each entry, in rows.
 *
 * The search may continue in a later transaction, because SQLite writes a page before reusing it, and a new copy only
 * reads what its original reads. It must not continue after a sweep has moved pages or entries.
 */
export function* unreadPages(
  rows: DatabaseRows,
  id: number,
  pgnos: ReadonlySet<number>,
): Generator<number, readonly number[]> {
  let unread = pgnos;
  let isNarrowed = false;
  const waiting: Readers[] = [{ base: id, after: id, pgnos }];
  for (let readers = waiting.pop(); readers !== undefined && unread.size > 0; readers = waiting.pop()) {
    const wanted = filtered(readers.pgnos, (pgno) => unread.has(pgno));
    const entry = rows.first(nextSql, [readers.base, readers.after], (row) => ({
      id: row.columnNumber(0),
      isReader: row.columnNumber(1) === 1,
    }));
    if (entry === null || wanted.size === 0) continue;
    const cost = Math.ceil(wanted.size / lookupsPerRow);
    const own = storedBy(rows, entry.id, wanted);
    const passed = filtered(wanted, (pgno) => !own.has(pgno));
    waiting.push({ base: readers.base, after: entry.id, pgnos: wanted });
    if (!entry.isReader) {
      waiting.push({ base: entry.id, after: entry.id, pgnos: passed });
      yield cost;
      continue;
    }
    const unused = unusedBy(rows, entry.id, readers.base, wanted);
    const stale = [...own].filter((pgno) => unused.has(pgno));
    rows.remove(entry, stale);
    if (stale.length > 0) requestErasure(rows, false);
    unread = filtered(unread, (pgno) => unused.has(pgno) || !passed.has(pgno));
    // Looking up the base's rows reads them, so wait until one database has ruled out most pages.
    if (!isNarrowed) unread = storedBy(rows, id, unread);
    isNarrowed = true;
    yield cost + stale.length;
  }
  return [...unread];
}
