/** Finds the pages of a base that none of the databases above it reads any more. */
import { type DatabaseRows, pgnoMax, rowOf } from "./database-rows.ts";

const storedSql = `SELECT json_group_array(value) FROM json_each(?2)
  WHERE EXISTS(SELECT 1 FROM sqlite_pages WHERE id = ${rowOf("?1", "value")})`;
const nextSql = "SELECT id, name IS NOT NULL FROM sqlite_databases WHERE base = ?1 AND id > ?2 ORDER BY id LIMIT 1";
const decoder = new TextDecoder();

const filtered = (pgnos: ReadonlySet<number>, isKept: (pgno: number) => boolean): ReadonlySet<number> =>
  new Set([...pgnos].filter(isKept));

/** Returns those of the pages of which an entry has rows. */
const storedBy = (rows: DatabaseRows, id: number, pgnos: ReadonlySet<number>): ReadonlySet<number> =>
  new Set<number>(
    rows.first(storedSql, [id, JSON.stringify([...pgnos])], (row) => JSON.parse(decoder.decode(row.columnBytes(0)))),
  );

/** The entries of `base` after the entry `after`. Their reads of `pgnos` would reach the base that is examined. */
interface Readers {
  readonly base: number;
  readonly after: number;
  readonly pgnos: ReadonlySet<number>;
}

/** Returns those of a base's pages that can go, and the number of entries that were looked at. */
export function unreadPages(
  rows: DatabaseRows,
  id: number,
  pgnos: ReadonlySet<number>,
): { readonly unread: readonly number[]; readonly visits: number } {
  let unread = pgnos;
  let visits = 0;
  let isNarrowed = false;
  const waiting: Readers[] = [{ base: id, after: id, pgnos }];
  for (let readers = waiting.pop(); readers !== undefined && unread.size > 0; readers = waiting.pop()) {
    const wanted = filtered(readers.pgnos, (pgno) => unread.has(pgno));
    const entry = rows.first(nextSql, [readers.base, readers.after], (row) => ({
      id: row.columnNumber(0),
      isNamed: row.columnNumber(1) === 1,
    }));
    if (entry === null || wanted.size === 0) continue;
    visits++;
    const own = storedBy(rows, entry.id, wanted);
    const passed = filtered(wanted, (pgno) => !own.has(pgno));
    waiting.push({ ...readers, after: entry.id });
    if (!entry.isNamed) {
      waiting.push({ base: entry.id, after: entry.id, pgnos: passed });
      continue;
    }
    const pageCount = rows.pageCountOf(entry.id) ?? pgnoMax;
    unread = filtered(unread, (pgno) => pgno > pageCount || !passed.has(pgno));
    // Looking for the base's rows reads them, so it waits until the first database has ruled most pages out.
    if (!isNarrowed) unread = storedBy(rows, id, unread);
    isNarrowed = true;
  }
  return { unread: [...unread], visits };
}
