import { describe, expect, test } from "vitest";
import { logIndex, Prng, present, term } from "../../../../src/core/base/mod.ts";
import { DamageError, FileError } from "../../../../src/core/ports/mod.ts";
import { BackgroundFetches } from "../../../../src/core/storage/background/background-fetches.ts";
import { marginBytes } from "../../../../src/core/storage/background/fetch-room.ts";
import {
  type CheckedImage,
  checksumOf,
  runCheckpoint,
  type Storage,
  stageReplacement,
} from "../../../../src/core/storage/files/mod.ts";
import { InspectedDir } from "../../../../src/core/storage/inspection/mod.ts";
import { encodePageChunk, pageHash } from "../../../../src/core/storage/pages/mod.ts";
import { type FromBackground, ImageNames } from "../../../../src/core/storage/work/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { Rng } from "../../../support/rng.ts";
import {
  difference,
  differenceAtEnd,
  dir,
  filledPage,
  firstTerm,
  hasher,
  mustDo,
  mustOpen,
  openStorage,
  readerOf,
  snapshotAt,
  type Version,
} from "../files/storage-fixture.ts";
import { entropy } from "../workers/worker-double.ts";

const pageSize = 4096;
const segmentBytes = 65_536;
const rng = new Prng(1);
const start = { index: logIndex(500), term: firstTerm, membership: null, settings: null };
const range = (first: number, count: number): number[] => Array.from({ length: count }, (_, nth) => first + nth);

/** Returns the database with other content in these pages, which may be new. */
function changed(from: Version, pgnos: readonly number[], pageCount = Math.max(from.pages.length, ...pgnos)): Version {
  const pages = from.pages.slice(0, pageCount);
  for (const pgno of pgnos) pages[pgno - 1] = filledPage(rng, pageSize);
  return { index: start.index, pageSize, pages };
}

const shapeOf = ({ pages }: Version) => ({
  pageSize,
  pageCount: pages.length,
  checksum: checksumOf(BigUint64Array.from(pages, (page, nth) => pageHash(hasher, nth + 1, page))),
});

type End = Extract<FromBackground, { type: "fetch-done" | "fetch-failed" }>;

/** The storage of a follower, and its background thread's downloads. */
class Follower {
  readonly files: FaultyFiles;
  readonly storage: Storage;
  readonly fetches: BackgroundFetches;
  readonly #posted: FromBackground[] = [];
  nowMs = 0;
  receivedBytes = 0;
  /** The most that the files have taken during downloads. */
  peakBytes = 0;

  constructor(files: FaultyFiles) {
    this.files = files;
    this.storage = mustOpen(openStorage(files, segmentBytes));
    const clock = { nowMs: () => this.nowMs, monotonicMs: () => this.nowMs };
    const post = (message: FromBackground): void => void this.#posted.push(message);
    const loadSqlite = (): Promise<never> => Promise.reject(new Error("a download needs no SQLite"));
    this.fetches = new BackgroundFetches({ files, dir, hasher, clock, entropy, post, loadSqlite }, new ImageNames());
  }

  /** Returns null if the download was interrupted. `midway` runs before each chunk, and interrupts it by returning true. */
  download(version: Version, midway: (nth: number) => boolean = () => false): End | null {
    const readPages = (pgno: number, into: Uint8Array): void =>
      into.set(Buffer.concat(version.pages.slice(pgno - 1, pgno - 1 + into.length / pageSize)));
    const shape = shapeOf(version);
    this.#posted.length = 0;
    this.peakBytes = this.files.usedBytes();
    this.receivedBytes = 0;
    this.fetches.begin({ type: "fetch-begin", id: 1, shape, patchUntil: start.index }, "db.sqlite");
    for (const [nth, message] of this.#posted.entries()) {
      if (message.type === "fetch-done" || message.type === "fetch-failed") return message;
      if (message.type !== "fetch-ask" || midway(nth)) break;
      const bytes = encodePageChunk({ ...shape, readPages }, message.ask, hasher);
      this.receivedBytes += bytes.length;
      this.fetches.take({ type: "fetch-chunk", id: 1, ask: message.ask, bytes });
      this.peakBytes = Math.max(this.peakBytes, this.files.usedBytes());
    }
    return null;
  }

  fetch(version: Version): CheckedImage {
    const end = this.download(version);
    if (end?.type !== "fetch-done") throw new Error(end?.reason);
    return end.image;
  }

  write(version: Version, pgnos: readonly number[]): void {
    for (const pgno of pgnos) this.storage.writerStore.writePage(pgno, present(version.pages[pgno - 1], "it has it"));
    mustDo(this.storage.appendPending(firstTerm));
    this.storage.flush();
  }

