/** Reads all intact entries of a damaged log, including those before the checkpoint and after a hole. */
import type { Hasher, SegmentId } from "../../base/mod.ts";
import { FileError, type FileHandle, type Files } from "../../ports/mod.ts";
import { logDir, segmentIdsOf, segmentPath } from "../files/mod.ts";
import {
  type CheckpointRecord,
  decodeSegmentHeader,
  FrameIndexer,
  possibleEntryPositions,
  segmentHeaderBytes,
  type VerifiedEntry,
  verifyEntry,
} from "../log/mod.ts";
import { type EntryFrames, pageHash } from "../pages/mod.ts";

const blockBytes = 4096;

/** Reads files in which whatever is missing or unreadable counts as zeros, so that checksums reject it like other damage. */
export class DamagedDisk {
  readonly files: Files;
  readonly dir: string;
  readonly hasher: Hasher;
  readonly #handles = new Map<string, FileHandle | null>();

  constructor(files: Files, dir: string, hasher: Hasher) {
    this.files = files;
    this.dir = dir;
    this.hasher = hasher;
  }

  sizeBytes(path: string): number {
    return this.#open(path)?.sizeBytes() ?? 0;
  }

  /** Returns `into`. */
  read(path: string, position: number, into: Uint8Array): Uint8Array {
    const read = unlessUnreadable(() => this.#open(path)?.readAt(into, position) ?? 0);
    if (read !== null || into.length <= blockBytes) return into.fill(0, read ?? 0);
    for (let at = 0; at < into.length; at += blockBytes)
      this.read(path, position + at, into.subarray(at, at + blockBytes));
    return into;
  }

  close(): void {
    for (const handle of this.#handles.values()) handle?.close();
    this.#handles.clear();
  }

  #open(path: string): FileHandle | null {
    if (!this.#handles.has(path))
      this.#handles.set(path, this.files.exists(path) ? unlessUnreadable(() => this.files.open(path, "read")) : null);
    return this.#handles.get(path) ?? null;
  }
}

/** Returns null if the medium fails. Other errors, such as missing permissions, are for the user to fix. */
export function unlessUnreadable<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof FileError && error.code === "EIO") return null;
    throw error;
  }
}

/** Consecutive entries. */
export interface LogRun {
  readonly frames: EntryFrames[];
  last: VerifiedEntry["header"];
  /** Whether the run includes or directly follows the checkpoint's entry. */
  meetsCheckpoint: boolean;
}

/** Returns the runs, oldest first. */
export function readRuns(disk: DamagedDisk, record: CheckpointRecord): readonly LogRun[] {
  const reader = new RunReader(disk.hasher, record);
  let buffer = new Uint8Array(0);
  for (const id of segmentIdsOf(disk.files.list(logDir(disk.dir)))) {
    const path = segmentPath(disk.dir, id);
    const sizeBytes = disk.sizeBytes(path);
    if (buffer.length < sizeBytes) buffer = new Uint8Array(sizeBytes);
    reader.scan(id, disk.read(path, 0, buffer.subarray(0, sizeBytes)));
  }
  return reader.runs;
}

class RunReader {
  readonly runs: LogRun[] = [];
  readonly #indexer = new FrameIndexer();
  readonly #hasher: Hasher;
  readonly #record: CheckpointRecord;

  constructor(hasher: Hasher, record: CheckpointRecord) {
    this.#hasher = hasher;
    this.#record = record;
  }

  scan(id: SegmentId, bytes: Uint8Array): void {
    const hasher = this.#hasher;
    const header = decodeSegmentHeader(bytes, id, hasher);
    if (header === "newer") return;
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    const segment = { id, salt: header === "invalid" ? null : header.salt, bytes, view };
    for (const position of possibleEntryPositions(view, id, segmentHeaderBytes)) {
      const entry = verifyEntry(segment, position, hasher, (pgno, page) => pageHash(hasher, pgno, page));
      if ("header" in entry) this.#add(entry, position, segment.salt !== null);
    }
  }

  #add(entry: VerifiedEntry, position: number, isSalted: boolean): void {
    const { header } = entry;
    const record = this.#record;
    const follows = (index: number, checksum: bigint): boolean =>
      header.index === index + 1 && header.previousChecksum === checksum;
    const startsLog =
      follows(record.index, record.entryChecksum) &&
      header.segment >= record.segment &&
      [record.position, segmentHeaderBytes].includes(position);
    let run = this.runs.at(-1);
    if (run === undefined || !follows(run.last.index, run.last.checksum)) {
      // Without the segment's salt, only the hash chain tells an entry from a stored value that imitates one.
      if (!isSalted && !startsLog) return;
      run = { frames: [], last: header, meetsCheckpoint: false };
      this.runs.push(run);
      this.#indexer.clear();
    }
    run.last = header;
    run.meetsCheckpoint ||= startsLog || (header.index === record.index && header.checksum === record.entryChecksum);
    const frames = this.#indexer.add(entry, header.segment);
    // The run may begin in the middle of a transaction.
    if (!frames.ok) this.#indexer.clear();
    else if (frames.value !== null) run.frames.push(frames.value);
  }
}
