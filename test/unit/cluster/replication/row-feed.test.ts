import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { equalBytes, type LogIndex, logIndex, nodeId } from "../../../../src/core/base/mod.ts";
import { RowFeed, type RowFeedHost } from "../../../../src/core/cluster/replication/row-feed.ts";
import type { ClusterSettings, RowRead } from "../../../../src/core/service/mod.ts";
import { RowArchiver } from "../../../../src/core/storage/archive/row-archiver.ts";
import { changesDir } from "../../../../src/core/storage/files/paths.ts";
import type { EntryRows, RowPosition } from "../../../../src/core/storage/rows/mod.ts";
import type { ToBackground } from "../../../../src/core/storage/work/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { type LoggedEntry, RowsLog, startAt } from "../../storage/files/rows-fixture.ts";
import { dir, hasher } from "../../storage/files/storage-fixture.ts";
import { blobChange, changes, type EncodedChange, streamOf } from "../../storage/rows/changes-fixture.ts";

const mebibyte = 1024 * 1024;

/** Members of a cluster, by address. They have the same entries in their logs. */
class Cluster {
  readonly members = new Map<string, Member>();
  /** Changes of each entry that has any; null for a load. */
  readonly changes = new Map<LogIndex, readonly EncodedChange[] | null>();
  readonly asked: string[] = [];
  readonly silent = new Set<string>();
  leader: string | null = "leader";
  lastIndex = logIndex(0);

  /** Adds a member whose log begins behind the present entry, as after a snapshot. */
  join(name: string, limits: { archiveBytesMax?: number; recentBytesMax?: number } = {}): Member {
    const member = new Member(this, name, {
      archiveBytesMax: 256 * mebibyte,
      recentBytesMax: 32 * mebibyte,
      ...limits,
    });
    this.members.set(name, member);
    return member;
  }

  /** Appends an entry to all logs and commits it. */
  append(entry: LoggedEntry): void {
    for (const member of this.members.values()) member.append(entry);
    const [first] = this.members.values();
    if (first === undefined) throw new Error("there is no member");
    this.lastIndex = first.log.lastIndex;
    for (const [index, all] of first.log.changes) this.changes.set(index, all);
  }
}

class Member {
  readonly name: string;
  readonly files = new FaultyFiles();
  readonly log: RowsLog;
  readonly feed: RowFeed;
  readonly #archiver: RowArchiver;
  settings: ClusterSettings = { capture: { since: logIndex(0) }, webhook: null };
  committed: LogIndex;
  archiveReads = 0;
  /** Reads that wait for the archive now, and at most. */
  openReads = 0;
  openReadsMost = 0;

