import { expect, test } from "vitest";
import type { ReplicaFile } from "../../../../src/core/backup/log/replica-files.ts";
import { RestoreProgress } from "../../../../src/core/backup/log/restore-progress.ts";
import { txid } from "../../../../src/core/storage/ltx/mod.ts";

const file = (sizeBytes: number): ReplicaFile => ({
  ...{ first: txid(1), last: txid(1), level: 0, key: "", modifiedMs: 0 },
  sizeBytes,
});

test("a restore reports its bytes, percentage and remaining time once per interval", () => {
  let nowMs = 5000;
  const output: string[] = [];
  const clock = { nowMs: () => 0, monotonicMs: () => nowMs };
  const progress = new RestoreProgress(clock, 1000, (text) => output.push(text));
  progress.planned({ txid: txid(1), files: [file(3_000_000), file(1_000_000)] });
  for (let second = 0; second < 2; second++) {
    progress.received(400_000);
    nowMs += 1000;
    progress.received(600_000);
  }
  expect(output).toEqual(["1.0 MB of 4.0 MB, 25%, 3s left", "2.0 MB of 4.0 MB, 50%, 2s left"]);
  // Files have vanished, and others are read instead.
  progress.planned({ txid: txid(1), files: [file(8_000_000)] });
  nowMs += 1000;
  progress.received(3_000_000);
  expect(output.at(-1)).toBe("5.0 MB of 10 MB, 50%, 3s left");
});
