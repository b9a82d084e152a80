import { createHasher, done, failed, messageOf, type Outcome } from "../../base/mod.ts";
import type { Clock, Entropy, FileHandle } from "../../ports/mod.ts";
import type { SnapshotStore, Sqlite } from "../../sql/sqlite/mod.ts";

/** The file of a database that no node uses. */
export interface VerifiedFile {
  readonly file: FileHandle;
  readonly pageSize: number;
  readonly pageCount: number;
}

interface VerifyPorts {
  readonly clock: Clock;
  readonly entropy: Entropy;
}

/** Bytes that an extraction writes at once. */
const chunkBytes = 1024 * 1024;

/**
 * Lets SQLite check every page and row of a file, and leaves the file as it is. The error is the first finding of damage. Loads
 * its code when it is called: the main thread of a node does not need it. `wasm`: see `loadSqlite`.
 */
export async function verifyFile(file: VerifiedFile, wasm: unknown, ports: VerifyPorts): Promise<Outcome<null>> {
  const { findDamage } = await import("./image-findings.ts");
  const { sqlite, pages } = await openFile(file, wasm, ports);
  const found = findDamage(sqlite, pages, { stopReason: () => null });
  sqlite.retire();
  return found.ok ? done(null) : found;
}

/** Writes one named database of a file to the empty file `output`. Throws FileError. */
export async function extractDatabase(
  file: VerifiedFile,
  name: string,
  output: FileHandle,
  wasm: unknown,
  ports: VerifyPorts,
): Promise<Outcome<VerifiedFile>> {
  const [{ DatabaseRows, pagesOf }, { SqliteCrash }] = await Promise.all([
    import("../databases/mod.ts"),
    import("../../sql/sqlite/mod.ts"),
  ]);
  const { sqlite, pages: below } = await openFile(file, wasm, ports);
  try {
    const connection = sqlite.openReader(below, { foreignKeys: false });
    connection.run("BEGIN");
    const pages = pagesOf(new DatabaseRows(connection), name);
    if (pages === null) return failed(`there is no database ${name} in that state`);
    const { pageSize, pageCount } = pages;
    const chunk = new Uint8Array(chunkBytes);
    for (let at = 0; at < pageCount * pageSize; at += chunkBytes) {
      const part = chunk.subarray(0, pageCount * pageSize - at);
      pages.readPages(at / pageSize + 1, part);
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

async function openFile(
  { file, pageSize, pageCount }: VerifiedFile,
  wasm: unknown,
  ports: VerifyPorts,
): Promise<{ readonly sqlite: Sqlite; readonly pages: SnapshotStore }> {
  const [hasher, { loadSqlite }, { ImagePages }] = await Promise.all([
    createHasher(),
    import("../../sql/sqlite/mod.ts"),
    import("./image-pages.ts"),
  ]);
  return { sqlite: await loadSqlite(wasm, ports), pages: new ImagePages(file, hasher, pageSize, pageCount) };
}
