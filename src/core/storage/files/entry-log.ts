import { assert, type LogIndex, logIndex, type Outcome, type SegmentId } from "../../base/mod.ts";
import { DamageError } from "../../ports/mod.ts";
import {
  type CheckpointRecord,
  checksumAfter,
  type DifferenceWriter,
  type EntryColumns,
  EntryKind,
  type EntryTable,
  entryHeaderBytes,
  type FrameIndexer,
  isSplitEntry,
  type LogPoint,
  type MembershipEntry,
  type PreviousPages,
  type RecoveredLog,
  type SettingsEntry,
  type StoredBody,
  segmentHeaderBytes,
  type VerifiedEntry,
} from "../log/mod.ts";
import type { EntryFrames } from "../pages/mod.ts";
import { canSendAsChanges, EntryCollector } from "./entry-collector.ts";
import { isGone } from "./file-pages.ts";
import { LogReader } from "./log-reader.ts";
import { LogWriter, type LogWriterOptions, type SealedEntry } from "./log-writer.ts";
import { hardStateFile, segmentPath } from "./paths.ts";
import { clearAfterEnd, markEnd, newestAt, saveLogEnd } from "./recovery.ts";
import type { EntryBatch } from "./shapes.ts";
import { fillWithZeros } from "./spare-segments.ts";

/** Tracks the log's membership entries or its settings entries. At any index, the newest one applies. */
class NewestEntries<T extends { readonly index: LogIndex }> {
  /** Ascending. Includes the entry in effect at the start of the log, if there is one. */
  #entries: readonly T[];

  /** `first` is in force at the log's start. */
  constructor(first: T | null, later: readonly T[]) {
    this.#entries = first === null ? later : [first, ...later];
  }

  get all(): readonly T[] {
    return this.#entries;
  }

  /** The entry in force at the log's end, committed or not. */
  get newest(): T | null {
    return this.#entries.at(-1) ?? null;
  }

  /** Returns the entry in force at `index`. */
  at(index: LogIndex): T | null {
    return this.#entries.findLast((entry) => entry.index <= index) ?? null;
  }

  /** Returns the entries from `index` on. */
  from(index: LogIndex): readonly T[] {
    return (this.newest?.index ?? 0) < index ? [] : this.#entries.filter((entry) => entry.index >= index);
  }

  add(entry: T): void {
    assert(entry.index > (this.newest?.index ?? 0), "entries are added in order");
    this.#entries = [...this.#entries, entry];
  }

  /** Removes the entries from `index` on. The one before them is in force again. */
  truncateFrom(index: LogIndex): void {
    this.#entries = this.#entries.filter((entry) => entry.index < index);
  }

  /** Called when the log is compacted through `index`. Keeps the entry in effect there. */
  dropThrough(index: LogIndex): void {
    const first = this.at(index);
    this.#entries = this.#entries.filter((entry) => entry === first || entry.index > index);
  }

  /** Called when the log is replaced. `first` is in effect at the start of the new one. */
  restart(first: T | null): void {
    this.#entries = first === null ? [] : [first];
  }
}

/** The state that compacted entries have established at the start of the log. */
type StartOfLog = Pick<CheckpointRecord, "membership" | "settings">;

/** An entry in the log, with the position of its first whole page. */
interface SealedPages extends Pick<StoredBody, "places"> {
  readonly point: LogPoint;
  readonly pagesAt: number;
}

/** The Raft log on disk: the table of entries and the segment files that store them. Throws FileError. */
export class EntryLog {
  readonly #options: LogWriterOptions;
  readonly #reader: LogReader;
  readonly writer: LogWriter;
  readonly table: EntryTable;
  /** Builds the frames of replicated entries. */
  readonly frameIndexer: FrameIndexer;
  readonly memberships: NewestEntries<MembershipEntry>;
  readonly settings: NewestEntries<SettingsEntry>;
  #flushedIndex: LogIndex;

  constructor(options: LogWriterOptions, log: RecoveredLog, start: StartOfLog) {
    this.#options = options;
    this.#reader = new LogReader(options);
    this.writer = new LogWriter(options, log.end, log.entries.last);
    this.table = log.entries;
    this.frameIndexer = log.frameIndexer;
    this.memberships = new NewestEntries(start.membership, log.memberships);
    this.settings = new NewestEntries(start.settings, log.settings);
    this.#flushedIndex = log.entries.lastIndex;
  }

  get last(): LogPoint {
    return this.table.last;
  }

  /** Index of the last entry on disk. */
  get flushedIndex(): LogIndex {
    return this.#flushedIndex;
  }

  /** Returns the membership and settings that a checkpoint or snapshot at `index` must carry. */
  startAfter(index: LogIndex): StartOfLog {
    return { membership: this.memberships.at(index), settings: this.settings.at(index) };
  }

