import { beforeEach, describe, expect, test } from "vitest";
import { type LogIndex, logIndex, nodeId, term } from "../../../../src/core/base/mod.ts";
import { SnapshotServer } from "../../../../src/core/cluster/replication/snapshot-server.ts";
import type { Snapshot } from "../../../../src/core/service/mod.ts";
import { FrameHistory } from "../../../../src/core/storage/threads/mod.ts";
import type { SnapshotAsk } from "../../../../src/core/storage/work/mod.ts";
import { entryFrames } from "../../storage/threads/pool-harness.ts";

const pageSize = 4096;

interface Read {
  readonly id: number;
  readonly at: LogIndex;
  readonly pages: SnapshotAsk;
}

let history: FrameHistory;
let server: SnapshotServer;
let pins: Map<number, LogIndex>;
let reads: Read[];
let logBytes: number;
let nowMs: number;
/** Number of times without a free reader. */
let unready: number;

beforeEach(() => {
  history = new FrameHistory({ index: logIndex(2), file: "db.sqlite", pageSize, pageCount: 2 }, 2n, []);
  pins = new Map();
  reads = [];
  logBytes = 0;
  nowMs = 0;
  unready = 0;
  let lastPin = 0;
  server = new SnapshotServer({
    history: () => history,
    logBytes: () => logBytes,
    logBytesMax: 100_000,
    nowMs: () => nowMs,
    delay: async (delayMs) => {
      nowMs += delayMs;
    },
    watch: () => undefined,
    canPin: () => true,
    pin: (at) => {
      pins.set(++lastPin, at);
      return lastPin;
    },
    unpin: (pin) => pins.delete(pin),
    readPages: (id, at, pages) => {
      if (unready-- > 0) return false;
      reads.push({ id, at, pages });
      return true;
    },
    toEngine: () => undefined,
    toBackground: () => undefined,
    firstMembership: () => ({ index: logIndex(0), body: new Uint8Array(0) }),
  });
});

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function commit(index: number, pageCount: number): void {
  history.ahead.logged(null, [{ ...entryFrames(index), pageCount }]);
  history.commit(logIndex(index));
}

/** Answers the oldest read: each page holds its own number. */
function answer(): void {
  const read = reads.shift();
  if (read === undefined || !("pgnos" in read.pages)) throw new Error("a list of pages is read");
  const { pgnos } = read.pages;
  const pages = new Uint8Array(pgnos.length * pageSize);
  for (const [nth, pgno] of pgnos.entries()) pages.fill(pgno, nth * pageSize, (nth + 1) * pageSize);
  server.pagesRead(read.id, pages);
}

function open(): Snapshot {
  const snapshot = server.open();
  if (snapshot === null) throw new Error("too many are open");
  return snapshot;
}

/** Another node has the snapshot `index` and asks for its first pages. */
function fetch(index: number): Promise<Uint8Array | null> {
  return server.pages(logIndex(index), { first: 1, hashes: new BigUint64Array(0) });
}

