import {
  BufferedFile,
  type Entropy,
  type Files,
  isDiskFull,
  type TemporaryFile,
  unlessDiskFull,
} from "../../ports/mod.ts";
import type { ScratchDisk } from "../../sql/sqlite/mod.ts";
import { openNameless } from "./file-names.ts";

/** Returns an opener for SQLite's temporary files, which are unlinked files in `dir`. It returns null on a full disk. */
export const scratchDisks =
  (ports: { readonly files: Files; readonly entropy: Entropy }, dir: string) => (): ScratchDisk | null =>
    unlessDiskFull(
      () => scratchDiskOf(new BufferedFile(openNameless(ports, dir))),
      () => null,
    );

const scratchDiskOf = (handle: TemporaryFile): ScratchDisk => ({
  readAt: (into, position) => handle.readAt(into, position),
  writeAt(from, position) {
    // Does not use `unlessDiskFull`, which would allocate a closure for every page.
    try {
      handle.writeAt(from, position);
      return true;
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      return false;
    }
  },
  truncate: (sizeBytes) => handle.truncate(sizeBytes),
  close: () => handle.close(),
});
