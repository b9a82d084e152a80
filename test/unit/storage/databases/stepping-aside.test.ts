import { expect, onTestFinished, test } from "vitest";
import { WriterCell } from "../../../../src/core/storage/work/mod.ts";
import { sqlite } from "../writer/group-fixture.ts";
import { DatabasesEngine, fill } from "./databases-fixture.ts";

test.for([
  ["a client's own write steps aside", "ordinary", "rerun"],
  ["a write whose follower cannot wait longer keeps the writer", "keeps-writer", "json"],
] as const)("%s", async ([, urgency, type]) => {
  let nowMs = 0;
  const engine = new DatabasesEngine(await sqlite(), false, 4096, { nowMs: () => 0, monotonicMs: () => ++nowMs });
  onTestFinished(() => engine.close());
  engine.create("a");
  engine.in("a", "CREATE TABLE t(v)");
  Atomics.store(engine.cells, WriterCell.yieldAfterMs, 1);
  const request = engine.request({ sql: [fill(1000), fill(1000)], options: { database: "a" }, urgency });
  expect(JSON.stringify(engine.runRequests([request]))).toContain(`"type":"${type}"`);
  Atomics.store(engine.cells, WriterCell.yieldAfterMs, 0);
  expect(engine.values("a", "SELECT count(*) FROM t")).toEqual([[type === "rerun" ? 0 : 2000]]);
});
