import { beforeEach, describe, expect, test } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { LogFeed } from "../../../../src/core/cluster/replication/log-feed.ts";
import type { CommittedEntry, LogFollower, LogSubscription } from "../../../../src/core/service/mod.ts";
import { FrameHistory } from "../../../../src/core/storage/threads/mod.ts";
import { entryFrames } from "../../storage/threads/pool-harness.ts";

const base = { index: logIndex(2), file: "db.sqlite", pageSize: 4096, pageCount: 2 };

/** More than the pages of two entries like `bigEntry`. */
const waitingBytesMax = 40_000;
const bigEntry = (index: number) => entryFrames(index, 1000);

let history: FrameHistory;
let feed: LogFeed;
let logged: string[];

beforeEach(() => {
  history = new FrameHistory(base, 2n, []);
  logged = [];
  feed = new LogFeed({ history: () => history, log: (text) => logged.push(text) }, waitingBytesMax);
});

/** Resolves once all committed entries have reached the subscribers that aren't slow. */
const delivered = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function commit(through: number, ...entries: ReturnType<typeof entryFrames>[]): void {
  history.ahead.logged(null, entries);
  history.commit(logIndex(through));
  feed.committed();
}

function checkpoint(index: number): void {
  history.dropThrough({ ...base, index: logIndex(index) });
}

/** Takes entries at once, or one for each call of `next` if it is slow. */
class FollowerDouble implements LogFollower {
  readonly entries: CommittedEntry[] = [];
  /** Indexes of the entries, then what ended the subscription. */
  readonly told: (number | string)[] = [];
  isSlow = false;
  next: () => void = () => undefined;

  committed(entry: CommittedEntry): void | Promise<void> {
    this.entries.push(entry);
    this.told.push(entry.index);
    return this.isSlow ? new Promise((resolve) => (this.next = resolve)) : undefined;
  }

  compacted(): void {
    this.told.push("compacted");
  }
}

function follow(index: number, follower: LogFollower): LogSubscription {
  const subscription = feed.follow(logIndex(index), follower);
  if (subscription === "compacted") throw new Error("the log begins later");
  return subscription;
}

test("the oldest index that a log subscriber can start from advances with a checkpoint or an installed snapshot", async () => {
  const follower = new FollowerDouble();
  commit(5, entryFrames(3), entryFrames(4));
  expect(feed.start).toEqual({ index: 2, pageSize: 4096, pageCount: 2, checksum: 2n });
  follow(feed.start.index, follower);
  await delivered();
  expect(follower.told).toEqual([3, 4]);
  checkpoint(4);
  expect(feed.start).toMatchObject({ index: 4, checksum: 4n });
  commit(9, entryFrames(9));
  feed.installed(logIndex(9));
  expect(feed.start).toMatchObject({ index: 9, checksum: 9n });
});

describe("a log subscriber", () => {
  test("a log subscriber receives an entry only after it is committed", async () => {
    const follower = new FollowerDouble();
    commit(3, entryFrames(3));
    const subscription = follow(2, follower);
    history.ahead.logged(null, [entryFrames(5, 1)]);
    await delivered();
    expect(follower.told).toEqual([3]);
    commit(6);
    expect(follower.told).toEqual([3]);
    await delivered();
    expect(follower.told).toEqual([3, 5]);
    expect(follower.entries[1]).toEqual({
      index: 5,
      term: 1,
      timeMs: 5000,
      pageSize: 4096,
      pageCount: 5,
      checksum: 5n,
      pages: new Uint32Array(1),
    });
    expect(subscription.index).toBe(6);
  });

  test("a log subscriber receives a database load as a change of all pages", async () => {
    const follower = new FollowerDouble();
    follow(2, follower);
    commit(3, { ...entryFrames(3), leaderTimeMs: null, image: "image-1" });
    await delivered();
    expect(follower.entries).toMatchObject([{ index: 3, timeMs: null, pages: "all" }]);
  });

  test("a log subscriber never receives an entry that was truncated from the log", async () => {
    const follower = new FollowerDouble();
    follow(2, follower);
    history.ahead.logged(null, [entryFrames(3), entryFrames(4)]);
    history.ahead.cut(1, logIndex(4));
    history.ahead.logged(1, []);
    commit(4, { ...entryFrames(4), checksum: 44n });
    await delivered();
    expect(follower.entries.map(({ checksum }) => checksum)).toEqual([3n, 44n]);
  });

  test("a log subscriber may start at an index that this node hasn't committed yet", async () => {
    const follower = new FollowerDouble();
    const subscription = follow(4, follower);
    commit(4, entryFrames(3), entryFrames(4));
    await delivered();
    expect([follower.told, subscription.index]).toEqual([[], 4]);
    commit(5, entryFrames(5));
    await delivered();
    expect(follower.told).toEqual([5]);
  });

  test("a log subscriber resumes from its index without gaps or duplicates, even past no-op entries", async () => {
    const first = new FollowerDouble();
    const subscription = follow(2, first);
    commit(3, entryFrames(3));
    await delivered();
    commit(7);
    checkpoint(7);
    subscription.unsubscribe();
    commit(8, entryFrames(8));
    await delivered();
    const second = new FollowerDouble();
    follow(subscription.index, second);
    await delivered();
    expect([first.told, second.told]).toEqual([[3], [8]]);
  });

  test("a log subscription from before the last checkpoint is rejected as compacted", () => {
    commit(5, entryFrames(5));
    checkpoint(5);
    expect(feed.follow(logIndex(4), new FollowerDouble())).toBe("compacted");
    expect(feed.follow(logIndex(5), new FollowerDouble())).not.toBe("compacted");
  });

  test("a log subscriber that throws is dropped, and the other subscribers continue", async () => {
    const good = new FollowerDouble();
    const bad: LogFollower = {
      committed: () => Promise.reject(new Error("no more")),
      compacted: () => undefined,
    };
    follow(2, bad);
    follow(2, good);
    commit(4, entryFrames(3), entryFrames(4));
    await delivered();
    commit(5, entryFrames(5));
    await delivered();
    expect(good.told).toEqual([3, 4, 5]);
    expect(logged).toHaveLength(1);
    expect(logged[0]).toContain("no more");
  });

  test("a log subscriber may unsubscribe while it is processing an entry", async () => {
    const follower = new FollowerDouble();
    follower.isSlow = true;
    const subscription = follow(2, follower);
    commit(4, entryFrames(3), entryFrames(4));
    await delivered();
    subscription.unsubscribe();
    follower.next();
    await delivered();
    expect(follower.told).toEqual([3]);
  });
});

