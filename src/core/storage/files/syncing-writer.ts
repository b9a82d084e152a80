import type { FileHandle } from "../../ports/mod.ts";

/**
 * Writes large amounts of data and syncs periodically. Otherwise a sync of another file on the same disk, above all the
 * log, would have to wait for all of it. The caller must do the final sync. Throws FileError.
 */
export class SyncingWriter {
  readonly #handle: FileHandle;
  readonly #syncEveryBytes: number;
  #unsyncedBytes = 0;

  constructor(handle: FileHandle, syncEveryBytes = 1024 * 1024) {
    this.#handle = handle;
    this.#syncEveryBytes = syncEveryBytes;
  }

  writeAt(bytes: Uint8Array, position: number): void {
    this.#handle.writeAt(bytes, position);
    this.#unsyncedBytes += bytes.length;
    if (this.#unsyncedBytes < this.#syncEveryBytes) return;
    this.#handle.dataSync();
    this.#unsyncedBytes = 0;
  }
}