  /** Reserves log space for consecutive entries with bodies of these sizes. The error means that the disk is full. */
  reserve(bodyBytes: readonly number[]): Outcome<null> {
    return this.writer.reserve(bodyBytes.map((bytes) => this.writer.entryBytes(bytes)));
  }

  begin(bodyBytes: number): Uint8Array<ArrayBuffer> {
    return this.writer.begin(bodyBytes);
  }

  /** Completes an entry of this node. `checksum` is the database's checksum after it. */
  seal(entry: SealedEntry, checksum: bigint): LogPoint {
    // This entry abandons any incomplete multi-part transaction of an earlier leader.
    if (entry.kind !== EntryKind.part) this.frameIndexer.clear();
    return this.#seal(entry, checksum);
  }

  /** Like `seal`, for an entry that may contain pages. `body` comes from `begin`, and may be shortened by delta encoding. */
  sealPages(entry: SealedEntry, body: Uint8Array, checksum: bigint, differences: DifferenceWriter): SealedPages {
    if (entry.kind !== EntryKind.part) this.frameIndexer.clear();
    return this.#sealPages(entry, body, checksum, differences);
  }

  #sealPages(entry: SealedEntry, body: Uint8Array, checksum: bigint, differences: DifferenceWriter): SealedPages {
    const isSplit = isSplitEntry(entry.kind, body);
    // The deltas of a split transaction cost more CPU than they save on disk, so only a node that sends the entry computes them.
    const mayShorten = canSendAsChanges(entry) && (!isSplit || this.isShared);
    const stored = mayShorten ? differences.shorten(body, entry.checkedBytes, isSplit) : null;
    const sealed = stored === null ? entry : { ...entry, ...stored, wholeBytes: entry.bodyBytes };
    const point = this.#seal(sealed, checksum);
    const bodyAt = point.position - this.writer.entryBytes(sealed.bodyBytes) + entryHeaderBytes;
    return { point, pagesAt: bodyAt + sealed.checkedBytes, places: stored?.places ?? null };
  }

  /** Appends a replicated entry into reserved space. Returns its frames, or null if it doesn't change what readers see. */
  appendIncoming(entry: VerifiedEntry, body: Uint8Array, differences: DifferenceWriter): EntryFrames | null {
    const { kind, term, checkedBytes } = entry.header;
    const { collector } = this.writer;
    this.writer.collector = null;
    const own = this.begin(body.length);
    own.set(body);
    const isImage = entry.kind === EntryKind.image;
    const sealed = { kind, term, bodyBytes: body.length, checkedBytes: isImage ? body.length : checkedBytes };
    const checksum = checksumAfter(entry) ?? this.last.checksum;
    const { point, pagesAt, places } = this.#sealPages(sealed, own, checksum, differences);
    const { index, segment } = point;
    this.writer.collector = collector;
    if (entry.kind === EntryKind.membership) this.memberships.add({ index, term, body: entry.body });
    if (entry.kind === EntryKind.settings) this.settings.add({ index, term, body: entry.body });
    const entryFrames = this.frameIndexer.add(
      "pagesAt" in entry ? { ...entry, pagesAt, pages: { ...entry.pages, places } } : entry,
      segment,
    );
    assert(entryFrames.ok, () => `entry ${index} has all its parts before it`);
    return entryFrames.value;
  }

  /** Starts keeping copies of this node's own entries for `takeShared`, or stops if `past` is null. */
  shareEntries(past: PreviousPages | null): void {
    this.writer.collector = past && new EntryCollector(this.#options.hasher, past);
  }

  get isShared(): boolean {
    return this.writer.collector !== null;
  }

  /** Returns this node's own entries since the last call, in the wire format. Null if there are none or `isShared` is false. */
  takeShared(): EntryBatch | null {
    return this.writer.collector?.take() ?? null;
  }

  #seal(entry: SealedEntry, checksum: bigint): LogPoint {
    const { term, bodyBytes, wholeBytes = bodyBytes } = entry;
    const index = logIndex(this.table.lastIndex + 1);
    const entryChecksum = this.writer.seal(entry);
    const { segment, position } = this.writer;
    const point = { index, term, entryChecksum, checksum, segment, position };
    this.table.push(point, { isWhole: entry.kind !== EntryKind.part, entryBytes: this.writer.entryBytes(wholeBytes) });
    return point;
  }

  /** The last entry, if another thread can continue from it: everything is synced and no transaction is incomplete. Else null. */
  get leasablePoint(): LogPoint | null {
    const { last } = this;
    const { segment, position } = this.writer;
    const isEnd = last.segment === segment && last.position === position && this.#flushedIndex === last.index;
    return isEnd && this.table.lastWholeIndex(last.index) === last.index ? last : null;
  }

  /** Adds entries that another thread has written and synced. */
  addLeased(entries: EntryColumns): void {
    this.table.pushAll(entries);
    const { last } = this;
    this.frameIndexer.clear();
    this.writer.restart(last, last);
    this.#flushedIndex = last.index;
  }

  /** Writes and syncs the appended entries. Returns their size in bytes. */
  flush(): number {
    const bytes = this.writer.flush();
    this.#flushedIndex = this.table.lastIndex;
    return bytes;
  }

  /** Throws FileError if a file that a restart needs was deleted. Writes to an open file would still succeed, and then be lost. */
  checkFiles(base: string): void {
    const { files, dir } = this.#options;
    const { table, last } = this;
    const oldest = table.at(logIndex(Math.min(table.start.index + 1, last.index)));
    const segments = [oldest, last].filter(({ position }) => position > 0).map((at) => segmentPath(dir, at.segment));
    const lost = [...segments, `${dir}/${hardStateFile}`, `${dir}/${base}`].find((path) => isGone(files, path));
    if (lost !== undefined) throw new DamageError("ENOENT", `${lost} was deleted, so this node can't keep any write`);
  }

  read(from: LogIndex, through: LogIndex, bytesMax: number): EntryBatch | "compacted" {
    if (from <= this.table.start.index) return "compacted";
    const last = logIndex(Math.min(through, this.#flushedIndex));
    return this.#reader.read(this.table, from, last, bytesMax);
  }

  /**
   * Removes the entries from `index` on, which must be in the table. The intent is saved first, so that recovery can
   * complete the truncation after a crash. Nothing is appended until it is complete.
   */
  truncateFrom(index: LogIndex): void {
    this.flush();
    const last = this.table.at(logIndex(index - 1));
    const { files, dir, hasher } = this.#options;
    saveLogEnd(this.#options, last);
    this.writer.restart(last, last);
    clearAfterEnd(files, dir, hasher, last, last, this.#tail(last.segment, last.position));
    saveLogEnd(this.#options, newestAt(files, dir, last));
    this.table.truncateFrom(index);
    this.memberships.truncateFrom(index);
    this.settings.truncateFrom(index);
    this.#flushedIndex = this.table.lastIndex;
    this.#reopenParts();
  }

  /** Removes all entries. The log continues after `start`, in a new segment. */
  restart(start: LogPoint & StartOfLog): void {
    this.writer.restart(start, start);
    this.table.restart(start);
    this.frameIndexer.clear();
    this.memberships.restart(start.membership);
    this.settings.restart(start.settings);
    this.#flushedIndex = start.index;
  }

  /** Removes the entries up to `index`, which a checkpoint contains. */
  dropThrough(index: LogIndex): void {
    this.table.dropThrough(index);
    this.memberships.dropThrough(index);
    this.settings.dropThrough(index);
  }

  /**
   * Zeroes everything in the log's segments except their headers and live entries: compacted entries before the log's
   * start, and whatever a recycled file still holds after its last entry.
   */
  eraseAroundEntries(): void {
    this.flush();
    const { files, dir, hasher } = this.#options;
    const { table, writer } = this;
    const { start } = table;
    const ends = new Map<SegmentId, number>();
    for (let index = start.index; index <= table.lastIndex; index = logIndex(index + 1)) {
      const { segment, position } = table.at(index);
      ends.set(segment, position);
    }
    ends.set(writer.segment, writer.position);
    for (const [segment, position] of ends) {
      // Such a segment has no file yet.
      if (position === 0) continue;
      const handle = files.open(segmentPath(dir, segment), "write");
      try {
        if (segment === start.segment) fillWithZeros(handle, segmentHeaderBytes, start.position);
        fillWithZeros(handle, position, handle.sizeBytes());
        if (segment === writer.segment) markEnd(handle, hasher, { segment, position });
        handle.dataSync();
      } finally {
        handle.close();
      }
    }
  }

  close(): void {
    this.writer.close();
  }

  /** Returns the segment's bytes from `position` on. */
  #tail(segment: SegmentId, position: number): Uint8Array {
    if (position === 0) return new Uint8Array(0);
    const handle = this.#options.files.open(segmentPath(this.#options.dir, segment), "read");
    const bytes = new Uint8Array(handle.sizeBytes() - position);
    handle.readAt(bytes, position);
    handle.close();
    return bytes;
  }

  /** Re-reads the parts of an incomplete transaction at the end of the log, because its remaining parts may still arrive. */
  #reopenParts(): void {
    this.frameIndexer.clear();
    const { lastIndex } = this.table;
    for (let index = this.table.lastWholeIndex(lastIndex) + 1; index <= lastIndex; index++) {
      const { entry, segment } = this.#reader.readOne(this.table, logIndex(index));
      this.frameIndexer.add(entry, segment);
    }
  }
}
