import { describe, expect, test } from "vitest";
import { Prng } from "../../../../src/core/base/mod.ts";
import { delay } from "../../../../src/core/ports/mod.ts";
import { MemoryStore } from "./memory-store.ts";
import { filesIn, headerOf, ModelLog, restore } from "./model-log.ts";
import { checkReplica, copyOf, leaderOf, ship, shippedCluster, time, write } from "./shipping-fixture.ts";

test("the log shipper uploads one file for each interval with changes, and none for an idle interval", async () => {
  const [store, log] = [new MemoryStore(time.clock.nowMs), new ModelLog()];
  const node = leaderOf(log);
  const { shipper, lines } = ship(store, node);
  await time.pass(3_000);
  expect(store.names("")).toEqual(["quolite-cluster", "quolite-presence", "quolite-probe"]);
  write(log, [1, 2, 3], 3);
  node.catchUp();
  await time.pass(3_000);
  write(log, [2], 3);
  write(log, [1], 4);
  node.catchUp();
  await time.pass(3_000);
  expect(checkReplica(store, log)).toEqual([1, 3]);
  expect(store.names("ltx/9/")).toHaveLength(1);
  expect(shipper.status).toMatchObject({ shipping: true, last_txid: 2, failures: 0 });
  expect(node.opened).toBe(0);
  write(log, [3], 4);
  node.catchUp();
  await shipper.finish(5_000);
  expect(checkReplica(store, log)).toEqual([1, 3, 4]);
  expect(lines).toEqual(["replicating to memory every 1s", "shipping the whole database (1.5 kB) to memory"]);
});

test.for([
  ["bucket", "refuses", /^(?:head|get|list|remove)/],
  ["bucket", "refuses", /^head/],
  ["bucket", "refuses", /^get/],
  ["bucket", "never answers", /^(?:head|get)/],
  ["directory", "refuses", /^(?:head|get|list|remove)/],
] as const)("a %s that %s %s keeps getting every upload", async ([kind, fault, calls]) => {
  const store = Object.assign(new MemoryStore(time.clock.nowMs), kind === "bucket" ? { clockAheadMs: 0 } : {});
  store.chargesRequests = true;
  const log = new ModelLog();
  const node = leaderOf(log);
  const { shipper } = ship(store, node);
  const failure = fault === "refuses" ? "refused" : new Promise<never>(() => undefined);
  for (let count = 1; count <= 5; count++) {
    write(log, [1], 3);
    node.catchUp();
    await time.pass(4_000);
    expect(checkReplica(store, log)).toHaveLength(count);
    store.next = (call) => (calls.test(call) ? failure : "answered");
  }
  const unconfirmed = filesIn(store).filter((file) => headerOf(store, file).secondOpinionMs === null);
  if (kind === "bucket") expect(unconfirmed).toEqual([]);
  await shipper.finish(0);
});

test("three nodes that all act as leader upload one gapless chain of backup files, despite object store faults", async () => {
  for (let seed = 1; seed <= 12; seed++) {
    const random = new Prng(seed);
    const chance = (probability: number): boolean => random.word() / 2 ** 32 < probability;
    const pick = (count: number): number => Math.floor((random.word() / 2 ** 32) * count);
    const [store, log] = [new MemoryStore(time.clock.nowMs), new ModelLog()];
    const nodes = [leaderOf(log), leaderOf(log), leaderOf(log)];
    const shippers = nodes.map((node) => ship(store, node).shipper);
    store.next = async () => {
      await delay(time.timers, pick(400));
      return chance(0.1) ? "lost" : chance(0.1) ? "refused" : "answered";
    };
    for (let step = 0; step < 40; step++) {
      const { pages, pageSize } = log.newest;
      if (chance(0.05)) log.commit({ pgnos: [], pageCount: 1 + pick(9), pageSize: chance(0.5) ? 1024 : pageSize }, 0);
      else if (chance(0.8)) write(log, [1, 1 + pick(pages.length + 1)], Math.max(1, pages.length + pick(5) - 2));
      for (const node of nodes) if (chance(0.6)) node.catchUp(pick(log.frames.length + 1));
      await time.pass(pick(1_500));
    }
    store.next = () => "answered";
    for (const node of nodes) node.catchUp();
    await time.pass(90_000);
    expect(checkReplica(store, log).at(-1), `seed ${seed}`).toBe(log.frames.length);
    for (const shipper of shippers) await shipper.finish(5_000);
    expect(nodes.map(({ opened }) => opened)).toEqual([0, 0, 0]);
  }
});

