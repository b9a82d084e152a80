import { expect, test } from "vitest";
import { done } from "../../../src/core/base/mod.ts";
import { NodeLife } from "../../../src/core/server/node-life.ts";

const calls = {
  stop: (life: NodeLife) => life.stop(null),
  restart: (life: NodeLife) => life.restart(),
  fail: (life: NodeLife) => life.fail({ type: "internal", message: "a failure" }),
  supersede: (life: NodeLife) => life.fail({ type: "superseded", message: "new data" }),
  throw: (life: NodeLife) => life.breakOff("an exception"),
  close: (life: NodeLife) => life.close(done(null)),
};

/** Returns a running node's life, and the phases that it enters and the late exceptions that it reports. */
function running() {
  const seen: string[] = [];
  const life = new NodeLife({
    entered: async ({ type }) => void seen.push(type),
    brokeLate: (message) => seen.push(message),
  });
  life.start();
  return { life, seen };
}

test.each<[(keyof typeof calls)[], string[], boolean]>([
  [["stop", "stop", "restart", "close"], ["stopping", "closed"], false],
  [["stop", "fail", "close"], ["stopping", "failing", "closed"], false],
  [["stop", "close", "fail", "throw"], ["stopping", "closed", "an exception"], false],
  [["restart", "stop"], ["restarting"], true],
  [["restart", "fail", "close"], ["restarting", "failing", "closed"], true],
  [["supersede", "close"], ["failing", "closed"], true],
  [["fail", "supersede", "stop", "restart", "throw"], ["failing", "an exception"], false],
  [["throw"], ["failing"], false],
])("the calls %j lead to %j (superseded: %s)", (names, expected, isSuperseded) => {
  const { life, seen } = running();
  for (const name of names) calls[name](life);
  expect(seen).toEqual(expected);
  expect(life.isSuperseded).toBe(isSuperseded);
  expect([life.stopping.aborted, life.closing.aborted]).toEqual([true, expected.includes("closed")]);
});

test("an exception in the work of a stop fails the node", async () => {
  const failing = Promise.withResolvers<string>();
  const life = new NodeLife({
    entered: async (phase) => {
      if (phase.type === "stopping") throw new Error("a broken stop");
      if (phase.type === "failing") failing.resolve(phase.failure.message);
    },
    brokeLate: failing.reject,
  });
  life.stop(null);
  expect(await failing.promise).toContain("a broken stop");
});
