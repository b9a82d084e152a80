import { expect, test } from "vitest";
import { hugeBodyBytes, makeRoomFor } from "../../../src/core/base/mod.ts";
import { IdleMemory } from "../../../src/core/server/idle-memory.ts";
import { watchCollections } from "../../support/collected.ts";
import { VirtualTime } from "../cdc/virtual-time.ts";

function started(kind = { isEmbedded: false, isMemorySmall: false }) {
  const time = new VirtualTime();
  const stopping = new AbortController();
  const node = { cpuMs: 0, megabytes: 100, drops: 0, expiries: 0, isLeader: false, time, stopping };
  const process = {
    cpuMs: () => node.cpuMs,
    memory: () => ({ residentBytes: node.megabytes * 1e6, heapUsedBytes: 0, heapTotalBytes: 0 }),
  };
  const dropCaches = (): void => {
    node.drops++;
    node.megabytes = 110;
  };
  const hooks = { isLeader: () => node.isLeader, expireCaches: () => node.expiries++, dropCaches };
  new IdleMemory({ timers: time, process }, { intervalMs: 10_000, ...kind, stopping: stopping.signal, ...hooks });
  /** Lets intervals pass, in each of which the node uses this much CPU time. */
  const pass = async (intervals: number, cpuMs: number): Promise<void> => {
    for (let passed = 0; passed < intervals; passed++) {
      node.cpuMs += cpuMs;
      await time.pass(10_000);
    }
  };
  return Object.assign(node, { pass });
}

test.each([
  [{ isEmbedded: false, isMemorySmall: true }, ["everything"]],
  [{ isEmbedded: false, isMemorySmall: false }, ["all", "other threads"]],
  [{ isEmbedded: true, isMemorySmall: true }, ["all", "other threads"]],
])("a node whose memory use has grown drops its caches after half a minute of idling (%j)", async (kind, collected) => {
  const collect = watchCollections().mockImplementation(() => undefined);
  const node = started(kind);
  node.megabytes = 300;
  await node.pass(10, 1_000);
  await node.pass(2, 100);
  expect(node.drops).toBe(0);
  await node.pass(100, 100);
  expect([node.drops, collect.mock.calls.flat()]).toEqual([1, collected]);
});

test("a huge body makes a node discard its compiled code, however much memory it has", async () => {
  const collect = watchCollections().mockImplementation(() => undefined);
  const node = started();
  makeRoomFor(hugeBodyBytes, 1);
  await node.pass(1, 0);
  expect([node.drops, collect.mock.calls.flat().at(-1)]).toEqual([1, "everything"]);
});

test("a lightly loaded node drops its caches at most every ten minutes, and a stopped node never does", async () => {
  watchCollections().mockImplementation(() => undefined);
  const node = started();
  await node.pass(5, 100);
  node.megabytes = 300;
  await node.pass(55, 100);
  expect(node.drops).toBe(0);
  await node.pass(5, 100);
  expect(node.drops).toBe(1);
  node.megabytes = 300;
  node.stopping.abort();
  await node.pass(70, 0);
  expect(node.drops).toBe(1);
});

test("a busy node lets old entries expire, and drops its caches only when it stops leading", async () => {
  watchCollections().mockImplementation(() => undefined);
  const node = started();
  node.megabytes = 300;
  await node.pass(5, 1_000);
  node.isLeader = true;
  await node.pass(5, 1_000);
  expect(node).toMatchObject({ expiries: 10, drops: 0 });
  node.isLeader = false;
  await node.pass(1, 1_000);
  expect(node.drops).toBe(1);
  node.megabytes = 400;
  await node.pass(5, 1_000);
  expect(node.drops).toBe(1);
});
