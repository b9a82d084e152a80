/** The entries that checkpoints keep for lagging nodes outlast a clean stop, but a start never depends on them. */
import { expect, test } from "vitest";
import { type LogIndex, logIndex, Prng, present } from "../../../../src/core/base/mod.ts";
import { runCheckpoint } from "../../../../src/core/storage/files/checkpoint.ts";
import { logDir, logStartFile, segmentPath } from "../../../../src/core/storage/files/paths.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import {
  differenceAtEnd,
  dir,
  filledPage,
  firstTerm,
  hasher,
  mustDo,
  mustOpen,
  openStorage,
  putImage,
} from "./storage-fixture.ts";

const pageSize = 4096;
const segmentBytes = 32_768;
const startPath = `${logDir(dir)}/${logStartFile}`;

/** A node whose log spans several segments, with whole pages, differences, members and settings. */
class Node {
  files = new FaultyFiles();
  storage = mustOpen(openStorage(this.files, segmentBytes));
  readonly #rng = new Prng(5);
  #pages: Uint8Array[] = [];

  constructor() {
    this.storage.saveHardState(firstTerm, "n1");
    mustDo(this.storage.appendMembership(firstTerm, Uint8Array.of(1)));
    for (let left = 20; left > 0; left--) this.grow(1);
    mustDo(this.storage.appendMembership(firstTerm, Uint8Array.of(2)));
    mustDo(this.storage.appendSettings(firstTerm, { databases: true }));
    for (const pgno of [1, 2, 1]) {
      const page = present(this.#pages[pgno - 1], "the page exists").map((byte, at) => (at < 8 ? byte + 1 : byte));
      this.#write(pgno, page);
      mustDo(this.storage.appendPending(firstTerm));
    }
  }

  grow(pageCount: number): void {
    for (let left = pageCount; left > 0; left--) this.#write(this.#pages.length + 1, filledPage(this.#rng, pageSize));
    mustDo(this.storage.appendPending(firstTerm));
  }

  load(): void {
    this.#pages = [filledPage(this.#rng, pageSize)];
    mustDo(this.storage.appendImage(firstTerm, putImage(this.files, "image-1.sqlite", pageSize, this.#pages)));
  }

  checkpoint(keepAfter: number): LogIndex {
    const { storage } = this;
    const { lastIndex } = storage;
    storage.flush();
    runCheckpoint(this.files, dir, hasher, present(storage.planCheckpoint(lastIndex), "there are changes"));
    storage.checkpointed(lastIndex, logIndex(keepAfter));
    storage.recycle(lastIndex);
    return lastIndex;
  }

  /** Starts again after a stop or a kill, and checks the database. */
  start(): void {
    this.storage = mustOpen(openStorage(this.files, segmentBytes, 2));
    const version = { index: this.storage.lastIndex, pageSize, pages: this.#pages };
    expect(differenceAtEnd(this.files, this.storage, version)).toBeNull();
  }

  restart(): void {
    this.storage.close();
    this.files.crash(() => 0);
    this.start();
  }

  /** Returns all that other nodes can get from the log. */
  offer() {
    const { storage } = this;
    const entries = storage.readEntries(logIndex(storage.logStart + 1), storage.lastIndex, 1 << 24);
    return { log: storage.describeLog(), entries, logBytes: storage.logBytes };
  }

  #write(pgno: number, page: Uint8Array): void {
    this.#pages[pgno - 1] = page;
    this.storage.writerStore.writePage(pgno, page);
  }
}

test.each([0, 3, 22, 25])("a log that was kept after entry %i offers the same after a clean stop", (keepAfter) => {
  const node = new Node();
  node.checkpoint(keepAfter);
  node.grow(1);
  node.storage.flush();
  const before = node.offer();
  for (let left = 2; left > 0; left--) {
    node.restart();
    expect(node.storage.logStart).toBe(keepAfter);
    expect(node.offer()).toEqual(before);
    expect(node.storage.frames).toHaveLength(1);
  }
});

test("the kept entries may begin in the middle of a transaction", () => {
  const node = new Node();
  const firstPart = node.storage.lastIndex + 1;
  node.grow(30);
  expect(node.checkpoint(firstPart)).toBeGreaterThan(firstPart + 1);
  node.restart();
  expect(node.storage.logStart).toBe(firstPart);
});

test("a node that keeps no entries leaves no record of them", () => {
  const node = new Node();
  node.checkpoint(3);
  node.restart();
  node.grow(1);
  const checkpoint = node.checkpoint(node.storage.lastIndex);
  node.storage.close();
  node.start();
  expect([node.storage.logStart, node.files.exists(startPath)]).toEqual([checkpoint, false]);
});

test("whatever is damaged or missing in the kept part, the node starts at its checkpoint", () => {
  const damages: readonly ((files: FaultyFiles, path: string, position: number) => void)[] = [
    (files, path, position) => files.flip(path, position + 8, 1),
    (files, path, position) => files.flip(path, position + 1000, 1),
    (files, path, position) => files.put(path, files.part(path, 0, position + 100)),
    (files, path) => files.flip(path, 20, 1),
    (files, path) => files.remove(path),
    (files) => files.put(startPath, new Uint8Array(files.bytes(startPath).length).fill(7)),
  ];
  for (const damage of damages) {
    for (const index of [logIndex(4), logIndex(12)]) {
      const node = new Node();
      const checkpoint = node.checkpoint(3);
      const { table } = node.storage.log;
      node.storage.close();
      damage(node.files, segmentPath(dir, table.at(index).segment), table.beginOf(index));
      node.start();
      expect(node.storage.logStart).toBe(checkpoint);
      node.grow(1);
      node.checkpoint(0);
      node.restart();
      expect(node.storage.logStart).toBe(checkpoint);
    }
  }
});

test.each([
  ["a load", (node: Node) => node.load()],
  ["an erasure", (node: Node) => void mustDo(node.storage.appendSettings(firstTerm, { erasure: true }))],
])("the record of an earlier stop does not bring back the entries before %s", (_name, act) => {
  const node = new Node();
  node.checkpoint(25);
  node.restart();
  act(node);
  const barrier = node.storage.lastIndex;
  node.grow(1);
  node.storage.flush();
  const command = present(node.storage.planCheckpoint(node.storage.lastIndex), "there are changes");
  runCheckpoint(node.files, dir, hasher, command);
  node.files = node.files.clone();
  node.start();
  expect(node.storage.logStart).toBeGreaterThanOrEqual(barrier);
});
