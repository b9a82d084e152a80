import { describe, expect, test, vi } from "vitest";
import { Budget, logIndex, Prng, Reservation, term } from "../../../../src/core/base/mod.ts";
import { FileError } from "../../../../src/core/ports/mod.ts";
import { runCheckpoint } from "../../../../src/core/storage/files/checkpoint.ts";
import { PendingPages } from "../../../../src/core/storage/files/pending-pages.ts";
import { makeSpare } from "../../../../src/core/storage/files/spare-segments.ts";
import type { Storage } from "../../../../src/core/storage/files/storage.ts";
import { slotFileBytes } from "../../../../src/core/storage/log/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { databaseChecksum } from "../pages/database-checksum.ts";
import {
  difference,
  dir,
  fillSpares,
  firstTerm,
  hasher,
  mustDo,
  mustOpen,
  openStorage,
  putImage,
  readerOf,
  snapshotAt,
} from "./storage-fixture.ts";

const pageSize = 4096;
const megabyte = 1024 * 1024;
const filled = (byte: number, size = pageSize): Uint8Array<ArrayBuffer> => new Uint8Array(size).fill(byte);

function opened(files: FaultyFiles, segmentBytes = megabyte): Storage {
  const storage = mustOpen(openStorage(files, segmentBytes));
  storage.saveHardState(firstTerm, "n1");
  return storage;
}

/** Writes one transaction, given by page numbers and the bytes that fill the pages. */
function write(storage: Storage, pages: Readonly<Record<number, number>>): void {
  for (const [pgno, byte] of Object.entries(pages)) storage.writerStore.writePage(Number(pgno), filled(byte));
}

function checkpoint(files: FaultyFiles, storage: Storage): void {
  const order = storage.planCheckpoint(storage.lastIndex);
  if (order === null) throw new Error("nothing to do");
  runCheckpoint(files, dir, hasher, order);
  storage.checkpointed(order.index);
}

const segmentsIn = (files: FaultyFiles): readonly string[] =>
  files.list(`${dir}/log`).filter((name) => name.endsWith(".log"));

