import { done, failed, type Outcome } from "../../base/mod.ts";

/** Values of the first 100 bytes of a SQLite file (SQLite: Database File Format, §1.3). */
interface DatabaseHeader {
  readonly pageSize: number;
  /** Page count from the header. Null if an old SQLite version wrote the file, so that only the file size is reliable. */
  readonly pageCount: number | null;
  /** True if a `-wal` file may hold changes that this file lacks. */
  readonly mayLackChanges: boolean;
}

export const databaseHeaderBytes = 100;

const magic = "SQLite format 3\0";
const at = {
  pageSize: 16,
  writeVersion: 18,
  readVersion: 19,
  reservedBytes: 20,
  payloadFractions: 21,
  changeCounter: 24,
  pageCount: 28,
  schemaFormat: 44,
  textEncoding: 56,
  versionValidFor: 92,
} as const;
const usableBytesMin = 480;

/** Reads and checks a header. The error continues the sentence "the file …". */
export function readDatabaseHeader(header: Uint8Array): Outcome<DatabaseHeader> {
  if (header.length < databaseHeaderBytes) return failed("is shorter than a database header");
  for (let position = 0; position < magic.length; position++) {
    if (header[position] !== magic.charCodeAt(position)) return failed("does not begin as a SQLite database does");
  }
  const view = new DataView(header.buffer, header.byteOffset, databaseHeaderBytes);
  const said = view.getUint16(at.pageSize);
  const pageSize = said === 1 ? 65_536 : said;
  if (pageSize < 512 || (pageSize & (pageSize - 1)) !== 0) return failed(`gives an impossible page size, ${said}`);
  if (pageSize - view.getUint8(at.reservedBytes) < usableBytesMin) return failed("reserves too much of every page");
  const versions = [view.getUint8(at.writeVersion), view.getUint8(at.readVersion)];
  if (!versions.every((version) => version === 1 || version === 2)) {
    return failed(`has file format versions ${versions.join(" and ")}, which no known SQLite writes`);
  }
  if (view.getUint8(at.payloadFractions) !== 64 || view.getUint16(at.payloadFractions + 1) !== 0x20_20) {
    return failed("has a damaged header, or is encrypted");
  }
  if (view.getUint32(at.schemaFormat) > 4) return failed("has a schema format that no known SQLite writes");
  if (view.getUint32(at.textEncoding) > 1) {
    return failed("holds its text as UTF-16. Convert it: sqlite3 FILE .dump | sqlite3 NEW-FILE");
  }
  const pageCount = view.getUint32(at.pageCount);
  const isBackup = view.getUint32(at.versionValidFor) === backupMark(view);
  const isValid =
    pageCount > 0 && (isBackup || view.getUint32(at.changeCounter) === view.getUint32(at.versionValidFor));
  return done({ pageSize, pageCount: isValid ? pageCount : null, mayLackChanges: versions.includes(2) && !isBackup });
}

/** The value that marks a file as a backup when stored in `versionValidFor`. */
const backupMark = (header: DataView): number => ~header.getUint32(at.changeCounter) >>> 0;

/**
 * Marks a WAL-mode file as complete without its `-wal` file. SQLite then derives the page count from the file size, and
 * clears the mark on its first write.
 */
export function markBackup(firstPage: Uint8Array): void {
  const view = new DataView(firstPage.buffer, firstPage.byteOffset, databaseHeaderBytes);
  view.setUint32(at.versionValidFor, backupMark(view));
}

/** Returns the database size that the header declares, or Infinity if it is unknown. */
export function declaredBytes(header: Uint8Array): number {
  const read = readDatabaseHeader(header);
  return read.ok && read.value.pageCount !== null
    ? read.value.pageCount * read.value.pageSize
    : Number.POSITIVE_INFINITY;
}

/** Sets the two file format versions: 1 for a rollback journal, 2 for WAL. */
export function setJournalVersion(firstPage: Uint8Array, version: 1 | 2): void {
  firstPage[at.writeVersion] = version;
  firstPage[at.readVersion] = version;
}

/** Switches a header to rollback journal mode, and clears the backup mark. */
export function setRollbackJournal(header: Uint8Array): void {
  setJournalVersion(header, 1);
  const view = new DataView(header.buffer, header.byteOffset, databaseHeaderBytes);
  if (view.getUint32(at.versionValidFor) === backupMark(view))
    view.setUint32(at.versionValidFor, view.getUint32(at.changeCounter));
}

/** Stores a valid page count in a header. Old SQLite versions rely on the file size instead. */
export function setPageCount(header: Uint8Array, pageCount: number): void {
  const view = new DataView(header.buffer, header.byteOffset, databaseHeaderBytes);
  view.setUint32(at.pageCount, pageCount);
  view.setUint32(at.versionValidFor, view.getUint32(at.changeCounter));
}

/** Returns page 1 of an empty database, as SQLite writes it at the first change. */
export function emptyFirstPage(pageSize: number): Uint8Array<ArrayBuffer> {
  const page = new Uint8Array(pageSize);
  const view = new DataView(page.buffer);
  for (let position = 0; position < magic.length; position++) page[position] = magic.charCodeAt(position);
  view.setUint16(at.pageSize, pageSize === 65_536 ? 1 : pageSize);
  setJournalVersion(page, 1);
  page.set([64, 32, 32], at.payloadFractions);
  view.setUint32(at.pageCount, 1);
  // An empty leaf of the table b-tree of `sqlite_schema`.
  page[databaseHeaderBytes] = 13;
  view.setUint16(databaseHeaderBytes + 5, pageSize === 65_536 ? 0 : pageSize);
  return page;
}
