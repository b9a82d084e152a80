import { expect, test } from "vitest";
import { type LogIndex, logIndex, Prng, term } from "../../../../src/core/base/mod.ts";
import { FileError } from "../../../../src/core/ports/mod.ts";
import { settingsOf } from "../../../../src/core/storage/log/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import {
  differenceAtEnd,
  dir,
  filledPage,
  firstTerm,
  mustDo,
  mustOpen,
  openStorage,
  putImage,
  randomPage,
} from "./storage-fixture.ts";
import { goOn, recordRun, segmentBytes, versionAt } from "./storage-recording.ts";

const run = recordRun();

test("truncating the log removes the entries from the writer's view, from the page index and from the next recovery", () => {
  for (let from = run.checkpoint + 1; from <= run.lastIndex + 1; from++) {
    const files = run.files.clone();
    const storage = mustOpen(openStorage(files, segmentBytes, 5));
    storage.truncateFrom(logIndex(from));
    const before = versionAt(run.versions, logIndex(from - 1));
    expect(storage.lastIndex).toBe(from - 1);
    expect(storage.writerStore.pageCount).toBe(before.pages.length);
    expect(storage.versions.index.newest).toBeLessThan(from);
    const next = goOn(storage, before);
    expect(next.index).toBe(from);
    storage.close();
    const again = mustOpen(openStorage(files, segmentBytes, 6));
    expect([again.lastIndex, again.cut, differenceAtEnd(files, again, next)]).toEqual([from, null, null]);
  }
});

/** Truncates the log with a disk that fails at this step. Returns whether the truncation finished first. */
function cutUntil(files: FaultyFiles, from: number, step: number): boolean {
  const storage = mustOpen(openStorage(files, segmentBytes, 5));
  files.failAt = files.calls + step;
  try {
    storage.truncateFrom(logIndex(from));
    return true;
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    return false;
  }
}

test("a crash at any step of a log truncation leaves either the old or the new end of the log", () => {
  const outcomes = { old: 0, new: 0 };
  for (let from = run.checkpoint + 1; from <= run.lastIndex; from++) {
    for (const seed of [1, 2, 3]) {
      let isThrough = false;
      for (let step = 1; !isThrough; step++) {
        const rng = new Prng(seed * 1000 + step);
        const files = run.files.clone();
        isThrough = cutUntil(files, from, step);
        files.crash(() => rng.below(1000) / 1000);
        // Recovery, which continues the truncation, may be interrupted too.
        files.failAt = files.calls + 1 + rng.below(8);
        try {
          openStorage(files, segmentBytes, 6);
        } catch (error) {
          if (!(error instanceof FileError)) throw error;
        }
        files.crash(() => rng.below(1000) / 1000);
        const ends: readonly LogIndex[] = isThrough ? [logIndex(from - 1)] : [logIndex(from - 1), run.lastIndex];
        const recovered = mustOpen(openStorage(files, segmentBytes, 7));
        expect(ends).toContain(recovered.lastIndex);
        outcomes[recovered.lastIndex === run.lastIndex ? "old" : "new"]++;
        const version = versionAt(run.versions, recovered.lastIndex);
        expect(differenceAtEnd(files, recovered, version)).toBe(null);
        const next = goOn(recovered, version);
        recovered.close();
        const again = mustOpen(openStorage(files, segmentBytes, 8));
        expect([again.lastIndex, differenceAtEnd(files, again, next)]).toEqual([next.index, null]);
      }
    }
  }
  expect(outcomes.old).toBeGreaterThan(50);
  expect(outcomes.new).toBeGreaterThan(50);
});

test("a log truncation that a restarted process has seen stays in effect after a later power loss", () => {
  for (let from = run.checkpoint + 1; from <= run.lastIndex; from++) {
    for (let step = 1, isThrough = false; !isThrough; step++) {
      const files = run.files.clone();
      isThrough = cutUntil(files, from, step);
      // The process ends, and its unsynced changes stay with the system.
      files.failAt = Number.POSITIVE_INFINITY;
      const second = mustOpen(openStorage(files, segmentBytes, 6));
      const next = goOn(second, versionAt(run.versions, second.lastIndex));
      // All unsynced changes are lost.
      files.crash(() => 0);
      const third = mustOpen(openStorage(files, segmentBytes, 7));
      expect([third.lastIndex, differenceAtEnd(files, third, next)]).toEqual([next.index, null]);
    }
  }
});

test("rewriting an identical entry after a log truncation does not revive the entries that followed it", () => {
  const files = new FaultyFiles();
  const storage = mustOpen(openStorage(files, 16_384));
  storage.saveHardState(firstTerm, null);
  mustDo(storage.appendNoop(firstTerm));
  storage.flush();
  mustDo(storage.appendNoop(firstTerm));
  mustDo(storage.appendNoop(firstTerm));
  storage.flush();
  storage.truncateFrom(logIndex(2));
  mustDo(storage.appendNoop(firstTerm));
  storage.flush();
  storage.close();
  expect(mustOpen(openStorage(files, 16_384)).lastIndex).toBe(2);
});