const pagesIn = (store: MemoryStore, txid: number): number =>
  filesIn(store).find(({ level, last }) => level === 0 && last === txid)?.sizeBytes ?? 0;

test("a new leader continues the backup with only the changed pages", async () => {
  const { store, log, leader, follower, end } = await shippedCluster();
  leader.isLeading = false;
  write(log, [9], 50);
  follower.catchUp();
  follower.isLeading = true;
  await time.pass(2_000);
  expect(checkReplica(store, log)).toEqual([1, 2, 3]);
  expect(pagesIn(store, 3)).toBe(pagesIn(store, 2));
  expect(pagesIn(store, 1)).toBeGreaterThan(10 * pagesIn(store, 2));
  await end();
});

test("a restarted node ships only the changed pages if its log still has them, and otherwise the whole database", async () => {
  const { store, log, end } = await shippedCluster();
  await end();
  write(log, [9], 50);
  for (const [checkpoint, isSmall] of [
    [2, true],
    [6, false],
  ] as const) {
    const node = leaderOf(log, checkpoint);
    node.catchUp();
    write(log, [3], 50);
    node.catchUp();
    const { shipper } = ship(store, node);
    await time.pass(1_000);
    await shipper.finish(0);
    const [last = 0] = checkReplica(store, log).slice(-1);
    expect(last).toBe(log.frames.length);
    expect(pagesIn(store, store.names("ltx/0/").length) < 1_000, `checkpoint at ${checkpoint}`).toBe(isSmall);
    write(log, [4], 50);
    write(log, [4], 50);
  }
});

test("a new leader detects files that the old leader uploads while the backup is being listed", async () => {
  const { store, log, leader, follower, end } = await shippedCluster();
  store.next = async (call) => {
    if (call.startsWith("list")) await delay(time.timers, 700);
    return "answered" as const;
  };
  follower.isLeading = true;
  await time.pass(1_900);
  log.commit({ pgnos: [], pageCount: 50, pageSize: 512 }, 0);
  for (const node of [leader, follower]) node.catchUp();
  await time.pass(20_000);
  expect(checkReplica(store, log)).toEqual([1, 2, 3]);
  await end();
});

test("a deposed leader that is behind the backup ships nothing", async () => {
  const { store, log, leader, follower, end } = await shippedCluster();
  write(log, [9], 50);
  follower.catchUp();
  follower.isLeading = true;
  await time.pass(2_000);
  leader.confirmLeadership = async () => false;
  write(log, [10], 50);
  leader.catchUp(3);
  await time.pass(5_000);
  expect(checkReplica(store, log)).toEqual([1, 2, 3]);
  await end();
});

