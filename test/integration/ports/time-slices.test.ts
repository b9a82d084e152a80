import { expect, test } from "vitest";
import { TimeSlices } from "../../../src/runtime/http/time-slices.ts";

/** Returns connections whose pieces have 4 KiB and take 4 ms each. */
function connections(waitingBytesMax?: number) {
  let cpuMs = 0;
  let pausedMs = 0;
  const clock = { monotonicMs: () => cpuMs + pausedMs, cpuMs: () => cpuMs };
  const due: (() => void)[] = [];
  const slices = new TimeSlices(clock, { soon: (run) => void due.push(run) }, waitingBytesMax);
  let parsed = "";
  const closed: string[] = [];
  const send = (name: string, pieces: number, pauseMsEach = 0): void => {
    const input = {
      keptBytes: pieces * 4096,
      resume() {
        for (; input.keptBytes > 0 && slices.admits(input); input.keptBytes -= 4096) {
          parsed += name;
          cpuMs += 4;
          pausedMs += pauseMsEach;
        }
      },
      close: () => void closed.push(name),
    };
    input.resume();
  };
  /** Resolves to the names of the pieces that were parsed in each turn since the last call. */
  const turns = async (): Promise<readonly string[]> => {
    while (due.length > 0) {
      parsed += " ";
      for (const run of due.splice(0)) run();
      await Promise.resolve();
    }
    const all = parsed.trim().split(/ +/);
    parsed = "";
    return all;
  };
  return { send, turns, closed };
}

test("connections share one slice in each turn of the event loop, and take turns", async () => {
  const { send, turns } = connections();
  send("a", 7);
  send("b", 4);
  send("c", 1);
  expect(await turns()).toEqual(["aaa", "aaa", "bbb", "cab"]);
});

test("input that has no room to wait is parsed at once, and the room is free again afterwards", async () => {
  const { send, turns, closed } = connections(4 * 4096);
  for (let round = 0; round < 3; round++) {
    send("a", 7);
    send("b", 4);
    expect(await turns()).toEqual(["aaabbb", "aaa", "ba"]);
  }
  expect(closed).toEqual([]);
});

test("a paused process closes no connection", async () => {
  const { send, turns, closed } = connections(0);
  send("a", 20, 1_000);
  expect(await turns()).toEqual(["a".repeat(19), "a"]);
  expect(closed).toEqual([]);
});

test("after 500 ms more, long input without room loses its connection, whereas short input still waits", async () => {
  const { send, turns, closed } = connections(4 * 4096);
  send("a", 7);
  send("b", 200);
  send("c", 2);
  send("d", 1);
  expect(await turns()).toEqual([`aaa${"b".repeat(125)}`, "aaa", "da"]);
  expect(closed).toEqual(["b", "c"]);
  // The next turn has a new extension.
  send("e", 20);
  expect(await turns()).toEqual(["e".repeat(16), "eee", "e"]);
});
