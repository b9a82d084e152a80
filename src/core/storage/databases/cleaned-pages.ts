import type { SqlConnection } from "../../sql/sqlite/mod.ts";
import type { PageSource } from "../pages/mod.ts";
import { treePages } from "./btree-pages.ts";
import { pageCleaner } from "./unused-bytes.ts";

/** Bytes of B-trees that are read between two pauses. */
const bytesPerStep = 4 * 1024 * 1024;

/**
 * Returns a named database's pages without what was deleted from it, or from the one that it was copied from. Only the B-trees tell
 * where the content of an overflow page ends, so they are read first, with pauses. `connection` shows the same database.
 */
export function* cleanedPages(pages: PageSource, connection: SqlConnection): Generator<void, PageSource> {
  const { pageSize, pageCount } = pages;
  const roots = connection.firstColumn("SELECT rootpage FROM main.sqlite_schema WHERE rootpage > 1").map(Number);
  /** Offset at which the content ends, by page number. It is 0 except for overflow pages with room left. */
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