  checkpoint(): void {
    const command = present(this.storage.planCheckpoint(this.storage.lastIndex), "there is something to copy");
    expect(this.fetches.admitsCheckpoint(command.index)).toBe(true);
    runCheckpoint(this.files, dir, hasher, command);
    this.storage.checkpointed(command.index);
    this.storage.recycle(command.index);
  }

  leaveRoom(pages: number): void {
    this.storage.room.dropSpares();
    this.files.roomBytes = this.files.usedBytes() + marginBytes + pages * pageSize;
  }
}

/** Returns a stopped node's disk with this database in its base file. */
function diskWith(version: Version): FaultyFiles {
  const node = new Follower(new FaultyFiles());
  node.storage.saveHardState(firstTerm, null);
  node.write(version, range(1, version.pages.length));
  node.checkpoint();
  node.storage.close();
  return node.files;
}

const empty: Version = { index: logIndex(0), pageSize, pages: [] };
const old = changed(empty, range(1, 600));
const disk = diskWith(old);
const follower = (): Follower => new Follower(disk.clone());

test.for([
  ["the same size", changed(old, [1, 7, 8, 600])],
  ["grown", changed(old, [1, 300, 601, 602])],
  ["shrunk", changed(old, [1, 2], 100)],
  ["unchanged", changed(old, [])],
] as const)(
  "a snapshot needs room only for its differences, and an open reader keeps the old state (%s)",
  ([, next]) => {
    const node = follower();
    const { files, storage } = node;
    node.leaveRoom(8);
    const reader = readerOf(files, storage);
    const before = snapshotAt(reader, storage.lastIndex);
    const lateReader = readerOf(files, storage);
    const frames = storage.installSnapshot(start, node.fetch(next));
    reader.index.add(frames);
    lateReader.index.add(frames);
    const after = snapshotAt(reader, start.index);
    expect([difference(before, old), difference(after, next)]).toEqual([null, null]);
    node.checkpoint();
    expect([difference(after, next), difference(snapshotAt(lateReader, start.index), next)]).toEqual([null, null]);
    storage.close();
    expect(files.list(dir)).toEqual(["checkpoint", "db.sqlite", "db.sums", "hard-state", "snapshot", "truncation"]);
    expect(Buffer.compare(files.bytes(`${dir}/db.sqlite`), Buffer.concat(next.pages))).toBe(0);
  },
);

test("a stop right after a snapshot leaves its state in db.sqlite", () => {
  const node = follower();
  const next = changed(old, [9, 601]);
  node.storage.installSnapshot(start, node.fetch(next));
  node.storage.close();
  expect(Buffer.compare(node.files.bytes(`${dir}/db.sqlite`), Buffer.concat(next.pages))).toBe(0);
  expect(differenceAtEnd(node.files, mustOpen(openStorage(node.files, segmentBytes)), next)).toBeNull();
});

describe("a power cut at any step leaves the old state or the new one, and the next start needs no room", () => {
  const small = changed(empty, range(1, 12));
  const smallDisk = diskWith(small);
  const catchUp = (node: Follower, next: Version, later: Version, committed: () => void): void => {
    node.storage.installSnapshot(start, node.fetch(next));
    committed();
    node.write(later, [2, 5]);
    node.checkpoint();
  };
  const replace = (node: Follower, next: Version, _: Version, committed: () => void): void => {
    const { file, ...shape } = node.fetch(next);
    stageReplacement({ files: node.files, dir, hasher }, { ...start, ...shape, index: logIndex(1) }, file);
    committed();
    node.storage.close();
    mustOpen(openStorage(node.files, segmentBytes));
  };
  const [grown, shrunk] = [changed(small, [2, 9, 13, 14]), changed(small, [2, 3], 7)];

  test.for([
    ["a snapshot that grows", catchUp, grown],
    ["a snapshot that shrinks", catchUp, shrunk],
    ["a replacement that grows", replace, grown],
    ["a replacement that shrinks", replace, shrunk],
  ] as const)("%s", ([name, procedure, next]) => {
    const later = changed(next, [2, 5]);
    let isThrough = false;
    for (let step = 1; !isThrough; step++) {
      const node = new Follower(smallDisk.clone());
      const { files } = node;
      const { random } = new Rng(step, name);
      let allowed = [small, next];
      files.failAt = files.calls + step;
      isThrough = survives(() => procedure(node, next, later, () => (allowed = [next, later])));
      files.crash(random);
      expect(mustDo(InspectedDir.open(files, dir, hasher)).damagedPages().size).toBe(0);
      files.failAt = files.calls + 1 + (step % 17);
      survives(() => openStorage(files, segmentBytes));
      files.crash(random);
      if (procedure === catchUp) files.roomBytes = files.usedBytes();
      const storage = mustOpen(openStorage(files, segmentBytes));
      expect(
        allowed.map((version) => differenceAtEnd(files, storage, version)),
        `step ${step}`,
      ).toContain(null);
    }
  });
});

