import { assert, done, failed, type Hasher, isBytes, type LogIndex, type Outcome, type Term } from "../../base/mod.ts";
import type { Files } from "../../ports/mod.ts";
import {
  type DecodedPages,
  DifferenceWriter,
  EntryKind,
  type EntryReplies,
  encodeImageBody,
  encodeSettings,
  firstSettings,
  hasReceipts,
  type LogPoint,
  membershipBytesMax,
  noReplies,
  type RestoredEntry,
  restoreWireEntry,
  type SettingsChange,
  type SettingsEntry,
  settingsBytesMax,
  settingsOf,
  type VerifiedEntry,
  type WireChanges,
} from "../log/mod.ts";
import { type EntryFrames, type IndexedEntries, PageHashes, pageHash } from "../pages/mod.ts";
import { type EntryRows, pieceBytesMax } from "../rows/mod.ts";
import { ChangeFinder } from "./change-finder.ts";
import type { EntryLog } from "./entry-log.ts";
import { hasOnlyNewSizes } from "./first-page.ts";
import { readIncoming } from "./incoming-entry.ts";
import type { StorageOptions } from "./open-dir.ts";
import type { PageVersions } from "./page-versions.ts";
import { PendingPages } from "./pending-pages.ts";
import { PendingRows } from "./pending-rows.ts";
import type { CheckedImage } from "./shapes.ts";
import { SnapshotPages } from "./snapshot-pages.ts";
import { type TransactionChanges, writeChanges } from "./transaction-changes.ts";
import { TransactionWriter } from "./transaction-writer.ts";
import { WriterStore } from "./writer-store.ts";

/** Collects the captured row changes of new entries, for consumers on this node. */
class NewRows {
  #entries: EntryRows[] = [];

  /** Adds the `lengthBytes` bytes of an entry's changes, which `copy` writes to its argument. */
  add(index: LogIndex, timeMs: number, lengthBytes: number, copy: (into: Uint8Array) => void): void {
    // The first byte only says that change capture is on.
    if (lengthBytes <= 1) return;
    if (lengthBytes > pieceBytesMax) {
      this.#entries.push({ index, timeMs, changes: "large" });
      return;
    }
    const changes = new Uint8Array(lengthBytes);
    copy(changes);
    this.#entries.push({ index, timeMs, changes });
  }

  /** Adds a transaction whose row changes span several entries. */
  addLarge(index: LogIndex, timeMs: number): void {
    this.#entries.push({ index, timeMs, changes: "large" });
  }

  /** Adds an entry that has replaced the database. */
  addLoad(index: LogIndex): void {
    this.#entries.push({ index, timeMs: 0, changes: "load" });
  }

  /** Returns the entries since the last call. */
  take(): readonly EntryRows[] {
    const entries = this.#entries;
    if (entries.length > 0) this.#entries = [];
    return entries;
  }
}

export interface AppendedEntries {
  readonly frames: readonly EntryFrames[];
  /** The stored replies of those entries that have any. */
  readonly answers: readonly EntryReplies[];
}

/** The disk is full. The caller may retry later. */
export interface NoSpace {
  readonly fullDisk: string;
}

/** Why a session's changes were rejected. "changed" is a conflict: a page that the session has read has changed since. */
export type TransactionRefusal = "changed" | "disk full";

const tooManyPages =
  "out of memory: the transaction changes more pages than this node can index. Split it, or give the node more memory";

/** Options of the appender. `pendingPath` is the scratch file for transactions that are too big for memory. */
type AppenderOptions = Pick<
  StorageOptions,
  "files" | "hasher" | "clock" | "segmentBytes" | "transactionBytes" | "memory"
> & {
  readonly pendingPath: string;
};

/**
 * Turns pending pages and replicated entries into log entries, and keeps the page index and rolling checksum up to
 * date. Used by whichever thread may append to the log. Throws FileError, which is fatal. `Storage` documents the methods.
 */
