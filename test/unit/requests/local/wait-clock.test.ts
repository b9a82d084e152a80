import { expect, test } from "vitest";
import { WaitClock } from "../../../../src/core/requests/local/wait-clock.ts";

/** Each character is a check, 100 ms after the one before it, which finds the request waiting or running. */
test.each([
  ["wwww", 300, 3],
  ["wrwrwrw", 1, -1],
  ["rrrrwww", 200, 6],
  ["wwrrrrww", 200, 7],
])(
  "with the checks %s and a timeout of %i ms, a request's wait runs out at check %i",
  (checks, waitMsMax, expected) => {
    const clock = new WaitClock();
    expect([...checks].findIndex((state, at) => clock.hasRunOut(at * 100, state === "w", waitMsMax))).toBe(expected);
  },
);
