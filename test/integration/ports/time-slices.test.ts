import { expect, test } from "vitest";
import { TimeSlices } from "../../../src/runtime/http/time-slices.ts";

test("connections share one slice in each turn of the event loop, and take turns", async () => {
  let nowMs = 0;
  const due: (() => void)[] = [];
  const slices = new TimeSlices({ monotonicMs: () => nowMs }, { soon: (run) => void due.push(run) });
  let parsed = "";
  const send = (name: string, count: number): void => {
    let left = count;
    const feed = (): void => {
      for (; left > 0 && slices.admits(feed); left--) {
        parsed += name;
        nowMs += 4;
      }
    };
    feed();
  };
  send("a", 7);
  send("b", 4);
  send("c", 1);
  while (due.length > 0) {
    parsed += " ";
    for (const run of due.splice(0)) run();
    await Promise.resolve();
  }
  expect(parsed.trim().split(/ +/)).toEqual(["aaa", "aaa", "bbb", "cab"]);
});
