import type { Hasher, SegmentId } from "../../base/mod.ts";
import { DamageError, type FileHandle, type Files, openStored, verifyStored } from "../../ports/mod.ts";
import { applyRecord, recordBytesMax, repairAdvice, wordsOf } from "../log/mod.ts";
import { differenceMark, isDifference, pageHash } from "../pages/mod.ts";
import { segmentPath } from "./paths.ts";

/** The location of a page version in the log. */
export interface VersionPlace {
  readonly segment: SegmentId;
  readonly position: number;
}

/** The in-memory tail of the log, which may not be in the file yet. See `LogWriter.readBuffered`. */
export interface LogBuffer {
  readBuffered(segment: SegmentId, position: number, into: Uint8Array): number;
}

/** Reads pages from the log's segments, which are opened when first used. Throws FileError. */
export class LogPages {
  readonly #files: Files;
  readonly #dir: string;
  readonly #hasher: Hasher;
  readonly #open = new Map<number, FileHandle>();
  /** Word-aligned scratch buffers. */
  #page = new Uint8Array(0);
  #pageWords = wordsOf(this.#page);
  #record = new Uint8Array(0);
  #recordWords = wordsOf(this.#record);

  constructor(files: Files, dir: string, hasher: Hasher) {
    this.#files = files;
    this.#dir = dir;
    this.#hasher = hasher;
  }

  /** Reads consecutive whole pages. */
  read(segment: SegmentId, position: number, into: Uint8Array, buffer: LogBuffer | null = null): void {
    const read = this.#readAt(segment, position, into, buffer);
    verifyStored(read === into.length, "a segment of the log holds every page it is said to hold");
  }

  /**
   * Rebuilds a page from its chain of deltas (`PageIndex.chainOf`). A concurrent checkpoint may be changing the page in the
   * base file, but only in bytes that the chain overwrites anyway. So the result is verified instead of the base page.
   */
  restore(
    pgno: number,
    chain: readonly VersionPlace[],
    base: Pick<FileHandle, "readAt">,
    into: Uint8Array,
    buffer: LogBuffer | null = null,
  ): void {
    if (this.#page.length !== into.length) this.#resize(into.length);
    const page = this.#page;
    if (isDifference(chain[0]?.position ?? 0)) base.readAt(page, (pgno - 1) * page.length);
    let hash: bigint | null = null;
    for (const { segment, position } of chain) {
      if (isDifference(position)) {
        this.#readAt(segment, position - differenceMark, this.#record, buffer);
        hash = applyRecord(this.#recordWords, this.#pageWords);
      } else this.read(segment, position, page, buffer);
    }
    if (pageHash(this.#hasher, pgno, page) !== hash)
      throw new DamageError("EIO", `page ${pgno} of the database or the log is corrupt. ${repairAdvice}`);
    into.set(page);
  }

  /** Closes all segments but those in `kept`. */
  close(kept?: ReadonlySet<number>): void {
    for (const [id, handle] of this.#open) {
      if (kept?.has(id) === true) continue;
      handle.close();
      this.#open.delete(id);
    }
  }

  #resize(pageSize: number): void {
    this.#page = new Uint8Array(pageSize);
    this.#pageWords = wordsOf(this.#page);
    this.#record = new Uint8Array(recordBytesMax(pageSize));
    this.#recordWords = wordsOf(this.#record);
  }

  #readAt(segment: SegmentId, position: number, into: Uint8Array, buffer: LogBuffer | null): number {
    const buffered = buffer?.readBuffered(segment, position, into) ?? 0;
    if (buffered > 0) return buffered;
    let handle = this.#open.get(segment);
    if (handle === undefined) {
      handle = openStored(this.#files, segmentPath(this.#dir, segment));
      this.#open.set(segment, handle);
    }
    return handle.readAt(into, position);
  }
}
