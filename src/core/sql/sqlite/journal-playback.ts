/**
 * If a page can't be spilled from the cache, SQLite does not roll back. It closes the journal, and expects to find it again as a hot journal.
 * Journals are temporary files here, so the VFS plays such a journal back itself (sqlite.org/fileformat2.html §3).
 */
import type { WritablePageStore } from "./api.ts";
import type { ScratchFile } from "./scratch-file.ts";

const headerBytes = 28;
const magicStart = 0xd9d505f9;
/** Offsets of the header's fields. */
const Field = { records: 8, pageCount: 16, sectorBytes: 20 } as const;
/** A record has the page's number before the page, and a checksum after it. */
const numberBytes = 4;

/** Restores the pages and the size that the database had before the journal's transaction. */
export function playBack(journal: ScratchFile, store: WritablePageStore): void {
  const recordBytes = store.pageSize + 2 * numberBytes;
  const bytes = new Uint8Array(recordBytes);
  const fields = new DataView(bytes.buffer);
  let pageCount = store.pageCount;
  for (let at = 0; at + headerBytes <= journal.sizeBytes(); ) {
    journal.read(0, headerBytes, at, bytes);
    // SQLite completes a header before it writes any of the following pages to the database.
    if (fields.getUint32(0) !== magicStart) break;
    const sectorBytes = fields.getUint32(Field.sectorBytes);
    pageCount = fields.getUint32(Field.pageCount);
    at += sectorBytes;
    for (let left = fields.getUint32(Field.records); left > 0; left--, at += recordBytes) {
      if (at + recordBytes > journal.sizeBytes()) break;
      journal.read(0, recordBytes, at, bytes);
      const pgno = fields.getUint32(0);
      // Page 1 is never spilled, and the store refuses only pages that it has not changed.
      if (pgno > 1 && pgno <= pageCount) store.writePage(pgno, bytes.subarray(numberBytes, -numberBytes));
    }
    at = Math.ceil(at / sectorBytes) * sectorBytes;
  }
  if (pageCount < store.pageCount) store.truncate(pageCount);
}