function survives(act: () => void): boolean {
  try {
    act();
    return true;
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    return false;
  }
}

test("an interrupted download resumes with the pages that it has, also towards a later snapshot", () => {
  const next = changed(old, range(1, 300));
  const first = follower();
  expect(first.download(next, (nth) => nth === 4)).toBeNull();
  const node = new Follower(first.files);
  const later = changed(next, [3]);
  node.storage.installSnapshot(start, node.fetch(later));
  expect(node.receivedBytes).toBeLessThan(65 * pageSize);
  node.checkpoint();
  expect(differenceAtEnd(node.files, node.storage, later)).toBeNull();
});

test("a page that a checkpoint changes during the download is fetched by the next attempt", () => {
  const node = follower();
  const next = changed(old, [9]);
  node.write(changed(old, [5]), [5]);
  const end = node.download(next, (nth) => {
    if (nth === 2) node.checkpoint();
    return false;
  });
  expect(end).toMatchObject({ type: "fetch-failed", reason: expect.stringContaining("a checkpoint has changed") });
  node.storage.installSnapshot(start, node.fetch(next));
  node.checkpoint();
  expect(differenceAtEnd(node.files, node.storage, next)).toBeNull();
});

test("no earlier state is checkpointed beneath a finished patch, and dropping the patch frees all its room", () => {
  const node = follower();
  const usedBytes = node.files.usedBytes();
  const { file } = node.fetch(changed(old, [9, 601]));
  expect(node.fetches.admitsCheckpoint(logIndex(start.index - 1))).toBe(false);
  node.fetches.remove(file);
  expect(node.fetches.admitsCheckpoint(logIndex(start.index - 1))).toBe(true);
  expect(node.files.usedBytes()).toBe(usedBytes);
});

test("a patch heals a damaged page and a damaged hash", () => {
  const files = disk.clone();
  const node = new Follower(files);
  files.open(`${dir}/db.sqlite`, "write").writeAt(Uint8Array.of(1, 2, 3), 20 * pageSize);
  files.open(`${dir}/db.sums`, "write").writeAt(Uint8Array.of(1, 2, 3), 30 * 8);
  node.storage.installSnapshot(start, node.fetch(old));
  node.checkpoint();
  expect(differenceAtEnd(files, node.storage, old)).toBeNull();
});

test("a start names a patch that is damaged", () => {
  const node = follower();
  const image = node.fetch(changed(old, [9]));
  node.storage.installSnapshot(start, image);
  node.files.open(`${dir}/${image.file}`, "write").truncate(100);
  expect(openStorage(node.files, segmentBytes)).toMatchObject({
    isDamage: true,
    error: expect.stringContaining("image-1.patch"),
  });
});

test("a start refuses to apply a patch while db.sqlite is missing, and goes on once the file is back", () => {
  const node = follower();
  const { files } = node;
  const next = changed(old, [600]);
  node.storage.installSnapshot(start, node.fetch(next));
  files.rename(`${dir}/db.sqlite`, `${dir}/moved`);
  expect(openStorage(files, segmentBytes)).toMatchObject({
    isDamage: true,
    error: expect.stringContaining("db.sqlite is missing"),
  });
  files.rename(`${dir}/moved`, `${dir}/db.sqlite`);
  expect(differenceAtEnd(files, mustOpen(openStorage(files, segmentBytes)), next)).toBeNull();
});

test("pages that a shortened db.sqlite lacks count as damage, so that a replica heals", () => {
  const { files, storage } = follower();
  const snapshot = snapshotAt(readerOf(files, storage), storage.lastIndex);
  files.open(`${dir}/db.sqlite`, "write").truncate(300.5 * pageSize);
  expect(() => snapshot.readPage(301, new Uint8Array(pageSize))).toThrow(DamageError);
  expect(() => snapshot.readPages(299, new Uint8Array(4 * pageSize))).toThrow(DamageError);
});

