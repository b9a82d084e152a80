import {
  assert,
  done,
  type Hasher,
  type LogIndex,
  logIndex,
  type Outcome,
  type SegmentId,
  segmentId,
  type Term,
} from "../../base/mod.ts";
import { type Entropy, type FileHandle, type Files, isDiskFull, unlessDiskFull } from "../../ports/mod.ts";
import {
  aligned,
  decodeSegmentHeader,
  type EntryKind,
  encodeEntryHeader,
  encodeSegmentHeader,
  entryHeaderBytes,
  type LogEnd,
  type LogPoint,
  segmentHeaderBytes,
} from "../log/mod.ts";
import type { EntryCollector } from "./entry-collector.ts";
import { logDir, segmentPath } from "./paths.ts";
import { saveLogEnd } from "./recovery.ts";
import { freeDiskSpace, noteReserveSpent, withReserve } from "./reserve.ts";
import type { SegmentSource } from "./spare-segments.ts";

/** Minimum size of the buffer. It grows for larger entries. */
const bufferBytes = 256 * 1024;
/** The log is synced in the middle of a group once this many bytes are unsynced. A larger entry is synced on its own. */
const unsyncedBytesMax = 4 * 1024 * 1024;

export interface LogWriterOptions {
  readonly files: Files;
  readonly dir: string;
  readonly hasher: Hasher;
  readonly entropy: Entropy;
  readonly spares: SegmentSource;
}

/** An entry whose body is complete in the buffer. */
export interface SealedEntry {
  readonly kind: EntryKind;
  readonly term: Term;
  readonly bodyBytes: number;
  /** Length of the prefix of the body that the body checksum covers. */
  readonly checkedBytes: number;
  /** Size of the body before delta encoding. See `EntrySize.entryBytes`. */
  readonly wholeBytes?: number;
}

/**
 * Appends entries to the log's segments through a buffer, which is written out when it is full or flushed. The buffer
 * keeps everything unsynced, so that all of it can be rewritten if the disk was full. A full segment is synced before
 * the next one starts, so the existence of a segment proves that all earlier ones are complete.
 */
export class LogWriter {
  readonly #options: LogWriterOptions;
  #handle: FileHandle | null = null;
  #segment: SegmentId;
  /** Highest segment ID that was ever used. */
  #newestSegment: SegmentId;
  #capacity = 0;
  #salt = 0n;
  /** Position in the segment at which the buffer begins. */
  #bufferStart = 0;
  #buffer = new Uint8Array(0);
  #used = 0;
  /** How much of the buffer is already in the file. It stays buffered as long as possible, because hot pages are read from there. */
  #written = 0;
  /** Everything before this position is synced. */
  #groupStart = 0;
  #isDirty = false;
  #bytesUnflushed = 0;
  #lastIndex: LogIndex;
  #lastChecksum: bigint;
  #hasTakenReserve = false;
  /** Receives a copy of every completed entry. */
  collector: EntryCollector | null = null;

  /** Continues at `end`. If its position is 0, the next entry begins a new segment. Throws FileError. */
  constructor(options: LogWriterOptions, end: LogEnd, last: LogPoint) {
    this.#options = options;
    this.#segment = end.segment;
    this.#newestSegment = end.segment;
    this.#lastIndex = last.index;
    this.#lastChecksum = last.entryChecksum;
    this.#open(end);
  }

  /** The current segment. */
  get segment(): SegmentId {
    return this.#segment;
  }

  /** True once the log has had to use the disk-full reserve. Further entries may not fit either. */
  get hasTakenReserve(): boolean {
    return this.#hasTakenReserve;
  }

