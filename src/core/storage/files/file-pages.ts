import { assert } from "../../base/mod.ts";
import { FileError, type FileHandle, type Files } from "../../ports/mod.ts";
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
