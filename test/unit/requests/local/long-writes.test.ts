import { expect, test, vi } from "vitest";
import { planOf } from "../../../../src/core/requests/local/mod.ts";
import { StatementTask } from "../../../../src/core/requests/local/statement-task.ts";
import { internalOptions, ownCaller } from "../../../../src/core/service/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { optionsOf, rerun } from "../../../../src/core/sql/results/mod.ts";
import { HostDouble } from "./host-double.ts";

function startWrite(host: HostDouble): StatementTask {
  const body = new TextEncoder().encode(`["DELETE FROM t"]`);
  const requestOptions = internalOptions("weak", optionsOf({ database: "a" }));
  const work = { kind: kinds.execute.json, body, requestOptions };
  const task = new StatementTask(host, work, ownCaller, () => {});
  task.run(planOf(work));
  return task;
}

test("commands wait without a timer, and begin in order as soon as the earlier write has ended", async () => {
  const host = new HostDouble();
  const setTimer = vi.spyOn(host.time, "after");
  const write = startWrite(host);
  const begun: string[] = [];
  host.longWrites.after("a", () => begun.push("first"));
  host.longWrites.after("a", () => begun.push("cancelled")).leave();
  host.longWrites.after(undefined, () => begun.push("second"));
  host.longWrites.after("b", () => begun.push("unrelated"));
  await host.time.pass(1_000);
  expect(begun).toEqual(["unrelated"]);
  write.refused("full");
  await host.time.pass(0);
  expect(begun).toEqual(["unrelated", "first", "second"]);
  expect(setTimer).not.toHaveBeenCalled();
});

test("a command stops waiting at its deadline", async () => {
  const host = new HostDouble();
  startWrite(host);
  const begunAtMs: number[] = [];
  host.longWrites.after("a", () => begunAtMs.push(host.time.monotonicMs()), 25);
  await host.time.pass(100);
  expect(begunAtMs).toEqual([25]);
});

test("a command stops waiting for a write that restarts behind an open transaction", async () => {
  const host = new HostDouble();
  const write = startWrite(host);
  host.writeLock.acquire(() => {}, ["a"]);
  const turn = host.longWrites.after("a", () => {});
  expect(turn.isWaiting).toBe(true);
  write.write.executed();
  write.rerun(rerun("back_from_aside"));
  await host.time.pass(0);
  expect(turn.isWaiting).toBe(false);
});

test("a command waits for a locked-out write only while the default database's lock is wanted", async () => {
  const host = new HostDouble();
  host.writeLock.acquire(() => {}, ["a"]);
  startWrite(host);
  const holder = host.writeLock.acquire(() => {});
  host.writeLock.acquire(() => {});
  const turn = host.longWrites.after("a", () => {});
  expect(turn.isWaiting).toBe(true);
  holder.leave();
  await host.time.pass(0);
  expect(turn.isWaiting).toBe(false);
});