describe("opening storage", () => {
  test("opening an empty data directory creates an empty database and no log segment", () => {
    const files = new FaultyFiles();
    const storage = mustOpen(openStorage(files, megabyte));
    expect([storage.lastIndex, storage.lastTerm, storage.checkpointIndex, storage.logBytes]).toEqual([0, 0, 0, 0]);
    expect(storage.hardState).toEqual({ term: 0, votedFor: null });
    expect([storage.writerStore.pageSize, storage.writerStore.pageCount]).toEqual([4096, 0]);
    expect(files.list(dir)).toEqual(["checkpoint", "db.sqlite", "db.sums", "hard-state", "truncation"]);
    expect(files.list(`${dir}/log`)).toEqual([]);
    expect(files.bytes(`${dir}/db.sqlite`).length).toBe(0);
  });

  test("Raft's saved term and vote survive a power loss", () => {
    const files = new FaultyFiles();
    const storage = opened(files);
    storage.saveHardState(term(7), "some node");
    files.crash(() => 0);
    expect(mustOpen(openStorage(files, megabyte)).hardState).toEqual({ term: 7, votedFor: "some node" });
  });

  test.each([
    ["a new data directory", (_files: FaultyFiles) => {}],
    [
      "a data directory from before state files were preallocated",
      (files: FaultyFiles) => {
        const path = `${dir}/hard-state`;
        const bytes = files.bytes(path);
        files.put(path, bytes.subarray(0, bytes.findLastIndex((byte) => byte !== 0) + 1));
        files.remove(`${dir}/truncation`);
      },
    ],
  ])("saving the term and vote and truncating the log work on a full disk, in %s", (_name, age) => {
    const files = new FaultyFiles();
    const first = mustOpen(openStorage(files, megabyte));
    first.saveHardState(firstTerm, null);
    first.close();
    age(files);
    const storage = mustOpen(openStorage(files, megabyte));
    mustDo(storage.appendNoop(firstTerm));
    mustDo(storage.appendNoop(firstTerm));
    storage.flush();
    files.roomBytes = 0;
    for (const number of [2, 3, 4]) storage.saveHardState(term(number), "some node");
    storage.truncateFrom(logIndex(2));
    files.crash(() => 0);
    const again = mustOpen(openStorage(files, megabyte));
    expect([again.hardState, again.lastIndex]).toEqual([{ term: 4, votedFor: "some node" }, 1]);
  });

  test("startup repairs state files whose creation was interrupted by a crash, and discards a torn first save", () => {
    for (let seed = 1; seed <= 200; seed++) {
      const files = new FaultyFiles();
      const rng = new Prng(seed);
      files.failAt = 1 + rng.below(20);
      try {
        mustOpen(openStorage(files, megabyte)).saveHardState(term(7), "some node");
      } catch (error) {
        if (!(error instanceof FileError)) throw error;
      }
      files.crash(() => rng.below(1000) / 1000);
      const storage = mustOpen(openStorage(files, megabyte));
      expect([0, 7]).toContain(storage.hardState.term);
      for (const name of ["checkpoint", "hard-state", "truncation"]) {
        const bytes = files.bytes(`${dir}/${name}`);
        const isBlank = bytes.every((byte) => byte === 0);
        expect([bytes.length, isBlank]).toEqual([slotFileBytes, name !== "hard-state" || storage.hardState.term === 0]);
      }
    }
  });

  const refusals: readonly [name: string, damage: (files: FaultyFiles) => void, reason: RegExp][] = [
    [
      "a database without a checkpoint record",
      (files) => files.remove(`${dir}/checkpoint`),
      /has no checkpoint record/,
    ],
    ["a missing database file", (files) => files.remove(`${dir}/db.sqlite`), /db.sqlite is shorter .* or missing/],
    ["a truncated database file", (files) => files.put(`${dir}/db.sqlite`, filled(1)), /db.sqlite is shorter/],
    [
      "a missing log segment",
      (files) => files.remove(`${dir}/log/${segmentsIn(files)[0]}`),
      /segment 1 of the log.*is missing/,
    ],
    ["a missing hard state file", (files) => files.remove(`${dir}/hard-state`), /hard-state is older than the log/],
    [
      "no intact copy of the checkpoint record",
      (files) =>
        files.put(
          `${dir}/checkpoint`,
          files.bytes(`${dir}/checkpoint`).map((byte) => byte ^ 1),
        ),
      /the file checkpoint is damaged/,
    ],
  ];
  test.each(refusals)("storage refuses to open a data directory with %s", (_name, damage, reason) => {
    const files = new FaultyFiles();
    const storage = opened(files);
    write(storage, { 1: 1, 2: 2 });
    storage.appendPending(firstTerm);
    storage.flush();
    checkpoint(files, storage);
    write(storage, { 1: 3 });
    storage.appendPending(firstTerm);
    storage.flush();
    storage.close();
    damage(files);
    const again = openStorage(files, megabyte);
    expect(again.ok ? "opened" : again.error).toMatch(reason);
  });
  test("a file that is inaccessible is not taken for deleted", () => {
    const files = new FaultyFiles();
    const storage = opened(files);
    write(storage, { 1: 1 });
    storage.appendPending(firstTerm);
    storage.flush();
    checkpoint(files, storage);
    // As with real files, `exists` is false whatever the error is.
    files.remove(`${dir}/db.sqlite`);
    expect(() => storage.log.checkFiles("db.sqlite")).toThrow("was deleted");
    const open = files.open.bind(files);
    files.open = (path, mode) => {
      if (path.endsWith("db.sqlite")) throw new FileError("EACCES", "permission denied");
      return open(path, mode);
    };
    expect(() => storage.log.checkFiles("db.sqlite")).toThrow("permission denied");
    expect(() => openStorage(files, megabyte)).toThrow("permission denied");
  });
  test("recovery makes a killed process's unsynced entries and term durable", () => {
    const files = new FaultyFiles();
    const storage = opened(files);
    write(storage, { 1: 1 });
    mustDo(storage.appendPending(firstTerm));
    storage.flush();
    files.onChange = (what) => {
      if (what.startsWith("dataSync")) throw new Error("killed");
    };
    write(storage, { 1: 2, 2: 2 });
    mustDo(storage.appendPending(firstTerm));
    expect(() => storage.flush()).toThrow("killed");
    expect(() => storage.saveHardState(term(7), "n1")).toThrow("killed");
    files.onChange = () => {};
    const { lastIndex, hardState } = mustOpen(openStorage(files, megabyte));
    expect([lastIndex, hardState.term]).toEqual([2, 7]);
    // A power failure loses everything that was not synced.
    files.crash(() => 0);
    const again = mustOpen(openStorage(files, megabyte));
    expect([again.lastIndex, again.hardState.term]).toEqual([2, 7]);
  });

  test("a power loss during recovery does not make a killed process's unsynced entries look like corruption", () => {
    for (let seed = 1; seed <= 30; seed++) {
      const rng = new Prng(seed);
      const files = new FaultyFiles();
      const storage = opened(files);
      for (const byte of [1, 2, 3]) {
        write(storage, { 1: byte, 2: byte });
        storage.appendPending(firstTerm);
        files.onChange = (what) => {
          if (byte === 3 && what.startsWith("dataSync")) throw new Error("killed");
        };
        if (byte < 3) storage.flush();
        else expect(() => storage.flush()).toThrow("killed");
      }
      files.onChange = (what) => {
        if (/^dataSync .*log$/.test(what)) throw new Error("no power");
      };
      expect(() => openStorage(files, megabyte)).toThrow("no power");
      files.onChange = () => {};
      files.crash(() => rng.below(1000) / 1000);
      expect(mustOpen(openStorage(files, megabyte)).lastIndex).toBeGreaterThanOrEqual(2);
    }
  });

  test("storage refuses to open a directory that contains only a foreign db.sqlite", () => {
    const files = new FaultyFiles();
    files.put(`${dir}/db.sqlite`, filled(1));
    const storage = openStorage(files, megabyte);
    expect(storage.ok ? "opened" : storage.error).toMatch(/has no checkpoint record/);
  });
});

