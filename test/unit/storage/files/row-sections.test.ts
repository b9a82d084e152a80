import { expect, test } from "vitest";
import { joinBytes, logIndex, Prng } from "../../../../src/core/base/mod.ts";
import type { Storage } from "../../../../src/core/storage/files/storage.ts";
import { EntryKind, verifyWireEntry } from "../../../../src/core/storage/log/mod.ts";
import { pageHash } from "../../../../src/core/storage/pages/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { fillSpares, firstTerm, hasher, mustDo, mustOpen, openStorage, randomPage } from "./storage-fixture.ts";

const segmentBytes = 65_536;
const pageSize = 4096;

class Node {
  readonly files = new FaultyFiles();
  readonly #wanted: { path: string; sizeBytes: number }[] = [];
  storage = mustOpen(openStorage(this.files, segmentBytes, 1, this.#wanted));

  constructor() {
    this.storage.saveHardState(firstTerm, "n1");
  }

  fillSpares(): void {
    fillSpares(this.files, this.storage, this.#wanted);
  }

  restart(): void {
    this.storage.flush();
    this.storage.close();
    this.storage = mustOpen(openStorage(this.files, segmentBytes, 1, this.#wanted));
  }
}

/** Returns the row changes of each transaction in the log. */
function sectionsOf(storage: Storage): readonly Uint8Array[] {
  const batch = storage.readEntries(logIndex(1), storage.lastIndex, Number.POSITIVE_INFINITY);
  if (batch === "compacted") throw new Error("the log is whole");
  const sections: Uint8Array[] = [];
  let parts: Uint8Array[] = [];
  let position = 0;
  for (const bytes of batch.carriedSizes) {
    const entry = verifyWireEntry(batch.bytes, position, hasher, (pgno, page) => pageHash(hasher, pgno, page));
    if (!("header" in entry)) throw new Error(entry.reason);
    if ("pages" in entry) parts.push(entry.pages.rows);
    if (entry.kind === EntryKind.pages || entry.kind === EntryKind.changes) {
      sections.push(joinBytes(parts));
      parts = [];
    }
    position += bytes;
  }
  return sections;
}

test("change capture's row changes replicate with their log entry, are split if large, and survive a restart", () => {
  const [leader, follower] = [new Node(), new Node()];
  const rng = new Prng(3);
  leader.storage.shareEntries(true);
  mustDo(leader.storage.appendSettings(firstTerm, { capture: true }));
  const lengths = [0, 100, 20_000, 70_000, 400_000];
  for (const length of lengths) {
    const { writerStore, pendingRows } = leader.storage;
    for (const pgno of [1, 2, 3]) writerStore.writePage(pgno, randomPage(rng, pageSize));
    if (length > 0) pendingRows.encoder.blob(new Uint8Array(length).fill(length % 251), 0, length);
    pendingRows.ended();
    pendingRows.commit();
    leader.fillSpares();
    mustDo(leader.storage.appendPending(firstTerm));
    leader.storage.flush();
    const shared = leader.storage.log.takeShared();
    if (shared === null) throw new Error("entries are shared");
    follower.fillSpares();
    mustDo(follower.storage.appendEntries(shared.bytes, shared.first, []));
  }
  const sections = sectionsOf(leader.storage);
  expect(sections.map(({ length }) => length)).toEqual([1, 103, 20_005, 70_005, 400_005]);
  expect(sections.every((section) => section[0] === 1)).toBe(true);
  expect(leader.storage.lastIndex).toBeGreaterThan(lengths.length);
  follower.restart();
  const sums = (all: readonly Uint8Array[]) => all.map((section) => hasher.hash64(section));
  expect(sums(sectionsOf(follower.storage))).toEqual(sums(sections));
});

test("a transaction is rejected if change capture couldn't record all of its rows, and the next one succeeds", () => {
  const { storage } = new Node();
  storage.pendingRows.capture(true);
  storage.writerStore.writePage(1, randomPage(new Prng(1), pageSize));
  storage.pendingRows.fail("no memory");
  expect(storage.appendPending(firstTerm)).toEqual({ ok: false, error: "no memory" });
  expect(storage.room.fullReason).toBeNull();
  storage.discardPending();
  storage.writerStore.writePage(1, randomPage(new Prng(1), pageSize));
  expect(storage.appendPending(firstTerm).ok).toBe(true);
});

test("log entries contain no row changes while change capture is off", () => {
  const { storage } = new Node();
  storage.writerStore.writePage(1, randomPage(new Prng(1), pageSize));
  mustDo(storage.appendPending(firstTerm));
  storage.flush();
  expect(sectionsOf(storage)).toEqual([new Uint8Array(0)]);
});
