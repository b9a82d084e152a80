import { expect, test, vi } from "vitest";
import { FileError } from "../../../../src/core/ports/mod.ts";
import { sparePath } from "../../../../src/core/storage/files/paths.ts";
import { makeSpare, Spares } from "../../../../src/core/storage/files/spare-segments.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { dir, mustDo } from "./storage-fixture.ts";

const segmentBytes = 4096;
const path = sparePath(dir, 1);

/** Returns a pool with one spare that still has entries. */
function withUsedSpare() {
  const files = new FaultyFiles();
  files.makeDir(`${dir}/log`);
  const handle = files.open(path, "create");
  handle.writeAt(new Uint8Array(segmentBytes).fill(7), 0);
  handle.close();
  const wanted: string[] = [];
  const start = () => new Spares({ files, dir, segmentBytes, wantSpare: (path) => wanted.push(path) });
  return { files, wanted, start, spares: start() };
}

test("a reopened node doesn't use a spare that its former background thread may still be zeroing", () => {
  const { wanted, start, spares } = withUsedSpare();
  spares.erase();
  expect(wanted).toEqual([path]);
  const reopened = start();
  mustDo(reopened.ensure(0, 1, true));
  expect(reopened.take().path).not.toBe(path);
});

test("an erasure that has failed on a full disk clears the spares when it is repeated", () => {
  const { files, wanted, spares } = withUsedSpare();
  vi.spyOn(files, "syncDir").mockImplementationOnce(() => {
    throw new FileError("ENOSPC", "no space left on device");
  });
  expect(() => spares.erase()).toThrow("no space");
  spares.erase();
  expect([wanted, spares.isErasing]).toEqual([[path], true]);
  makeSpare(files, path, segmentBytes);
  spares.add(path);
  expect([spares.readyBytes, spares.isErasing]).toEqual([segmentBytes, false]);
  expect(files.bytes(path).every((byte) => byte === 0)).toBe(true);
});
