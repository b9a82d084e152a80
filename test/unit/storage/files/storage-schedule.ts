import { assert, equalBytes, type LogIndex, logIndex, Prng, present } from "../../../../src/core/base/mod.ts";
import { FileError } from "../../../../src/core/ports/mod.ts";
import { runCheckpoint } from "../../../../src/core/storage/files/checkpoint.ts";
import type { PageVersions } from "../../../../src/core/storage/files/page-versions.ts";
import type { SnapshotPages } from "../../../../src/core/storage/files/snapshot-pages.ts";
import type { Storage } from "../../../../src/core/storage/files/storage.ts";
import type { MembershipEntry, SettingsEntry } from "../../../../src/core/storage/log/mod.ts";
import type { EntryFrames } from "../../../../src/core/storage/pages/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { ScheduledTransaction } from "./scheduled-transaction.ts";
import {
  difference,
  differenceAtEnd,
  dir,
  emptyVersion,
  fillSpares,
  firstTerm,
  hasher,
  mustDo,
  mustOpen,
  openStorage,
  putImage,
  randomPage,
  readerOf,
  snapshotAt,
  type Version,
} from "./storage-fixture.ts";

const pagesMax = 40;
/** Last byte of the number of pages in page 1 (sqlite.org/fileformat2.html §1.3). */
const lastSizeByte = 31;

/**
 * Storage of one node under a random schedule: transactions, also open ones, flushes, commits, pinned snapshots, images,
 * checkpoints, recycling, truncations, full disks, and crashes at any time. Every step is compared with a list of
 * versions.
 */
export class StorageSchedule {
  readonly #rng: Prng;
  readonly #seed: number;
  readonly files = new FaultyFiles();
  readonly #segmentBytes: number;
  readonly #wanted: { path: string; sizeBytes: number }[] = [];
  #storage: Storage;
  #reader: PageVersions;
  /** All versions by index, ascending. Entries without pages have none. */
  #versions: Version[] = [emptyVersion];
  #unread: EntryFrames[] = [];
  #memberships: MembershipEntry[] = [];
  #settings: SettingsEntry[] = [];
  #flushed = logIndex(0);
  #committed = logIndex(0);
  /** Index to which the log is being truncated. */
  #cuttingTo: LogIndex | null = null;
  #pins: { snapshot: SnapshotPages; version: Version }[] = [];
  #images = 0;
  #open: ScheduledTransaction | null = null;
  /** Number of events per type, so that tests can check that they happened. */
  readonly counts = {
    crashes: 0,
    kills: 0,
    cuts: 0,
    checkpoints: 0,
    images: 0,
    refusals: 0,
    parts: 0,
    recovered: 0,
    pinned: 0,
    truncations: 0,
    memberships: 0,
    settings: 0,
    commits: 0,
    conflicts: 0,
  };

  constructor(seed: number) {
    this.#seed = seed;
    this.#rng = new Prng(seed);
    this.#segmentBytes = [4096, 8192, 32_768][this.#rng.below(3)] ?? 4096;
    this.#storage = mustOpen(openStorage(this.files, this.#segmentBytes, seed, this.#wanted));
    this.#reader = readerOf(this.files, this.#storage);
    this.#storage.saveHardState(firstTerm, "n1");
  }