describe("a copy of a data directory", () => {
  test.each([
    [0, "this cluster is behind the backup, which has entry 2 while the last change here is entry 1"],
    [1, "this cluster has diverged from the backup, whose entry 2 it never had"],
    [5, "this cluster has diverged from the backup, whose entry 2 it never had"],
  ])(
    "a stale copy of a data directory with %i changes of its own uploads nothing, and logs the reason",
    async (changes, reason) => {
      const { store, log, end } = await shippedCluster();
      await end();
      const before = new Map(store.objects);
      const { shipper, lines } = ship(store, copyOf(log, 1, changes).node);
      await time.pass(200_000);
      expect(shipper.status).toMatchObject({ shipping: false, error: expect.stringContaining(reason) });
      expect(lines.filter((line) => line.includes(reason))).toHaveLength(1);
      await shipper.finish(5_000);
      expect(store.objects).toEqual(before);
    },
  );

  test("a node that has diverged from its backup still uploads nothing after a restart has cleared its page history", async () => {
    const { store, log, end } = await shippedCluster();
    await end();
    const { own, node } = copyOf(log, 1, 5);
    const first = ship(store, node).shipper;
    await time.pass(2_000);
    await first.finish(0);
    const again = Object.assign(leaderOf(own, 6), { conflict: node.conflict });
    const { shipper } = ship(store, again);
    await time.pass(2_000);
    expect(shipper.status).toMatchObject({ shipping: false, error: expect.stringContaining("has diverged") });
    await shipper.finish(0);
  });

  test("with -replicate-takeover, a node that is behind the backup uploads a new snapshot, and older restore points remain", async () => {
    const { store, log, end } = await shippedCluster();
    await end();
    const { own, node } = copyOf(log, 1, 0);
    const { shipper } = ship(store, node, { mayReplace: true });
    await time.pass(30_000);
    expect(store.names("ltx/0/")).toHaveLength(2);
    await time.pass(40_000);
    expect([restore(store, 2), restore(store, 3)]).toEqual([log.states[2], own.states[1]]);
    expect(store.names("ltx/9/")).toHaveLength(2);
    expect(node.conflict.isKnown).toBe(false);
    await shipper.finish(0);
  });
});

describe("a recovered cluster", () => {
  function recovered(log: ModelLog, index: number, changes: number, clusterIds: readonly string[]) {
    const clusterId = clusterIds.at(-1) ?? "";
    const copy = copyOf(log, index, changes, clusterId);
    copy.node.recovery = { timeMs: time.nowMs, clusterId, clusterIds };
    return copy;
  }

  test.each([
    ["has the latest backed-up state", 2, 1, ["one", "two"]],
    ["lacks the latest changes", 1, 0, ["one", "two"]],
    ["was recovered twice", 1, 3, ["one", "two", "three"]],
    ["kept its ID and lacks the latest changes", 1, 0, ["zero", "one"]],
  ])(
    "after a quorum recovery, a cluster that %s continues its backup, and earlier restore points remain",
    async (_, index, changes, clusterIds) => {
      const { store, log, end } = await shippedCluster();
      await end();
      const { own, node } = recovered(log, index, changes, clusterIds);
      const { shipper } = ship(store, node);
      await time.pass(5_000);
      expect(shipper.status).toMatchObject({ error: expect.stringContaining("this recovered cluster continues it") });
      await time.pass(55_000);
      expect([restore(store, 2), restore(store, 3)]).toEqual([log.states[2], own.newest]);
      expect(shipper.status).not.toHaveProperty("error");
      await shipper.finish(0);
    },
  );

  test("after two quorum recoveries, a cluster continues its backup even if its leader started with no data", async () => {
    const { store, log, end } = await shippedCluster();
    await end();
    const survivor = recovered(log, 2, 0, ["one", "two"]).node;
    survivor.isLeading = false;
    const first = ship(store, survivor).shipper;
    await time.pass(2_000);
    await first.finish(0);
    const second = recovered(log, 2, 1, ["two", "three"]);
    second.node.isLeading = false;
    const shippers = [ship(store, second.node).shipper];
    await time.pass(1_000);
    shippers.push(ship(store, copyOf(log, 2, 1, "three").node).shipper);
    await time.pass(60_000);
    expect(restore(store, 3)).toEqual(second.own.newest);
    for (const shipper of shippers) await shipper.finish(0);
  });

  test("after a quorum recovery, a cluster never takes over the backup if the original cluster was still running", async () => {
    const { store, log, end } = await shippedCluster();
    await time.pass(100_000);
    const { node } = recovered(log, 1, 1, ["one", "two"]);
    const first = ship(store, node).shipper;
    await time.pass(100_000);
    await end();
    await first.finish(0);
    const { shipper } = ship(store, node);
    await time.pass(150_000);
    expect(checkReplica(store, log)).toEqual([1, 2]);
    expect(shipper.status).toMatchObject({ error: expect.stringContaining("still running after this recovery") });
    await shipper.finish(0);
  });

  test.each([
    ["of an unrelated cluster", ["other", "two"], 0, "it belongs to the cluster one"],
    ["that another copy has written since the recovery", ["zero", "one"], 60_000, "is behind the backup"],
  ])("after a quorum recovery, a cluster doesn't write to a backup %s", async (_, clusterIds, agoMs, reason) => {
    const { store, log, end } = await shippedCluster();
    await end();
    const { node } = recovered(log, 1, 0, clusterIds);
    node.recovery &&= { ...node.recovery, timeMs: time.nowMs - agoMs };
    const { shipper } = ship(store, node);
    await time.pass(150_000);
    expect(checkReplica(store, log)).toEqual([1, 2]);
    expect(shipper.status).toMatchObject({ error: expect.stringContaining(reason) });
    await shipper.finish(0);
  });
});

