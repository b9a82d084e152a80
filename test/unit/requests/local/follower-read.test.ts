import { expect, test } from "vitest";
import { type LogIndex, logIndex } from "../../../../src/core/base/mod.ts";
import { planOf } from "../../../../src/core/requests/local/mod.ts";
import type { Reply } from "../../../../src/core/service/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { plainOptions } from "../../../../src/core/sql/results/mod.ts";
import { HostDouble } from "./host-double.ts";
import { localOperationsOf } from "./local-operations-of.ts";

const caller = { isClosed: () => false, remoteAddress: "client", authorization: null };

/** Begins a read. `found` delivers the leader's read index, and `pass` fires the timeout for the commit. */
function begin(mayUseLeader = false) {
  const host = new HostDouble();
  const timers: (() => void)[] = [];
  const after = (_delayMs: number, run: () => void): (() => void) => {
    timers.push(run);
    return () => {};
  };
  const clock = { nowMs: () => 0, monotonicMs: () => 0 };
  const ports = { clock, timers: { after, soon: () => {} }, entropy: { fill: () => {} } };
  const local = localOperationsOf(host, ports);
  const requestOptions = {
    options: plainOptions,
    level: "linearizable",
    freshnessMs: 0,
    freshnessStrict: false,
    mayUseLeader,
  } as const;
  const body = new TextEncoder().encode(`["SELECT 1"]`);
  let found: (index: LogIndex | Reply) => void = () => {};
  const work = { kind: kinds.query.json, body, requestOptions };
  const reply = local.followerRead(work, planOf(work), 1_000, caller, (signal) => {
    return new Promise((resolve) => {
      found = resolve;
      signal.addEventListener("abort", () => resolve({ type: "no-leader" }));
    });
  });
  return {
    host,
    reply,
    found: (index: LogIndex | Reply) => found(index),
    pass: () => timers.map((run) => run()),
  };
}

const settled = (): Promise<void> => new Promise((resolve) => setTimeout(resolve));

test("a linearizable read on a follower waits for its read index, returns its result, and releases its cancel token", async () => {
  const { host, reply, found } = begin();
  const { task } = host;
  expect(host.events).toEqual([]);
  found(logIndex(12));
  await settled();
  expect(host.events).toEqual([{ type: "read-at", request: task.id, index: 12 }]);
  expect(host.task).toBe(task);
  expect(host.cancelTokens.takenTotal).toBe(1);
  task.read(logIndex(0));
  task.result({ type: "json", body: new Uint8Array(1), failure: null, statements: 1 });
  expect(await reply).toMatchObject({ type: "json", failure: null });
  expect(host.cancelTokens.inUse).toBe(0);
});

test("a follower read returns the error if no read index can be obtained from the leader", async () => {
  const { host, reply, found } = begin();
  found({ type: "no-leader" });
  expect(await reply).toEqual({ type: "no-leader" });
  expect(host.tasks.size).toBe(0);
});

test("a follower read ends immediately when its client disconnects, before or after it has a read index", async () => {
  const first = begin();
  first.host.task.cancel();
  expect(await first.reply).toEqual({ type: "error", code: "FAILED", message: "context canceled" });
  expect(first.host.tasks.size).toBe(0);
  expect(first.host.events).toEqual([]);
  const second = begin();
  second.found(logIndex(12));
  await settled();
  second.host.task.cancel();
  expect(second.host.requestsOf("gone")).toHaveLength(1);
});

test.for([
  ["times out", false, { type: "error", code: "FAILED", message: "index 12: timeout waiting for fsm" }],
  ["without a level goes to the leader", true, { type: "not-leader", isRead: true }],
] as const)("a follower read %s if its read index isn't committed in time", async ([, mayUseLeader, expected]) => {
  const { host, reply, found, pass } = begin(mayUseLeader);
  found(logIndex(12));
  await settled();
  pass();
  host.task.refused("gone");
  expect(await reply).toEqual(expected);
});

test("a leader that is deposed while it stores a PRAGMA foreign_keys leaves it to the next, and doesn't answer it as a read", async () => {
  const host = new HostDouble();
  const clock = { nowMs: () => 0, monotonicMs: () => 0 };
  const ports = { clock, timers: { after: () => () => {}, soon: () => {} }, entropy: { fill: () => {} } };
  const local = localOperationsOf(host, ports, async () => {
    host.cluster.role = "follower";
    return false;
  });
  const requestOptions = { options: plainOptions, level: "none", freshnessMs: 0, freshnessStrict: false } as const;
  const body = new TextEncoder().encode(`["PRAGMA foreign_keys=ON"]`);
  const reply = local.statements({ kind: kinds.request.json, body, requestOptions }, caller);
  await settled();
  expect([host.events, host.tasks.size]).toEqual([[], 0]);
  expect(await reply).toEqual({ type: "not-leader", isRead: false });
});
