import { expect, test } from "vitest";
import { logIndex, Prng, term } from "../../../../src/core/base/mod.ts";
import { FileError } from "../../../../src/core/ports/mod.ts";
import { removeBase, stageReplacement } from "../../../../src/core/storage/files/mod.ts";
import { Rng } from "../../../support/rng.ts";
import { differenceAtEnd, dir, hasher, mustOpen, openStorage, putImage, randomPage } from "./storage-fixture.ts";
import { recordRun, segmentBytes } from "./storage-recording.ts";

const { files: disk } = recordRun();
const old = mustOpen(openStorage(disk, segmentBytes));
old.saveHardState(term(9), "someone");
const version = { index: logIndex(2), pageSize: 512, pages: [1, 2, 3].map((seed) => randomPage(new Prng(seed), 512)) };
const { file, ...shape } = putImage(disk, "image-99.sqlite", version.pageSize, version.pages);
const snapshot = { ...shape, index: version.index, term: term(1), membership: null, settings: null };

test.for([1, 2, 3])("a power loss at any step of a replacement leaves the old data or the new (%i)", (seed) => {
  let reached: "nothing" | "staged" | "adopted" = "nothing";
  for (let step = 1; reached !== "adopted"; step++) {
    const files = disk.clone();
    files.failAt = files.calls + step;
    try {
      stageReplacement({ files, dir, hasher }, snapshot, file);
      reached = "staged";
      mustOpen(openStorage(files, segmentBytes));
      reached = "adopted";
    } catch (error) {
      if (!(error instanceof FileError)) throw error;
    }
    files.crash(new Rng(seed, `step ${step}`).random);
    const storage = mustOpen(openStorage(files, segmentBytes));
    const found = [storage.lastIndex, storage.hardState];
    if (reached === "nothing" && storage.checksum === old.checksum)
      expect(found).toEqual([old.lastIndex, old.hardState]);
    else {
      expect(found).toEqual([2, { term: 1, votedFor: null }]);
      expect(differenceAtEnd(files, storage, version)).toBeNull();
    }
  }
});

test("the old data stays if the staged image is gone", () => {
  const files = disk.clone();
  stageReplacement({ files, dir, hasher }, snapshot, file);
  removeBase(files, dir, file);
  expect(mustOpen(openStorage(files, segmentBytes)).checksum).toBe(old.checksum);
});
