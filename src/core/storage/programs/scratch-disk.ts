import { type Entropy, type FileHandle, type Files, isDiskFull, unlessDiskFull } from "../../ports/mod.ts";
import type { ScratchDisk } from "../../sql/sqlite/mod.ts";
import { openNameless } from "../work/mod.ts";

/** Returns a function that opens SQLite's temporary files in the data folder, without names. It returns null if the disk is full. */
export const scratchDisks = (ports: { readonly files: Files; readonly entropy: Entropy }, folder: string) => () =>
  unlessDiskFull(
    () => scratchDiskOf(openNameless(ports, folder)),
    () => null,
  );

const scratchDiskOf = (handle: FileHandle): ScratchDisk => ({
  readAt: (into, position) => handle.readAt(into, position),
  writeAt(from, position) {
    // Without a closure, which would be garbage for each page.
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