  /** Free bytes in the current segment. */
  get roomBytes(): number {
    return Math.max(0, this.#capacity - this.position);
  }

  /** Position of the next entry in the segment. */
  get position(): number {
    return this.#bufferStart + this.#used;
  }

  /** Reserves space for consecutive entries of these sizes (`entryBytes`). The error means that the disk is full. */
  reserve(sizes: readonly number[]): Outcome<null> {
    let room = this.roomBytes;
    let rolls = 0;
    for (const size of sizes) {
      if (size > room) {
        const made = this.#options.spares.ensure(rolls, segmentHeaderBytes + size, sizes.length > 1);
        if (!made.ok) return made;
        rolls++;
        room = made.value - segmentHeaderBytes;
      }
      room -= size;
    }
    return done(null);
  }

  /** Returns the size in the log of an entry with this body size. */
  entryBytes(bodyBytes: number): number {
    return aligned(entryHeaderBytes + bodyBytes);
  }

  /** Starts an entry in reserved space. Returns the buffer for its body, which the caller fills before calling `seal`. */
  begin(bodyBytes: number): Uint8Array<ArrayBuffer> {
    const entryBytes = this.entryBytes(bodyBytes);
    if (this.position + entryBytes > this.#capacity) this.#roll();
    if (this.#used + entryBytes > this.#buffer.length) this.#ensureCapacity(entryBytes);
    const bodyAt = this.#used + entryHeaderBytes;
    this.#buffer.fill(0, bodyAt + bodyBytes, this.#used + entryBytes);
    return this.#buffer.subarray(bodyAt, bodyAt + bodyBytes);
  }

  /** Completes the current entry and returns its checksum. The entry is durable after `flush`. */
  seal(entry: SealedEntry): bigint {
    const { kind, term, bodyBytes, checkedBytes, wholeBytes = bodyBytes } = entry;
    const { hasher } = this.#options;
    const bodyAt = this.#used + entryHeaderBytes;
    const index = logIndex(this.#lastIndex + 1);
    const header = {
      kind,
      term,
      index,
      bodyBytes,
      checkedBytes,
      segment: this.#segment,
      groupStart: this.#groupStart,
      previousChecksum: this.#lastChecksum,
      bodyChecksum: hasher.hash64(this.#buffer.subarray(bodyAt, bodyAt + checkedBytes)),
    };
    this.#lastChecksum = encodeEntryHeader(this.#buffer, this.#used, header, this.#salt, hasher);
    this.#lastIndex = index;
    const size = this.entryBytes(wholeBytes);
    this.collector?.add(header, this.#buffer.subarray(this.#used, this.#used + this.entryBytes(bodyBytes)), size);
    this.#used += this.entryBytes(bodyBytes);
    this.#bytesUnflushed += size;
    return this.#lastChecksum;
  }

  /** Reads log bytes from the buffer, up to the log's end. Returns how many, or 0 if they are only in the file. */
  readBuffered(segment: SegmentId, position: number, into: Uint8Array): number {
    if (segment !== this.#segment || position < this.#bufferStart) return 0;
    const at = position - this.#bufferStart;
    assert(at < this.#used, "what the index knows was appended");
    const bytes = this.#buffer.subarray(at, Math.min(at + into.length, this.#used));
    into.set(bytes);
    return bytes.length;
  }

  /** Repositions the writer at another end of the log. Everything must have been flushed. Throws FileError. */
  restart(end: LogEnd, last: LogPoint): void {
    assert(this.#written === this.#used, "a log is cut when it is flushed");
    this.close();
    this.#segment = end.segment;
    this.#newestSegment = segmentId(Math.max(this.#newestSegment, end.segment));
    this.#lastIndex = last.index;
    this.#lastChecksum = last.entryChecksum;
    this.#open(end);
  }

  /** A segment ID that was never used. */
  get unusedSegment(): SegmentId {
    return segmentId(this.#newestSegment + 1);
  }

  /** Writes and syncs the appended entries. Returns their size, as in `EntrySize`. Throws FileError, which is fatal. */
  flush(): number {
    this.#writeOut();
    this.#sync();
    const bytes = this.#bytesUnflushed;
    this.#bytesUnflushed = 0;
    return bytes;
  }

  close(): void {
    this.#handle?.close();
    this.#handle = null;
  }

  #open({ segment, position }: LogEnd): void {
    this.#resetBuffer(position);
    this.#groupStart = position;
    this.#capacity = 0;
    if (position === 0) return;
    const { files, dir, hasher } = this.#options;
    const handle = files.open(segmentPath(dir, segment), "write");
    const bytes = new Uint8Array(segmentHeaderBytes);
    handle.readAt(bytes, 0);
    const header = decodeSegmentHeader(bytes, segment, hasher);
    assert(typeof header === "object", "the segment in which the log ends has a header");
    this.#handle = handle;
    this.#capacity = handle.sizeBytes();
    this.#salt = header.salt;
  }

  #writeOut(): void {
    if (this.#written === this.#used) return;
    assert(this.#handle !== null, "entries have a segment");
    this.#isDirty = true;
    try {
      this.#handle.writeAt(this.#buffer.subarray(this.#written, this.#used), this.#bufferStart + this.#written);
    } catch (error) {
      this.#writeAgain(this.#handle, error);
    }
    this.#written = this.#used;
  }

  /** Syncs everything written. The buffer must be written out. */
  #sync(): void {
    if (!this.#isDirty || this.#handle === null) return;
    try {
      this.#handle.dataSync();
    } catch (error) {
      this.#writeAgain(this.#handle, error);
    }
    this.#isDirty = false;
    // Record a new segment after its first sync, so that recovery notices if it is lost. A full disk costs only that protection.
    const record = (): void => saveLogEnd(this.#options, { segment: this.#segment, sizeBytes: this.#capacity });
    if (this.#groupStart === 0) unlessDiskFull(record, () => undefined);
    this.#groupStart = this.position;
  }

  /**
   * After a disk-full error, rewrites and syncs everything since the last sync. Followers may already have these entries, so they can't
   * be withdrawn, and a failed sync may have dropped any of the bytes.
   */
  #writeAgain(handle: FileHandle, error: unknown): void {
    const unsynced = this.#buffer.subarray(this.#groupStart - this.#bufferStart, this.#used);
    this.#retryWithSpace(error, () => {
      handle.writeAt(unsynced, this.#groupStart);
      handle.dataSync();
    });
  }

  /** Frees the reserve or spare segments until `work` succeeds. Rethrows `error` if the disk is not full, or if there is nothing to free. */
  #retryWithSpace<T>(error: unknown, work: () => T, keptPath?: string): T {
    const { files, dir } = this.#options;
    const free = (): boolean => freeDiskSpace(files, dir, keptPath);
    if (!isDiskFull(error) || !free()) throw error;
    this.#hasTakenReserve = true;
    const result = withReserve(files, dir, work, free);
    noteReserveSpent(files, dir);
    return result;
  }

  /** Makes space for an entry in the buffer, dropping only what is already synced. */
  #ensureCapacity(entryBytes: number): void {
    this.#writeOut();
    if (this.position + entryBytes - this.#groupStart > unsyncedBytesMax) this.#sync();
    const unsynced = this.#buffer.subarray(this.#groupStart - this.#bufferStart, this.#used);
    const wantedBytes = unsynced.length + entryBytes;
    if (wantedBytes > this.#buffer.length)
      this.#buffer = new Uint8Array(Math.max(wantedBytes, 2 * this.#buffer.length, bufferBytes));
    this.#buffer.set(unsynced);
    this.#resetBuffer(this.#groupStart);
    this.#used = unsynced.length;
    this.#written = unsynced.length;
  }

  /** Empties the buffer. It continues at `position` of the segment. */
  #resetBuffer(position: number): void {
    this.#bufferStart = position;
    this.#used = 0;
    this.#written = 0;
  }

  #roll(): void {
    const { files, dir, spares, hasher, entropy } = this.#options;
    this.#writeOut();
    this.#sync();
    this.close();
    const spare = spares.take();
    this.#segment = this.unusedSegment;
    this.#newestSegment = this.#segment;
    const path = segmentPath(dir, this.#segment);
    const begin = (): FileHandle => {
      if (!files.exists(path)) files.rename(spare.path, path);
      files.syncDir(logDir(dir));
      return files.open(path, "write");
    };
    try {
      this.#handle = begin();
    } catch (error) {
      // Some file systems need free space even to rename a file.
      this.#handle = this.#retryWithSpace(error, begin, spare.path);
    }
    this.#capacity = spare.sizeBytes;
    const salt = new BigUint64Array(1);
    entropy.fill(new Uint8Array(salt.buffer));
    this.#salt = salt[0] ?? 0n;
    const header = {
      id: this.#segment,
      firstIndex: logIndex(this.#lastIndex + 1),
      previousChecksum: this.#lastChecksum,
      salt: this.#salt,
    };
    if (this.#buffer.length === 0) this.#buffer = new Uint8Array(bufferBytes);
    encodeSegmentHeader(this.#buffer, header, hasher);
    this.#resetBuffer(0);
    this.#groupStart = 0;
    this.#used = segmentHeaderBytes;
    spares.ask();
  }
}
