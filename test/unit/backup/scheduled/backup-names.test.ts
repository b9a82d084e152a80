import { expect, test } from "vitest";
import { recordNewest, timestampedKey, timestampedKeys } from "../../../../src/core/backup/scheduled/backup-names.ts";
import { MemoryStore } from "../log/memory-store.ts";

const { signal } = new AbortController();
const [startMs, dayMs] = [Date.UTC(2026, 0, 5), 86_400_000];

/** Uploads a backup each minute, without recording their order, like rqlite. Each pair is the clock skew of the node and of the store. */
async function uploaded(errorsMs: readonly (readonly [number, number])[]) {
  const time = { nowMs: startMs };
  const store = new MemoryStore(() => time.nowMs);
  const clock = { nowMs: () => time.nowMs, monotonicMs: () => 0 };
  const place = { store, key: "prod/db.gz", name: "", id: { type: "metadata", name: "id" }, clock } as const;
  const keys: string[] = [];
  for (const [nodeMs, storeMs] of errorsMs) {
    time.nowMs += 60_000;
    keys.push(timestampedKey(place.key, time.nowMs + nodeMs, keys));
    await store.put(keys.at(-1) ?? "", new Uint8Array(1), { timeMs: time.nowMs + storeMs });
  }
  return { time, store, place, keys };
}

test.each([
  ["the store's clock falls behind", [0, -dayMs]],
  ["the store's clock jumps ahead", [0, dayMs]],
  ["the node's clock jumps ahead", [dayMs, 0]],
] as const)("backups stay in the order of their uploads if %s for one of them", async (_, errors) => {
  const { place, keys } = await uploaded([[0, 0], errors, [0, 0]]);
  expect(await timestampedKeys(place, signal)).toEqual(keys);
});

test("backups are still listed in upload order after the clock passes the future timestamp in one file's name", async () => {
  const { time, place, keys } = await uploaded([
    [dayMs, 0],
    [0, 0],
  ]);
  await recordNewest(place, keys[1] ?? "", signal);
  time.nowMs += 2 * dayMs;
  expect(await timestampedKeys(place, signal)).toEqual(keys);
});

test("scheduled backups need no extra file to record their upload order while the clocks are correct", async () => {
  const { store, place, keys } = await uploaded([
    [0, 0],
    [0, 0],
  ]);
  expect(await recordNewest(place, keys[1] ?? "", signal)).toEqual(keys);
  expect([...store.objects.keys()]).toEqual(keys);
});

test("a backup's file name gets the next free second if the clock was set back to an existing backup's timestamp", async () => {
  const { keys } = await uploaded([
    [0, 0],
    [-60_000, 0],
  ]);
  expect(keys).toEqual(["prod/20260105000100_db.gz", "prod/20260105000101_db.gz"]);
});

test("a backup without a timestamp in its name doesn't count among the timestamped backups to keep", async () => {
  const { place, keys } = await uploaded([
    [0, 0],
    [0, 0],
  ]);
  expect(await recordNewest(place, place.key, signal)).toEqual(keys);
});
