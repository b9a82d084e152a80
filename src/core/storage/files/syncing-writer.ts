import type { FileHandle } from "../../ports/mod.ts";

/** A write that does not continue the previous one counts as at least this much, because scattered pages take the disk longer. */
const scatteredBytes = 32 * 1024;

/**
 * Writes large amounts of data and syncs periodically. Otherwise a sync of another file on the same disk, above all the
 * log, would have to wait for all of it. The caller must do the final sync. Throws FileError.
 */
export class SyncingWriter {
  readonly #handle: FileHandle;
  readonly #syncEveryBytes: number;
  #unsyncedBytes = 0;
  #nextPosition = 0;

  constructor(handle: FileHandle, syncEveryBytes = 1024 * 1024) {
    this.#handle = handle;
    this.#syncEveryBytes = syncEveryBytes;
  }

  writeAt(bytes: Uint8Array, position: number): void {
    this.#handle.writeAt(bytes, position);
    this.#unsyncedBytes += position === this.#nextPosition ? bytes.length : Math.max(bytes.length, scatteredBytes);
    this.#nextPosition = position + bytes.length;
    if (this.#unsyncedBytes < this.#syncEveryBytes) return;
    this.#handle.dataSync();
    this.#unsyncedBytes = 0;
  }
}
