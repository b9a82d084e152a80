import { expect, test } from "vitest";
import { LimitedLog } from "../../../src/core/ports/limited-log.ts";

test("the log limits each source and the total, counts what it omits, and hides secrets", () => {
  const lines: string[] = [];
  const due: (() => void)[] = [];
  const after = (_: number, run: () => void) => {
    due.push(run);
    return () => {};
  };
  const log = new LimitedLog("connections", { log: (_, line) => lines.push(line) }, { after });
  for (let tries = 0; tries < 1000; tries++) log.add("loop", "connected");
  expect(lines).toHaveLength(8);
  for (let device = 0; device < 1000; device++) log.add(`till-${device}`, "connected");
  expect(lines).toHaveLength(200);
  expect(due).toHaveLength(1);
  due[0]?.();
  log.add("loop", `sent\nqlt_${"a".repeat(32)}`);
  expect(lines.slice(200)).toEqual(["lines about connections omitted in the last 10 minutes: 1800", "sent REDACTED"]);
});
