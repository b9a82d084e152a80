import { createHasher, done, failed, messageOf, type Outcome } from "../../base/mod.ts";
import type { FileHandle, RuntimePorts } from "../../ports/mod.ts";
import { loadSqlite, type SnapshotStore, SqliteCrash, textRows } from "../../sql/sqlite/mod.ts";
import { vectorBuiltIns } from "../../sql/vectors/mod.ts";
import { cleanedPages, DatabaseRows, pagesOf } from "../databases/mod.ts";
import { checkImage } from "./image-check.ts";
import { findDamage, imageReader } from "./image-findings.ts";
import { ImagePages } from "./image-pages.ts";

/** The file of a database that no node uses. */
export interface VerifiedFile {
  readonly file: FileHandle;
  readonly pageSize: number;
  readonly pageCount: number;
}

export type VerifyPorts = Pick<RuntimePorts, "clock" | "entropy">;

/** Bytes that an extraction writes at once. */
const chunkBytes = 1024 * 1024;
/** SQLite's own limit, because the `-sql-length-max` of the node that wrote a file is unknown. */
const sqlBytesMax = 1_000_000_000;

const openPages = async ({ file, pageSize, pageCount }: VerifiedFile): Promise<SnapshotStore> =>
  new ImagePages(file, await createHasher(), pageSize, pageCount);

/** Lets SQLite check every page and row. The error is the first finding of damage. `wasm`: see `loadSqlite`. */
export async function verifyPages(pages: SnapshotStore, wasm: unknown, ports: VerifyPorts): Promise<Outcome<unknown>> {
  const sqlite = await loadSqlite(wasm, { ...ports, builtIns: vectorBuiltIns });
  const found = findDamage(imageReader(sqlite, pages, { stopReason: () => null }));
  sqlite.retire();
  return found;
}

/** Like `verifyPages`, for a file, which is not modified. */
export const verifyFile = async (file: VerifiedFile, wasm: unknown, ports: VerifyPorts): Promise<Outcome<unknown>> =>
  verifyPages(await openPages(file), wasm, ports);

/**
 * Checks a file as a node does before it loads one, which may modify it, and then each named database in it. Returns their number.
 * The error is the first finding of damage. Throws FileError.
 */
export async function verifyAllDatabases(
  file: FileHandle,
  wasm: unknown,
  ports: VerifyPorts,
): Promise<Outcome<number>> {
  const sqlite = await loadSqlite(wasm, { ...ports, builtIns: vectorBuiltIns });
  const unlimited = { stopReason: () => null };
  let where = "";
  try {
    const received = { file, receivedBytes: file.sizeBytes() };
    const image = checkImage(sqlite, await createHasher(), received, unlimited, sqlBytesMax);
    if (!image.ok) return image;
    if (!image.value.hasDatabases) return done(0);
    const connection = sqlite.openReader(await openPages({ file, ...image.value.shape }), { foreignKeys: false });
    connection.mustRun("BEGIN");
    const names = textRows(connection, "SELECT name FROM sqlite_databases WHERE name NOT NULL");
    if (!names.ok) return failed(names.error.message);
    const rows = new DatabaseRows(connection);
    for (const [name = ""] of names.value) {
      where = `in the database ${name}: `;
      const pages = pagesOf(rows, name);
      const found = pages === null ? failed("its name is corrupt") : findDamage(imageReader(sqlite, pages, unlimited));
      if (!found.ok) return failed(`${where}${found.error}`);
    }
    return done(names.value.length);
  } catch (error) {
    if (error instanceof SqliteCrash) return failed(`${where}${messageOf(error)}`);
    throw error;
  } finally {
    sqlite.abandon();
  }
}

/** Writes one named database of a file to the empty file `output`. Throws FileError. */
export async function extractDatabase(
  file: VerifiedFile,
  name: string,
  output: FileHandle,
  wasm: unknown,
  ports: VerifyPorts,
): Promise<Outcome<VerifiedFile>> {
  const sqlite = await loadSqlite(wasm, { ...ports, builtIns: vectorBuiltIns });
  try {
    const connection = sqlite.openReader(await openPages(file), { foreignKeys: false });
    connection.mustRun("BEGIN");
    const pages = pagesOf(new DatabaseRows(connection), name);
    if (pages === null) return failed(`there is no database ${name} in that state`);
    const { pageSize, pageCount } = pages;
    const cleaning = cleanedPages(pages, sqlite.openReader(pages, { foreignKeys: false }));
    let step = cleaning.next();
    while (step.done !== true) step = cleaning.next();
    const chunk = new Uint8Array(chunkBytes);
    for (let at = 0; at < pageCount * pageSize; at += chunkBytes) {
      const part = chunk.subarray(0, pageCount * pageSize - at);
      step.value.readPages(at / pageSize + 1, part);
      output.writeAt(part, at);
    }
    return done({ file: output, pageSize, pageCount });
  } catch (error) {
    if (error instanceof SqliteCrash) return failed(messageOf(error));
    throw error;
  } finally {
    sqlite.abandon();
  }
}