  constructor(cluster: Cluster, name: string, limits: { archiveBytesMax: number; recentBytesMax: number }) {
    this.name = name;
    this.committed = cluster.lastIndex;
    this.log = new RowsLog(this.files, cluster.lastIndex);
    this.#archiver = new RowArchiver({ files: this.files, dir, hasher, log: () => undefined });
    const host: RowFeedHost = {
      cluster: {
        get leader() {
          return cluster.leader === null ? null : nodeId(cluster.leader);
        },
        get others() {
          return [...cluster.members.keys()]
            .filter((other) => other !== name)
            .map((other) => ({ id: nodeId(other), address: other, voter: true }));
        },
      },
      network: {
        call: async (address, _name, args) => {
          cluster.asked.push(address);
          const member = cluster.members.get(address);
          if (member === undefined || cluster.silent.has(address)) return { type: "unsent", reason: "no connection" };
          return member.feed.calls.rows({ args } as Parameters<RowFeed["calls"]["rows"]>[0]) as never;
        },
      },
      timers: {
        after: (_delayMs, run) => {
          setImmediate(run);
          return () => undefined;
        },
        soon: setImmediate,
      },
      newest: () => this.committed,
      settings: () => this.settings,
      toBackground: (message) => {
        if (message.type === "read-rows") this.openReadsMost = Math.max(this.openReadsMost, ++this.openReads);
        setImmediate(() => this.#background(message));
      },
    };
    const limit = { neededBytesMax: mebibyte, blockBytesMax: mebibyte, ...limits };
    this.feed = new RowFeed(host, limit);
    this.feed.opened(this.committed);
    if (this.committed > 0) this.feed.installed(this.committed);
  }

  append(entry: LoggedEntry): void {
    this.log.append(entry);
    const index = this.log.lastIndex;
    if (entry.type === "load") this.feed.logged([{ index, timeMs: 0, changes: "load" }]);
    if (entry.type === "rows") this.feed.logged([{ index, timeMs: 1000 + index, changes: this.#changesOf(entry) }]);
    this.committed = index;
    this.feed.commit(index);
  }

  #changesOf(entry: Extract<LoggedEntry, { type: "rows" }>): EntryRows["changes"] {
    return entry.cuts.length > 0 ? "large" : streamOf(entry.changes);
  }

  #background(message: ToBackground): void {
    if (message.type === "drop-rows") this.#archiver.remove();
    if (message.type === "archive-rows") {
      this.#archiver.catchUp(message.command);
      this.#archiver.sync();
    }
    if (message.type !== "read-rows") return;
    this.archiveReads++;
    this.openReads--;
    this.#archiver.catchUp(message.command);
    this.feed.found(message.id, this.#archiver.read(message.command, message.after, message.bytesMax));
  }
}

/** Reads all changes after a position, and checks that none is missing, wrong or duplicated. Returns the reported gaps. */
async function expectAll(cluster: Cluster, member: Member, start: RowPosition, meanwhile = (): void => {}) {
  const told: RowRead[] = [];
  const seen: string[] = [];
  let place = start;
  for (;;) {
    const read = await member.feed.read(place);
    meanwhile();
    if (read.type === "end") {
      if (read.index === member.committed) break;
    } else if (read.type === "missing") {
      told.push(read);
      place = { index: read.newest, row: 0 };
    } else if (read.type === "loaded") {
      expect(cluster.changes.get(read.index)).toBe(null);
      seen.push(`${read.index} 0`);
      place = { index: read.index, row: 0 };
    } else {
      const all = cluster.changes.get(read.index) ?? [];
      const past = read.isLast ? all.length : read.next.row;
      expect(equalBytes(read.changes, streamOf(all.slice(read.firstRow, past)))).toBe(true);
      const first = read.index === place.index + 1 ? place.row : 0;
      for (let row = Math.max(first, read.firstRow); row < past; row++) seen.push(`${read.index} ${row}`);
      place = read.next;
    }
  }
  const wanted: string[] = [];
  for (const [index, all] of cluster.changes) {
    if (index <= start.index || told.some((missing) => missing.type === "missing" && index <= missing.newest)) continue;
    const first = index === start.index + 1 ? start.row : 0;
    for (let row = first; row < (all?.length ?? 1); row++) wanted.push(`${index} ${row}`);
  }
  expect(seen).toEqual(wanted);
  return told;
}

const blobs = (count: number, sizeBytes: number): LoggedEntry => ({
  type: "rows",
  changes: Array.from({ length: count }, (_, nth) => blobChange(nth, sizeBytes)),
  cuts: [],
});

describe("a reader of row changes", () => {
  const entry: fc.Arbitrary<LoggedEntry> = fc.oneof(
    { weight: 6, arbitrary: fc.record({ type: fc.constant("rows" as const), changes, cuts: fc.constant([]) }) },
    { weight: 1, arbitrary: fc.record({ type: fc.constant("rows" as const), changes, cuts: fc.constant([7]) }) },
    { weight: 2, arbitrary: fc.constant({ type: "noop" as const }) },
    { weight: 1, arbitrary: fc.constant({ type: "load" as const }) },
  );

  test("the change feed returns every row change from a peer, the on-disk archive and memory, during concurrent writes", async () => {
    await fc.assert(
      fc.property(
        fc.tuple(...[0, 1, 2].map(() => fc.array(entry, { minLength: 1, maxLength: 12 }))),
        async ([before = [], after = [], late = []]) => {
          const cluster = new Cluster();
          cluster.join("leader");
          for (const one of before) cluster.append(one);
          const joined = cluster.join("joined", { recentBytesMax: 3000 });
          for (const one of after) cluster.append(one);
          const rest = [...late];
          const told = await expectAll(cluster, joined, startAt(0), () => {
            const next = rest.shift();
            if (next !== undefined) cluster.append(next);
          });
          expect(told).toEqual([]);
        },
      ),
      { numRuns: 60 },
    );
  });

  test("the change feed serves the newest row changes from memory, without reading the on-disk archive", async () => {
    const cluster = new Cluster();
    const member = cluster.join("leader");
    for (let nth = 0; nth < 20; nth++) cluster.append(blobs(2, 100));
    await expectAll(cluster, member, startAt(0));
    expect(member.archiveReads).toBe(0);
    expect(member.files.list(changesDir(dir))).toEqual([]);
  });

  test("the change feed reads its on-disk archive for one subscriber at a time when memory is short", async () => {
    const cluster = new Cluster();
    const member = cluster.join("leader", { recentBytesMax: 1000 });
    for (let nth = 0; nth < 20; nth++) cluster.append(blobs(2, 100));
    await Promise.all(Array.from({ length: 20 }, (_, index) => expectAll(cluster, member, startAt(index))));
    expect(member.openReadsMost).toBe(1);
  });

  test("the change feed asks the leader first for missing row changes, and retries while the leader is unreachable", async () => {
    const cluster = new Cluster();
    cluster.join("follower", { archiveBytesMax: 0 });
    cluster.join("leader");
    for (let nth = 0; nth < 3; nth++) cluster.append(blobs(2, 40_000));
    const joined = cluster.join("joined");
    cluster.append(blobs(1, 10));
    expect(await expectAll(cluster, joined, startAt(0))).toEqual([]);
    expect(new Set(cluster.asked)).toEqual(new Set(["leader"]));
    cluster.asked.length = 0;
    cluster.silent.add("leader");
    const other = cluster.join("other");
    cluster.append(blobs(1, 10));
    const reading = expectAll(cluster, other, startAt(0));
    while (cluster.asked.length < 6) await new Promise(setImmediate);
    cluster.silent.clear();
    expect(await reading).toEqual([]);
  });

  test("the change feed waits for row changes that this node lacks while there is no leader", async () => {
    const cluster = new Cluster();
    cluster.join("leader");
    cluster.append(blobs(1, 10));
    const joined = cluster.join("joined");
    cluster.append(blobs(1, 10));
    cluster.silent.add("leader");
    cluster.leader = null;
    const reading = expectAll(cluster, joined, startAt(0));
    while (cluster.asked.length < 20) await new Promise(setImmediate);
    cluster.silent.clear();
    cluster.leader = "leader";
    expect(await reading).toEqual([]);
  });

  test("a change feed read that waits for a leader doesn't block reads of the local archive", async () => {
    const cluster = new Cluster();
    cluster.join("leader");
    cluster.append(blobs(1, 10));
    const joined = cluster.join("joined", { recentBytesMax: 100 });
    for (let nth = 0; nth < 5; nth++) cluster.append(blobs(1, 100));
    cluster.silent.add("leader");
    cluster.leader = null;
    const waiting = expectAll(cluster, joined, startAt(0));
    while (cluster.asked.length < 3) await new Promise(setImmediate);
    expect(await expectAll(cluster, joined, startAt(1))).toEqual([]);
    cluster.silent.clear();
    expect(await waiting).toEqual([]);
  });

  test("the change feed withholds a transaction that spans several log entries until the last one is committed", async () => {
    const cluster = new Cluster();
    const member = cluster.join("leader");
    member.log.append({ type: "rows", changes: [blobChange(1, 100)], cuts: [50] });
    member.feed.opened(member.log.lastIndex);
    member.committed = logIndex(1);
    expect(await member.feed.read(startAt(0))).toEqual({ type: "end", index: 0 });
    member.committed = logIndex(2);
    expect(await member.feed.read(startAt(0))).toMatchObject({ type: "rows", index: 2 });
  });

  test("the change feed reports evicted row changes as missing, with the oldest index that is still available", async () => {
    const cluster = new Cluster();
    const member = cluster.join("leader", { archiveBytesMax: 200_000, recentBytesMax: 100_000 });
    cluster.join("follower", { archiveBytesMax: 400_000 });
    for (let nth = 0; nth < 30; nth++) cluster.append(blobs(1, 40_000));
    const told = await expectAll(cluster, member, startAt(3));
    expect(told).toEqual([{ type: "missing", oldest: expect.any(Number), newest: 30 }]);
    const [missing] = told;
    const oldest = missing?.type === "missing" ? missing.oldest : 0;
    expect(oldest).toBeGreaterThan(10);
    expect(await expectAll(cluster, member, startAt(oldest - 1))).toEqual([]);
  });

  test("the change feed ignores lagging members when it reports the oldest available row change", async () => {
    const cluster = new Cluster();
    const member = cluster.join("leader", { archiveBytesMax: 200_000, recentBytesMax: 100_000 });
    const lagging = cluster.join("follower");
    for (let nth = 0; nth < 30; nth++) cluster.append(blobs(1, 40_000));
    lagging.committed = logIndex(2);
    lagging.settings = { capture: null, webhook: null };
    const read = await member.feed.read(startAt(3));
    expect(read.type === "missing" && read.oldest).toBeGreaterThan(10);
  });
});

test.each([
  { archiveBytesMax: 0, isReadFromArchive: false },
  { archiveBytesMax: 2 * mebibyte, isReadFromArchive: false },
  { archiveBytesMax: 256 * mebibyte, isReadFromArchive: true },
])(
  "row changes expire from memory only if the archive has room for them (archive of $archiveBytesMax bytes)",
  async ({ archiveBytesMax, isReadFromArchive }) => {
    const cluster = new Cluster();
    const member = cluster.join("leader", { archiveBytesMax });
    for (let nth = 0; nth < 100; nth++) cluster.append(blobs(1, 40_000));
    member.feed.expireCache();
    member.feed.expireCache();
    expect(await expectAll(cluster, member, startAt(0))).toEqual([]);
    expect(member.archiveReads > 0).toBe(isReadFromArchive);
  },
);

test("the change feed deletes its on-disk archive when change capture is turned off, and reports the gap", async () => {
  const cluster = new Cluster();
  const member = cluster.join("leader", { recentBytesMax: 100 });
  for (let nth = 0; nth < 5; nth++) cluster.append(blobs(1, 100));
  await expectAll(cluster, member, startAt(0));
  expect(member.files.list(changesDir(dir))).toHaveLength(1);
  member.settings = { capture: null, webhook: null };
  member.feed.settingsChanged();
  member.feed.beforeCheckpoint();
  await new Promise(setImmediate);
  expect(member.files.list(changesDir(dir))).toEqual([]);
  expect(await member.feed.read(startAt(0))).toEqual({ type: "missing", oldest: 6, newest: 5 });
  cluster.append({ type: "unrecorded" });
  member.settings = { capture: { since: member.committed }, webhook: null };
  cluster.append(blobs(1, 100));
  expect(await member.feed.read(startAt(5))).toEqual({ type: "missing", oldest: 7, newest: 7 });
  expect(await member.feed.read(startAt(6))).toMatchObject({ type: "rows", index: 7 });
});

test("the change feed drops its in-memory row changes when change capture is turned off", async () => {
  const cluster = new Cluster();
  const member = cluster.join("leader");
  for (let nth = 0; nth < 5; nth++) cluster.append(blobs(1, 100));
  const { settings } = member;
  member.settings = { capture: null, webhook: null };
  cluster.append({ type: "unrecorded" });
  member.settings = settings;
  await member.feed.read(startAt(4));
  expect(member.archiveReads).toBe(1);
});