describe("a slow log subscriber", () => {
  test("a slow log subscriber receives one entry at a time, and continues after a checkpoint passes it", async () => {
    const follower = new FollowerDouble();
    follower.isSlow = true;
    const subscription = follow(2, follower);
    commit(4, entryFrames(3), entryFrames(4));
    checkpoint(4);
    commit(5, entryFrames(5));
    await delivered();
    expect([follower.told, subscription.index]).toEqual([[3], 2]);
    follower.next();
    await delivered();
    expect([follower.told, subscription.index]).toEqual([[3, 4], 3]);
    follower.next();
    await delivered();
    follower.next();
    await delivered();
    expect([follower.told, subscription.index]).toEqual([[3, 4, 5], 5]);
  });

  test("a slow log subscriber keeps its position while the log still has its pending entries", async () => {
    const follower = new FollowerDouble();
    follower.isSlow = true;
    follow(2, follower);
    commit(6, ...[3, 4, 5, 6].map(bigEntry));
    commit(7);
    await delivered();
    follower.isSlow = false;
    follower.next();
    await delivered();
    expect(follower.told).toEqual([3, 4, 5, 6]);
  });

  test("a slow log subscriber keeps its position if a checkpoint covers only the entry that it is processing", async () => {
    const follower = new FollowerDouble();
    follower.isSlow = true;
    follow(2, follower);
    commit(3, bigEntry(3));
    await delivered();
    commit(6, ...[4, 5, 6].map(bigEntry));
    checkpoint(3);
    commit(7);
    follower.isSlow = false;
    follower.next();
    await delivered();
    expect(follower.told).toEqual([3, 4, 5, 6]);
  });

  test("a slow log subscriber is notified of compaction once too many checkpointed entries are pending", async () => {
    const follower = new FollowerDouble();
    follower.isSlow = true;
    follow(2, follower);
    commit(6, ...[3, 4, 5, 6].map(bigEntry));
    await delivered();
    checkpoint(6);
    commit(7, entryFrames(7));
    await delivered();
    expect(follower.told).toEqual([3]);
    follower.next();
    await delivered();
    commit(8, entryFrames(8));
    await delivered();
    expect(follower.told).toEqual([3, "compacted"]);
  });
});

test("installing a snapshot from another node reports compaction to the log subscribers behind it", async () => {
  const [behind, ahead] = [new FollowerDouble(), new FollowerDouble()];
  follow(2, behind);
  follow(20, ahead);
  commit(3, entryFrames(3));
  await delivered();
  history.ahead.cut(1, logIndex(4));
  history.ahead.logged(1, [{ ...entryFrames(10), image: "fetched" }]);
  feed.installed(logIndex(10));
  commit(10);
  await delivered();
  expect(feed.follow(logIndex(3), new FollowerDouble())).toBe("compacted");
  const next = new FollowerDouble();
  follow(10, next);
  commit(21, entryFrames(11), entryFrames(21));
  await delivered();
  expect([behind.told, ahead.told, next.told]).toEqual([[3, "compacted"], [21], [11, 21]]);
});