describe("appending transactions to the log", () => {
  test("pages rewritten with identical content are omitted from the log", () => {
    const files = new FaultyFiles();
    const storage = opened(files);
    write(storage, { 1: 1, 2: 2 });
    expect(mustDo(storage.appendPending(firstTerm))?.pgnos).toEqual(Uint32Array.of(1, 2));
    write(storage, { 1: 1, 2: 2 });
    expect(mustDo(storage.appendPending(firstTerm))).toBe(null);
    expect(storage.lastIndex).toBe(1);
    write(storage, { 1: 1, 2: 9 });
    expect(mustDo(storage.appendPending(firstTerm))?.pgnos).toEqual(Uint32Array.of(2));
    expect(mustDo(storage.appendPending(firstTerm))).toBe(null);
  });

  test("pages that one transaction truncates and then grows back read as zeros", () => {
    const files = new FaultyFiles();
    const storage = opened(files);
    const store = storage.writerStore;
    write(storage, { 1: 1, 2: 2, 3: 3, 4: 4 });
    storage.appendPending(firstTerm);
    write(storage, { 3: 33 });
    store.truncate(1);
    store.writePage(4, filled(44));
    const bytes = filled(255);
    store.readPage(3, bytes);
    expect(bytes).toEqual(filled(0));
    expect(mustDo(storage.appendPending(firstTerm))?.pgnos).toEqual(Uint32Array.of(2, 3, 4));
    storage.flush();
    const pages = [filled(1), filled(0), filled(0), filled(44)];
    const reader = readerOf(files, mustOpen(openStorage(files, megabyte)));
    expect(difference(snapshotAt(reader, logIndex(2)), { index: logIndex(2), pageSize, pages })).toBe(null);
  });

  test("a full disk rejects a large transaction and leaves the log unchanged and usable", () => {
    const files = new FaultyFiles();
    const storage = opened(files, 65_536);
    for (let entry = 1; entry <= 3; entry++) {
      write(storage, { [entry]: entry });
      mustDo(storage.appendPending(firstTerm));
    }
    storage.flush();
    files.roomBytes = 0;
    const pages = Object.fromEntries(Array.from({ length: 40 }, (_, i) => [i + 1, 7]));
    write(storage, pages);
    const refused = storage.appendPending(firstTerm);
    expect(refused.ok ? "appended" : refused.error).toMatch(/the disk is full: the database can't grow/);
    expect(storage.lastIndex).toBe(3);
    storage.discardPending();
    write(storage, { 1: 8 });
    mustDo(storage.appendPending(firstTerm));
    storage.flush();
    files.roomBytes = Number.POSITIVE_INFINITY;
    write(storage, pages);
    mustDo(storage.appendPending(firstTerm));
    storage.flush();
    const again = mustOpen(openStorage(files, 65_536));
    expect([again.lastIndex, again.cut]).toEqual([storage.lastIndex, null]);
    expect(again.writerStore.pageCount).toBe(40);
  });

  test("a transaction too large for memory is logged as several entries and recovered intact", () => {
    const files = new FaultyFiles();
    const storage = opened(files, 16 * megabyte);
    const count = 2500;
    for (let pgno = 1; pgno <= count; pgno++) storage.writerStore.writePage(pgno, filled(pgno % 251));
    const entryFrames = mustDo(storage.appendPending(firstTerm));
    expect(entryFrames?.index).toBe(3);
    storage.flush();
    expect(storage.planCheckpoint(logIndex(2))).toBe(null);
    const again = mustOpen(openStorage(files, 16 * megabyte));
    expect(again.lastIndex).toBe(3);
    const pages = Array.from({ length: count }, (_, i) => filled((i + 1) % 251));
    const snapshot = snapshotAt(readerOf(files, again), again.lastIndex);
    expect(difference(snapshot, { index: logIndex(3), pageSize, pages })).toBe(null);
    expect(databaseChecksum(hasher, snapshot)).toBe(again.checksum);
  });

  test("uncommitted pages beyond the memory limit spill to a temporary file, which is deleted when they are discarded", () => {
    const files = new FaultyFiles();
    files.put("scratch", filled(1));
    const pending = new PendingPages(files, "scratch", 512, 1024);
    expect(files.exists("scratch")).toBe(false);
    for (let pgno = 1; pgno <= 6; pgno++) pending.write(pgno, filled(pgno, 512));
    pending.write(5, filled(55, 512));
    pending.dropAbove(5);
    pending.write(6, filled(66, 512));
    const buffer = new Uint8Array(512);
    const seen = Array.from(pending.pgnos(), (pgno) => pending.view(pgno, buffer)[0]);
    expect(seen).toEqual([1, 2, 3, 4, 55, 66]);
    expect(files.exists("scratch")).toBe(true);
    pending.clear(4096);
    expect([files.exists("scratch"), pending.has(1)]).toEqual([false, false]);
  });

  test("a transaction's uncommitted pages spill to disk once their memory budget is exhausted", () => {
    const [files, budget] = [new FaultyFiles(), new Budget(64 * 1024)];
    const pending = new PendingPages(files, "scratch", pageSize, megabyte, { reservation: new Reservation(budget) });
    for (let pgno = 1; pgno <= 20; pgno++) pending.write(pgno, filled(pgno));
    expect([pending.layout().pages.length, pending.view(20, filled(0))[0]]).toEqual([64 * 1024, 20]);
    pending.close();
    expect(budget.heldBy(null)).toBe(0);
  });

  test("a transaction that changes more pages than the log's page index can hold is rejected, and the next one succeeds", () => {
    const storage = mustOpen(openStorage(new FaultyFiles(), megabyte, 1, [], 2));
    storage.saveHardState(firstTerm, "n1");
    const written = [1, 2, 3, 4].map((pgno) => storage.writerStore.writePage(pgno, filled(pgno)));
    expect(written).toEqual([true, true, true, false]);
    expect(storage.appendPending(firstTerm)).toMatchObject({ error: expect.stringContaining("more pages than") });
    storage.discardPending();
    write(storage, { 1: 1 });
    expect([storage.appendPending(firstTerm).ok, storage.room.fullReason]).toEqual([true, null]);
  });

  test("appending an entry of a term that has not been saved throws", () => {
    const storage = opened(new FaultyFiles());
    expect(() => storage.appendNoop(term(2))).toThrow(/entries of term 2/);
  });
});

describe("log segments", () => {
  test("the log requests and uses spare segments, and recycles checkpointed segments under new names", () => {
    const files = new FaultyFiles();
    const wanted: { path: string; sizeBytes: number }[] = [];
    const storage = mustOpen(openStorage(files, 32_768, 1, wanted));
    storage.saveHardState(firstTerm, null);
    expect(wanted.length).toBe(2);
    fillSpares(files, storage, wanted);
    for (let round = 0; round < 30; round++) {
      for (let entry = 0; entry < 4; entry++) {
        write(storage, { 1: 1 + ((round * 4 + entry) % 250), 2: 1 });
        mustDo(storage.appendPending(firstTerm));
        storage.flush();
      }
      checkpoint(files, storage);
      storage.recycle(storage.checkpointIndex);
      fillSpares(files, storage, wanted);
    }
    const names = files.list(`${dir}/log`);
    expect(names.length).toBeLessThan(8);
    expect(segmentsIn(files).at(-1)).toBe("0000000000000018.log");
    const again = mustOpen(openStorage(files, 32_768));
    expect([again.lastIndex, again.cut]).toEqual([120, null]);
  });

  /** Erases the whole log, with the background thread's part. Returns the bytes written, and the files that have a page of this byte. */
  function erase(files: FaultyFiles, storage: Storage, wanted: Parameters<typeof fillSpares>[2], byte: number) {
    checkpoint(files, storage);
    storage.recycle(storage.checkpointIndex);
    const writes = vi.spyOn(files, "write");
    while (!storage.eraseLog(storage.lastIndex)) fillSpares(files, storage, wanted);
    const writtenBytes = writes.mock.calls.reduce((sum, [, , bytes]) => sum + bytes.length, 0);
    writes.mockRestore();
    const crashed = files.clone();
    crashed.crash(() => 0.5);
    const hasPage = (name: string) => Buffer.from(crashed.bytes(`${dir}/log/${name}`)).includes(Buffer.alloc(64, byte));
    return { writtenBytes, traces: crashed.list(`${dir}/log`).filter(hasPage) };
  }

  test.for([0, 1, 3])(
    "an erasure clears the spares that %i restarts have inherited, and later ones don't rewrite them",
    (restarts) => {
      const files = new FaultyFiles();
      const wanted: { path: string; sizeBytes: number }[] = [];
      const start = () => mustOpen(openStorage(files, megabyte, 1, wanted));
      let storage = start();
      storage.saveHardState(firstTerm, null);
      const append = (byte: number, pageCount: number): void => {
        write(storage, Object.fromEntries(Array.from({ length: pageCount }, (_, at) => [at + 1, byte])));
        mustDo(storage.appendPending(firstTerm));
        storage.flush();
      };
      for (const byte of [7, 8, 7, 8, 7, 8]) append(byte, 200);
      checkpoint(files, storage);
      storage.recycle(storage.checkpointIndex);
      for (let round = 0; round < 4; round++) {
        if (round < restarts) {
          storage.close();
          wanted.length = 0;
          storage = start();
        }
        append(7 + 2 * round, 1);
        // The first spares that were requested are still missing, so all that are ready are recycled segments.
        if (round === 0) for (const { path } of wanted.splice(0)) storage.spareFailed(path);
        const { writtenBytes, traces } = erase(files, storage, wanted, 7 + 2 * round);
        expect(traces).toEqual([]);
        expect(writtenBytes).toBeLessThan(round === 0 ? 3.1 * megabyte : 0.3 * megabyte);
        expect(files.list(`${dir}/log`).filter((name) => name.startsWith("spare"))).toHaveLength(2);
      }
      expect(mustOpen(openStorage(files, megabyte)).lastIndex).toBe(10);
    },
  );

  test("startup deletes spare segments of the wrong size and segments from before the checkpoint", () => {
    const files = new FaultyFiles();
    const storage = opened(files, 16_384);
    for (let entry = 1; entry <= 8; entry++) {
      write(storage, { 1: entry });
      mustDo(storage.appendPending(firstTerm));
      storage.flush();
    }
    checkpoint(files, storage);
    storage.close();
    expect(segmentsIn(files).length).toBe(3);
    makeSpare(files, `${dir}/log/spare-77`, 100);
    const again = mustOpen(openStorage(files, 16_384));
    expect(segmentsIn(files)).toEqual(["0000000000000003.log"]);
    expect(files.exists(`${dir}/log/spare-77`)).toBe(false);
    expect(again.lastIndex).toBe(8);
  });

  test("flushing a group of log entries takes one write and one sync", () => {
    const files = new FaultyFiles();
    const storage = opened(files);
    mustDo(storage.appendNoop(firstTerm));
    storage.flush();
    const calls: string[] = [];
    files.onChange = (what) => calls.push(what.split(" ")[0] ?? "");
    for (let entry = 1; entry <= 5; entry++) {
      write(storage, { 1: entry, 2: 2, 3: entry });
      mustDo(storage.appendPending(firstTerm));
    }
    expect(storage.flush()).toBe(5 * (64 + 128 + 8192) + 4096);
    expect(calls).toEqual(["write", "dataSync"]);
    expect(storage.flush()).toBe(0);
    expect(calls.length).toBe(2);
  });
});

describe("checkpoints", () => {
  test("a checkpoint copies changed pages into db.sqlite and truncates it to the database's size", () => {
    const files = new FaultyFiles();
    const storage = opened(files);
    write(storage, { 1: 1, 2: 2, 3: 3, 4: 4, 5: 5 });
    storage.appendPending(firstTerm);
    storage.flush();
    checkpoint(files, storage);
    write(storage, { 1: 9 });
    storage.writerStore.truncate(3);
    storage.appendPending(firstTerm);
    storage.flush();
    checkpoint(files, storage);
    const expected = new Uint8Array(3 * pageSize);
    for (const [at, byte] of [9, 2, 3].entries()) expected.set(filled(byte), at * pageSize);
    expect(files.bytes(`${dir}/db.sqlite`)).toEqual(expected);
    expect(storage.planCheckpoint(storage.lastIndex)).toBe(null);
    expect(storage.logBytes).toBe(0);
  });

  test("a checkpoint covers only flushed entries, including those without pages", () => {
    const files = new FaultyFiles();
    const storage = opened(files);
    write(storage, { 1: 1 });
    storage.appendPending(firstTerm);
    expect(storage.planCheckpoint(storage.lastIndex)).toBe(null);
    storage.flush();
    storage.appendNoop(firstTerm);
    storage.flush();
    expect(storage.planCheckpoint(logIndex(99))?.index).toBe(2);
    checkpoint(files, storage);
    expect(storage.checkpointIndex).toBe(2);
  });

  test("after an interrupted checkpoint, startup serves no older snapshot, and fails if the log lacks the checkpoint's entry", () => {
    const files = new FaultyFiles();
    const storage = opened(files);
    write(storage, { 1: 1, 2: 2 });
    storage.appendPending(firstTerm);
    storage.flush();
    const order = storage.planCheckpoint(storage.lastIndex);
    let writes = 0;
    files.onChange = (what) => {
      if (what.startsWith(`write ${dir}/db.sqlite`)) writes++;
      if (what.startsWith(`dataSync ${dir}/db.sqlite`)) files.failAt = 0;
    };
    if (order !== null) expect(() => runCheckpoint(files, dir, hasher, order)).toThrow(/input\/output/);
    expect(writes).toBe(1);
    files.onChange = () => {};
    files.crash(() => 0.99);
    const again = mustOpen(openStorage(files, megabyte));
    expect([again.checkpointIndex, again.readableFrom]).toEqual([0, 1]);
    // The file may already contain some of its pages. Without the entry, the file's content would be unknown.
    again.close();
    const path = `${dir}/log/${segmentsIn(files)[0]}`;
    files.put(path, files.bytes(path).fill(0, 64));
    const refused = openStorage(files, megabyte);
    expect(refused.ok ? "opened" : refused.error).toMatch(/the log ends at entry 0, but entry 1 was committed before/);
  });

  test("the checkpoint after an interrupted one never targets an earlier index", () => {
    const files = new FaultyFiles();
    const storage = opened(files);
    write(storage, { 1: 1, 2: 2, 3: 3 });
    storage.appendPending(firstTerm);
    storage.flush();
    checkpoint(files, storage);
    write(storage, { 1: 9 });
    storage.appendPending(firstTerm);
    storage.writerStore.truncate(1);
    storage.appendPending(firstTerm);
    storage.flush();
    const order = storage.planCheckpoint(storage.lastIndex);
    files.onChange = (what) => {
      if (what.startsWith(`dataSync ${dir}/db.sqlite`)) files.failAt = 0;
    };
    if (order !== null) expect(() => runCheckpoint(files, dir, hasher, order)).toThrow(/input\/output/);
    files.onChange = () => {};
    files.crash(() => 0.99);
    // The file is already shortened, so entry 2 is unreadable: some of its pages were only there.
    const again = mustOpen(openStorage(files, megabyte));
    expect([again.checkpointIndex, again.readableFrom, again.lastIndex]).toEqual([1, 3, 3]);
    expect(again.planCheckpoint(logIndex(2))).toBe(null);
    checkpoint(files, again);
    expect(files.bytes(`${dir}/db.sqlite`)).toEqual(filled(9));
  });

  test("a loaded database file replaces the database, while open snapshots still read the old one", () => {
    const files = new FaultyFiles();
    const storage = opened(files);
    write(storage, { 1: 1, 2: 2 });
    storage.appendPending(firstTerm);
    storage.flush();
    checkpoint(files, storage);
    const reader = readerOf(files, storage);
    const old = snapshotAt(reader, storage.lastIndex);
    const image = [filled(7, 1024), filled(8, 1024)];
    reader.index.add(mustDo(storage.appendImage(firstTerm, putImage(files, "image-1.sqlite", 1024, image))));
    expect([storage.writerStore.pageSize, storage.writerStore.pageCount]).toEqual([1024, 2]);
    storage.flush();
    const oldVersion = { index: logIndex(1), pageSize, pages: [filled(1), filled(2)] };
    expect(difference(old, oldVersion)).toBe(null);
    const isolated = readerOf(files, mustOpen(openStorage(files, megabyte)));
    checkpoint(files, storage);
    expect(files.list(dir)).toEqual(["checkpoint", "hard-state", "image-1.sqlite", "image-1.sums", "truncation"]);
    // The old file stays readable for threads that have it open, although no checkpoint should go beyond a pin.
    expect(difference(old, oldVersion)).toBe(null);
    old.release();
    const newVersion = { index: logIndex(2), pageSize: 1024, pages: image };
    // A reader that had not opened the image yet can still open it.
    expect(difference(snapshotAt(isolated, logIndex(2)), newVersion)).toBe(null);
    reader.dropThrough(logIndex(2));
    expect(difference(snapshotAt(reader, logIndex(2)), newVersion)).toBe(null);
    expect(mustOpen(openStorage(files, megabyte)).writerStore.pageSize).toBe(1024);
  });

  test("a checkpoint deletes loaded database files that a later load has replaced", () => {
    const files = new FaultyFiles();
    const storage = opened(files);
    const reader = readerOf(files, storage);
    const install = (byte: number): void => {
      const file = `image-${byte}.sqlite`;
      const image = putImage(files, file, 1024, [filled(byte, 1024)]);
      reader.index.add(mustDo(storage.appendImage(firstTerm, image)));
      storage.flush();
    };
    for (const byte of [1, 2, 3]) install(byte);
    for (const at of [1, 2, 3]) {
      const pages = [filled(at, 1024)];
      expect(difference(snapshotAt(reader, logIndex(at)), { index: logIndex(at), pageSize: 1024, pages })).toBe(null);
    }
    checkpoint(files, storage);
    expect(files.list(dir)).toEqual(["checkpoint", "hard-state", "image-3.sqlite", "image-3.sums", "truncation"]);
    expect(reader.dropThrough(logIndex(3))).toEqual(["db.sqlite", "image-1.sqlite", "image-2.sqlite"]);
    const last = { index: logIndex(3), pageSize: 1024, pages: [filled(3, 1024)] };
    expect(difference(snapshotAt(reader, logIndex(3)), last)).toBe(null);
    const again = readerOf(files, mustOpen(openStorage(files, megabyte)));
    expect(difference(snapshotAt(again, logIndex(3)), last)).toBe(null);
  });
});

test("a snapshot's version stamp changes only at log entries that change pages", () => {
  const files = new FaultyFiles();
  const storage = opened(files);
  write(storage, { 1: 1 });
  storage.appendPending(firstTerm);
  storage.appendNoop(firstTerm);
  write(storage, { 1: 2 });
  storage.appendPending(firstTerm);
  storage.flush();
  const reader = readerOf(files, mustOpen(openStorage(files, megabyte)));
  expect([0, 1, 2, 3].map((at) => snapshotAt(reader, logIndex(at)).stamp)).toEqual([0, 1, 1, 3]);
});
