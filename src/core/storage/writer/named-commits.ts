import { equalBytes, type Hasher } from "../../base/mod.ts";
import type { Files } from "../../ports/mod.ts";
import { fileTooLarge, noSuchDatabase } from "../../sql/request/mod.ts";
import { changedError, type HranaError, type RunResult } from "../../sql/results/mod.ts";
import { type DatabasePages, type DatabaseRows, emptyEntry, pagesOf, pgnoMax } from "../databases/mod.ts";
import { hasOnlyNewSizes, openUnlessGone } from "../files/mod.ts";
import { pageHash } from "../pages/mod.ts";
import { type DatabaseChanges, type NamedLoad, type NamedTransaction, setPageCount } from "../work/mod.ts";
import type { RowCapture } from "./row-capture.ts";

/** The data folder, from which pages come that are too many for a message. */
export interface CommitPorts {
  readonly files: Files;
  readonly folder: string;
  readonly hasher: Hasher;
}

/** The surroundings of a commit. The first database's transaction is open, and must be rolled back after a refusal. */
export interface CommitPlace extends CommitPorts {
  readonly rows: DatabaseRows;
  /** Null while no changes are recorded. */
  readonly capture: RowCapture | null;
}

export const fullError: HranaError = { code: "SQLITE_FULL", message: "SQLite error: database or disk is full" };
/** The main thread has given the request up, and has removed its file. */
const abandoned: RunResult = { type: "stopped" };
/** Bytes of a loaded file that are read at once. */
const chunkBytes = 256 * 1024;

/** Returns the answer to a commit. */
export const commitResult = (error: HranaError | null): RunResult => ({
  type: "json",
  body: new TextEncoder().encode(JSON.stringify(error ?? {})),
  failed: error !== null,
});

/** Writes the pages of an open transaction, if all that it has read is as it was. Returns the refusal, or null. */
export function takeTransaction({ databases, rows }: NamedTransaction, place: CommitPlace): RunResult | null {
  if (place.capture !== null && rows === null) return commitResult(changedError);
  for (const changes of databases) {
    const pages = pagesOf(place.rows, changes.name);
    if (pages === null || !isCurrent(changes, pages, place.hasher)) return commitResult(changedError);
    const refusal = write(changes, pages, place.files);
    if (refusal !== null) return refusal;
  }
  if (rows !== null) place.capture?.take(rows);
  return null;
}

/** Compares contents, so copies, sweeps and the writes of neighbours are no conflict. */
function isCurrent({ firstPage, read, hashes, pgnos }: DatabaseChanges, pages: DatabasePages, hasher: Hasher): boolean {
  // Other transactions may have changed the size if this one has not.
  const isSame = pgnos.includes(1) ? equalBytes : hasOnlyNewSizes;
  if (!isSame(firstPage, pages.firstPage)) return false;
  const page = new Uint8Array(pages.pageSize);
  return read.every((pgno, place) => {
    if (pgno > pages.pageCount) return false;
    pages.readPage(pgno, page);
    return pageHash(hasher, pgno, page) === hashes[place];
  });
}

function write(
  { pgnos, pages, file, pageCount }: DatabaseChanges,
  store: DatabasePages,
  files: Files,
): RunResult | null {
  const others = file === null ? null : openUnlessGone(files, file);
  if (file !== null && others === null) return abandoned;
  const { pageSize } = store;
  const buffer = new Uint8Array(pageSize);
  try {
    store.pin();
    for (const [place, pgno] of pgnos.entries()) {
      if (pgno === 0) continue;
      const at = place * pageSize;
      if (at >= pages.length) others?.readAt(buffer, at - pages.length);
      if (!store.writePage(pgno, at < pages.length ? pages.subarray(at, at + pageSize) : buffer))
        return commitResult(fullError);
    }
    if (pgnos.includes(1) && pageCount < store.pageCount) store.truncate(pageCount);
    return null;
  } finally {
    others?.close();
  }
}

/** Replaces a database by a checked file. Its copies keep the old pages. Returns the refusal, or null. */
export function takeLoad({ name, file, pageSize, pageCount }: NamedLoad, place: CommitPlace): RunResult | null {
  const { rows, files, folder } = place;
  const old = rows.find(name);
  if (old === null) return noSuchDatabase(name);
  const bytesMax = Math.min(old.limits.bytesMax ?? Number.POSITIVE_INFINITY, pgnoMax * pageSize);
  if (pageCount * pageSize > bytesMax) return fileTooLarge(name, bytesMax);
  const handle = openUnlessGone(files, `${folder}/${file}`);
  if (handle === null) return abandoned;
  try {
    const id = emptyEntry(rows, name, old);
    const chunk = new Uint8Array(chunkBytes);
    for (let pgno = 1; pgno <= pageCount; pgno++) {
      const position = (pgno - 1) * pageSize;
      const at = position % chunkBytes;
      if (at === 0) handle.readAt(chunk, position);
      if (pgno === 1) setPageCount(chunk, pageCount);
      rows.write({ id }, pgno, chunk.subarray(at, at + pageSize));
    }
  } finally {
    handle.close();
  }
  place.capture?.reset(name, "load");
  return null;
}
