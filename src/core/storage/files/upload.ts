import type { FileHandle, Files } from "../../ports/mod.ts";
import { SyncingWriter } from "./syncing-writer.ts";

/** Bytes between syncs, which the sender has to wait for. At this interval they take no longer in total than a single sync. */
const syncEveryBytes = 4 * 1024 * 1024;

/** Size of the SQLite header, which declares the database's size. */
const headerBytes = 100;

/**
 * A database file that is received in chunks. Bytes past the declared size are counted but not stored, because a small
 * compressed body could expand without bound. Throws FileError.
 */
export class Upload {
  readonly path: string;
  readonly #files: Files;
  readonly #handle: FileHandle;
  readonly #writer: SyncingWriter;
  readonly #declaredBytes: (header: Uint8Array) => number;
  #sizeBytes = 0;
  /** Null before the header is complete. */
  #sizeBytesMax: number | null = null;
  #receivedBytes = 0;

  /** `declaredBytes` returns the database size that a header declares, or Infinity. */
  constructor(files: Files, path: string, declaredBytes: (header: Uint8Array) => number) {
    this.path = path;
    this.#files = files;
    this.#handle = files.open(path, "create");
    this.#handle.truncate(0);
    this.#writer = new SyncingWriter(this.#handle, syncEveryBytes);
    this.#declaredBytes = declaredBytes;
  }

  get file(): FileHandle {
    return this.#handle;
  }

  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  append(bytes: Uint8Array): void {
    this.#receivedBytes += bytes.length;
    const stored = this.#sizeBytesMax === null ? bytes : bytes.subarray(0, this.#sizeBytesMax - this.#sizeBytes);
    this.#writer.writeAt(stored, this.#sizeBytes);
    this.#sizeBytes += stored.length;
    if (this.#sizeBytesMax !== null || this.#sizeBytes < headerBytes) return;
    const header = new Uint8Array(headerBytes);
    this.#handle.readAt(header, 0);
    this.#sizeBytesMax = Math.max(this.#sizeBytes, this.#declaredBytes(header));
  }

  /** Syncs and renames the file. Both are durable on return. */
  keep(path: string, dir: string): void {
    this.#handle.dataSync();
    this.#handle.close();
    this.#files.rename(this.path, path);
    this.#files.syncDir(dir);
  }

  /** Closes and deletes the file. */
  drop(): void {
    this.#handle.close();
    this.#files.remove(this.path);
  }
}
