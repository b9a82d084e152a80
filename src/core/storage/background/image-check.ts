import { done, failed, type Hasher, type Outcome } from "../../base/mod.ts";
import type { FileHandle } from "../../ports/mod.ts";
import { type RunLimit, warningOf } from "../../sql/results/mod.ts";
import type { Sqlite } from "../../sql/sqlite/mod.ts";
import { libsqlIndexes } from "../../sql/vectors/mod.ts";
import { checksumOf, type ImageShape } from "../files/mod.ts";
import { databaseHeaderBytes, readDatabaseHeader, setRollbackJournal } from "../work/mod.ts";
import { findAlteredTable, findDamage, findDatabases, findMissingParts, imageReader } from "./image-findings.ts";
import { ImagePages } from "./image-pages.ts";
import { convertLibsqlFile } from "./libsql-file.ts";

/** The properties of a checked database file. */
export interface CheckedPages {
  readonly shape: ImageShape;
  /** Hashes of its pages (`pageHash`). */
  readonly hashes: BigUint64Array<ArrayBuffer>;
  /** Whether it has the tables of named databases. */
  readonly hasDatabases: boolean;
  /** A warning for the user who uploaded the otherwise valid file, or null. */
  readonly warning: string | null;
}

/** A file to check. `receivedBytes` includes bytes after the database's end, which may be missing in `file`. */
interface ReceivedFile {
  readonly file: FileHandle;
  readonly receivedBytes: number;
}

const copyHint = 'copy a database in use with: sqlite3 FILE ".backup COPY"';
const withoutWal = `because it is in WAL mode and came without its -wal file: ${copyHint}`;

/**
 * Verifies a database file (header, size, then SQLite's own check of every page and row) and prepares it to become the node's database:
 * switches it to rollback journal mode, and truncates it to its header's page count. The error describes the corruption. Throws FileError.
 */
export function checkImage(
  sqlite: Sqlite,
  hasher: Hasher,
  { file, receivedBytes }: ReceivedFile,
  limit: RunLimit,
  sqlBytesMax: number,
): Outcome<CheckedPages> {
  const header = new Uint8Array(databaseHeaderBytes);
  const read = readDatabaseHeader(header.subarray(0, file.readAt(header, 0)));
  if (!read.ok) return failed(`the file ${read.error}`);
  const { pageSize, mayLackChanges } = read.value;
  const filePages = Math.floor(file.sizeBytes() / pageSize);
  // A file with less than a page is damaged. SQLite would read it as an empty database.
  let pageCount = read.value.pageCount ?? Math.max(filePages, 1);
  // Changes that are only in the `-wal` file can be missing anywhere.
  const unsound = (reason: string): Outcome<never> => failed(mayLackChanges ? `${reason}. ${copyHint}` : reason);
  if (pageCount > filePages) {
    return unsound(
      `the file is truncated: ${receivedBytes} bytes, but its header declares ${pageCount} pages of ${pageSize}`,
    );
  }
  file.truncate(pageCount * pageSize);
  setRollbackJournal(header);
  file.writeAt(header, 0);

  let pages = new ImagePages(file, hasher, pageSize, pageCount);
  const warnings: string[] = [];
  if (imageReader(sqlite, pages, limit)(libsqlIndexes, { sqlBytesMax }).length > 0) {
    const converted = convertLibsqlFile(sqlite, { file, pageSize, pageCount }, limit);
    if (!converted.ok) return unsound(converted.error);
    pageCount = converted.value;
    pages = new ImagePages(file, hasher, pageSize, pageCount);
    warnings.push("its vector indexes were rebuilt: run VACUUM to return the space of the old ones");
  }
  const readImage = imageReader(sqlite, pages, limit);
  const found = findDamage(readImage, { sqlBytesMax });
  if (!found.ok) return unsound(found.error);
  const parts = readImage((connection) => findMissingParts(connection, limit), { readsChecks: true });
  // The whole database may be in the missing `-wal` file, and an empty one must not replace existing data.
  if (mayLackChanges && parts.isEmpty) return failed(`the file is empty, ${withoutWal}`);
  const databases = readImage(findDatabases);
  if (!databases.ok) return databases;
  const altered = readImage(findAlteredTable);
  if (altered !== undefined) return failed(`its table ${altered} is not the one that quolite creates`);
  for (const warning of [...found.value, ...parts.warnings]) warnings.push(warning);
  // SQLite itself can leave whole pages after the end, so only a partial page is worth a warning.
  const extraBytes = receivedBytes % pageSize;
  if (extraBytes > 0) warnings.push(`bytes after the end of the database were left out: ${extraBytes}`);
  if (mayLackChanges) warnings.push(`the file may lack its newest changes, ${withoutWal}`);
  const hashes = pages.hashes();
  const shape = { pageSize, pageCount, checksum: checksumOf(hashes) };
  return done({ shape, hashes, hasDatabases: databases.value, warning: warningOf(warnings) });
}