test("a replacement whose patch no longer fits leaves the old data", () => {
  const node = follower();
  const { file, ...shape } = node.fetch(changed(old, [9]));
  stageReplacement({ files: node.files, dir, hasher }, { ...start, ...shape, term: term(1) }, file);
  const other = changed(old, [5]);
  node.write(other, [5]);
  runCheckpoint(
    node.files,
    dir,
    hasher,
    present(node.storage.planCheckpoint(node.storage.lastIndex), "it has changed"),
  );
  expect(differenceAtEnd(node.files, mustOpen(openStorage(node.files, segmentBytes)), other)).toBeNull();
});

describe("without room", () => {
  test("a download says how much it needs, frees what it took, and is not repeated until that much is free", () => {
    const node = follower();
    const next = changed(old, range(1, 250));
    node.leaveRoom(100);
    const usedBytes = node.files.usedBytes();
    const reason = expect.stringMatching(/^catching up needs 1\.6 MB of disk space, so free another 6\d\d kB$/);
    expect(node.download(next)).toMatchObject({ lacks: "room", reason });
    expect(node.files.usedBytes()).toBe(usedBytes);
    node.leaveRoom(200);
    expect(node.download(changed(next, [1]))).toMatchObject({ lacks: "room" });
    expect([node.receivedBytes, node.peakBytes]).toEqual([0, usedBytes]);
    node.leaveRoom((1_600_000 - marginBytes) / pageSize);
    expect(node.fetch(next).beneath).toBe("db.sqlite");
  });

  describe("in a larger database", () => {
    const large = changed(empty, range(1, 6_000));
    const largeDisk = diskWith(large);

    test("a patch that is bound to outgrow the disk stops long before it has filled it", () => {
      const node = new Follower(largeDisk.clone());
      node.leaveRoom(4_000);
      const usedBytes = node.files.usedBytes();
      const next = changed(
        large,
        range(1, 6_000).filter((pgno) => pgno % 10 !== 0),
      );
      expect(node.download(next)).toMatchObject({ lacks: "room", reason: expect.stringContaining("needs 24 MB") });
      expect(node.peakBytes - usedBytes).toBeLessThan(1_000 * pageSize);
    });

    test("a patch that only seemed too large is stored by the next attempt", () => {
      const node = new Follower(largeDisk.clone());
      node.leaveRoom(4_000);
      const next = changed(large, range(1, 1_500));
      expect(node.download(next)).toMatchObject({ reason: expect.stringContaining("will fit") });
      expect(node.fetch(next).beneath).toBe("db.sqlite");
    });
  });

  test("a snapshot that differs less is noticed after an hour, without a write", () => {
    const node = follower();
    node.leaveRoom(100);
    expect(node.download(changed(old, range(1, 250)))).toMatchObject({ lacks: "room" });
    node.nowMs += 3_600_000;
    const next = changed(old, [4]);
    expect(node.download(next)).toMatchObject({ reason: expect.stringContaining("will fit") });
    expect(node.peakBytes).toBe(node.files.usedBytes());
    expect(node.fetch(next).beneath).toBe("db.sqlite");
  });

  test("a database that is mostly new is refused before any page is sent, and later comes as an image", () => {
    const node = follower();
    const next = changed(old, range(601, 700));
    node.leaveRoom(1000);
    expect(node.download(next)).toMatchObject({ lacks: "room", reason: expect.stringContaining("needs 6.2 MB") });
    expect(node.receivedBytes).toBe(0);
    node.leaveRoom(1400);
    expect(node.fetch(next)).toEqual({ file: "image-1.sqlite", ...shapeOf(next) });
  });

  test("a download asks for the room of the spare segments, and keeps its pages meanwhile", () => {
    const node = follower();
    const next = changed(old, range(1, 100));
    node.leaveRoom(90);
    node.files.roomBytes += 50 * pageSize;
    node.files.put(`${dir}/log/spare-99`, new Uint8Array(50 * pageSize));
    expect(node.download(next)).toMatchObject({ lacks: "spares" });
    node.files.remove(`${dir}/log/spare-99`);
    node.fetch(next);
    expect(node.receivedBytes).toBeLessThan(5 * pageSize);
  });

  test("a quota that the disk does not report is tried again only after a growing pause", () => {
    const node = follower();
    const next = changed(old, range(1, 250));
    node.leaveRoom(100);
    node.files.space = () => ({ freeBytes: 1e9, totalBytes: 1e10 });
    const triesAfter = (pauseMs: number): boolean => {
      node.nowMs += pauseMs;
      expect(node.download(next)).toMatchObject({ lacks: "room", reason: expect.stringContaining("ENOSPC") });
      return node.receivedBytes > 0;
    };
    expect([0, 999, 1, 1999, 1].map(triesAfter)).toEqual([true, false, true, false, true]);
  });
});
