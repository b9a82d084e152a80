import { expect, test } from "vitest";
import { Prng } from "../../../../src/core/base/mod.ts";
import type { Files } from "../../../../src/core/ports/mod.ts";
import { DraftFiles } from "../../../../src/core/storage/inspection/draft-files.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";

const names = ["a", "b", "c"];

function contentOf(files: Files): readonly string[] {
  return files.list("d").map((name) => {
    const handle = files.open(`d/${name}`, "read");
    const bytes = new Uint8Array(64);
    const length = handle.readAt(bytes, 3);
    const text = `${name} ${handle.sizeBytes()} ${bytes.subarray(0, length)}`;
    handle.close();
    return text;
  });
}

function change(files: Files, rng: Prng): void {
  const path = `d/${names[rng.below(3)]}`;
  const other = `d/${names[rng.below(3)]}`;
  const kind = rng.below(6);
  if (kind === 0) files.remove(path);
  else if (kind === 1 && files.exists(path) && path !== other) files.rename(path, other);
  else {
    const handle = files.open(path, "create");
    if (kind === 2) handle.truncate(rng.below(30));
    else handle.writeAt(new Uint8Array(rng.below(9)).fill(1 + rng.below(200)), rng.below(40));
    handle.close();
  }
}

test("the in-memory file overlay for inspections shows writes as if they were on disk, but leaves the disk unchanged", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const [disk, model] = [new FaultyFiles(), new FaultyFiles()];
    for (const files of [disk, model]) {
      files.makeDir("d");
      files.put(
        "d/a",
        Uint8Array.from({ length: 20 }, (_, at) => at),
      );
      files.put("d/b", new Uint8Array(5).fill(7));
    }
    const before = contentOf(disk);
    const drafts = new DraftFiles(disk);
    const rng = [new Prng(seed), new Prng(seed)] as const;
    for (let step = 0; step < 20; step++) {
      change(drafts, rng[0]);
      change(model, rng[1]);
      expect(contentOf(drafts), `seed ${seed}`).toEqual(contentOf(model));
    }
    expect(contentOf(disk)).toEqual(before);
  }
});
