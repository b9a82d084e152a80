import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { StopSwitch } from "../../../../src/core/base/streams/mod.ts";
import { DatabaseSource } from "../../../../src/core/edge/hub/database-source.ts";
import { Feed } from "../../../../src/core/edge/hub/feed.ts";
import { GuestProgress } from "../../../../src/core/edge/hub/guest.ts";
import { LogSource } from "../../../../src/core/edge/hub/log-source.ts";
import { fakePorts } from "./fake-ports.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

test("eight guests of both kinds together begin to copy, and the others wait until those are slow", async () => {
  const cursor = {
    isPlaced: true,
    lack: () => ({ type: "copy", hasRoom: true }),
    untilWorthTurn: async () => true,
    offer: async () => ({}),
    outlook: () => ({ lagMs: 0 }),
  };
  for (const { prototype } of [LogSource, DatabaseSource])
    vi.spyOn(prototype, "locate").mockResolvedValue(cursor as never);
  const host = { cluster: { leader: "n1", watch() {} }, committedEntries: { watch() {} }, copy: { age: { ms: 0 } } };
  const feed = new Feed({ host, memory: { bytesMax: 2 ** 20 }, guests: () => 12 } as never, fakePorts as never);
  let copies = 0;
  const join = async (database: object | null) => {
    const guest = { database, gone: new StopSwitch(), progress: new GuestProgress() };
    const follow = async () => JSON.stringify(await feed.follow(guest as never, { state: "idle" } as never));
    while (!(await follow()).includes("snapshot"));
    copies++;
  };
  for (let pair = 0; pair < 6; pair++) for (const database of [null, { name: "shop" }]) void join(database);
  await vi.advanceTimersByTimeAsync(29_000);
  expect(copies).toBe(8);
  await vi.advanceTimersByTimeAsync(2_000);
  expect(copies).toBe(12);
});
