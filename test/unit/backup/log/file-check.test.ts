import { expect, test } from "vitest";
import { createHasher } from "../../../../src/core/base/mod.ts";
import { delay, FileError } from "../../../../src/core/ports/mod.ts";
import { restore } from "./model-log.ts";
import { copyOf, ship, shippedCluster, time, write } from "./shipping-fixture.ts";

await createHasher();
const keyOf = (level: number, txid: number): string => `ltx/${level}/000000000000000${txid}-000000000000000${txid}.ltx`;

/** A stopped cluster's directory with three states. */
async function directory() {
  const { store, log, leader, end } = await shippedCluster();
  write(log, [8], 50);
  leader.catchUp();
  await time.pass(2_000);
  await end();
  return { store: Object.assign(store, { mayLoseWrites: true }), log };
}

test.each([
  [keyOf(0, 2), 0],
  [keyOf(0, 3), 0],
  [keyOf(0, 3), -8],
  [keyOf(9, 1), 0],
  [keyOf(9, 1), 200],
])("%s with zeros from byte %i on is reported until a snapshot has replaced it", async (key, from) => {
  const { store, log } = await directory();
  const bytes = store.objects.get(key)?.bytes.fill(0, from);
  store.next = (call) => (call.startsWith("put ltx/9") ? "refused" : "answered");
  const { shipper } = ship(store, copyOf(log, 3, 0).node);
  await time.pass(2_000);
  expect(shipper.status).toMatchObject({ error: expect.stringContaining(`${key} is damaged`), damaged_files: 1 });
  expect(store.objects.has(key)).toBe(true);
  store.next = () => "answered";
  await time.pass(32_000);
  expect(shipper.status).not.toHaveProperty("error");
  expect([restore(store, 4), store.objects.has(key)]).toEqual([log.states[3], false]);
  expect(store.objects.get(`${key}.damaged`)?.bytes).toEqual(bytes);
  await shipper.finish(0);
});

test("a file that the disk can't read is replaced by a snapshot, but not removed", async () => {
  const { store, log } = await directory();
  store.next = (call) => (call === `get ${keyOf(0, 3)}` ? Promise.reject(new FileError("EIO", "EIO")) : "answered");
  const { shipper } = ship(store, copyOf(log, 3, 0).node);
  await time.pass(70_000);
  expect([store.names("ltx/9/").length, store.objects.has(keyOf(0, 3))]).toEqual([2, true]);
  await shipper.finish(0);
});

test("a passing I/O error does not hide that the node is behind its backup", async () => {
  const { store, log } = await directory();
  store.next = (call) => (call.startsWith("get ltx/") ? Promise.reject(new FileError("EIO", "EIO")) : "answered");
  const { shipper } = ship(store, copyOf(log, 2, 0).node);
  await time.pass(2_000);
  store.next = () => "answered";
  await time.pass(32_000);
  expect(store.objects.has(keyOf(0, 4))).toBe(false);
  expect(shipper.status.error).toContain("is behind the backup");
  await shipper.finish(0);
});

test("another error in reading an earlier file does not stop uploads", async () => {
  const { store, log } = await directory();
  store.next = (call) => (call === `get ${keyOf(0, 2)}` ? Promise.reject(new FileError("EACCES", "no")) : "answered");
  const { shipper } = ship(store, copyOf(log, 3, 0).node);
  await time.pass(2_000);
  expect(shipper.status).toMatchObject({ shipping: true, failures: 0, last_txid: 3 });
  await shipper.finish(0);
});

test.each([2, 3])("file %i is not damaged if a newer version wrote it", async (txid) => {
  const { store, log } = await directory();
  const flagsEndAt = 7;
  store.objects.get(keyOf(0, txid))?.bytes.set([6], flagsEndAt);
  const before = store.names("ltx/");
  const { shipper } = ship(store, copyOf(log, 3, 0).node);
  await time.pass(2_000);
  expect(store.names("ltx/")).toEqual(before);
  await shipper.finish(0);
});

test("a node that is behind a damaged backup changes it only with -replicate-takeover", async () => {
  const { store, log } = await directory();
  store.objects.get(keyOf(0, 3))?.bytes.fill(0);
  const before = new Map(store.objects);
  const behind = ship(store, copyOf(log, 1, 0).node).shipper;
  await time.pass(2_000);
  expect(behind.status.error).toContain("is behind the backup");
  await behind.finish(0);
  expect(store.objects).toEqual(before);
  await time.pass(60_000);
  const { shipper } = ship(store, copyOf(log, 1, 0).node, { mayReplace: true });
  await time.pass(2_000);
  expect(restore(store, 4)).toEqual(log.states[1]);
  await shipper.finish(0);
});

test("a zeroed record of the owner is written again, and intact files cause no upload", async () => {
  const { store, log } = await directory();
  store.objects.get("quolite-cluster")?.bytes.fill(0);
  const { shipper } = ship(store, copyOf(log, 3, 0).node);
  await time.pass(2_000);
  expect(shipper.status).toMatchObject({ shipping: true, failures: 0, last_txid: 3 });
  await shipper.finish(0);
});

test("on a slow disk, the check ends at its time limit and says so", async () => {
  const { store, log } = await directory();
  const calls: string[] = [];
  store.next = async (call) => {
    calls.push(call);
    if (call === `get ${keyOf(0, 2)}`) await delay(time.timers, 3_000);
    return "answered" as const;
  };
  const { shipper, lines } = ship(store, copyOf(log, 3, 0).node);
  await time.pass(4_000);
  expect(shipper.status).toMatchObject({ shipping: true, failures: 0 });
  expect(calls).not.toContain(`get ${keyOf(0, 1)}`);
  expect(lines.at(-1)).toContain("no time to check all");
  await shipper.finish(0);
});
