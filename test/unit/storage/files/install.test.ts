import { expect, test } from "vitest";
import { logIndex, Prng, present, term } from "../../../../src/core/base/mod.ts";
import { FileError } from "../../../../src/core/ports/mod.ts";
import { ImageDraft } from "../../../../src/core/storage/background/image-draft.ts";
import { SnapshotFetch } from "../../../../src/core/storage/background/snapshot-fetch.ts";
import { runCheckpoint } from "../../../../src/core/storage/files/checkpoint.ts";
import { FilePages } from "../../../../src/core/storage/files/file-pages.ts";
import type { CheckedImage } from "../../../../src/core/storage/files/mod.ts";
import { encodeSettings, firstSettings } from "../../../../src/core/storage/log/mod.ts";
import { encodePageChunk, pageHash } from "../../../../src/core/storage/pages/mod.ts";
import { ImageNames } from "../../../../src/core/storage/work/file-names.ts";
import type { FaultyFiles } from "../../../support/faulty-files.ts";
import {
  difference,
  differenceAtEnd,
  dir,
  hasher,
  mustOpen,
  openStorage,
  putImage as putPages,
  readerOf,
  snapshotAt,
} from "./storage-fixture.ts";
import { goOn, recordRun, segmentBytes, versionAt } from "./storage-recording.ts";

const run = recordRun();
const pageSize = 1024;
const pages = [3, 4, 5].map((byte) => new Uint8Array(pageSize).fill(byte));
const membership = { index: logIndex(2), term: term(1), body: Uint8Array.of(7, 8) };
const settings = { index: logIndex(3), term: term(1), body: encodeSettings(firstSettings, { capture: true }) };
const snapshot = { index: logIndex(run.lastIndex + 10), term: term(1), membership, settings };
const installed = { index: snapshot.index, pageSize, pages };

const putImage = (files: FaultyFiles): CheckedImage => putPages(files, "image-7.sqlite", pageSize, pages);

test("installing a snapshot replaces the database and the log, while pinned readers still see the old data", () => {
  const files = run.files.clone();
  const storage = mustOpen(openStorage(files, segmentBytes, 5));
  const reader = readerOf(files, storage);
  const old = snapshotAt(reader, run.lastIndex);
  const entryFrames = storage.installSnapshot(snapshot, putImage(files));
  expect([storage.lastIndex, storage.checkpointIndex, storage.readableFrom]).toEqual(Array(3).fill(snapshot.index));
  const start = { start: { index: snapshot.index, term: 1 }, memberships: [membership], settings: [settings] };
  expect(storage.describeLog()).toMatchObject(start);
  expect(storage.pendingRows.isOn).toBe(true);
  expect(storage.readEntries(run.lastIndex, run.lastIndex, 1)).toBe("compacted");
  const next = goOn(storage, installed);
  expect(next.index).toBe(snapshot.index + 1);
  // A reader adds the image's frames while another snapshot is pinned.
  reader.index.add(entryFrames);
  expect(difference(snapshotAt(reader, snapshot.index), installed)).toBe(null);
  expect(difference(old, versionAt(run.versions, run.lastIndex))).toBe(null);
  // A checkpoint through the image completes everything.
  const order = present(storage.planCheckpoint(snapshot.index), "there is something to settle");
  runCheckpoint(files, dir, hasher, order);
  storage.checkpointed(order.index);
  storage.recycle(order.index);
  expect(files.list(`${dir}/log`).filter((name) => name.endsWith(".log")).length).toBe(1);
  storage.close();
  expect(files.list(dir)).toEqual(["checkpoint", "db.sqlite", "db.sums", "hard-state", "snapshot", "truncation"]);
  const again = mustOpen(openStorage(files, segmentBytes, 6));
  expect([again.lastIndex, again.checkpointIndex, again.cut]).toEqual([next.index, snapshot.index, null]);
  expect(again.describeLog()).toMatchObject(start);
  expect(differenceAtEnd(files, again, next)).toBe(null);
});

test("a reader can open an installed snapshot's file at any point of a concurrent checkpoint", () => {
  for (let before = 0; ; before++) {
    const files = run.files.clone();
    const storage = mustOpen(openStorage(files, segmentBytes, 5));
    const reader = { files: Object.create(files) as FaultyFiles, calls: 0 };
    const versions = readerOf(reader.files, storage);
    versions.index.add(storage.installSnapshot(snapshot, putImage(files)));
    const order = present(storage.planCheckpoint(snapshot.index), "there is something to settle");
    const between = <T>(call: () => T): T => {
      if (reader.calls++ === before) runCheckpoint(files, dir, hasher, order);
      return call();
    };
    reader.files.open = (path, mode) => between(() => files.open(path, mode));
    reader.files.exists = (path) => between(() => files.exists(path));
    expect(difference(snapshotAt(versions, snapshot.index), installed)).toBe(null);
    if (reader.calls <= before) break;
  }
});