describe("the backup of another cluster", () => {
  test("the log shipper doesn't write to another cluster's backup, and suggests -replicate-takeover", async () => {
    const { store, end } = await shippedCluster();
    await end();
    const before = [...store.objects.keys()];
    const other = new ModelLog();
    write(other, [1], 5);
    const node = leaderOf(other, 0, "two");
    node.catchUp();
    const { shipper, lines } = ship(store, node);
    await time.pass(590_000);
    expect([...store.objects.keys()]).toEqual(before);
    expect(
      lines.filter((line) => line.includes("it belongs to the cluster one, and this is the cluster two")),
    ).toHaveLength(1);
    expect(shipper.status).toMatchObject({ shipping: false, error: expect.stringContaining("-replicate-takeover") });
    expect(shipper.lagMs).toBeGreaterThan(580_000);
    await shipper.finish(0);
  });

  test("with takeover enabled, the log shipper takes over another cluster's backup once that cluster stops writing", async () => {
    const { store, log, leader, end } = await shippedCluster();
    const other = log.copy(0);
    write(other, [1], 5);
    const node = leaderOf(other, 0, "two");
    node.catchUp();
    write(log, [9], 50);
    leader.catchUp();
    await time.pass(1_000);
    const { shipper, lines } = ship(store, node, { mayReplace: true });
    await time.pass(50_000);
    expect(store.names("ltx/0/")).toHaveLength(3);
    expect(lines.at(-1)).toContain("the cluster one has written to it within the last minute");
    await time.pass(70_000);
    expect(restore(store, 4)).toEqual(other.states[1]);
    write(log, [9], 50);
    leader.catchUp();
    await time.pass(10_000);
    expect(store.names("ltx/0/")).toHaveLength(4);
    await shipper.finish(0);
    await end();
  });
});

test("the log shipper rebuilds a backup that is deleted while it is shipping", async () => {
  const { store, log, leader, end } = await shippedCluster();
  const change = async (pgno: number, passMs: number): Promise<void> => {
    write(log, [pgno], 50);
    leader.catchUp();
    await time.pass(passMs);
  };
  store.objects.clear();
  await change(9, 400_000);
  expect(restore(store, 3)).toEqual(log.newest);
  store.objects.clear();
  await change(10, 2_000);
  await end();
  const node = leaderOf(log, 2);
  node.catchUp();
  const { shipper } = ship(store, node);
  await time.pass(5_000);
  expect(restore(store, 4)).toEqual(log.newest);
  await shipper.finish(0);
});

