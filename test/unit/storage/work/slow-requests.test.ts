import { expect, test } from "vitest";
import { parseBody } from "../../../../src/core/sql/request/mod.ts";
import { SlowRequests } from "../../../../src/core/storage/work/mod.ts";
import { PoolHarness } from "../threads/pool-harness.ts";

test("the slow query log shows the duration, the first statement and the number of suppressed lines", () => {
  const lines: string[] = [];
  let nowMs = 0;
  const clock = { nowMs: () => 0, monotonicMs: () => nowMs };
  const slow = new SlowRequests({ slowMs: 1000, clock, post: ({ text }) => lines.push(text) });
  const run = (elapsedMs: number, ...texts: string[]): void => {
    const parsed = parseBody("json", new TextEncoder().encode(JSON.stringify(texts)));
    if (parsed.ok) slow.ran(parsed.value, { elapsedMs });
  };
  for (const elapsedMs of [999, 1204.4, 1100, 5, 1100]) run(elapsedMs, "SELECT 1");
  nowMs = 1000;
  run(1204.4, "SELECT 1", "SELECT a", "SELECT b");
  expect(lines).toEqual(["1.204s: SELECT ?", "1.204s: SELECT ?, first of 3 statements (2 others since the last line)"]);
});

test("the reader pool forwards slow query reports from its threads", () => {
  const harness = new PoolHarness();
  harness.thread(0).say({ type: "slow", text: "20ms: SELECT ?" });
  expect(harness.events.at(-1)).toBe("slow: 20ms: SELECT ?");
});
