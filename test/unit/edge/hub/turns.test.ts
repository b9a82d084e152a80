import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { StopSwitch } from "../../../../src/core/base/streams/mod.ts";
import { Turns } from "../../../../src/core/edge/hub/turns.ts";
import { fakePorts } from "./fake-ports.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function queue() {
  const turns = new Turns(fakePorts, { runningMax: 2, intervalMs: 100, waitMsMax: 5_000 });
  const started: string[] = [];
  const add = (name: string, state: () => "waiting" | "due" | "urgent" = () => "due", signal = new StopSwitch()) =>
    turns.take({ state, run: async () => started.push(name) }, signal);
  return { turns, started, add };
}

test("the pause after a round grows with its jobs and their cost, and only urgent jobs skip it", async () => {
  const { turns, started, add } = queue();
  for (const name of "abcde") void add(name);
  await vi.advanceTimersByTimeAsync(20);
  expect(started.join("")).toBe("abcde");
  turns.charge(200);
  void add("f");
  void add("!", () => "urgent");
  await vi.advanceTimersByTimeAsync(650);
  expect(started.join("")).toBe("abcde!");
  await vi.advanceTimersByTimeAsync(50);
  expect(started.join("")).toBe("abcde!f");
});

test("a job that is not due runs after a wake, and never once its caller has given up", async () => {
  const { turns, started, add } = queue();
  let state: "waiting" | "due" = "waiting";
  const gone = new StopSwitch();
  const results = Promise.all([add("a", () => state), add("b", () => state, gone), add("c", () => "waiting")]);
  await vi.advanceTimersByTimeAsync(1_000);
  gone.stop();
  state = "due";
  turns.wake();
  await vi.advanceTimersByTimeAsync(4_000);
  expect([await results, started, vi.getTimerCount()]).toEqual([[1, null, null], ["a"], 0]);
});

test("jobs that hang keep others from starting, but every caller gets an answer in time", async () => {
  const { turns, started, add } = queue();
  const hang = () => turns.take({ state: () => "due", run: () => new Promise(() => {}) }, new StopSwitch());
  const results = Promise.all([hang(), hang(), add("a")]);
  await vi.advanceTimersByTimeAsync(5_000);
  expect([await results, started]).toEqual([[null, null, null], []]);
});
