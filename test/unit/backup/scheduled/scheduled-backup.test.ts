import { describe, expect, onTestFinished, test } from "vitest";
import { Lineage } from "../../../../src/core/backup/log/mod.ts";
import { StoreRefusal } from "../../../../src/core/backup/objects/exchange.ts";
import {
  type BackupPlan,
  checkBackupStart,
  type Origin,
  ScheduledBackup,
} from "../../../../src/core/backup/scheduled/mod.ts";
import type { BackedUpNode } from "../../../../src/core/backup/scheduled/scheduled-backup.ts";
import { messageOf } from "../../../../src/core/base/mod.ts";
import { createMetrics } from "../../../../src/core/metrics/mod.ts";
import { MemoryStore } from "../log/memory-store.ts";
import { ModelLog } from "../log/model-log.ts";
import { leaderOf, time, write } from "../log/shipping-fixture.ts";

const intervalMs = 10_000;
const { signal } = new AbortController();
let clusters = 0;

/** Starts a cluster with data of its own. Each backup contains the cluster's ID and the number of its changes. */
function start(plan: BackupPlan, clusterId: string, changes: Partial<BackedUpNode> = {}) {
  const log = new ModelLog();
  const offset = BigInt(++clusters);
  log.checksumAt = (index) => 1_000n * offset + BigInt(index);
  const writer = leaderOf(log, 0, clusterId);
  const node: BackedUpNode = {
    writer,
    origin: null,
    acceptsWrites: () => true,
    lineage: new Lineage(writer, 2 ** 20, time),
    time: { timeMs: time.clock.nowMs, warning: null },
    dateLastChange: async () => time.nowMs,
    service: {
      backup: async () => ({ type: "stream", body: new Blob([`${clusterId} ${log.frames.length}`]).stream() }) as never,
    },
    ...changes,
  };
  const stopping = new AbortController();
  const stop = (): void => stopping.abort();
  onTestFinished(stop);
  const { clock, timers } = time;
  const counters = createMetrics().uploader;
  const ports = { clock, timers, counters, recipients: null, log: { log: () => undefined }, signal: stopping.signal };
  const backup = new ScheduledBackup(plan, node, ports);
  backup.start();
  const change = async (): Promise<void> => {
    write(log, [1], 1);
    writer.catchUp();
    await time.pass(intervalMs);
  };
  return { backup, writer, change, stop, restart: (next: BackupPlan) => new ScheduledBackup(next, node, ports) };
}

