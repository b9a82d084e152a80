import { type Hasher, type LogIndex, logIndex, type SegmentId } from "../../base/mod.ts";
import type { FileHandle, Files } from "../../ports/mod.ts";
import { logDir, openUnlessGone, RecordFile, segmentIdsOf, segmentPath } from "../files/mod.ts";
import {
  aligned,
  decodeEntryHeader,
  decodeSegmentHeader,
  type EntryHeader,
  entryHeaderBytes,
  type SegmentHeader,
  segmentHeaderBytes,
} from "../log/mod.ts";

/** The position in the log after an entry. */
export interface LogPlace {
  readonly index: LogIndex;
  readonly segment: SegmentId;
  readonly position: number;
}

/** An entry without its pages. */
interface EntryHead {
  readonly header: EntryHeader;
  /** The part of the body that its checksum covers. Valid until the cursor moves. */
  readonly head: Uint8Array;
  /** Position of `head` in the segment. */
  readonly headAt: number;
}

interface OpenSegment {
  readonly header: SegmentHeader;
  readonly handle: FileHandle;
}

interface LogOptions {
  readonly files: Files;
  /** The data directory. */
  readonly dir: string;
  readonly hasher: Hasher;
}

const windowBytes = 256 * 1024;

/**
 * Reads committed entries, without their pages, sequentially from the log's files while another thread appends to them. Throws FileError.
 */
export class LogCursor {
  readonly #options: LogOptions;
  #segment: OpenSegment;
  /** End of the last entry that was read. */
  #place: LogPlace;
  #window = new Uint8Array(0);
  #windowAt = 0;

  private constructor(options: LogOptions, segment: OpenSegment, place: LogPlace) {
    this.#options = options;
    this.#segment = segment;
    this.#place = place;
  }

  /**
   * Returns a cursor after entry `after`, or before the log's first entry if that is later. Null if the log is empty,
   * or corrupt before that point. `known` is where an earlier cursor stopped, which saves the search.
   */
  static open(options: LogOptions, after: LogIndex, known: LogPlace | null): LogCursor | null {
    if (known?.index === after) {
      const segment = openSegment(options, known.segment);
      if (segment !== null) return new LogCursor(options, segment, known);
    }
    const segment = findSegment(options, after);
    if (segment === null) return null;
    const cursor = new LogCursor(options, segment, checkpointIn(options, segment, after) ?? startOf(segment.header));
    while (cursor.#place.index < after) {
      if (cursor.next() !== null) continue;
      cursor.close();
      return null;
    }
    return cursor;
  }

  get place(): LogPlace {
    return this.#place;
  }

  /** Returns the next entry, which must be synced. Null if it is corrupt: recovery does not verify entries before the checkpoint. */
  next(): EntryHead | null {
    const index = logIndex(this.#place.index + 1);
    let entry = this.#entryAt(this.#place.position);
    if (entry?.header.index !== index) {
      entry = this.#roll(index) ? this.#entryAt(this.#place.position) : null;
      if (entry?.header.index !== index) return null;
    }
    const position = this.#place.position + aligned(entryHeaderBytes + entry.header.bodyBytes);
    this.#place = { index, segment: this.#segment.header.id, position };
    return entry;
  }

  close(): void {
    this.#segment.handle.close();
  }

  /** Continues with the next segment, which begins with entry `index`. Returns false if there is none. */
  #roll(index: LogIndex): boolean {
    for (const id of segmentIds(this.#options)) {
      const segment = id > this.#segment.header.id ? openSegment(this.#options, id) : null;
      if (segment?.header.firstIndex !== index) {
        segment?.handle.close();
        continue;
      }
      this.close();
      this.#segment = segment;
      this.#place = startOf(segment.header);
      this.#window = new Uint8Array(0);
      return true;
    }
    return false;
  }

  /** Returns null if no whole entry of the segment begins at `position`. */
  #entryAt(position: number): EntryHead | null {
    const { id, salt } = this.#segment.header;
    const bytes = this.#bytesAt(position, entryHeaderBytes);
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    const header = decodeEntryHeader({ id, salt, bytes, view }, 0, this.#options.hasher);
    if (typeof header === "string") return null;
    const headAt = position + entryHeaderBytes;
    const head = this.#bytesAt(headAt, header.checkedBytes).subarray(0, header.checkedBytes);
    const isWhole = head.length === header.checkedBytes && this.#options.hasher.hash64(head) === header.bodyChecksum;
    return isWhole ? { header, head, headAt } : null;
  }

  /** Returns the segment's bytes from `position` on, at least `wantedBytes` unless it ends before. */
  #bytesAt(position: number, wantedBytes: number): Uint8Array {
    const from = position - this.#windowAt;
    if (from < 0 || from + wantedBytes > this.#window.length) {
      const bytes = new Uint8Array(Math.max(wantedBytes, windowBytes));
      this.#window = bytes.subarray(0, this.#segment.handle.readAt(bytes, position));
      this.#windowAt = position;
      return this.#window;
    }
    return this.#window.subarray(from);
  }
}

const startOf = ({ id, firstIndex }: SegmentHeader): LogPlace => ({
  index: logIndex(firstIndex - 1),
  segment: id,
  position: segmentHeaderBytes,
});

/** Returns the last checkpoint's position, if it is in this segment and not after `after`. Earlier entries may have been erased. */
function checkpointIn({ files, dir, hasher }: LogOptions, { header }: OpenSegment, after: LogIndex): LogPlace | null {
  const opened = RecordFile.open(files, dir, hasher);
  if (!opened.ok) return null;
  const { index, segment, position } = opened.value.record;
  opened.value.close();
  return segment === header.id && position > 0 && index <= after ? { index, segment, position } : null;
}

const segmentIds = ({ files, dir }: LogOptions): SegmentId[] => segmentIdsOf(files.list(logDir(dir)));

/** Opens the segment in which the entry after `after` lies, or the log's first one. Returns null if there is none. */
function findSegment(options: LogOptions, after: LogIndex): OpenSegment | null {
  let found: OpenSegment | null = null;
  for (const id of segmentIds(options).reverse()) {
    const segment = openSegment(options, id);
    if (segment === null) continue;
    found?.handle.close();
    found = segment;
    if (segment.header.firstIndex <= after + 1) break;
  }
  return found;
}

/** Returns null if there is no such segment, or it has no entry yet. */
function openSegment({ files, dir, hasher }: LogOptions, id: SegmentId): OpenSegment | null {
  const handle = openUnlessGone(files, segmentPath(dir, id));
  if (handle === null) return null;
  const bytes = new Uint8Array(segmentHeaderBytes);
  handle.readAt(bytes, 0);
  const header = decodeSegmentHeader(bytes, id, hasher);
  if (typeof header === "object") return { header, handle };
  handle.close();
  return null;
}
