/**
 * The state of an erasure, in row 0 of `sqlite_sweeps`. A drop adds the row. Once the sweeps have
 * overwritten everything in the default database, the leader tells all nodes to erase their files, and then removes the row.
 *
 * | `pgno` | meaning |
 * |---|---|
 * | above 0 | The default database is being scrubbed, from this page on |
 * | 0 | The nodes have to be told |
 * | -1 | The leader is telling them, and nothing was dropped since it began |
 *
 * The leader tells the nodes with a settings entry in the log (`server/handlers/node-erasure.ts`).
 */
import { equalBytes } from "../../base/mod.ts";
import { type DatabaseRows, unusable } from "./database-rows.ts";
import { type DefaultDatabasePages, pageCleaner } from "./unused-bytes.ts";

/** Maximum bytes that one sweep reads and writes while it scrubs. */
const readBytesMax = 8 * 1024 * 1024;
const writtenBytesMax = 1024 * 1024;

/** Returns null if no erasure is due. */
export const erasureState = (rows: DatabaseRows): number | null =>
  rows.first("SELECT pgno FROM sqlite_sweeps WHERE id = 0", [], (row) => row.columnNumber(0));

const setState = (rows: DatabaseRows, state: number): void =>
  rows.run("INSERT OR REPLACE INTO sqlite_sweeps VALUES(0, ?1)", state);

/** `mustScrub` means that a database without an identity may have left its data anywhere in the unused parts of the default database. */
export const requestErasure = (rows: DatabaseRows, mustScrub: boolean): void =>
  setState(rows, Math.max(erasureState(rows) ?? 0, mustScrub && !rows.isScrubbed ? 1 : 0));

export const beginAnnouncement = (rows: DatabaseRows): void => setState(rows, -1);

export const endAnnouncement = (rows: DatabaseRows): void =>
  rows.run("DELETE FROM sqlite_sweeps WHERE id = 0 AND pgno = -1");

/** Zeroes the unused bytes of the next pages, if a scrub is due. Bypasses SQLite, whose transaction must not have written yet. */
export function scrub(rows: DatabaseRows, pages: DefaultDatabasePages): void {
  const from = erasureState(rows) ?? 0;
  if (from <= 0) return;
  const { pageSize, pageCount } = pages;
  const clean = pageCleaner({ pageSize, pageCount, readPages: (pgno, into) => pages.readPage(pgno, into) });
  const [before, after] = [new Uint8Array(pageSize), new Uint8Array(pageSize)];
  const last = Math.min(pageCount, from + readBytesMax / pageSize);
  // SQLite keeps page 1 in memory, and it has no rows of named databases.
  let pgno = Math.max(2, from);
  for (let writtenBytes = 0; pgno <= last && writtenBytes < writtenBytesMax; pgno++) {
    pages.readPage(pgno, before);
    after.set(before);
    clean(pgno, after);
    if (equalBytes(before, after)) continue;
    if (!pages.writePage(pgno, after)) throw unusable("the disk is full");
    writtenBytes += pageSize;
  }
  // Otherwise SQLite would reuse a free page with the bytes that it has in its cache.
  void rows.connection.run("PRAGMA shrink_memory");
  rows.isScrubbed = pgno > pageCount;
  setState(rows, rows.isScrubbed ? 0 : pgno);
}
