import { FileError, type FileHandle, type Files } from "../../ports/mod.ts";
import {
  decodeRecord,
  encodeRecord,
  type RecordSpill,
  type SpilledRecord,
  type TransactionRecord,
} from "../../sql/executor/mod.ts";

/** This is about five million small statements, whose replay would take a minute. */
const fileBytesMax = 1024 * 1024 * 1024;

/** The earlier statements of a long inline transaction. They are read only if it has to move to a reader thread. */
export class RecordFile implements RecordSpill {
  readonly #files: Files;
  readonly #path: string;
  readonly #partSizes: number[] = [];
  #sizeBytes = 0;
  #file: FileHandle | null = null;
  #isFull = false;

  constructor(files: Files, path: string) {
    this.#files = files;
    this.#path = path;
  }

  get spilled(): SpilledRecord | null {
    return this.#partSizes.length === 0 ? null : { path: this.#path, partSizes: this.#partSizes };
  }

  /** True once the file or the disk is full, so that the session has to move. */
  get isFull(): boolean {
    return this.#isFull;
  }

  append(record: TransactionRecord): boolean {
    const bytes = encodeRecord(record);
    try {
      this.#file ??= this.#files.open(this.#path, "create");
      this.#file.writeAt(bytes, this.#sizeBytes);
    } catch (error) {
      if (!(error instanceof FileError)) throw error;
      this.#isFull = true;
      return false;
    }
    this.#partSizes.push(bytes.length);
    this.#sizeBytes += bytes.length;
    this.#isFull = this.#sizeBytes > fileBytesMax;
    return true;
  }

  remove(): void {
    if (this.#file === null) return;
    const file = this.#file;
    this.#file = null;
    try {
      file.close();
      this.#files.remove(this.#path);
    } catch (error) {
      // The next start removes the file.
      if (!(error instanceof FileError)) throw error;
    }
  }
}

/** Passes the parts of a spilled record to `replay` in order. Returns false if that does, or if the file is gone. */
export function everyPart(
  files: Files,
  { path, partSizes }: SpilledRecord,
  replay: (part: TransactionRecord) => boolean,
): boolean {
  let position = 0;
  for (const size of partSizes) {
    const bytes = readPart(files, path, position, size);
    if (bytes === null || !replay(decodeRecord(bytes))) return false;
    position += size;
  }
  return true;
}

/** Opens the file anew, because the main thread removes it when the transaction ends, which must also end the replay. */
function readPart(files: Files, path: string, position: number, size: number): Uint8Array | null {
  try {
    using file = files.open(path, "read");
    const bytes = new Uint8Array(size);
    return file.readAt(bytes, position) === size ? bytes : null;
  } catch (error) {
    if (error instanceof FileError) return null;
    throw error;
  }
}
