import { describe, expect, test } from "vitest";
import { logIndex, Prng } from "../../../../src/core/base/mod.ts";
import { FileError, isDiskFull } from "../../../../src/core/ports/mod.ts";
import { runCheckpoint } from "../../../../src/core/storage/files/checkpoint.ts";
import { makeReserve } from "../../../../src/core/storage/files/reserve.ts";
import type { Storage } from "../../../../src/core/storage/files/storage.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import {
  differenceAtEnd,
  dir,
  fillSpares,
  firstTerm,
  hasher,
  mustDo,
  mustOpen,
  openStorage,
  randomPage,
} from "./storage-fixture.ts";

const pageSize = 4096;
const segmentBytes = 65_536;

/** A node's storage on a small disk, with the work that other threads do for it. */
class Disk {
  readonly files = new FaultyFiles();
  readonly pages: Uint8Array[] = [];
  readonly #wanted: { path: string; sizeBytes: number }[] = [];
  readonly #rng = new Prng(1);
  storage: Storage;

  constructor(roomBytes: number) {
    this.files.roomBytes = roomBytes;
    this.storage = mustOpen(openStorage(this.files, segmentBytes, 1, this.#wanted));
    this.storage.saveHardState(firstTerm, "n1");
    makeReserve(this.files, dir, segmentBytes);
    fillSpares(this.files, this.storage, this.#wanted);
  }

  /** Writes pages as one transaction. Returns the refusal, or null. */
  write(...pgnos: readonly number[]): string | null {
    const pages = pgnos.map((pgno) => [pgno, randomPage(this.#rng, pageSize)] as const);
    for (const [pgno, page] of pages) this.storage.writerStore.writePage(pgno, page);
    const appended = this.storage.appendPending(firstTerm);
    if (!appended.ok) {
      this.storage.discardPending();
      return appended.error;
    }
    this.storage.flush();
    for (const [pgno, page] of pages) this.pages[pgno - 1] = page;
    return null;
  }

  /** Does what the background thread does now and then. */
  tidy(): void {
    const order = this.storage.planCheckpoint(this.storage.lastIndex);
    if (order !== null) {
      runCheckpoint(this.files, dir, hasher, order);
      this.storage.checkpointed(order.index);
      this.storage.recycle(order.index);
    }
    makeReserve(this.files, dir, segmentBytes);
    try {
      fillSpares(this.files, this.storage, this.#wanted);
    } catch (error) {
      if (!isDiskFull(error)) throw error;
    }
  }

  expectWhole(): void {
    const version = { index: this.storage.lastIndex, pageSize, pages: this.pages };
    expect(differenceAtEnd(this.files, mustOpen(openStorage(this.files, segmentBytes)), version)).toBeNull();
  }
}

test("on a full disk the database stops growing, but can still be updated indefinitely and shrunk to free space", () => {
  const disk = new Disk(2 * 1024 * 1024);
  let refusal: string | null = null;
  for (let pgno = 1; refusal === null; pgno++) {
    refusal = disk.write(pgno);
    if (pgno % 40 === 0 || refusal !== null) disk.tidy();
    // The checkpoint may have freed part of the log.
    if (refusal !== null) refusal = disk.write(pgno);
  }
  expect(refusal).toBe("the disk is full: the database can't grow, but rows can be deleted and replaced");
  expect(disk.storage.room.fullReason).toBe(refusal);
  const full = disk.pages.length;
  expect(full * pageSize).toBeGreaterThan(disk.files.roomBytes / 3);
  for (let round = 0; round < 200; round++) {
    expect(disk.write((round % full) + 1)).toBeNull();
    if (round % 10 === 9) disk.tidy();
  }
  disk.tidy();
  expect(disk.storage.room.hasRoom()).toBe(false);
  disk.expectWhole();
  disk.storage.writerStore.truncate(20);
  mustDo(disk.storage.appendPending(firstTerm));
  disk.storage.flush();
  disk.pages.length = 20;
  disk.tidy();
  expect([disk.storage.room.hasRoom(), disk.storage.room.fullReason]).toEqual([true, null]);
  expect(disk.write(21)).toBeNull();
  disk.expectWhole();
});

describe.each(["at-write", "at-sync"] as const)("a full copy-on-write file system (ENOSPC %s)", (copiesOnWrite) => {
  test("on a full copy-on-write disk, the log stores an accepted entry by freeing reserved space, and rejects the next one", () => {
    const disk = new Disk(2 * 1024 * 1024);
    for (let pgno = 1; pgno <= 5; pgno++) expect(disk.write(pgno)).toBeNull();
    const roomBytes = disk.files.roomBytes;
    disk.files.copiesOnWrite = copiesOnWrite;
    disk.files.roomBytes = disk.files.usedBytes();
    expect(disk.write(2, 3)).toBeNull();
    // Another program takes the rest of the space that the reserve freed.
    disk.files.roomBytes = disk.files.usedBytes();
    expect(disk.write(1)).toBe("no room for the log: the disk is full");
    expect(disk.storage.grantLease(null)).toBeNull();
    expect(disk.storage.appendEntries(new Uint8Array(0), logIndex(7), [])).toMatchObject({
      error: { fullDisk: "no room for the log: the disk is full" },
    });
    disk.expectWhole();
    disk.files.roomBytes = roomBytes;
    disk.tidy();
    expect(disk.write(1, 6)).toBeNull();
    disk.expectWhole();
  });

  test("on a full copy-on-write disk without reserved space, the log deletes its preallocated segments before it fails", () => {
    const disk = new Disk(2 * 1024 * 1024);
    disk.files.remove(`${dir}/reserve`);
    expect(disk.write(1, 2)).toBeNull();
    disk.files.copiesOnWrite = copiesOnWrite;
    disk.files.roomBytes = disk.files.usedBytes();
    expect(disk.write(2)).toBeNull();
    disk.expectWhole();
    for (const name of disk.files.list(`${dir}/log`).filter((name) => name.startsWith("spare")))
      disk.files.remove(`${dir}/log/${name}`);
    disk.files.remove(`${dir}/reserve-spent`);
    disk.files.roomBytes = disk.files.usedBytes();
    expect(() => disk.write(1)).toThrow("no space left");
  });
});

test.each(["its reserve", "another spare"])(
  "the log deletes %s if it lacks the space to rename a spare segment",
  (freed) => {
    const disk = new Disk(2 * 1024 * 1024);
    const { files } = disk;
    expect(disk.write(1)).toBeNull();
    disk.tidy();
    if (freed === "another spare") files.remove(`${dir}/reserve`);
    const [fullBytes, rename] = [files.usedBytes(), files.rename.bind(files)];
    files.rename = (from, to) => {
      if (files.usedBytes() >= fullBytes) throw new FileError("ENOSPC", "no space left on device");
      rename(from, to);
    };
    while (files.usedBytes() >= fullBytes) expect(disk.write(1)).toBeNull();
    files.roomBytes = files.usedBytes();
    expect(disk.write(1)).toBe("no room for the log: the disk is full");
    disk.expectWhole();
  },
);

test("a checkpoint and a restart both succeed on a full disk by deleting the file that reserves emergency space", () => {
  const disk = new Disk(2 * 1024 * 1024);
  for (let pgno = 1; pgno <= 10; pgno++) expect(disk.write(pgno)).toBeNull();
  disk.files.roomBytes = disk.files.usedBytes();
  const order = disk.storage.planCheckpoint(disk.storage.lastIndex);
  if (order === null) throw new Error("nothing to do");
  runCheckpoint(disk.files, dir, hasher, order);
  expect(disk.files.exists(`${dir}/reserve`)).toBe(false);
  disk.files.roomBytes = Number.POSITIVE_INFINITY;
  makeReserve(disk.files, dir, segmentBytes);
  disk.files.remove(`${dir}/truncation`);
  disk.files.roomBytes = disk.files.usedBytes();
  disk.expectWhole();
});

test("the file that reserves emergency disk space is smaller on a small disk, and is not created on a full one", () => {
  const sizeOn = (roomBytes: number): number | null => {
    const files = new FaultyFiles();
    files.roomBytes = roomBytes;
    makeReserve(files, dir, segmentBytes);
    expect(files.exists(`${dir}/reserve.tmp`)).toBe(false);
    return files.exists(`${dir}/reserve`) ? files.bytes(`${dir}/reserve`).length : null;
  };
  expect([Number.POSITIVE_INFINITY, 320_000, 1000].map(sizeOn)).toEqual([segmentBytes, 20_000, null]);
});

test("database growth is rejected on a nearly full disk even if the current log segment has space", () => {
  const disk = new Disk(Number.POSITIVE_INFINITY);
  expect(disk.write(1, 2)).toBeNull();
  disk.files.roomBytes = disk.files.usedBytes() + 1000;
  expect(disk.write(3)).toMatch(/^the disk is full: the database can't grow/);
  expect(disk.write(2)).toBeNull();
});

test("the database grows no further than a majority of the voters have disk space for", () => {
  const disk = new Disk(Number.POSITIVE_INFINITY);
  disk.storage.room.majorityBytesMax = 2 * pageSize;
  expect([disk.write(1, 2), disk.write(3)]).toEqual([
    null,
    expect.stringMatching(/can't grow.*most voters have no room/),
  ]);
  disk.storage.room.majorityBytesMax = pageSize;
  expect([disk.write(2), disk.storage.grantLease(null)]).toEqual([null, null]);
  disk.storage.room.majorityBytesMax = Number.POSITIVE_INFINITY;
  expect(disk.write(3)).toBeNull();
});