export class EntryAppender {
  readonly writerStore: WriterStore;
  /** The captured row changes for the next entry. */
  readonly pendingRows: PendingRows;
  readonly newRows = new NewRows();
  readonly #files: Files;
  readonly #hasher: Hasher;
  readonly log: EntryLog;
  readonly versions: PageVersions;
  readonly #pending: PendingPages;
  readonly #changes: ChangeFinder;
  readonly #differences: DifferenceWriter;
  readonly #transactions: TransactionWriter;
  /** Cached page hashes as of the latest entry. A truncated page gets a new hash when it is added again. */
  readonly #hashes = new PageHashes();
  /** Term of the hard state. No entry may have a higher one. */
  currentTerm: Term;

  /** `versions` must contain all entries of the log. */
  constructor(options: AppenderOptions, log: EntryLog, versions: PageVersions, currentTerm: Term) {
    const { files, hasher, pendingPath, transactionBytes } = options;
    const { index } = versions;
    this.#files = files;
    this.#hasher = hasher;
    this.log = log;
    this.versions = versions;
    this.#pending = new PendingPages(files, pendingPath, index.shape(index.newest).pageSize, transactionBytes, {
      ...options.memory?.sizes,
      isBuffered: true,
    });
    this.pendingRows = new PendingRows(files, `${pendingPath}-rows`, transactionBytes);
    this.writerStore = new WriterStore(versions, log.writer, this.#pending, this.pendingRows);
    this.#changes = new ChangeFinder(hasher, this.writerStore, this.#pending, this.#hashes);
    this.#differences = new DifferenceWriter(this.writerStore);
    this.#transactions = new TransactionWriter(options, log, this.#pending, this.pendingRows, this.#differences);
    this.currentTerm = currentTerm;
  }

  get lastIndex(): LogIndex {
    return this.log.table.lastIndex;
  }

  get checksum(): bigint {
    return this.log.last.checksum;
  }

  /** Number of bytes that `appendPending` may append. */
  get pendingBytes(): number {
    return this.#pending.bytesWritten + this.pendingRows.bytes;
  }

  appendPending(term: Term, answers: Uint8Array = noReplies): Outcome<EntryFrames | null> {
    const store = this.writerStore;
    // A write without changes needs its receipt too, because a delayed copy of it could succeed.
    if (!store.isTouched && !hasReceipts(answers)) {
      this.pendingRows.clear();
      return done(null);
    }
    store.fillGaps();
    if (this.#pending.isOverLimit) {
      this.pendingRows.fail(tooManyPages);
      return failed(tooManyPages);
    }
    if (store.hasMetFullDisk) return failed("database or disk is full");
    const changes = this.#changes.find(this.checksum);
    if (changes.pgnos.length === 0 && changes.pageCount === store.pagesBefore && !hasReceipts(answers)) {
      this.discardPending();
      return done(null);
    }
    this.#assertTerm(term);
    const appended = this.#transactions.append(term, changes, answers);
    if (!appended.ok) return appended;
    const entryFrames = appended.value;
    for (let i = 0; i < changes.pgnos.length; i++) this.#hashes.set(changes.pgnos[i] ?? 0, changes.hashes[i] ?? 0n);
    const { pendingRows } = this;
    const { index, leaderTimeMs } = entryFrames;
    this.newRows.add(index, leaderTimeMs ?? 0, pendingRows.bytes, (into) => pendingRows.read(0, into));
    this.#add(entryFrames, changes.pgnos);
    return done(entryFrames);
  }

  takeTransaction(changes: TransactionChanges): TransactionRefusal | null {
    const store = this.writerStore;
    assert(!store.isTouched, "an open transaction commits between other transactions");
    const { pgnos, file, pageCount, rows } = changes;
    const { isOn } = this.pendingRows;
    if ((isOn && rows === null) || !this.#isCurrent(changes)) return "changed";
    if (!writeChanges(changes, file === null ? null : this.#files.open(file, "read"), store)) return "disk full";
    // If this transaction has not written page 1, keep the current size, which other transactions may have changed.
    if (pgnos.includes(1)) store.truncate(pageCount);
    if (isOn && isBytes(rows)) this.pendingRows.replace(rows);
    if (isOn && typeof rows === "string") this.pendingRows.fail(rows);
    return null;
  }

  /** Conflict check: whether every page that the transaction has read is still unchanged. */
  #isCurrent({ since, read, pgnos }: TransactionChanges): boolean {
    const { index } = this.versions;
    const { newest } = index;
    if (read === "all") return index.lastChangeAt(since) === newest;
    if (!index.isSame(read, since, newest)) return false;
    if (index.isSame([1], since, newest)) return true;
    if (pgnos.includes(1)) return false;
    const before = new SnapshotPages(this.versions);
    before.target(since);
    before.pin();
    const [first, now] = [new Uint8Array(before.pageSize), new Uint8Array(before.pageSize)];
    before.readPage(1, first);
    this.writerStore.readBefore(1, now);
    return hasOnlyNewSizes(first, now);
  }

  discardPending(): void {
    this.writerStore.restart();
  }

  appendNoop(term: Term): Outcome<LogIndex> {
    return this.#appendBody(term, EntryKind.noop, new Uint8Array(0));
  }

  appendMembership(term: Term, body: Uint8Array<ArrayBuffer>): Outcome<LogIndex> {
    assert(body.length <= membershipBytesMax, "a membership fits into the checkpoint's record");
    const appended = this.#appendBody(term, EntryKind.membership, body);
    if (appended.ok) this.log.memberships.add({ index: appended.value, term, body });
    return appended;
  }

  appendSettings(term: Term, change: SettingsChange): Outcome<SettingsEntry> {
    const { newest } = this.log.settings;
    const body = encodeSettings(newest === null ? firstSettings : settingsOf(newest), change);
    assert(body.length <= settingsBytesMax, "settings fit into the checkpoint's record");
    const appended = this.#appendBody(term, EntryKind.settings, body);
    if (!appended.ok) return appended;
    const entry = { index: appended.value, term, body };
    this.log.settings.add(entry);
    return done(entry);
  }

  /** Appends an entry that does not change the database. */
  #appendBody(term: Term, kind: EntryKind, body: Uint8Array): Outcome<LogIndex> {
    const room = this.log.reserve([body.length]);
    if (!room.ok) return room;
    this.log.begin(body.length).set(body);
    return done(this.#seal(term, kind, body.length, body.length, this.checksum).index);
  }

  appendImage(term: Term, image: CheckedImage): Outcome<EntryFrames> {
    assert(!this.writerStore.isTouched, "an image comes between transactions");
    const body = encodeImageBody(image);
    const room = this.log.reserve([body.length]);
    if (!room.ok) return room;
    this.log.begin(body.length).set(body);
    const { index } = this.#seal(term, EntryKind.image, body.length, body.length, image.checksum);
    const entryFrames = imageFrames(index, term, image);
    this.newRows.addLoad(index);
    this.restart(entryFrames);
    return done(entryFrames);
  }

  shareEntries(isOn: boolean): void {
    this.log.shareEntries(isOn ? this.writerStore : null);
  }

  /** Appends nothing if the entries need more than `logBytesMax` bytes in the log. */
  appendEntries(
    bytes: Uint8Array,
    from: LogIndex,
    images: readonly CheckedImage[],
    logBytesMax = Number.POSITIVE_INFINITY,
  ): Outcome<AppendedEntries, string | NoSpace> {
    assert(!this.writerStore.isTouched, "a node that follows writes nothing of its own");
    const incoming = readIncoming(bytes, from, images, this.#hasher);
    if (!incoming.ok) return incoming;
    if (incoming.value.reduce((sum, { bodyBytes }) => sum + bodyBytes, 0) > logBytesMax)
      return failed(`entries from ${from} on are more than ${logBytesMax} bytes`);
    if (from !== this.log.table.lastIndex + 1)
      return failed(`entry ${from} does not follow entry ${this.log.table.lastIndex}`);
    const room = this.log.reserve(incoming.value.map(({ bodyBytes }) => bodyBytes));
    if (!room.ok) return failed({ fullDisk: room.error });
    const frames: EntryFrames[] = [];
    const answers: EntryReplies[] = [];
    for (const one of incoming.value) {
      const { entry, body } = one.type === "changes" ? this.#restore(one.changes) : one;
      const entryFrames = this.#appendIncoming(entry, body);
      if (entryFrames !== null) frames.push(entryFrames);
      const { index } = entry.header;
      if (entry.kind === EntryKind.image) this.newRows.addLoad(index);
      if (entry.kind !== EntryKind.pages) continue;
      const { answers: kept, rows, leaderTimeMs, partCount } = entry.pages;
      if (kept.length > 0) answers.push({ index, bytes: kept });
      if (partCount > 0 && rows.length > 0) this.newRows.addLarge(index, leaderTimeMs);
      else this.newRows.add(index, leaderTimeMs, rows.length, (into) => into.set(rows));
    }
    return done({ frames, answers });
  }

  /** Adds entries that another thread has written to the log. */
  addLeased(entries: IndexedEntries): void {
    assert(!this.writerStore.isTouched, "the lease ends between transactions");
    this.versions.index.addAll(entries);
    for (const pgno of entries.versions.pgnos) this.#hashes.set(pgno, 0n);
    this.writerStore.restart();
  }

  /** Resets the appender after an image has replaced the database. */
  restart(entryFrames: EntryFrames): void {
    this.forgetHashes();
    this.#add(entryFrames);
  }

  /** Drops all known hashes, because pages may have changed. */
  forgetHashes(): void {
    this.#hashes.clear();
  }

  close(): void {
    this.#pending.close();
    this.pendingRows.close();
  }

  #add(entryFrames: EntryFrames, pendingPgnos?: Uint32Array): void {
    this.versions.index.add(entryFrames);
    if (pendingPgnos !== undefined) this.writerStore.committed(pendingPgnos);
    this.writerStore.restart();
  }

  /** Appends a replicated entry. Returns null if it doesn't change what readers see. */
  #appendIncoming(entry: VerifiedEntry, body: Uint8Array): EntryFrames | null {
    this.#assertTerm(entry.header.term);
    if (entry.kind === EntryKind.pages) this.#verifyChecksum(entry.header.index, entry.pages);
    if (entry.kind === EntryKind.image) this.forgetHashes();
    const entryFrames = this.log.appendIncoming(entry, body, this.#differences);
    if (entryFrames !== null) this.#add(entryFrames);
    return entryFrames;
  }

  /** Rebuilds the whole pages of an entry that arrived as deltas. The preceding entry must be the last one in the log. */
  #restore(changes: WireChanges): RestoredEntry {
    const store = this.writerStore;
    const { pageSize } = changes.pages;
    requireFit(pageSize === store.pageSize || store.pagesBefore === 0, "their pages have another size");
    const restored = restoreWireEntry(changes, store, (pgno, page) => pageHash(this.#hasher, pgno, page));
    requireFit(restored.ok, restored.ok ? "" : restored.error);
    return restored.value;
  }

  #verifyChecksum(index: LogIndex, pages: DecodedPages): void {
    const parts = this.log.frameIndexer.partsOf(pages);
    requireFit(parts.ok, `entry ${index} lacks its earlier parts`);
    const all = [...parts.value.map((part) => part.pages), pages];
    const checksum = this.#changes.checksumAfter(this.checksum, all, pages.pageCount);
    requireFit(
      checksum === pages.checksum,
      `after entry ${index} the database's checksum is ${checksum.toString(16)} here, ` +
        `and ${pages.checksum.toString(16)} where the entry was made`,
    );
  }

  /** Completes the current entry. `checksum` is the database's checksum after it. */
  #seal(term: Term, kind: EntryKind, bodyBytes: number, checkedBytes: number, checksum: bigint): LogPoint {
    this.#assertTerm(term);
    return this.log.seal({ kind, term, bodyBytes, checkedBytes }, checksum);
  }

  #assertTerm(term: Term): void {
    assert(term <= this.currentTerm && term >= this.log.last.term, () => `entries of term ${term} may be appended`);
  }
}

/** A replicated entry was made from another database than this node's. The log stays readable, but nothing more may be appended. */
export class DivergenceError extends Error {
  override readonly name = "DivergenceError";
}

function requireFit(fits: boolean, reason: string): asserts fits {
  if (!fits) throw new DivergenceError(reason);
}

/** Returns the frames of an entry that replaces the whole database. */
export function imageFrames(index: LogIndex, term: Term, { file, beneath, ...shape }: CheckedImage): EntryFrames {
  const { pageSize, pageCount, checksum } = shape;
  const nowhere = { pgnos: new Uint32Array(0), segments: new Uint32Array(0), positions: new Float64Array(0) };
  const source = { image: file, ...(beneath !== undefined && { beneath }) };
  return { index, term, pageSize, pageCount, checksum, leaderTimeMs: null, ...nowhere, ...source };
}
