import { assert } from "../../base/mod.ts";
import { FileError, type FileHandle, type Files } from "../../ports/mod.ts";
import type { WritablePageStore } from "../../sql/sqlite/mod.ts";
import type { PageSource } from "../pages/mod.ts";

/** Opens a file for reading, or returns null if it doesn't exist. Checking first would race with other threads deleting it. */
export function openUnlessGone(files: Files, path: string): FileHandle | null {
  try {
    return files.open(path, "read");
  } catch (error) {
    if (error instanceof FileError && error.code === "ENOENT") return null;
    throw error;
  }
}

/** Unlike `Files.exists`, throws FileError for a file that is merely inaccessible. */
export function isGone(files: Files, path: string): boolean {
  if (files.exists(path)) return false;
  const handle = openUnlessGone(files, path);
  handle?.close();
  return handle === null;
}

/** Reads the pages of an immutable database file. */
export class FilePages implements PageSource {
  readonly pageSize: number;
  readonly pageCount: number;
  readonly #handle: FileHandle;

  constructor(handle: FileHandle, pageSize: number) {
    this.pageSize = pageSize;
    this.pageCount = Math.floor(handle.sizeBytes() / pageSize);
    this.#handle = handle;
  }

  readPages(pgno: number, into: Uint8Array): void {
    const read = this.#handle.readAt(into, (pgno - 1) * this.pageSize);
    assert(read === into.length, `the file holds pages up to ${pgno - 1 + into.length / this.pageSize}`);
  }
}

/** Lets SQLite write to a database file that no node uses. */
export class WritableFilePages implements WritablePageStore {
  readonly pageSize: number;
  pageCount: number;
  readonly #file: FileHandle;
  readonly #pagesMax: number;

  constructor(file: FileHandle, pageSize: number, pageCount: number, pagesMax = Number.POSITIVE_INFINITY) {
    this.pageSize = pageSize;
    this.pageCount = pageCount;
    this.#file = file;
    this.#pagesMax = pagesMax;
  }

  readPage(pgno: number, into: Uint8Array): void {
    this.#file.readAt(into.fill(0), (pgno - 1) * this.pageSize);
  }

  writePage(pgno: number, bytes: Uint8Array): boolean {
    if (pgno > this.#pagesMax) return false;
    this.#file.writeAt(bytes, (pgno - 1) * this.pageSize);
    this.pageCount = Math.max(this.pageCount, pgno);
    return true;
  }

  truncate(pageCount: number): void {
    this.#file.truncate(pageCount * this.pageSize);
    this.pageCount = pageCount;
  }
}