describe.each([
  ["a bucket", "metadata", false],
  ["a bucket with timestamps", "metadata", true],
  ["a directory", "file", false],
  ["a directory with timestamps", "file", true],
] as const)("scheduled backups to %s", (_, type, isTimestamped) => {
  /** The cluster "old" has uploaded two backups, and is gone. */
  async function backedUp() {
    const store = new MemoryStore(time.clock.nowMs);
    const planFor = (key: string): BackupPlan => {
      const id = type === "file" ? { type, dir: "/backups" } : { type, name: "id" };
      const place = { store, key, name: `memory/${key}`, id, clock: time.clock };
      return {
        place,
        intervalMs,
        isTimestamped,
        keep: isTimestamped ? 2 : 0,
        vacuums: false,
        compresses: false,
        warnings: [],
      };
    };
    const plan = planFor("db");
    const old = start(plan, "old");
    await old.change();
    await old.change();
    old.stop();
    await time.pass(1_000);
    const keys = (): string[] => store.names("").filter((key) => /^(\d+_)?db$/.test(key));
    const newest = (): string => new TextDecoder().decode(store.objects.get(keys().at(-1) ?? "")?.bytes);
    return { store, plan, planFor, keys, newest };
  }
  const fromBackup: Origin = { type: "backup", clusterId: "old", series: "elsewhere" };
  const fromReplica = (clusterId: string, hasPredecessor = true): Origin => ({
    type: "replica",
    clusterId,
    hasPredecessor,
  });

  test.each<[string, Origin | null]>([
    ["a new cluster", null],
    ["a cluster that was restored from another's backup", { ...fromBackup, clusterId: "other" }],
    ["a cluster that was restored from another's replica", fromReplica("other", false)],
  ])("%s is not created, and replaces nothing if it is", async (_, origin) => {
    const { store, plan, keys, newest } = await backedUp();
    expect(await checkBackupStart(plan, { clusterId: "new", origin }, signal)).toContain("-auto-restore");
    const before = keys();
    const fresh = start(plan, "new", { origin });
    for (let round = 0; round < 5; round++) await fresh.change();
    expect(fresh.backup.status.error).toContain("from which this one does not descend");
    store.next = (call) => (call.startsWith("put") ? "answered" : Promise.reject(new StoreRefusal("denied", 403)));
    await fresh.change();
    expect([keys(), newest()]).toEqual([before, "old 2"]);
  });

  test.each<[string, Origin]>([
    ["a copy of that backup", fromBackup],
    ["an older backup there", { type: "backup", clusterId: null, series: "memory/db" }],
    ["the same cluster's replica", fromReplica("old", false)],
    ["a replica whose earlier owners are not recorded", fromReplica("heir")],
  ])("a cluster that was restored from %s continues the backups", async (_, origin) => {
    const { plan, newest } = await backedUp();
    expect(await checkBackupStart(plan, { clusterId: "new", origin }, signal)).toBeNull();
    await start(plan, "new", { origin }).change();
    expect(newest()).toBe("new 1");
  });

  test("a member that knows nothing of the restore continues them, as does a successor of a cluster without uploads", async () => {
    const { plan, newest } = await backedUp();
    for (const [clusterId, restored] of [
      ["second", "old"],
      ["third", "second"],
    ] as const) {
      const founder = start(plan, clusterId, { origin: fromReplica(restored) });
      await time.pass(1_000);
      founder.stop();
    }
    await start(plan, "third").change();
    expect(newest()).toBe("third 1");
  });

  test.each([
    ["old", "new 1"],
    ["other", "old 2"],
  ])("a cluster that was recovered from the cluster %s leaves the backup %s", async (clusterId, expected) => {
    const { plan, newest } = await backedUp();
    const recovered = start(plan, "new");
    recovered.writer.recovery = { timeMs: time.nowMs, clusterId: "new", clusterIds: [clusterId] };
    await recovered.change();
    expect(newest()).toBe(expected);
  });

  test("a store that fails to show the backup gets no upload", async () => {
    const { store, plan, newest } = await backedUp();
    store.next = (call) => (call.startsWith("put") ? "answered" : "refused");
    await start(plan, "new").change();
    expect(newest()).toBe("old 2");
  });

  test("a node that refuses writes uploads nothing", async () => {
    const { plan, newest } = await backedUp();
    await start(plan, "new", { origin: fromBackup, acceptsWrites: () => false }).change();
    expect(newest()).toBe("old 2");
  });

  test("a backup is recognized after a change of timestamp, and beside another configuration's", async () => {
    const { plan, planFor } = await backedUp();
    const neighbour = start(planFor("other"), "neighbour");
    await neighbour.change();
    expect(neighbour.backup.status).not.toHaveProperty("error");
    for (const changed of [plan, { ...plan, isTimestamped: !isTimestamped }])
      expect(await checkBackupStart(changed, { clusterId: "new", origin: null }, signal)).not.toBeNull();
  });

  test("the last backup's loss frees the destination only if no other is left", async () => {
    const { store, plan, keys } = await backedUp();
    for (const key of keys().toReversed()) {
      expect(await checkBackupStart(plan, { clusterId: "new", origin: null }, signal)).not.toBeNull();
      store.objects.set(key, { bytes: new Uint8Array(0), modifiedMs: time.nowMs });
    }
    expect(await checkBackupStart(plan, { clusterId: "new", origin: null }, signal)).toBeNull();
  });

  test("a new cluster replaces a backup by rqlite", async () => {
    const { store, plan, keys, newest } = await backedUp();
    const encoder = new TextEncoder();
    for (const key of keys()) await store.put(key, encoder.encode("rqlite"), { metadata: { id: "7" } });
    await store.put(
      "METADATA.json",
      encoder.encode(JSON.stringify({ id: "7", name: `/backups/${keys().at(-1)}` })),
      {},
    );
    expect(await checkBackupStart(plan, { clusterId: "new", origin: null }, signal)).toBeNull();
    await start(plan, "new").change();
    expect(newest()).toBe("new 1");
  });

  test("an idle cluster uploads under the configured kind of name after timestamp has changed", async () => {
    const { store, planFor } = await backedUp();
    const plan = planFor("own");
    const own = start(plan, "own");
    await own.change();
    own.restart({ ...plan, isTimestamped: !isTimestamped, keep: 0 }).start();
    await time.pass(1);
    expect(store.names("").filter((key) => /^(\d+_)?own$/.test(key))).toEqual([expect.stringMatching(/^\d/), "own"]);
  });

  const fresh = { clusterId: "new", origin: null };

  if (type === "file") {
    test("a backup whose description is gone admits only a cluster that was restored from it", async () => {
      const { store, plan } = await backedUp();
      store.objects.delete("METADATA.json");
      expect(await checkBackupStart(plan, fresh, signal)).toContain("-auto-restore");
      const origin: Origin = { type: "backup", clusterId: null, series: "memory/db" };
      expect(await checkBackupStart(plan, { ...fresh, origin }, signal)).toBeNull();
      expect(await checkBackupStart(plan, { ...fresh, origin: fromBackup }, signal)).not.toBeNull();
    });
    return;
  }

  const denied = (): Promise<never> => Promise.reject(new StoreRefusal("denied", 403));

  test("credentials that only allow uploads get their backups stored", async () => {
    const { store, plan, newest } = await backedUp();
    store.next = (call) => (call.startsWith("put") ? "answered" : denied());
    expect(await checkBackupStart(plan, fresh, signal)).toBeNull();
    await start(plan, "new").change();
    expect(newest()).toBe("new 1");
  });

  test.each([
    ["allow everything", /./, null],
    ["are limited to the backups", /^\w+ (\d+_)?unused$/, null],
    ["only allow reads", /^(get|head|list) /, "denied"],
    ["are wrong", /^$/, "denied"],
  ])("the start with credentials that %s", async (_, allowed, expected) => {
    const { store, planFor } = await backedUp();
    const before = store.names("");
    store.next = (call) => (allowed.test(call) ? "answered" : denied());
    const end = await checkBackupStart(planFor("unused"), fresh, signal).catch(messageOf);
    expect([end, store.names("")]).toEqual([expected, before]);
  });
});
