import { assert } from "../base/mod.ts";
import type { FileHandle } from "./files.ts";

/** The largest page size, and the size of a `ScratchFile`'s chunks. */
const blockBytes = 64 * 1024;

function offsetInBlock(position: number, { length }: Uint8Array): number {
  const at = position % blockBytes;
  assert(at + length <= blockBytes, "a read or write stays within one block");
  return at;
}

/** The calls that a temporary file needs. */
export type TemporaryFile = Pick<FileHandle, "readAt" | "writeAt" | "truncate" | "close">;

/**
 * Buffers appends to a temporary file, because a system call for each page costs more than copying it. The last block stays in memory
 * until a later one is written. If that write finds the disk full, it has no effect, and earlier bytes can still be read and
 * overwritten, as a rollback requires. No read or write may cross a multiple of 64 KiB.
 */
export class BufferedFile implements TemporaryFile {
  readonly #file: TemporaryFile;
  readonly #tail = new Uint8Array(blockBytes);
  #tailAt = 0;

  constructor(file: TemporaryFile) {
    this.#file = file;
  }

  /** Bytes that were never written are zero, or missing from the count. */
  readAt(into: Uint8Array, position: number): number {
    const at = offsetInBlock(position, into);
    if (position - at !== this.#tailAt) return this.#file.readAt(into, position);
    into.set(this.#tail.subarray(at, at + into.length));
    return into.length;
  }

  writeAt(from: Uint8Array, position: number): void {
    const blockAt = position - offsetInBlock(position, from);
    if (blockAt > this.#tailAt) {
      this.#file.writeAt(this.#tail, this.#tailAt);
      this.#tail.fill(0);
      this.#tailAt = blockAt;
    }
    if (blockAt === this.#tailAt) this.#tail.set(from, position - blockAt);
    else this.#file.writeAt(from, position);
  }

  truncate(sizeBytes: number): void {
    if (sizeBytes < this.#tailAt) {
      this.#file.truncate(sizeBytes);
      this.#tailAt = sizeBytes - (sizeBytes % blockBytes);
      this.#tail.fill(0, this.#file.readAt(this.#tail, this.#tailAt));
    } else this.#tail.fill(0, sizeBytes - this.#tailAt);
  }

  close(): void {
    this.#file.close();
  }
}
