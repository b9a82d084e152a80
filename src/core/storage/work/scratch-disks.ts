import { BufferedFile, type Entropy, FileError, type Files, isDiskFull, type TemporaryFile } from "../../ports/mod.ts";
import { ResultCode, type ScratchDisk, UnusableConnection } from "../../sql/sqlite/mod.ts";
import { openNameless } from "./file-names.ts";

/** Returns an opener for SQLite's temporary files, which are unlinked files in `dir`. It returns null on a full disk. */
export const scratchDisks =
  (ports: { readonly files: Files; readonly entropy: Entropy }, dir: string, isBuffered = true) =>
  (): ScratchDisk | null => {
    try {
      const file = openNameless(ports, dir);
      return scratchDiskOf(isBuffered ? new BufferedFile(file) : file);
    } catch (error) {
      if (isDiskFull(error)) return null;
      throw failureOf(error);
    }
  };

/**
 * A temporary file holds nothing that is committed, so an I/O error in it need not stop the node. But its connection is lost, because the
 * file may be the journal that a rollback needs.
 */
function failureOf(error: unknown): unknown {
  if (!(error instanceof FileError)) return error;
  return new UnusableConnection(ResultCode.ioError, `disk I/O error in a temporary file: ${error.message}`);
}

/** Each method has its own `try`, because a shared wrapper would allocate a closure for every page. */
const scratchDiskOf = (handle: TemporaryFile): ScratchDisk => ({
  readAt(into, position) {
    try {
      return handle.readAt(into, position);
    } catch (error) {
      throw failureOf(error);
    }
  },
  writeAt(from, position) {
    try {
      handle.writeAt(from, position);
      return true;
    } catch (error) {
      if (isDiskFull(error)) return false;
      throw failureOf(error);
    }
  },
  truncate(sizeBytes) {
    try {
      handle.truncate(sizeBytes);
    } catch (error) {
      throw failureOf(error);
    }
  },
  close: () => handle.close(),
});
