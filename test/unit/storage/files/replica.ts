import { assert, joinBytes, type LogIndex, logIndex, Prng, present, type Term } from "../../../../src/core/base/mod.ts";
import { FileError } from "../../../../src/core/ports/mod.ts";
import { ImageDraft } from "../../../../src/core/storage/background/image-draft.ts";
import { PatchDraft, patchableBase } from "../../../../src/core/storage/background/patch-draft.ts";
import { SnapshotFetch } from "../../../../src/core/storage/background/snapshot-fetch.ts";
import { runCheckpoint } from "../../../../src/core/storage/files/checkpoint.ts";
import { FilePages } from "../../../../src/core/storage/files/file-pages.ts";
import { PageVersions } from "../../../../src/core/storage/files/page-versions.ts";
import type { CheckedImage } from "../../../../src/core/storage/files/shapes.ts";
import type { Storage } from "../../../../src/core/storage/files/storage.ts";
import { type EntryFrames, encodePageChunk, type PageSource } from "../../../../src/core/storage/pages/mod.ts";
import { ImageNames } from "../../../../src/core/storage/work/file-names.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import {
  difference,
  differenceAtEnd,
  dir,
  emptyVersion,
  fillSpares,
  hasher,
  mustDo,
  mustOpen,
  openStorage,
  putImage,
  randomPage,
  snapshotAt,
  type Version,
} from "./storage-fixture.ts";

/** An entry of the model. Equal entries are the same object. */
export interface ModelEntry {
  readonly term: Term;
  /** The database after the entry; null if the entry doesn't change it. */
  readonly version: Omit<Version, "index"> | null;
}

const pagesMax = 30;

/** Storage of one node, with a model of its expected content. */
export class Replica {
  readonly files = new FaultyFiles();
  readonly #rng: Prng;
  readonly #segmentBytes: number;
  readonly #wanted: { path: string; sizeBytes: number }[] = [];
  storage: Storage;
  /** All entries from index 1 on, never compacted. */
  log: ModelEntry[] = [];
  flushed = 0;
  committed = 0;
  readonly #imageNames = new ImageNames();
  #frames: EntryFrames[] = [];
  /** Entries that the node has made as leader, in the format for other nodes. */
  readonly #made = new Map<number, Uint8Array<ArrayBuffer>>();
  /** Another possible end of the log after a crash, besides what was flushed. */
  #otherEnd: { readonly lastIndex: number; readonly log: readonly ModelEntry[] } | null = null;

