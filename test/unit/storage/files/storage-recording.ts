import { type LogIndex, logIndex, Prng } from "../../../../src/core/base/mod.ts";
import { runCheckpoint } from "../../../../src/core/storage/files/checkpoint.ts";
import type { Storage } from "../../../../src/core/storage/files/storage.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import {
  dir,
  emptyVersion,
  filledPage,
  firstTerm,
  hasher,
  mustDo,
  mustOpen,
  openStorage,
  putImage,
  randomPage,
  type Version,
} from "./storage-fixture.ts";

/** Small segments, so that a short run fills several and splits a transaction of ten pages. */
export const segmentBytes = 4096;
const pageSize = 512;

/** Bounds of a group, and the last entry after it. */
export interface RecordedGroup {
  readonly index: LogIndex;
  readonly beganIn: string;
  readonly beganAt: number;
  /** Size of the log up to the group's end, over all segments. */
  readonly end: { readonly path: string; readonly position: number };
}

export interface Recording {
  readonly files: FaultyFiles;
  readonly versions: readonly Version[];
  readonly groups: readonly RecordedGroup[];
  readonly checkpoint: LogIndex;
  readonly lastIndex: LogIndex;
}

/** Records a short run: an image of small pages, groups of one to three entries, and a checkpoint in the middle. */
export function recordRun(): Recording {
  const files = new FaultyFiles();
  const rng = new Prng(7);
  const storage = mustOpen(openStorage(files, segmentBytes));
  storage.saveHardState(firstTerm, "n1");
  const versions: Version[] = [emptyVersion];
  const groups: RecordedGroup[] = [];
  let pages: Uint8Array[] = [];
  let checkpoint = logIndex(0);

  const transaction = (...pgnos: readonly number[]): void => {
    pages = pages.slice();
    for (const pgno of pgnos) {
      const page = (pgno % 3 === 0 ? randomPage : filledPage)(rng, pageSize);
      pages[pgno - 1] = page;
      storage.writerStore.writePage(pgno, page);
    }
    const entryFrames = mustDo(storage.appendPending(firstTerm));
    if (entryFrames !== null) versions.push({ index: entryFrames.index, pageSize, pages });
  };
  const flush = (): void => {
    const writes: { path: string; position: number; bytes: number }[] = [];
    files.onChange = (what) => {
      const [call, path = "", position, bytes] = what.split(" ");
      if (call === "write" && path.endsWith(".log")) {
        writes.push({ path, position: Number(position), bytes: Number(bytes) });
      }
    };
    storage.flush();
    files.onChange = () => {};
    const [last] = writes.slice(-1);
    if (last === undefined) return;
    const end = { path: last.path, position: last.position + last.bytes };
    groups.push({ index: storage.lastIndex, beganIn: last.path, beganAt: last.position, end });
  };
  const image = (count: number): void => {
    pages = Array.from({ length: count }, () => randomPage(rng, pageSize));
    const entryFrames = mustDo(storage.appendImage(firstTerm, putImage(files, "image-1.sqlite", pageSize, pages)));
    versions.push({ index: entryFrames.index, pageSize, pages });
  };
  const checkpointHere = (): void => {
    const order = storage.planCheckpoint(storage.lastIndex);
    if (order === null) return;
    checkpoint = order.index;
    runCheckpoint(files, dir, hasher, order);
    storage.checkpointed(order.index);
  };

  mustDo(storage.appendNoop(firstTerm));
  image(5);
  flush();
  transaction(2, 3);
  flush();
  checkpointHere();
  transaction(1);
  transaction(6);
  transaction(6, 7);
  flush();
  mustDo(storage.appendNoop(firstTerm));
  flush();
  transaction(1, 2, 3, 4, 5, 6, 7, 8, 9, 10);
  flush();
  transaction(3);
  flush();
  storage.writerStore.truncate(4);
  pages = pages.slice(0, 4);
  transaction(1);
  transaction(2);
  flush();
  transaction(5);
  mustDo(storage.appendNoop(firstTerm));
  transaction(1, 2);
  flush();
  transaction(3);
  flush();
  transaction(4);
  flush();
  const { lastIndex } = storage;
  storage.close();
  return { files, versions, groups, checkpoint, lastIndex };
}

/** Returns the version at an index. */
export const versionAt = (versions: readonly Version[], at: LogIndex): Version =>
  versions.findLast(({ index }) => index <= at) ?? emptyVersion;

/** Appends and flushes another transaction. Returns the version after it. */
export function goOn(storage: Storage, before: Version): Version {
  const rng = new Prng(99);
  const page = randomPage(rng, storage.writerStore.pageSize);
  storage.writerStore.writePage(1, page);
  const entryFrames = mustDo(storage.appendPending(storage.hardState.term));
  storage.flush();
  const pages = [page, ...before.pages.slice(1)];
  return { index: entryFrames?.index ?? storage.lastIndex, pageSize: storage.writerStore.pageSize, pages };
}
