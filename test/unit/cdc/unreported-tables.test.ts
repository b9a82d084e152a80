import { expect, test } from "vitest";
import { UnreportedTables } from "../../../src/core/cdc/unreported-tables.ts";

test("warnings about unreported tables are limited to 20 short lines an hour", () => {
  let nowMs = 0;
  const lines: string[] = [];
  const clock = { nowMs: () => nowMs, monotonicMs: () => nowMs };
  const tables = new UnreportedTables({ clock, log: { log: (_, line) => lines.push(line) } });
  for (; nowMs < 2 * 3_600_000; nowMs += 60_000) tables.warn(`${nowMs}\n${"x".repeat(1000)}`);
  expect(lines).toHaveLength(40);
  for (const line of lines) expect(line).toMatch(/^.{1,300}$/);
});
