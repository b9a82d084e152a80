import { expect, test } from "vitest";
import { delay } from "../../../src/core/ports/clock.ts";
import { Loopback } from "../peers/transport/loopback.ts";

test("delay resolves after its duration, or as soon as its signal aborts", async () => {
  const harness = new Loopback();
  const ended: string[] = [];
  const stop = new AbortController();
  delay(harness.timers, 10).then(() => ended.push("short"));
  delay(harness.timers, 1_000, stop.signal).then(() => ended.push("stopped"));
  await harness.run(500);
  expect(ended).toEqual(["short"]);
  stop.abort();
  await harness.run(1);
  expect(ended).toEqual(["short", "stopped"]);
  await delay(harness.timers, 1_000, stop.signal);
});