describe("an open snapshot", () => {
  test("an open snapshot pins the newest committed state until it is released", () => {
    commit(5, 3);
    const { index, pageCount, checksum, release } = open();
    expect({ index, pageCount, checksum }).toEqual({ index: 5, pageCount: 3, checksum: 5n });
    commit(6, 4);
    expect([...pins.values()]).toEqual([5]);
    release();
    release();
    expect(pins.size).toBe(0);
  });

  test("a snapshot is read in chunks of 128 pages, so that no reader thread is blocked for long", async () => {
    commit(5, 200);
    const pages = open().read(Uint32Array.from({ length: 200 }, (_, nth) => nth + 1));
    for (const count of [128, 72]) {
      expect(reads[0]).toMatchObject({ at: 5, pages: { pgnos: { length: count } } });
      answer();
      await settled();
    }
    const bytes = await pages;
    expect(bytes?.length).toBe(200 * pageSize);
    expect([0, 127, 128, 199].map((nth) => bytes?.[nth * pageSize])).toEqual([1, 128, 129, 200]);
  });

  test("a snapshot read waits for a free reader thread, and retries if that thread exits", async () => {
    unready = 3;
    const pages = open().read(Uint32Array.of(2));
    await settled();
    server.pagesRead(reads.shift()?.id ?? 0, null);
    await settled();
    answer();
    expect((await pages)?.[0]).toBe(2);
  });

  test("an open snapshot is released after 30 s without use", async () => {
    const snapshot = open();
    nowMs = 29_000;
    const pages = snapshot.read(Uint32Array.of(1));
    answer();
    await pages;
    nowMs = 58_000;
    server.check(true);
    expect(server.isIdle).toBe(false);
    nowMs = 59_000;
    server.check(true);
    expect([server.isIdle, pins.size]).toEqual([true, 0]);
    expect(await snapshot.read(Uint32Array.of(1))).toBeNull();
  });

  test("at most 16 snapshots can be open at a time", () => {
    const snapshots = Array.from({ length: 16 }, open);
    expect(server.open()).toBeNull();
    snapshots[3]?.release();
    expect(server.open()).not.toBeNull();
  });

  test("snapshot reads return null once the node stops", async () => {
    const snapshot = open();
    const pages = snapshot.read(Uint32Array.of(1));
    server.close();
    expect(await pages).toBeNull();
    expect(server.open()).toBeNull();
    expect(await snapshot.read(Uint32Array.of(1))).toBeNull();
  });
});

describe("a snapshot's pin", () => {
  test("a released snapshot stays pinned until its pending reads finish", () => {
    const snapshot = open();
    void snapshot.read(Uint32Array.of(1));
    snapshot.release();
    expect(pins.size).toBe(1);
    answer();
    expect(pins.size).toBe(0);
  });

  test("a snapshot for a peer that has gone away stays pinned until its pending reads finish", async () => {
    const pages = fetch(2);
    nowMs = 60_000;
    server.check(false);
    expect(pins.size).toBe(1);
    server.pagesRead(reads.shift()?.id ?? 0, new Uint8Array(1));
    expect(await pages).toHaveLength(1);
    server.check(false);
    expect(pins.size).toBe(0);
  });

  test("a snapshot stays pinned during shutdown until its pending reads finish", async () => {
    const pages = fetch(2);
    server.close();
    expect(await pages).toBeNull();
    expect(pins.size).toBe(1);
    server.pagesRead(reads.shift()?.id ?? 0, new Uint8Array(1));
    expect(pins.size).toBe(0);
  });
});

test("the snapshot server returns null for a snapshot whose term differs from the requested one", async () => {
  const described = server.describe(logIndex(2), term(3));
  server.described(1, {
    index: logIndex(2),
    term: term(2),
    pageSize,
    pageCount: 2,
    checksum: 2n,
    membership: null,
    settings: null,
  });
  expect(await described).toBeNull();
});

test("a snapshot at an index in the middle of a transaction is offered to followers only once", async () => {
  const offer = (index: number): boolean =>
    server.offer({
      type: "install-snapshot",
      from: nodeId("n1"),
      to: nodeId("n2"),
      term: term(3),
      snapshot: {
        index: logIndex(index),
        term: term(3),
        configuration: { index: logIndex(0), configuration: { members: [] } },
      },
    });
  expect(offer(2)).toBe(true);
  const described = server.describe(logIndex(2), term(3));
  server.described(1, null);
  expect(await described).toBeNull();
  expect(offer(2)).toBe(false);
  expect(offer(3)).toBe(true);
});

test("a guest's snapshot gets no allowance for the log that an earlier one has held back", () => {
  logBytes = 90_000;
  const lent = server.lend(logIndex(2), term(1));
  commit(3, 2);
  server.checkLent(logIndex(0), () => 100_000);
  expect(lent?.isReleased()).toBe(false);
  logBytes = 100_001;
  server.checkLent(logIndex(0), () => logBytes);
  expect(pins.size).toBe(0);
});
