import { expect, test } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { OpenStore } from "../../../../src/core/cluster/host/open-store.ts";

type Arguments = ConstructorParameters<typeof OpenStore>;

test("a checkpoint begins only after the HTTP threads have released older snapshots", async () => {
  const base = { index: logIndex(0), file: "db.sqlite", pageSize: 4096, pageCount: 0 };
  const recovered = {
    base,
    baseChecksum: 0n,
    frames: [],
    answers: [],
    receipts: null,
    checkpointIndex: 0,
    log: { settings: [] },
  };
  const options = {
    ports: { clock: { nowMs: () => 0, monotonicMs: () => 0 } },
    readers: { data: { extensions: { files: [] } } },
    readsInline: false,
    cpus: 2,
  };
  // No thread starts, so the store needs nothing else.
  const store = new OpenStore(...([recovered, logIndex(0), options, {}] as unknown as Arguments));
  const left = Promise.withResolvers<void>();
  const told: string[] = [];
  store.checkpointCommand = { index: logIndex(7) } as OpenStore["checkpointCommand"];
  store.otherReaders = {
    committed: () => undefined,
    changed: () => undefined,
    dropVersions: () => undefined,
    leaveBefore(index) {
      told.push(`leave before ${index}`);
      return left.promise;
    },
  };
  store.beginCheckpoint(({ index }) => told.push(`copy ${index}`));
  await new Promise(setImmediate);
  expect(told).toEqual(["leave before 7"]);
  left.resolve();
  await expect.poll(() => told).toEqual(["leave before 7", "copy 7"]);
});