  run(steps: number): void {
    for (let step = 0; step < steps; step++) {
      const crashing = this.#rng.chance(1, 6);
      if (crashing) this.files.failAt = this.files.calls + 1 + this.#rng.below(12);
      try {
        this.#step();
        if (crashing && this.#rng.chance(1, 2)) this.#crash();
        this.files.failAt = Number.POSITIVE_INFINITY;
      } catch (error) {
        if (!(error instanceof FileError && error.code === "EIO")) throw error;
        this.#crash();
      }
    }
    this.#crash();
  }

  #step(): void {
    const choice = this.#rng.below(28);
    if (choice < 9) this.#transaction();
    else if (choice < 12) this.#flush();
    else if (choice < 13) this.#noop();
    else if (choice < 14) this.#image();
    else if (choice < 16) this.#pin();
    else if (choice < 17) this.#unpin();
    else if (choice < 19) this.#checkpoint();
    else if (choice < 20) fillSpares(this.files, this.#storage, this.#wanted);
    else if (choice < 22)
      this.#commit(logIndex(this.#committed + this.#rng.below(this.#flushed - this.#committed + 1)));
    else if (choice < 23) this.#truncate();
    else if (choice < 24) this.#membership();
    else if (choice < 25) this.#changeSettings();
    else if (this.#open === null) this.#begin();
    else this.#commitOpen(this.#open);
  }

  get #newest(): Version {
    return present(this.#versions.at(-1), "there is a version");
  }

  #transaction(): void {
    const store = this.#storage.writerStore;
    const { pageSize } = store;
    const pages = this.#newest.pages.slice();
    const cutOff = (pageCount: number): void => {
      store.truncate(pageCount);
      while (pages.length < pageCount) pages.push(new Uint8Array(pageSize));
      pages.length = pageCount;
    };
    for (let writes = 1 + this.#rng.below(this.#rng.chance(1, 8) ? 30 : 4); writes > 0; writes--) {
      if (this.#rng.chance(1, 12)) {
        cutOff(this.#rng.below(pages.length + 1));
        continue;
      }
      const pgno = 1 + this.#rng.below(Math.min(pagesMax, pages.length + (this.#rng.chance(1, 6) ? 4 : 1)));
      const old = pages[pgno - 1];
      const page = this.#nextPage(pgno, old, pageSize);
      store.writePage(pgno, page);
      while (pages.length < pgno) pages.push(new Uint8Array(pageSize));
      pages[pgno - 1] = page;
    }
    const probe = new Uint8Array(pageSize);
    const probed = 1 + this.#rng.below(pages.length + 1);
    if (probed <= pages.length) {
      store.readPage(probed, probe);
      assert(equalBytes(probe, pages[probed - 1] ?? probe), `the open transaction shows its own page ${probed}`);
    }
    if (this.#rng.chance(1, 10)) {
      this.#storage.discardPending();
      return;
    }
    if (this.#rng.chance(1, 12)) this.files.roomBytes = 0;
    const before = this.#storage.lastIndex;
    const appended = this.#storage.appendPending(firstTerm);
    this.files.roomBytes = Number.POSITIVE_INFINITY;
    if (!appended.ok) {
      this.counts.refusals++;
      assert(this.#storage.lastIndex === before, "a refused group left no entry");
      this.#storage.discardPending();
      return;
    }
    if (appended.value === null) {
      assert(
        pages.length === this.#newest.pages.length &&
          pages.every((page, at) => equalBytes(page, this.#newest.pages[at] ?? page)),
        "no entry, no change",
      );
      return;
    }
    if (appended.value.index > before + 1) this.counts.parts++;
    this.#versions.push({ index: appended.value.index, pageSize, pages });
    this.#unread.push(appended.value);
  }

  /** Returns a page to write: the old one, page 1 with another size of the database, or any. */
  #nextPage(pgno: number, old: Uint8Array | undefined, pageSize: number): Uint8Array {
    if (old === undefined || this.#rng.chance(3, 5)) return randomPage(this.#rng, pageSize);
    return pgno === 1 ? old.map((byte, at) => (at === lastSizeByte ? byte + 1 : byte)) : old;
  }

  /** Opens a transaction on the newest committed snapshot. */
  #begin(): void {
    const before = this.#versionAt(this.#committed);
    if (before.pages.length < 2 || this.#committed < this.#storage.readableFrom) return;
    this.#open = new ScheduledTransaction(this.#rng, this.files, this.#reader, this.#committed, before);
  }

  #commitOpen(open: ScheduledTransaction): void {
    if (this.#rng.chance(1, 4)) {
      open.isPinned = false;
      return;
    }
    this.#open = null;
    const { pageSize } = this.#newest;
    const pages = open.commit(this.#storage, this.#newest);
    if (pages === null) {
      this.counts.conflicts++;
      this.#storage.discardPending();
      return;
    }
    const entryFrames = present(mustDo(this.#storage.appendPending(firstTerm)), "a page has changed");
    this.#versions.push({ index: entryFrames.index, pageSize, pages });
    this.#unread.push(entryFrames);
    this.counts.commits++;
  }

  #noop(): void {
    this.#storage.appendNoop(firstTerm);
  }

  #image(): void {
    if (!this.#rng.chance(1, 3)) return;
    this.counts.images++;
    const pageSize = this.#rng.chance(1, 2) ? 512 : 1024;
    const pages = Array.from({ length: this.#rng.below(12) }, () => randomPage(this.#rng, pageSize));
    const file = `image-${++this.#images}.sqlite`;
    const entryFrames = mustDo(this.#storage.appendImage(firstTerm, putImage(this.files, file, pageSize, pages)));
    this.#versions.push({ index: entryFrames.index, pageSize, pages });
    this.#unread.push(entryFrames);
  }

  #membership(): void {
    const body = Uint8Array.of(this.#rng.below(256), this.#rng.below(256));
    const index = mustDo(this.#storage.appendMembership(firstTerm, body));
    this.#memberships.push({ index, term: firstTerm, body });
    this.counts.memberships++;
  }

  #changeSettings(): void {
    const webhook = this.#rng.chance(1, 3) ? null : { through: this.#committed, timeMs: this.#rng.below(1000) };
    const change = this.#rng.chance(1, 3) ? { capture: this.#rng.chance(1, 2) } : { webhook };
    this.#settings.push(mustDo(this.#storage.appendSettings(firstTerm, change)));
    this.counts.settings++;
  }

  #flush(): void {
    // The write may be complete or partial, and the sync fails.
    if (this.#rng.chance(1, 6)) this.files.failAt = Math.min(this.files.failAt, this.files.calls + 2);
    this.#storage.flush();
    this.#flushed = this.#storage.lastIndex;
    if (this.#rng.chance(2, 3)) this.#commit(this.#flushed);
  }

  #commit(through: LogIndex): void {
    this.#committed = through;
    for (
      let entryFrames = this.#unread[0];
      entryFrames !== undefined && entryFrames.index <= through;
      entryFrames = this.#unread[0]
    ) {
      this.#reader.index.add(entryFrames);
      this.#unread.shift();
    }
  }

  #truncate(): void {
    const { lastIndex } = this.#storage;
    if (lastIndex === this.#committed) return;
    const index = logIndex(this.#committed + 1 + this.#rng.below(lastIndex - this.#committed));
    this.#cuttingTo = logIndex(index - 1);
    this.#storage.truncateFrom(index);
    this.#cuttingTo = null;
    this.counts.truncations++;
    this.#flushed = this.#storage.lastIndex;
    assert(this.#flushed === index - 1, "the log was cut");
    this.#unread = this.#unread.filter((entryFrames) => entryFrames.index < index);
    this.#forgetFrom(index);
    this.#judgePins();
  }

  #forgetFrom(index: LogIndex): void {
    this.#versions = this.#versions.filter((version) => version.index < index);
    this.#memberships = this.#memberships.filter((membership) => membership.index < index);
    this.#settings = this.#settings.filter((settings) => settings.index < index);
  }

  #versionAt(at: LogIndex): Version {
    return present(
      this.#versions.findLast(({ index }) => index <= at),
      "every index has a version",
    );
  }

  #pin(): void {
    const from = Math.max(this.#storage.readableFrom, this.#reader.index.base.index);
    if (from > this.#committed) return;
    const at = logIndex(from + this.#rng.below(this.#committed - from + 1));
    this.#pins.push({ snapshot: snapshotAt(this.#reader, at), version: this.#versionAt(at) });
    this.counts.pinned++;
    this.#judgePins();
  }

  #unpin(): void {
    this.#judgePins();
    if (this.#pins.length > 0) this.#pins.splice(this.#rng.below(this.#pins.length), 1);
  }

  #judgePins(): void {
    for (const { snapshot, version } of this.#pins) {
      const found = difference(snapshot, version);
      assert(found === null, `a snapshot pinned at ${snapshot.pinned}: ${found}`);
    }
  }

  #checkpoint(): void {
    const open = this.#open?.isPinned ? [this.#open.since] : [];
    const lowest = Math.min(this.#committed, ...open, ...this.#pins.map(({ snapshot }) => snapshot.pinned ?? 0));
    const upTo = this.#rng.chance(2, 3) ? lowest : this.#rng.below(lowest + 1);
    const order = this.#storage.planCheckpoint(logIndex(upTo));
    if (order === null) return;
    if (this.#rng.chance(1, 3)) this.#midway(() => this.#transaction());
    this.counts.checkpoints++;
    runCheckpoint(this.files, dir, hasher, order);
    this.#judgePins();
    if (this.#rng.chance(1, 3)) this.#midway(() => this.#transaction());
    if (this.#open !== null && this.#rng.chance(1, 3)) this.#commitOpen(this.#open);
    this.#storage.checkpointed(order.index);
    this.#reader.dropThrough(order.index);
    this.#judgePins();
    this.#storage.recycle(order.index);
    this.#judgePins();
  }

  /** Checks entries of which the newest counts: the last one that the checkpoint contains, and all later ones. */
  #judgeNewest(written: readonly SettingsEntry[], recovered: readonly SettingsEntry[]): void {
    const { checkpointIndex } = this.#storage;
    const inForce = written.findLast(({ index }) => index <= checkpointIndex);
    const expected = written.filter((held) => held.index > checkpointIndex || held === inForce);
    const text = (of: readonly SettingsEntry[]): string =>
      JSON.stringify(of.map(({ index, body }) => [index, ...body]));
    assert(text(recovered) === text(expected), `entries ${text(recovered)} instead of ${text(expected)}`);
  }

  #midway(act: () => void): void {
    act();
    if (this.#rng.chance(1, 2)) this.#flush();
  }

  /** Kills the process, whose unsynced changes stay with the system, or also turns off the power. */
  #end(): void {
    this.files.failAt = Number.POSITIVE_INFINITY;
    this.files.roomBytes = Number.POSITIVE_INFINITY;
    if (this.#rng.chance(2, 3)) this.files.crash(() => this.#rng.below(1000) / 1000);
    else this.counts.kills++;
  }

  #crash(): void {
    this.counts.crashes++;
    this.#end();
    this.#wanted.length = 0;
    this.#pins = [];
    this.#open = null;
    this.#unread = [];
    // Opening may be interrupted too, and is then repeated.
    if (this.#rng.chance(1, 3)) {
      this.files.failAt = this.files.calls + 1 + this.#rng.below(6);
      try {
        openStorage(this.files, this.#segmentBytes, this.#rng.word(), this.#wanted);
      } catch (error) {
        if (!(error instanceof FileError && error.code === "EIO")) throw error;
      }
      this.#end();
      this.#wanted.length = 0;
    }
    const storage = mustOpen(openStorage(this.files, this.#segmentBytes, this.#rng.word(), this.#wanted));
    this.#storage = storage;
    this.#reader = readerOf(this.files, storage);
    if (storage.cut !== null) this.counts.cuts++;
    assert(
      storage.lastIndex >= this.#flushed || storage.lastIndex === this.#cuttingTo,
      `${storage.lastIndex} is recovered, ${this.#flushed} was flushed`,
    );
    this.#cuttingTo = null;
    if (storage.lastIndex > this.#flushed) this.counts.recovered++;
    this.#flushed = storage.lastIndex;
    this.#committed = storage.lastIndex;
    this.#forgetFrom(logIndex(storage.lastIndex + 1));
    const found = differenceAtEnd(this.files, storage, this.#newest);
    assert(found === null, `seed ${this.#seed}, recovered at ${storage.lastIndex}: ${found}`);
    const { memberships, settings } = storage.describeLog();
    this.#judgeNewest(this.#memberships, memberships);
    this.#judgeNewest(this.#settings, settings);
    if (storage.hardState.term === 0) storage.saveHardState(firstTerm, "n1");
  }
}
