import { assert, freeIfLong, type Hasher, joinBytes, type LogIndex, logIndex, type SegmentId } from "../../base/mod.ts";
import { DamageError, type FileHandle, type Files, verifyStored } from "../../ports/mod.ts";
import {
  decodeEntryHeader,
  decodeSegmentHeader,
  EntryKind,
  type EntryTable,
  encodeWireChanges,
  encodeWireHeader,
  entryHeaderBytes,
  hasDifferences,
  segmentHeaderBytes,
  type VerifiedEntry,
  verifyEntry,
  wireChangesBytesMax,
} from "../log/mod.ts";
import { pageHash } from "../pages/mod.ts";
import { canSendAsChanges, imageEntryOf } from "./entry-collector.ts";
import { segmentPath } from "./paths.ts";
import type { EntryBatch, ImageEntry } from "./shapes.ts";

/** A segment that is open during one read. */
interface OpenSegment {
  readonly id: SegmentId;
  readonly salt: bigint;
  readonly handle: FileHandle;
}

/** Entries in the wire format, and the images that they refer to. */
interface FoundEntries {
  readonly entries: Uint8Array[];
  readonly images: ImageEntry[];
}

/** Returns the bytes that an entry takes in its segment. */
const storedBytes = (table: EntryTable, index: LogIndex): number => table.at(index).position - table.beginOf(index);

/** Joins entries that are in `stored` or in buffers of their own. Freeing those saves a leader up to 80 MB while it sends a large write. */
function joinAndFree(entries: readonly Uint8Array[], stored: Uint8Array): Uint8Array<ArrayBuffer> {
  const joined = joinBytes(entries);
  for (const buffer of new Set([stored, ...entries].map(({ buffer }) => buffer))) freeIfLong(new Uint8Array(buffer));
  return joined;
}

/** Reads entries back from the segment files. A corrupt entry fails an assertion. Throws FileError. */
export class LogReader {
  readonly #files: Files;
  readonly #dir: string;
  readonly #hasher: Hasher;

  constructor({ files, dir, hasher }: { files: Files; dir: string; hasher: Hasher }) {
    this.#files = files;
    this.#dir = dir;
    this.#hasher = hasher;
  }

  /** Returns the entries from `from` to `last` in the wire format: as many as fit into `bytesMax`, but at least one if any exists. */
  read(table: EntryTable, from: LogIndex, last: LogIndex, bytesMax: number): EntryBatch {
    const sizes: number[] = [];
    let length = 0;
    for (let index = from; index <= last; index = logIndex(index + 1)) {
      const size = table.entryBytes(index);
      if (sizes.length > 0 && length + size > bytesMax) break;
      sizes.push(size);
      length += size;
    }
    const storedSizes = sizes.map((_, nth) => storedBytes(table, logIndex(from + nth)));
    const stored = new Uint8Array(storedSizes.reduce((sum, size) => sum + size, 0));
    const found: FoundEntries = { entries: [], images: [] };
    const end = from + sizes.length;
    let at = 0;
    for (let index = from; index < end;) {
      const { segment } = table.at(index);
      let next = logIndex(index + 1);
      while (next < end && table.at(next).segment === segment) next = logIndex(next + 1);
      const run = storedSizes.slice(index - from, next - from);
      const into = stored.subarray(at, at + run.reduce((sum, size) => sum + size, 0));
      this.#withSegment(segment, (open) => this.#readRun(open, table.beginOf(index), index, run, into, found));
      at += into.length;
      index = next;
    }
    const { entries, images } = found;
    const carriedSizes = Uint32Array.from(entries, (entry) => entry.length);
    return {
      first: from,
      sizes: Uint32Array.from(sizes),
      carriedSizes,
      lastTerm: sizes.length === 0 ? null : table.at(logIndex(end - 1)).term,
      images,
      bytes: entries.every(({ buffer }) => buffer === stored.buffer) ? stored : joinAndFree(entries, stored),
    };
  }

  /** Returns one verified entry and its segment. */
  readOne(table: EntryTable, index: LogIndex): { readonly entry: VerifiedEntry; readonly segment: SegmentId } {
    const { segment } = table.at(index);
    const begin = table.beginOf(index);
    const bytes = new Uint8Array(storedBytes(table, index));
    const entry = this.#withSegment(segment, (open) => {
      open.handle.readAt(bytes, begin);
      return this.#verify(open, index, bytes);
    });
    return { entry: "pagesAt" in entry ? { ...entry, pagesAt: entry.pagesAt + begin } : entry, segment };
  }

  #verify({ id, salt }: OpenSegment, index: number, bytes: Uint8Array): VerifiedEntry {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    const entry = verifyEntry({ id, salt, bytes, view }, 0, this.#hasher, (pgno, page) =>
      pageHash(this.#hasher, pgno, page),
    );
    if (!("header" in entry)) throw new DamageError("EIO", `entry ${index} in segment ${id} is damaged`);
    return entry;
  }

  /**
   * Converts an entry stored with deltas to wire deltas. The follower has the base pages even if a checkpoint has overwritten
   * them here. The entry is verified first, because the follower would mistake corruption here for corruption of its own pages.
   */
  #asChanges(open: OpenSegment, index: number, stored: Uint8Array): Uint8Array {
    const entry = this.#verify(open, index, stored);
    assert("pages" in entry, "only pages have differences");
    const body = stored.subarray(entryHeaderBytes);
    const into = new Uint8Array(wireChangesBytesMax(body));
    const { header, pages } = entry;
    return into.subarray(0, encodeWireChanges(into, 0, header, body, pages.pageSize, this.#hasher));
  }

  /** Reads consecutive entries of one segment, and converts them to the wire format. */
  #readRun(
    open: OpenSegment,
    begin: number,
    first: LogIndex,
    sizes: readonly number[],
    into: Uint8Array,
    { entries, images }: FoundEntries,
  ): void {
    const { id, salt, handle } = open;
    const read = handle.readAt(into, begin);
    verifyStored(read === into.length, `segment ${id} of the log holds every entry it is said to hold`);
    const view = new DataView(into.buffer, into.byteOffset, into.byteLength);
    let at = 0;
    for (const [nth, size] of sizes.entries()) {
      const header = decodeEntryHeader({ id, salt, bytes: into, view }, at, this.#hasher);
      const isRight = typeof header === "object" && header.index === first + nth;
      if (!isRight)
        throw new DamageError("EIO", `entry ${first + nth} at byte ${begin + at} of segment ${id} is damaged`);
      const entry = into.subarray(at, at + size);
      const body = entry.subarray(entryHeaderBytes, entryHeaderBytes + header.bodyBytes);
      if (header.kind === EntryKind.image) images.push(imageEntryOf(header.index, body));
      if (canSendAsChanges(header) && hasDifferences(body)) entries.push(this.#asChanges(open, header.index, entry));
      else {
        encodeWireHeader(into, at, header, this.#hasher);
        entries.push(entry);
      }
      at += size;
    }
  }

  #withSegment<T>(id: SegmentId, act: (open: OpenSegment) => T): T {
    using handle = this.#files.open(segmentPath(this.#dir, id), "read");
    const bytes = new Uint8Array(segmentHeaderBytes);
    handle.readAt(bytes, 0);
    const header = decodeSegmentHeader(bytes, id, this.#hasher);
    assert(typeof header === "object", `segment ${id} of the log has a header`);
    return act({ id, salt: header.salt, handle });
  }
}
