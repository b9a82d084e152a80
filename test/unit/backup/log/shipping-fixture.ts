import { expect } from "vitest";
import { LogShipper, type ShippingOptions } from "../../../../src/core/backup/log/log-shipper.ts";
import { BackupReplica } from "../../../../src/core/backup/log/replica.ts";
import { MemoryStore } from "./memory-store.ts";
import { filesIn, headerOf, ModelLog, ModelNode, restore } from "./model-log.ts";
import { VirtualTime } from "./virtual-time.ts";

export const time = new VirtualTime();
const options: ShippingOptions = {
  intervalMs: 1000,
  snapshotIntervalMs: 24 * 3_600_000,
  fineRetentionMs: 15 * 60_000,
  retentionMs: 24 * 3_600_000,
  mayReplace: false,
  restored: null,
  restoreAgain: null,
  mayLackVolume: false,
  historyBytesMax: 2 ** 20,
};

interface Shipping {
  readonly shipper: LogShipper;
  readonly lines: readonly string[];
}

export function ship(
  store: MemoryStore,
  node: ModelNode,
  changes: Partial<ShippingOptions> = {},
  clock = time.clock,
): Shipping {
  const lines: string[] = [];
  const log = { log: (_: string, text: string) => void lines.push(text) };
  // Tests of hours choose a long interval, and would otherwise spend their time on the polls for claims.
  const tickMs = changes.intervalMs ?? 0;
  const after: typeof time.timers.after = (delayMs, run) =>
    time.timers.after(delayMs && Math.max(delayMs, tickMs), run);
  const ports = { clock, timers: { ...time.timers, after }, log };
  const shipper = new LogShipper(new BackupReplica(store.place), node, { ...options, ...changes }, ports);
  shipper.start();
  return { shipper, lines };
}

export function leaderOf(log: ModelLog, index = 0, clusterId = "one"): ModelNode {
  const node = new ModelNode(log, index, clusterId);
  node.isLeading = true;
  return node;
}

export const write = (log: ModelLog, pgnos: readonly number[], pageCount: number): void =>
  log.commit({ pgnos, pageCount }, time.nowMs);

/** Checks that every state of level 0 can be restored, and was committed. Returns the entries to which they lead. */
export function checkReplica(store: MemoryStore, log: ModelLog): readonly number[] {
  const changes = filesIn(store).filter(({ level }) => level === 0);
  const indexes = changes.map((file) => {
    const { entry, last, timeMs } = headerOf(store, file);
    const index = entry?.index ?? 0;
    expect(restore(store, last), `TXID ${last}`).toEqual(log.states[index]);
    return { last, index, timeMs };
  });
  indexes.sort((left, right) => left.last - right.last);
  for (const [at, { last, index, timeMs }] of indexes.entries()) {
    const before = indexes[at - 1] ?? { last: last - 1, index: 0, timeMs: 0 };
    expect([last, index > before.index, timeMs > before.timeMs]).toEqual([before.last + 1, true, true]);
  }
  return indexes.map(({ index }) => index);
}

/** Two nodes of one cluster. The first leads, and the replica has its changes. */
export async function shippedCluster() {
  const [store, log] = [new MemoryStore(time.clock.nowMs), new ModelLog()];
  const [leader, follower] = [leaderOf(log), new ModelNode(log)];
  const shippers = [ship(store, leader).shipper, ship(store, follower).shipper];
  write(log, [1], 50);
  for (const node of [leader, follower]) node.catchUp();
  await time.pass(2_000);
  write(log, [7], 50);
  for (const node of [leader, follower]) node.catchUp();
  await time.pass(12_000);
  const end = async (): Promise<void> => {
    for (const shipper of shippers) await shipper.finish(0);
  };
  return { store, log, leader, follower, end };
}

/** Returns the leader of a cluster that starts from the state at `index`, and then makes some changes of its own. */
export function copyOf(log: ModelLog, index: number, changes: number, clusterId = "one") {
  const own = log.copy(index);
  const node = leaderOf(own, 0, clusterId);
  for (let change = 0; change < changes; change++) write(own, [20 + change], 50);
  node.catchUp();
  return { own, node };
}