describe("the backup of an idle database", () => {
  async function idle() {
    const [store, log] = [new MemoryStore(time.clock.nowMs), new ModelLog()];
    const node = leaderOf(log);
    const shipping = ship(store, node);
    for (const pgno of [1, 2, 3]) {
      write(log, [pgno], 5);
      node.catchUp();
      await time.pass(2_000);
    }
    await time.pass(40_000);
    expect(shipping.shipper.successAgeMs).toBeLessThan(30_000);
    expect(shipping.shipper.failures).toBe(0);
    return { store, log, node, ...shipping };
  }

  test.each([
    ["its snapshot", "ltx/9/", 0],
    ["a file in the middle", "ltx/0/", 1],
    ["its newest file", "ltx/0/", 2],
  ])("the backup of an idle database is repaired within half a minute after it loses %s", async (_, level, at) => {
    const { store, log, shipper, lines } = await idle();
    store.objects.delete(`${level}${store.names(level)[at]}`);
    await time.pass(32_000);
    expect(lines.at(-1)).toContain("files that were stored there are missing");
    expect(restore(store, 3)).toEqual(log.newest);
    await time.pass(31_000);
    expect(shipper.failures).toBe(1);
    expect(shipper.successAgeMs).toBeLessThan(30_000);
    await shipper.finish(0);
  });

  test.each([
    ["ltx/9/", 0],
    ["ltx/0/", 1],
    ["ltx/0/", 2],
  ])(
    "the backup of an idle database is repaired after a file is emptied (directory %s, file %i)",
    async (level, at) => {
      const { store, log, shipper } = await idle();
      await store.put(`${level}${store.names(level)[at]}`, new Uint8Array(0), {});
      await time.pass(32_000);
      expect(shipper.failures).toBe(1);
      expect(restore(store, 3)).toEqual(log.newest);
      await shipper.finish(0);
    },
  );

  test("the age of the last backup success grows during an object store outage, and only the leader reports it", async () => {
    const { store, node, shipper } = await idle();
    store.next = () => "refused";
    await time.pass(60_000);
    expect(shipper.successAgeMs).toBeGreaterThan(60_000);
    expect(shipper.failures).toBeGreaterThan(0);
    store.next = () => "answered";
    await time.pass(11_000);
    expect(shipper.successAgeMs).toBeLessThan(11_000);
    node.isLeading = false;
    expect(shipper.successAgeMs).toBeNull();
    await shipper.finish(0);
  });

  test("the log shipper doesn't repair a backup that now belongs to another cluster", async () => {
    const { store, shipper } = await idle();
    store.objects.clear();
    const other = ship(store, leaderOf(new ModelLog(), 0, "two")).shipper;
    await time.pass(90_000);
    expect(store.names("ltx/")).toEqual([]);
    expect(shipper.status).toMatchObject({ error: expect.stringContaining("the cluster two is still running") });
    await other.finish(0);
    await shipper.finish(0);
  });
});

test("the log shipper rejects an object store that ignores conditional writes", async () => {
  const store = new MemoryStore(time.clock.nowMs);
  const put = store.put.bind(store);
  store.put = (key, body, options) => put(key, body, { ...options, ifAbsent: false });
  const log = new ModelLog();
  const node = leaderOf(log);
  write(log, [1], 5);
  node.catchUp();
  const { shipper, lines } = ship(store, node);
  await time.pass(5_000);
  expect(store.names("")).toEqual(["quolite-probe"]);
  expect(lines[1]).toContain("the store overwrites files although it is told not to");
  await shipper.finish(0);
});

test("the log shipper warns but continues if the store ignores conditional writes only for large files", async () => {
  const store = Object.assign(new MemoryStore(time.clock.nowMs), {
    conditionError: async () => "ignored-for-parts" as const,
  });
  const log = new ModelLog();
  const node = leaderOf(log);
  write(log, [1], 5);
  node.catchUp();
  const { shipper, lines } = ship(store, node);
  await time.pass(5_000);
  expect(lines[1]).toContain("the store ignores conditions for large files");
  expect(checkReplica(store, log)).toEqual([1]);
  await shipper.finish(0);
});

test("the log shipper rejects a store without conditional writes at once, and checks it again after ten minutes", async () => {
  const [fault, reason] = ["unknown", "the store has no conditional writes (If-None-Match)"] as const;
  let checks = 0;
  const conditionError = async () => (checks++ === 0 ? fault : null);
  const store = Object.assign(new MemoryStore(time.clock.nowMs), { conditionError });
  const log = new ModelLog();
  const node = leaderOf(log);
  write(log, [1], 5);
  node.catchUp();
  const { shipper, lines } = ship(store, node);
  await time.pass(100);
  expect(lines[1]).toContain(reason);
  expect(lines[1]).not.toContain("trying again");
  await time.pass(300_000);
  expect([checks, store.names("ltx"), shipper.status.error]).toEqual([1, [], expect.stringContaining(reason)]);
  await time.pass(310_000);
  expect(checkReplica(store, log)).toEqual([1]);
  await shipper.finish(0);
});