  constructor(seed: number) {
    this.#rng = new Prng(seed);
    this.#segmentBytes = [4096, 8192, 32_768][this.#rng.below(3)] ?? 4096;
    this.storage = mustOpen(openStorage(this.files, this.#segmentBytes, seed, this.#wanted));
  }

  /** Returns the database at an index of the model. */
  versionAt(at: number): Version {
    for (let index = at; index > 0; index--) {
      const version = this.log[index - 1]?.version;
      if (version !== null && version !== undefined) return { ...version, index: logIndex(index) };
    }
    return emptyVersion;
  }

  // Operations of a leader

  lead(isLeader: boolean): void {
    this.#made.clear();
    this.storage.shareEntries(isLeader);
  }

  /** Returns the entries from `from` on that the node still has. An image must be fetched separately. */
  made(from: LogIndex, through: LogIndex): { readonly bytes: Uint8Array<ArrayBuffer>; readonly count: number } {
    const found: Uint8Array<ArrayBuffer>[] = [];
    for (let index: number = from; index <= through; index++) {
      const entry = this.#made.get(index);
      if (entry === undefined) break;
      found.push(entry);
    }
    return { bytes: joinBytes(found), count: found.length };
  }

  #keepMade(): void {
    const batch = this.storage.log.takeShared();
    if (batch === null || batch.images.length > 0) return;
    let at = 0;
    for (const [nth, size] of batch.carriedSizes.entries()) {
      this.#made.set(batch.first + nth, batch.bytes.slice(at, at + size));
      at += size;
    }
  }

  transaction(term: Term): void {
    const store = this.storage.writerStore;
    const { pageSize } = store;
    const pages = this.versionAt(this.log.length).pages.slice();
    for (let writes = 1 + this.#rng.below(this.#rng.chance(1, 6) ? 30 : 4); writes > 0; writes--) {
      if (this.#rng.chance(1, 14)) {
        const pageCount = this.#rng.below(pages.length + 1);
        store.truncate(pageCount);
        pages.length = pageCount;
        continue;
      }
      const pgno = 1 + this.#rng.below(Math.min(pagesMax, pages.length + 2));
      const page = randomPage(this.#rng, pageSize);
      store.writePage(pgno, page);
      while (pages.length < pgno) pages.push(new Uint8Array(pageSize));
      pages[pgno - 1] = page;
    }
    const entryFrames = mustDo(this.storage.appendPending(term));
    if (entryFrames === null) return;
    while (this.log.length + 1 < entryFrames.index) this.log.push({ term, version: null });
    this.log.push({ term, version: { pageSize, pages } });
    this.#frames.push(entryFrames);
    this.#keepMade();
  }

  noop(term: Term): void {
    mustDo(this.storage.appendNoop(term));
    this.log.push({ term, version: null });
    this.#keepMade();
  }

  membership(term: Term): void {
    mustDo(this.storage.appendMembership(term, Uint8Array.of(this.#rng.below(256))));
    this.log.push({ term, version: null });
    this.#keepMade();
  }

  image(term: Term): void {
    const pageSize = this.#rng.chance(1, 2) ? 512 : 1024;
    const pages = Array.from({ length: this.#rng.below(12) }, () => randomPage(this.#rng, pageSize));
    const file = this.#imageNames.next(this.files.list(dir));
    const entryFrames = mustDo(this.storage.appendImage(term, putImage(this.files, file, pageSize, pages)));
    this.log.push({ term, version: { pageSize, pages } });
    this.#frames.push(entryFrames);
    this.#keepMade();
  }

  flush(): void {
    this.storage.flush();
    this.flushed = this.log.length;
  }

  /** Returns the pages of the database at a committed index. */
  snapshot(at: number): PageSource {
    const { base } = this.storage.versions.index;
    const reader = new PageVersions(this.files, dir, hasher, base);
    for (const entryFrames of this.#frames)
      if (entryFrames.index > base.index && entryFrames.index <= at) reader.index.add(entryFrames);
    return snapshotAt(reader, logIndex(at));
  }

  // Operations of a follower

  truncateFrom(index: number): void {
    this.#otherEnd = { lastIndex: index - 1, log: this.log.slice(0, index - 1) };
    this.storage.truncateFrom(logIndex(index));
    this.log.length = index - 1;
    this.flushed = index - 1;
    this.#frames = this.#frames.filter((entryFrames) => entryFrames.index < index);
    this.#otherEnd = null;
  }

  append(bytes: Uint8Array, entries: readonly ModelEntry[], images: readonly CheckedImage[]): void {
    const from = logIndex(this.log.length + 1);
    this.log.push(...entries);
    const { frames } = mustDo(this.storage.appendEntries(bytes, from, images));
    this.#frames.push(...frames);
    this.flush();
  }

  /** Fetches a database. Some chunks arrive late, twice or damaged. */
  fetch(pages: PageSource, checksum: bigint, mayPatch = false): CheckedImage {
    const { pageSize, pageCount } = pages;
    const disk = { files: this.files, dir, hasher };
    const shape = { pageSize, pageCount, checksum };
    const base = mayPatch ? patchableBase(disk, shape) : null;
    const begin = (): SnapshotFetch =>
      new SnapshotFetch(
        hasher,
        shape,
        base === null ? new ImageDraft(disk, shape, "db.sqlite") : new PatchDraft(disk, shape, base, "store"),
      );
    let fetch = begin();
    let asks = [...fetch.asks()];
    while (!fetch.isWhole) {
      if (this.#rng.chance(1, 20)) {
        // Restarts the transfer with the existing file.
        fetch.draft.close();
        fetch = begin();
        asks = [...fetch.asks()];
      }
      const ask = asks.splice(this.#rng.below(asks.length), 1)[0];
      if (ask === undefined) continue;
      const chunk = encodePageChunk(pages, ask, hasher);
      if (this.#rng.chance(1, 10)) {
        const wrong = chunk.slice();
        const at = this.#rng.below(wrong.length);
        wrong[at] = (wrong[at] ?? 0) ^ 1;
        assert(!fetch.take(wrong).ok, "a damaged chunk is refused");
      }
      mustDo(fetch.take(chunk));
      asks.push(...fetch.asks());
    }
    const image = mustDo(fetch.finish(this.#imageNames));
    fetch.draft.close();
    return image;
  }

  /** Returns a file of this node as pages. */
  imagePages(file: string, pageSize: number): PageSource {
    return new FilePages(this.files.open(`${dir}/${file}`, "read"), pageSize);
  }

  install(leader: Replica, at: LogIndex): void {
    const snapshot = present(leader.storage.describeSnapshot(at), "a snapshot can be had");
    const image = this.fetch(leader.snapshot(at), snapshot.checksum, this.#rng.chance(3, 4));
    this.#otherEnd = { lastIndex: at, log: leader.log.slice(0, at) };
    const entryFrames = this.storage.installSnapshot(snapshot, image);
    this.log = leader.log.slice(0, at);
    this.flushed = at;
    this.committed = at;
    this.#frames = [...this.#frames.filter(({ index }) => index < at), entryFrames];
    this.#otherEnd = null;
  }

  // Operations of both

  /** Runs a checkpoint like the background thread. Calls `midway` between its steps. */
  checkpoint(midway: () => void): boolean {
    const order = this.storage.planCheckpoint(
      logIndex(Math.max(0, this.committed - (this.#rng.chance(1, 2) ? 0 : this.#rng.below(3)))),
    );
    if (order === null) return false;
    midway();
    runCheckpoint(this.files, dir, hasher, order);
    midway();
    this.storage.checkpointed(order.index);
    this.storage.recycle(order.index);
    const { base } = this.storage.versions.index;
    this.#frames = this.#frames.filter(({ index }) => index > base.index);
    return true;
  }

  fillSpares(): void {
    fillSpares(this.files, this.storage, this.#wanted);
  }

  /** Crashes and restarts the machine. Sometimes the start is interrupted too. */
  crash(term: Term): void {
    this.files.crash(() => this.#rng.below(1000) / 1000);
    this.#wanted.length = 0;
    if (this.#rng.chance(1, 3)) {
      this.files.failAt = this.files.calls + 1 + this.#rng.below(8);
      try {
        openStorage(this.files, this.#segmentBytes, this.#rng.word(), this.#wanted);
      } catch (error) {
        if (!(error instanceof FileError && error.code === "EIO")) throw error;
      }
      this.files.crash(() => this.#rng.below(1000) / 1000);
      this.#wanted.length = 0;
    }
    this.storage = mustOpen(openStorage(this.files, this.#segmentBytes, this.#rng.word(), this.#wanted));
    const { lastIndex } = this.storage;
    const isOther = lastIndex === this.#otherEnd?.lastIndex && this.#isOtherEnd(lastIndex);
    assert(isOther || lastIndex >= this.flushed, `${lastIndex} is recovered, ${this.flushed} was flushed`);
    this.log = isOther ? [...(this.#otherEnd?.log ?? [])] : this.log.slice(0, lastIndex);
    // Parts of a transaction that the node was writing.
    while (this.log.length < lastIndex) this.log.push({ term: this.storage.lastTerm, version: null });
    this.#otherEnd = null;
    this.flushed = lastIndex;
    this.#frames = [...this.storage.frames];
    this.committed = Math.max(Math.min(this.committed, lastIndex), this.storage.readableFrom);
    const found = differenceAtEnd(this.files, this.storage, this.versionAt(lastIndex));
    assert(found === null, `recovered at ${lastIndex}: ${found}`);
    this.storage.saveHardState(term, null);
  }

  /** Returns whether the database is that of the other possible end. Both may have the same last index. */
  #isOtherEnd(lastIndex: number): boolean {
    if (lastIndex < this.flushed || this.log.length < lastIndex) return true;
    const own = this.log;
    this.log = [...(this.#otherEnd?.log ?? [])];
    const isOther = differenceAtEnd(this.files, this.storage, this.versionAt(lastIndex)) === null;
    this.log = own;
    return isOther;
  }

  /** Checks what readers see at every readable index. */
  judge(): void {
    for (
      let at = Math.max(this.storage.readableFrom, this.storage.versions.index.base.index);
      at <= this.committed;
      at++
    ) {
      const snapshot = snapshotAt(this.#readerThrough(at), logIndex(at));
      const found = difference(snapshot, this.versionAt(at));
      assert(found === null, `at ${at}: ${found}`);
    }
  }

  #readerThrough(at: number): PageVersions {
    const { base } = this.storage.versions.index;
    const reader = new PageVersions(this.files, dir, hasher, base);
    for (const entryFrames of this.#frames)
      if (entryFrames.index > base.index && entryFrames.index <= at) reader.index.add(entryFrames);
    return reader;
  }
}