test("the log never reuses a segment ID after a truncation", () => {
  const files = new FaultyFiles();
  const rng = new Prng(3);
  const storage = mustOpen(openStorage(files, 16_384));
  storage.saveHardState(firstTerm, null);
  const fill = (): void => {
    for (let entry = 0; entry < 8; entry++) {
      storage.writerStore.writePage(1, filledPage(rng, 4096));
      mustDo(storage.appendPending(firstTerm));
      storage.flush();
    }
  };
  const segments = (): string =>
    files
      .list(`${dir}/log`)
      .filter((name) => name.endsWith(".log"))
      .map((name) => Number(name.slice(0, 16)))
      .join(" ");
  fill();
  expect(segments()).toBe("1 2 3");
  storage.truncateFrom(logIndex(1));
  expect(segments()).toBe("");
  fill();
  expect(segments()).toBe("4 5 6");
  storage.truncateFrom(logIndex(5));
  expect(segments()).toBe("4 5");
  fill();
  expect(segments()).toBe("4 5 7 8");
});

test("the log refuses to truncate entries that a planned checkpoint covers", () => {
  const files = new FaultyFiles();
  const storage = mustOpen(openStorage(files, 16_384));
  storage.saveHardState(firstTerm, null);
  mustDo(storage.appendNoop(firstTerm));
  mustDo(storage.appendNoop(firstTerm));
  storage.flush();
  storage.planCheckpoint(logIndex(1));
  expect(() => storage.truncateFrom(logIndex(1))).toThrow(/entry 1 is committed/);
  storage.truncateFrom(logIndex(2));
  storage.truncateFrom(logIndex(2));
  expect(storage.lastIndex).toBe(1);
});

test("truncating the log entry of a database load deletes the loaded file", () => {
  const files = new FaultyFiles();
  const storage = mustOpen(openStorage(files, 16_384));
  storage.saveHardState(firstTerm, null);
  const page = randomPage(new Prng(1), 512);
  const image = putImage(files, "image-1.sqlite", 512, [page]);
  mustDo(storage.appendNoop(firstTerm));
  mustDo(storage.appendImage(firstTerm, image));
  storage.flush();
  expect(storage.writerStore.pageSize).toBe(512);
  storage.truncateFrom(logIndex(2));
  expect([storage.writerStore.pageSize, storage.writerStore.pageCount]).toEqual([4096, 0]);
  expect(files.exists(`${dir}/image-1.sqlite`)).toBe(false);
});

test("membership entries before a truncation point remain in the log and survive a restart", () => {
  const files = new FaultyFiles();
  const storage = mustOpen(openStorage(files, 16_384));
  storage.saveHardState(term(3), null);
  mustDo(storage.appendMembership(firstTerm, Uint8Array.of(1)));
  mustDo(storage.appendMembership(term(2), Uint8Array.of(2)));
  mustDo(storage.appendNoop(term(2)));
  mustDo(storage.appendMembership(term(3), Uint8Array.of(3)));
  storage.flush();
  storage.truncateFrom(logIndex(4));
  const described = storage.describeLog();
  expect(described.memberships.map(({ index }) => index)).toEqual([1, 2]);
  expect(described.start).toEqual({ index: 0, term: 0 });
  expect([...described.runs.firsts, ...described.runs.terms]).toEqual([1, 2, 1, 2]);
  expect(described.entryBytes).toEqual(Float64Array.of(128, 128, 64));
  storage.close();
  expect(mustOpen(openStorage(files, 16_384)).describeLog()).toEqual(described);
});

test("truncating a settings entry from the log restores the previous cluster settings", () => {
  const files = new FaultyFiles();
  const storage = mustOpen(openStorage(files, 16_384));
  storage.saveHardState(firstTerm, null);
  mustDo(storage.appendNoop(firstTerm));
  expect(storage.pendingRows.isOn).toBe(false);
  const on = mustDo(storage.appendSettings(firstTerm, { capture: true }));
  expect(settingsOf(on)).toEqual({ capture: { since: 2 }, webhook: null });
  mustDo(storage.appendNoop(firstTerm));
  const webhook = { through: logIndex(2), timeMs: 5 };
  const moved = mustDo(storage.appendSettings(firstTerm, { webhook }));
  expect(settingsOf(moved)).toEqual({ capture: { since: 2 }, webhook });
  mustDo(storage.appendSettings(firstTerm, { capture: false }));
  expect(storage.pendingRows.isOn).toBe(false);
  storage.truncateFrom(logIndex(5));
  expect(storage.pendingRows.isOn).toBe(true);
  storage.close();
  const again = mustOpen(openStorage(files, 16_384));
  expect([again.pendingRows.isOn, again.describeLog().settings]).toEqual([true, [on, moved]]);
  again.truncateFrom(logIndex(2));
  expect(again.pendingRows.isOn).toBe(false);
});
