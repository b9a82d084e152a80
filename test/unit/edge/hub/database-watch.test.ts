import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { type DatabaseIdentity, logIndex } from "../../../../src/core/base/mod.ts";
import type { NodeHost } from "../../../../src/core/cluster/host/mod.ts";
import { DatabaseWatch } from "../../../../src/core/edge/hub/database-watch.ts";
import type { WatchedDatabase } from "../../../../src/core/edge/hub/watched-database.ts";
import type { MapNews, MapReport, MapRound } from "../../../../src/core/storage/work/mod.ts";
import { fakePorts } from "./fake-ports.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const bytesMax = 800_000;
const mapBytes = 5_000;

/** A watch on a node whose reader reports what the test commits. */
class Hub {
  readonly held = { bytes: 0, pins: 0 };
  readonly rounds: MapRound[] = [];
  readonly lines: string[] = [];
  readonly watch: DatabaseWatch;
  isReaderLost = false;
  readonly #history = { newest: logIndex(1) };
  #news: MapNews[] = [];
  #committed = (): void => {};

  constructor() {
    const hold = () => {
      this.held.pins++;
      const mapRound = async (_: number, round: MapRound) => this.#report(round);
      return { mapRound, moveTo: () => {}, release: () => this.held.pins-- };
    };
    const watchCommits = (committed: () => void): void => {
      this.#committed = committed;
    };
    const host = {
      isOpen: true,
      nowMs: () => Date.now(),
      committedEntries: { watch: watchCommits },
      store: { history: this.#history },
      snapshots: { hold },
      pool: { endMapThread: () => {} },
    } as unknown as NodeHost;
    const charge = (bytes: number): void => {
      this.held.bytes += bytes;
    };
    const log = (text: string): void => void this.lines.push(text);
    const memory = { bytesMax, charge };
    this.watch = new DatabaseWatch({ host, memory, timers: fakePorts.timers, log, viewed: () => {} });
  }

  async join(name: string): Promise<WatchedDatabase> {
    const database = this.watch.join({ name, identity: 7 as DatabaseIdentity });
    await this.change(database, 0);
    return database;
  }

  change({ target: { id } }: WatchedDatabase, bytes: number): Promise<void> {
    const shape = { pageSize: 4096, pageCount: 1, checksum: BigInt(this.#history.newest) };
    return this.commit({ type: "state", id, shape, entry: { bytes: new Uint8Array(bytes), logBytes: bytes } });
  }

  async commit(...news: MapNews[]): Promise<void> {
    this.#news = news;
    this.#history.newest++;
    this.#committed();
    await vi.advanceTimersByTimeAsync(10);
  }

  #report(round: MapRound): MapReport | null {
    this.rounds.push(round);
    if (this.isReaderLost) return null;
    return { news: this.#news.splice(0), behind: new Map(), oldest: this.#history.newest, memoryBytes: mapBytes };
  }
}

test("maps and entries count against the guests' memory, and a busy database loses only its own entries", async () => {
  const hub = new Hub();
  const quiet = await hub.join("quiet");
  const busy = await hub.join("busy");
  expect(hub.held.bytes).toBe(mapBytes);
  expect(hub.rounds[0]?.bytesMax).toBe(bytesMax / 2);
  await hub.change(quiet, 1_000);
  for (let left = 30; left > 0; left--) {
    await hub.change(busy, 10_000);
    expect(hub.held.bytes).toBeGreaterThan(mapBytes + 11_000);
    expect(hub.held.bytes).toBeLessThanOrEqual(mapBytes + bytesMax / 8);
  }
  expect(quiet.entryAfter(1)?.logBytes).toBe(1_000);
  expect(busy.entryAfter(1)).toBeUndefined();
  expect(busy.entryAfter(busy.version - 1)).toBeDefined();
});

test("a minute after the last guest has left, the node holds nothing and commits cause no rounds", async () => {
  const hub = new Hub();
  const shop = await hub.join("shop");
  await hub.change(shop, 1_000);
  hub.watch.leave(shop);
  await vi.advanceTimersByTimeAsync(59_000);
  expect(shop.hasEnded).toBe(false);
  await vi.advanceTimersByTimeAsync(2_000);
  expect(hub.held).toEqual({ bytes: 0, pins: 0 });
  hub.rounds.length = 0;
  await hub.commit();
  expect(hub.rounds).toEqual([]);
});

test("a map without room is logged, and the maps without guests make room for the next attempt", async () => {
  const hub = new Hub();
  const databases = [await hub.join("left"), await hub.join("used"), await hub.join("large")] as const;
  hub.watch.leave(databases[0]);
  await hub.commit({ type: "ended", id: databases[2].target.id, cause: "no-memory" });
  expect(databases.map(({ hasEnded }) => hasEnded)).toEqual([true, false, true]);
  expect(hub.lines).toEqual([expect.stringContaining("the database large: there is no memory left for its map")]);
});

test("when the reader is lost, all is released, and the next guest begins anew", async () => {
  const hub = new Hub();
  const shop = await hub.join("shop");
  await hub.change(shop, 1_000);
  hub.isReaderLost = true;
  await hub.commit();
  expect(shop.hasEnded).toBe(true);
  expect(hub.held).toEqual({ bytes: 0, pins: 0 });
  hub.isReaderLost = false;
  expect(await hub.join("shop")).toMatchObject({ hasEnded: false, version: 1 });
});
