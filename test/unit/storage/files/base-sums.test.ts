import { describe, expect, test } from "vitest";
import { Prng } from "../../../../src/core/base/mod.ts";
import { checksumOf, hashPages, sumsChecksum } from "../../../../src/core/storage/files/base-sums.ts";
import { runCheckpoint } from "../../../../src/core/storage/files/checkpoint.ts";
import type { Storage } from "../../../../src/core/storage/files/storage.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import {
  dir,
  filledPage,
  firstTerm,
  hasher,
  mustOpen,
  openStorage,
  randomPage,
  readerOf,
  snapshotAt,
} from "./storage-fixture.ts";

const pageSize = 4096;
const pageCount = 600; // More than one block of page hashes.
const database = `${dir}/db.sqlite`;
const sums = `${dir}/db.sums`;
const newerPage = filledPage(new Prng(2), pageSize);

/** Returns a data directory with a checkpoint of random pages, and a newer version of page 7 in the log. */
function filledDir(): FaultyFiles {
  const files = new FaultyFiles();
  const rng = new Prng(1);
  const storage = mustOpen(openStorage(files, 16 * 1024 * 1024));
  storage.saveHardState(firstTerm, "n1");
  for (let pgno = 1; pgno <= pageCount; pgno++) storage.writerStore.writePage(pgno, randomPage(rng, pageSize));
  storage.appendPending(firstTerm);
  storage.flush();
  const order = storage.planCheckpoint(storage.lastIndex);
  if (order === null) throw new Error("nothing to do");
  runCheckpoint(files, dir, hasher, order);
  storage.checkpointed(order.index);
  storage.writerStore.writePage(7, newerPage.slice());
  storage.appendPending(firstTerm);
  storage.flush();
  storage.close();
  return files;
}

const opened = (files: FaultyFiles): Storage => mustOpen(openStorage(files, 16 * 1024 * 1024));

describe("corrupt pages in db.sqlite", () => {
  const files = filledDir();
  files.flip(database, 555 * pageSize + 17, 1);
  files.flip(database, 6 * pageSize + 99, 128);
  const storage = opened(files);
  const page = new Uint8Array(pageSize);

  test("reading a corrupt page of db.sqlite from a snapshot throws, even if the page was read ahead", () => {
    const snapshot = snapshotAt(readerOf(files, storage), storage.lastIndex);
    for (const pgno of [1, 512, 513, 555, 557, 600]) snapshot.readPage(pgno, page);
    expect(() => snapshot.readPage(556, page)).toThrow(/page 556 of db.sqlite is corrupt.*load a backup.*directory$/);
    // The same for a page that was read ahead.
    for (let pgno = 550; pgno < 556; pgno++) snapshot.readPage(pgno, page);
    expect(() => snapshot.readPage(556, page)).toThrow(/page 556/);
  });

  test("a backup's bulk read of db.sqlite throws at a corrupt page", () => {
    const snapshot = snapshotAt(readerOf(files, storage), storage.lastIndex);
    snapshot.readPages(1, new Uint8Array(500 * pageSize));
    expect(() => snapshot.readPages(540, new Uint8Array(20 * pageSize))).toThrow(/page 556/);
  });

  test("the writer throws when it reads a corrupt page of db.sqlite", () => {
    storage.writerStore.readPage(1, page);
    expect(() => storage.writerStore.readPage(556, page)).toThrow(/page 556/);
  });

  test("a corrupt page of db.sqlite is harmless if the log has a complete newer version of it", () => {
    snapshotAt(readerOf(files, storage), storage.lastIndex).readPage(7, page);
    expect(page).toEqual(newerPage);
    page.fill(0);
    storage.writerStore.readPage(7, page);
    expect(page).toEqual(newerPage);
  });
});

describe("page checksums at startup", () => {
  const sound = (files: FaultyFiles): bigint =>
    checksumOf(hashPages(files, dir, hasher, { base: "db.sqlite", pageSize, pageCount }));

  test.each<[what: string, harm: (files: FaultyFiles) => void]>([
    ["damaged", (files) => files.flip(sums, 4_000, 2)],
    ["missing", (files) => files.remove(sums)],
    ["too short", (files) => files.put(sums, files.bytes(sums).slice(0, 80))],
    ["too long", (files) => files.put(sums, new Uint8Array(pageCount * 8 + 8))],
  ])("startup rebuilds the page checksum file if it is %s", (_, harm) => {
    const files = filledDir();
    harm(files);
    opened(files).close();
    expect(sumsChecksum(files, dir, "db.sqlite", pageCount)).toBe(sound(files));
  });

  test("startup rejects a corrupt db.sqlite without a page checksum file, and explains how to recover", () => {
    const files = filledDir();
    files.flip(database, 3_000, 4);
    files.remove(sums);
    const refused = openStorage(files, 16 * 1024 * 1024);
    expect(refused.ok ? "opened" : refused.error).toMatch(/db.sqlite is corrupt.*start with an empty/);
    expect(files.exists(sums)).toBe(false);
  });
});
