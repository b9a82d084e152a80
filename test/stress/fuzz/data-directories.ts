/** Damaged files of a stopped node. */
import { FileError } from "../../../src/core/ports/mod.ts";
import type { FaultyFiles } from "../../support/faulty-files.ts";
import type { Rng } from "../../support/generated-sql.ts";
import { differenceAtEnd, dir, emptyVersion, openStorage } from "../../unit/storage/files/storage-fixture.ts";
import { recordRun, segmentBytes } from "../../unit/storage/files/storage-recording.ts";
import type { FuzzTarget } from "./fuzz-target.ts";

const { files, versions } = recordRun();
const paths = [dir, `${dir}/log`].flatMap((path) => files.list(path).map((name) => `${path}/${name}`));
const whole = new Uint8Array(Buffer.concat(paths.map((path) => files.bytes(path))));

/** Damages bytes in place: flipped bits, zeros, and blocks from other places. */
function damaged(rng: Rng): Uint8Array {
  const bytes = whole.slice();
  for (let wound = 0; wound < 1 + rng.below(3); wound++) {
    const at = rng.below(bytes.length);
    const length = rng.pick([8, 512, 4096]);
    const from = rng.below(bytes.length);
    rng.pick([
      () => bytes.set([(bytes[at] ?? 0) ^ (1 << rng.below(8))], at),
      () => bytes.fill(0, at, at + length),
      () => bytes.copyWithin(at, from, from + length),
    ])();
  }
  return bytes;
}

/** Splits an input into the files of a directory. The last file takes the rest. */
function dirOf(input: Uint8Array): FaultyFiles {
  const copy = files.clone();
  let at = 0;
  for (const path of paths) {
    const length = path === paths.at(-1) ? input.length : files.bytes(path).length;
    copy.put(path, input.slice(at, at + length));
    at += length;
  }
  return copy;
}

/** A node must refuse the files with a reason, or show a state that existed. */
export const dataDirs: FuzzTarget = {
  name: "data-folders",
  make: damaged,
  judge(input) {
    const copy = dirOf(input);
    const opened = openStorage(copy, segmentBytes);
    if (!opened.ok) return opened.error === "" ? "a refusal without a reason" : null;
    const storage = opened.value;
    // The log may end in the middle of a transaction, which is dropped then.
    const version = versions.findLast(({ index }) => index <= storage.lastIndex) ?? emptyVersion;
    try {
      return differenceAtEnd(copy, storage, version);
    } catch (error) {
      // Some damage is found only when the page is read.
      if (error instanceof FileError) return null;
      throw error;
    }
  },
};
