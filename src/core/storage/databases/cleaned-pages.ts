import type { SqlConnection } from "../../sql/sqlite/mod.ts";
import type { PageSource } from "../pages/mod.ts";
import { treePages } from "./btree-pages.ts";
import { pageCleaner } from "./unused-bytes.ts";

/** Bytes of B-trees that are read between two pauses. */
const bytesPerStep = 4 * 1024 * 1024;

/**
 * Returns a named database's pages with deleted content erased, including that of the database it was copied from. Only the
 * B-trees show where an overflow page's content ends, so they are read first, with pauses. `connection` is on the same database.
 *
 * A DELETE inside a named database leaves old bytes in free space, which must not reach its backups.
 */
export function* cleanedPages(pages: PageSource, connection: SqlConnection): Generator<void, PageSource> {
  const { pageSize, pageCount } = pages;
  const roots = connection.firstColumn("SELECT rootpage FROM main.sqlite_schema WHERE rootpage > 1").map(Number);
  /** Per page number, the offset at which the content ends. It is 0 except for partly filled overflow pages. */
  const ends = new Uint16Array(pageCount + 1);
  let readBytes = 0;
  for (const found of treePages(pages, [1, ...roots])) {
    // Keeps the overflow pages of a damaged database whole, because a repair may need them.
    if (found === null) ends.fill(0);
    else ends[found.pgno] = found.end ?? 0;
    readBytes += pageSize;
    if (readBytes % bytesPerStep === 0) yield;
  }
  const clean = pageCleaner(pages);
  const readPages = (first: number, into: Uint8Array): void => {
    pages.readPages(first, into);
    for (let pgno = first, at = 0; at < into.length; pgno++, at += pageSize)
      clean(pgno, into.subarray(at, at + pageSize).fill(0, ends[pgno] || pageSize));
  };
  return { pageSize, pageCount, readPages };
}