test("the backup lag grows after a write if the object store has never been reachable", async () => {
  const [store, log] = [new MemoryStore(time.clock.nowMs), new ModelLog()];
  store.next = () => "refused";
  const node = leaderOf(log);
  const { shipper } = ship(store, node);
  await time.pass(60_000);
  expect(shipper.lagMs).toBe(0);
  write(log, [1], 5);
  node.catchUp();
  await time.pass(60_000);
  expect(shipper.lagMs).toBeGreaterThan(45_000);
  await shipper.finish(0);
});

test("the log shipper logs an upload that hangs for 30 s, and logs its recovery", async () => {
  const [store, log] = [new MemoryStore(time.clock.nowMs), new ModelLog()];
  const node = leaderOf(log);
  const { shipper, lines } = ship(store, node);
  write(log, [1, 2], 2);
  node.catchUp();
  await time.pass(2_000);
  const answer = Promise.withResolvers<"answered">();
  store.next = () => answer.promise;
  write(log, [1], 2);
  node.catchUp();
  await time.pass(40_000);
  expect(lines.at(-1)).toMatch(
    /^nothing is replicated to memory, which lacks .*: it takes longer than 30s; still trying$/,
  );
  answer.resolve("answered");
  await time.pass(2_000);
  expect(lines.at(-1)).toMatch(/^replicating to memory again/);
  expect(checkReplica(store, log)).toEqual([1, 2]);
  await shipper.finish(0);
});

test("the log shipper holds no snapshot open during a store outage, and then uploads all changes in one file", async () => {
  const { store, log, leader, end } = await shippedCluster();
  store.next = () => "refused";
  for (let minute = 0; minute < 30; minute++) {
    write(log, [1 + minute], 50);
    leader.catchUp();
    await time.pass(60_000);
  }
  expect(leader.opened).toBe(0);
  store.next = () => "answered";
  await time.pass(15_000);
  expect(checkReplica(store, log)).toEqual([1, 2, 32]);
  await end();
});

test("compaction and retention bound the number of backup files, and the remaining states can be restored", async () => {
  const [store, log] = [new MemoryStore(time.clock.nowMs), new ModelLog()];
  const node = leaderOf(log);
  const [stepMs, hourMs] = [60_000, 3_600_000];
  const { shipper } = ship(store, node, {
    intervalMs: stepMs,
    snapshotIntervalMs: 3 * hourMs,
    retentionMs: 2 * hourMs,
  });
  for (let passedMs = 0; passedMs < 10 * hourMs; passedMs += stepMs) {
    write(log, [1 + (log.frames.length % 40)], 40);
    node.catchUp();
    await time.pass(stepMs);
  }
  const files = filesIn(store);
  const [changes, fives, hours, snapshots] = [0, 2, 3, 9].map((of) => files.filter(({ level }) => level === of));
  expect(changes?.length).toBeLessThan(25);
  expect(fives?.length).toBeGreaterThan(2 * 12);
  expect(fives?.length).toBeLessThan(5 * 12);
  expect(hours?.length).toBeLessThan(5);
  expect(snapshots?.length).toBe(2);
  for (const { last } of [...(changes ?? []), ...(fives ?? [])]) expect(restore(store, last).pages).toHaveLength(40);
  expect(restore(store, Math.max(...files.map(({ last }) => last)))).toEqual(log.newest);
  await shipper.finish(0);
});

test("every upload stays a restore point for the fine retention", async () => {
  const store = new MemoryStore(time.clock.nowMs);
  const log = new ModelLog();
  const node = leaderOf(log);
  const { shipper } = ship(store, node, { intervalMs: 60_000, fineRetentionMs: 3_600_000 });
  for (let minute = 0; minute < 120; minute++) {
    write(log, [1 + (minute % 40)], 40);
    node.catchUp();
    await time.pass(60_000);
  }
  const changes = filesIn(store).filter(({ level }) => level === 0);
  expect(changes.length).toBeGreaterThanOrEqual(60);
  expect(changes.length).toBeLessThan(75);
  for (const { last } of changes) expect(restore(store, last).pages).toHaveLength(40);
  await shipper.finish(0);
});
