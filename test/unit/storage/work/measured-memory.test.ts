import { expect, test } from "vitest";
import { Budget, memorySizes, present } from "../../../../src/core/base/mod.ts";
import { WasmMemory } from "../../../../src/core/sql/bindings/wasm-memory.ts";
import { SessionMemory } from "../../../../src/core/storage/reader/session-memory.ts";
import { MeasuredMemory, SqlMemory, ThreadMemory } from "../../../../src/core/storage/work/mod.ts";
import { watchCollections } from "../../../support/collected.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { database, startSqlite } from "../../sql/sqlite/sqlite-fixture.ts";

const mib = 1 << 20;

/** Returns a node with 128 MiB, of which clients may fill 108.8. `thread` gives another thread's view of its memory. */
function smallNode() {
  const all = new SqlMemory(8 * mib, memorySizes(128 * mib), 128 * mib);
  const files = new FaultyFiles();
  let nowMs = 0;
  const clock = { nowMs: () => nowMs, monotonicMs: () => nowMs };
  const put = (mebibytes: number): void =>
    files.put("/proc/self/status", Buffer.from(`RssAnon: ${mebibytes * 1024} kB`));
  const use = (mebibytes: number): void => {
    nowMs += 2_000;
    put(mebibytes);
  };
  const collect = watchCollections().mockImplementation(() => undefined);
  return { all, use, put, collect, thread: () => new MeasuredMemory({ clock, files }, all.system) };
}

test("a memory reservation within its budget is still denied when the process is low on memory", () => {
  const { use, thread } = smallNode();
  const options = { processMemory: thread() };
  const [one, other] = [new Budget(50 * mib, options), new Budget(50 * mib, options)];
  use(60);
  expect(one.reserve(20 * mib, "greedy")).toBe(true);
  use(80);
  expect(other.reserve(20 * mib, "greedy")).toBe(false);
  expect(other.heldBy("greedy")).toBe(0);
  one.charge(-20 * mib, "greedy");
  use(60);
  expect(other.reserve(20 * mib, "greedy")).toBe(true);
});

test("when memory is nearly exhausted, only databases that hold little memory can reserve more", () => {
  const { use, thread } = smallNode();
  const budget = new Budget(50 * mib, { processMemory: thread(), ordinaryBytes: 2 * mib });
  use(60);
  budget.reserve(10 * mib, "greedy");
  use(104);
  expect([budget.reserve(1, "greedy"), budget.reserve(2 * mib, "ordinary")]).toEqual([false, true]);
  use(120);
  expect([budget.reserve(2 * mib, "late"), budget.reserve(mib / 2, "modest")]).toEqual([false, true]);
});

test("garbage is collected before a memory request is denied, but not again for every denial", () => {
  const { use, put, collect, thread } = smallNode();
  const memory = thread();
  use(120);
  expect([memory.allows(mib, mib), memory.allows(mib, mib)]).toEqual([false, false]);
  expect(collect).toHaveBeenCalledOnce();
  use(120);
  collect.mockImplementation(() => put(70));
  expect(memory.allows(mib, mib)).toBe(true);
});

test("memory granted to another thread's statement counts as used before the process's RSS shows it", () => {
  const { use, thread } = smallNode();
  use(60);
  expect(thread().admit(30 * mib, false)).toBe(true);
  expect(thread().allows(4 * mib, 4 * mib)).toBe(false);
});

test("a large allocation is admitted only if half its size remains free for other threads", () => {
  const { use, thread } = smallNode();
  use(78);
  expect([thread().admit(24 * mib, false), thread().admit(20 * mib, false)]).toEqual([false, true]);
});

test("when process memory is nearly full, transactions spill to disk and each database can open fewer of them", () => {
  const { all, use, thread } = smallNode();
  const sessions = new SessionMemory(all.share(), thread());
  const admitted = (database: string): number => {
    let count = 0;
    while (sessions.admit(database) !== null) count++;
    return count;
  };
  use(100);
  expect(admitted("ordinary")).toBe(128);
  use(115);
  expect(admitted("late")).toBe(8);
  expect(sessions.changes.reserve(mib, "late")).toBe(false);
});

test("when process memory is nearly full, a database can keep only a few sessions that use much memory", async () => {
  const { all, use, thread } = smallNode();
  const sessions = new SessionMemory(all.share(), thread());
  const { writer } = database(await startSqlite());
  use(100);
  const keepsLarge = (): boolean => sessions.keep(present(sessions.admit("acme"), "it is admitted"), writer, mib);
  expect(Array.from({ length: 4 }, keepsLarge)).toEqual([true, true, true, false]);
});

test("near the memory limit, a SQLite instance with open transactions is denied a large allocation that an idle one gets", () => {
  const { all, use, thread } = smallNode();
  const instance = new WasmMemory(new ThreadMemory(all.share(), 48 * mib, thread()));
  const memory = new WebAssembly.Memory({ initial: 26 * 16, maximum: 64 * 16 });
  const grow = (mebibytes: number, askedBytes: number): boolean => instance.grow(memory, 16 * mebibytes, askedBytes);
  instance.sessions.add(0);
  use(90);
  expect([grow(4, 4096), instance.isLarge]).toEqual([true, false]);
  expect(grow(8, 8 * mib)).toBe(false);
  instance.sessions.clear();
  expect([instance.isLarge, grow(8, 8 * mib)]).toEqual([true, true]);
  instance.sessions.add(0);
  expect(instance.isLarge).toBe(true);
});

test("near the memory limit, SQLite's small allocations may use part of the safety margin, and a new instance gets its stack", () => {
  const { all, use, thread } = smallNode();
  const instance = new WasmMemory(new ThreadMemory(all.share(), 48 * mib, thread()));
  const memory = new WebAssembly.Memory({ initial: 8 * 16, maximum: 64 * 16 });
  const grow = (mebibytes: number): boolean => instance.grow(memory, 16 * mebibytes, 4096);
  use(114);
  expect([grow(16), grow(2)]).toEqual([true, false]);
  use(110);
  expect(grow(2)).toBe(true);
});

test("process memory is measured rarely while plenty is free, but always before allocations could have exhausted it", () => {
  const { system } = new SqlMemory(8 * mib, memorySizes(4096 * mib), 4096 * mib);
  const files = new FaultyFiles();
  let nowMs = 0;
  const memory = new MeasuredMemory({ clock: { nowMs: () => nowMs, monotonicMs: () => nowMs }, files }, system);
  const allowsAt = (atMs: number, usedMebibytes: number, bytes = mib): boolean => {
    nowMs = atMs;
    files.put("/proc/self/status", Buffer.from(`RssAnon: ${usedMebibytes * 1024} kB`));
    return memory.allows(bytes, 0);
  };
  watchCollections().mockImplementation(() => undefined);
  expect([allowsAt(0, 100), allowsAt(100, 4096), allowsAt(250, 4096)]).toEqual([true, true, false]);
  expect([allowsAt(260, 100), allowsAt(270, 1000, 3800 * mib)]).toEqual([true, false]);
});
