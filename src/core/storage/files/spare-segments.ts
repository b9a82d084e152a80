import { assert, done, equalBytes, failed, type Outcome, present } from "../../base/mod.ts";
import { type FileHandle, type Files, isDiskFull } from "../../ports/mod.ts";
import { logDir, spareNumbersOf, sparePath } from "./paths.ts";
import { SyncingWriter } from "./syncing-writer.ts";

const fillBytes = 256 * 1024;
/** Size of a segment that has to be created synchronously, while a write group waits. */
const urgentBytes = 1024 * 1024;
/** Number of spares that should exist or be requested. */
const sparesMin = 2;
/** Maximum number of spares that are kept when segments become free. */
const sparesMax = 4;

/** Fills a range with zeros. Skips the chunks that are zero already, because rewriting them would wear out flash memory. */
export function fillWithZeros(
  handle: FileHandle,
  from: number,
  to: number,
  writer: Pick<FileHandle, "writeAt"> = handle,
): void {
  const [chunk, found] = [new Uint8Array(fillBytes), new Uint8Array(fillBytes)];
  for (let at = from; at < to; at += fillBytes) {
    const zeros = chunk.subarray(0, to - at);
    const length = handle.readAt(found.subarray(0, zeros.length), at);
    const skipped = equalBytes(found.subarray(0, length), zeros.subarray(0, length)) ? length : 0;
    if (skipped < zeros.length) writer.writeAt(zeros.subarray(skipped), at + skipped);
  }
}

/**
 * Preallocates a zero-filled, synced file, so that later writes and syncs in it are cheap, or erases an existing one. Throws FileError
 * (ENOSPC, …) after removing the file.
 */
export function makeSpare(files: Files, path: string, sizeBytes: number): void {
  const handle = files.open(path, "create");
  try {
    fillWithZeros(handle, 0, sizeBytes, new SyncingWriter(handle));
    handle.dataSync();
  } catch (error) {
    handle.close();
    files.remove(path);
    throw error;
  }
  handle.close();
}

/** A file that can become a segment. */
interface Spare {
  readonly path: string;
  readonly sizeBytes: number;
  /** False if it may still contain entries: it is a recycled segment, or an earlier process has left it. */
  readonly isBlank: boolean;
}

/** Source of the log's next segments. */
export type SegmentSource = Pick<Spares, "ensure" | "take" | "ask">;

interface SparesOptions {
  readonly files: Files;
  readonly dir: string;
  readonly segmentBytes: number;
  readonly wantSpare: (path: string, sizeBytes: number) => void;
}

/**
 * The pool of preallocated files that can become log segments. They are requested in advance or recycled from old
 * segments. If none is ready, one is created synchronously.
 */
export class Spares {
  readonly #options: SparesOptions;
  readonly #ready: Spare[] = [];
  readonly #requested = new Set<string>();
  /** The spares that were requested at the end of the last `erase`. */
  #erasing: readonly string[] = [];
  #lastNumber = 0;

  /** Adopts the complete spares of an earlier process, and deletes the rest. Throws FileError. */
  constructor(options: SparesOptions) {
    this.#options = options;
    for (const number of spareNumbersOf(options.files.list(logDir(options.dir)))) {
      this.#lastNumber = Math.max(this.#lastNumber, number);
      this.#add(sparePath(options.dir, number), false);
    }
  }

  /** Requests the missing spares. */
  ask(): void {
    while (this.#ready.length + this.#requested.size < sparesMin) this.#request(this.#newPath());
  }

  #request(path: string): void {
    this.#requested.add(path);
    this.#options.wantSpare(path, this.#options.segmentBytes);
  }