test("a crash at any step of a snapshot installation leaves either the complete old state or the complete new one", () => {
  const outcomes = { old: 0, new: 0 };
  for (const seed of [1, 2, 3, 4, 5, 6]) {
    let isThrough = false;
    for (let step = 1; !isThrough; step++) {
      const rng = new Prng(seed * 100 + step);
      const files = run.files.clone();
      const storage = mustOpen(openStorage(files, segmentBytes, 5));
      const image = putImage(files);
      files.failAt = files.calls + step;
      try {
        storage.installSnapshot(snapshot, image);
        goOn(storage, installed);
        isThrough = true;
      } catch (error) {
        if (!(error instanceof FileError)) throw error;
      }
      files.crash(() => rng.below(1000) / 1000);
      files.failAt = files.calls + 1 + rng.below(10);
      try {
        openStorage(files, segmentBytes, 6);
      } catch (error) {
        if (!(error instanceof FileError)) throw error;
      }
      files.crash(() => rng.below(1000) / 1000);
      const recovered = mustOpen(openStorage(files, segmentBytes, 7));
      const isOld = recovered.lastIndex === run.lastIndex;
      outcomes[isOld ? "old" : "new"]++;
      if (isThrough) expect(recovered.lastIndex).toBe(snapshot.index + 1);
      if (!isOld) expect(recovered.checkpointIndex).toBe(snapshot.index);
      if (isOld || recovered.lastIndex === snapshot.index) {
        const version = isOld ? versionAt(run.versions, run.lastIndex) : installed;
        expect(differenceAtEnd(files, recovered, version)).toBe(null);
        const next = goOn(recovered, version);
        recovered.close();
        expect(differenceAtEnd(files, mustOpen(openStorage(files, segmentBytes, 8)), next)).toBe(null);
      }
    }
  }
  expect(outcomes.old).toBeGreaterThan(5);
  expect(outcomes.new).toBeGreaterThan(20);
});

test("a running checkpoint of the old database does not affect a newly installed snapshot", () => {
  for (const isStopped of [false, true]) {
    const files = run.files.clone();
    const storage = mustOpen(openStorage(files, segmentBytes, 5));
    const order = present(storage.planCheckpoint(run.lastIndex), "there is something to copy");
    storage.installSnapshot({ ...snapshot, index: logIndex(run.lastIndex + 1) }, putImage(files));
    const next = goOn(storage, installed);
    runCheckpoint(files, dir, hasher, order);
    if (!isStopped) {
      storage.checkpointed(order.index);
      storage.recycle(order.index);
      const through = present(storage.planCheckpoint(next.index), "there is something to settle");
      runCheckpoint(files, dir, hasher, through);
      storage.checkpointed(through.index);
      storage.recycle(through.index);
    }
    storage.close();
    const again = mustOpen(openStorage(files, segmentBytes, 6));
    expect([again.lastIndex, differenceAtEnd(files, again, next)]).toEqual([next.index, null]);
  }
});

test("storage rejects a snapshot that is not newer than its checkpoint, or whose term it has not saved", () => {
  const files = run.files.clone();
  const storage = mustOpen(openStorage(files, segmentBytes, 5));
  const image = putImage(files);
  expect(() => storage.installSnapshot({ ...snapshot, index: run.checkpoint }, image)).toThrow(/newer than what is/);
  expect(() => storage.installSnapshot({ ...snapshot, term: term(9) }, image)).toThrow(/of term 9/);
});

test("startup detects an interrupted checkpoint that followed a snapshot installation, and recovers the data", () => {
  const files = run.files.clone();
  const storage = mustOpen(openStorage(files, segmentBytes, 5));
  storage.installSnapshot(snapshot, putImage(files));
  const next = goOn(storage, installed);
  const order = present(storage.planCheckpoint(next.index), "there is something to copy");
  files.onChange = (what) => {
    if (what.startsWith(`dataSync ${dir}/image-7.sqlite`)) files.failAt = 0;
  };
  expect(() => runCheckpoint(files, dir, hasher, order)).toThrow(/input\/output/);
  files.onChange = () => {};
  files.crash(() => 0.99);
  const again = mustOpen(openStorage(files, segmentBytes, 6));
  expect([again.checkpointIndex, again.readableFrom, again.lastIndex]).toEqual([
    snapshot.index,
    next.index,
    next.index,
  ]);
  expect(differenceAtEnd(files, again, next)).toBe(null);
});

test("a snapshot fetch rejects a chunk that omits a page which the receiver does not already have", () => {
  const files = run.files.clone();
  const { pageCount, checksum, file } = putImage(files);
  const source = new FilePages(files.open(`${dir}/${file}`, "read"), pageSize);
  const whole = { first: 1, hashes: BigUint64Array.from(pages, (page, at) => pageHash(hasher, at + 1, page)) };
  const shape = { pageSize, pageCount, checksum };
  const fetch = new SnapshotFetch(hasher, shape, new ImageDraft({ files, dir, hasher }, shape, "db.sqlite"));
  const [ask] = fetch.asks();
  expect(fetch.take(encodePageChunk(source, whole, hasher))).toEqual({ ok: false, error: "page 1 was not sent" });
  expect(fetch.isWhole).toBe(false);
  expect(fetch.take(encodePageChunk(source, present(ask, "an ask is out"), hasher)).ok).toBe(true);
  expect(fetch.finish(new ImageNames())).toEqual({
    ok: true,
    value: { file: "image-8.sqlite", pageSize, pageCount, checksum },
  });
  expect(Uint8Array.from(files.bytes(`${dir}/image-8.sqlite`))).toEqual(
    Uint8Array.from(pages.flatMap((page) => [...page])),
  );
});