  /** Adds a requested spare that is ready, unless `freeDiskSpace` has deleted it meanwhile. */
  add(path: string): void {
    this.#requested.delete(path);
    if (this.#options.files.exists(path)) this.#add(path, true);
  }

  /** Called when a requested spare could not be created. It is requested again when the next spare is taken. */
  requestFailed(path: string): void {
    this.#requested.delete(path);
  }

  /**
   * Ensures that spare number `nth` (from 0) has at least `bytesMin` bytes, and returns its size. Creates a missing one
   * synchronously, at full segment size if `much` is true. The error means that the disk is full; nothing has changed.
   */
  ensure(nth: number, bytesMin: number, much: boolean): Outcome<number> {
    const { files, segmentBytes } = this.#options;
    while (this.#ready[nth] !== undefined && !files.exists(this.#ready[nth].path)) this.#ready.splice(nth, 1);
    const ready = this.#ready[nth];
    if (ready !== undefined && ready.sizeBytes >= bytesMin) return done(ready.sizeBytes);
    const sizeBytes = Math.max(bytesMin, much ? segmentBytes : Math.min(urgentBytes, segmentBytes));
    const path = this.#newPath();
    try {
      makeSpare(files, path, sizeBytes);
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      return failed(`no room for the log: ${error.message}`);
    }
    this.#ready.splice(nth, 0, { path, sizeBytes, isBlank: true });
    return done(sizeBytes);
  }

  /** Size of all spares that are ready. */
  get readyBytes(): number {
    return this.#ready.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  /** Removes spares that are not needed soon. Returns false if there are none. Throws FileError. */
  trim(keptCount = sparesMin): boolean {
    const surplus = this.#ready.splice(keptCount);
    for (const { path } of surplus) this.#options.files.remove(path);
    return surplus.length > 0;
  }

  /** Removes the spares that may contain entries, or requests them again, which zeroes them in the background. Throws FileError. */
  erase(): void {
    const { files, dir } = this.#options;
    // A recycled segment must not get its old name back in a power loss, once its header is gone.
    files.syncDir(logDir(dir));
    const blankCount = this.#ready.filter(({ isBlank }) => isBlank).length;
    for (const spare of this.#ready.filter(({ isBlank }) => !isBlank)) {
      if (blankCount + this.#requested.size < sparesMin && files.exists(spare.path)) {
        this.#markIncomplete(spare);
        this.#request(spare.path);
      } else files.remove(spare.path);
      // This comes last, so that a call after an error finds the spare again.
      this.#ready.splice(this.#ready.indexOf(spare), 1);
    }
    this.#erasing = [...this.#requested];
  }

  /** Shortens a spare until its last write, so that a reopened node can't adopt it while a terminated thread is still zeroing it. */
  #markIncomplete({ path, sizeBytes }: Spare): void {
    const handle = this.#options.files.open(path, "write");
    try {
      handle.truncate(sizeBytes - 1);
    } finally {
      handle.close();
    }
  }

  /** True until the background work of the last `erase` has ended. */
  get isErasing(): boolean {
    return this.#erasing.some((path) => this.#requested.has(path));
  }

  /** Returns the next spare, for which `ensure` was called. Throws FileError. */
  take(): Spare {
    const spare = present(this.#ready.shift(), "the spare that a segment needs was made sure of");
    const { files } = this.#options;
    // An earlier part of the same transaction may have deleted it to free space.
    if (!files.exists(spare.path)) makeSpare(files, spare.path, spare.sizeBytes);
    return spare;
  }

  /** Turns a free segment into a spare, or removes it. Throws FileError. */
  reuse(path: string): void {
    const { files } = this.#options;
    const spare = this.#newPath();
    try {
      files.rename(path, spare);
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      files.remove(path);
      return;
    }
    this.#add(spare, false);
  }

  #add(path: string, isBlank: boolean): void {
    const { files, segmentBytes } = this.#options;
    const handle = files.open(path, "read");
    const sizeBytes = handle.sizeBytes();
    handle.close();
    if (sizeBytes === segmentBytes && this.#ready.length < sparesMax) this.#ready.push({ path, sizeBytes, isBlank });
    else files.remove(path);
  }

  #newPath(): string {
    this.#lastNumber++;
    const path = sparePath(this.#options.dir, this.#lastNumber);
    assert(!this.#requested.has(path), "numbers of spares only grow");
    return path;
  }
}
