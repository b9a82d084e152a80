import { expect, test } from "vitest";
import { timeAfter } from "./scheduler.ts";
import { World } from "./simulation.ts";
import { Thread } from "./thread.ts";
import { Trace } from "./trace.ts";

test.each([
  ["is overtaken by other events", false, ["other event", "end of the call"]],
  ["finishes that call first if it has settled a promise", true, ["end of the call", "continuation", "other event"]],
])("a simulated thread that pauses in a call %s", async (_, settles, expected) => {
  const world = new World(1, new Trace());
  const thread = new Thread(world, "main", (error) => world.fail(error));
  const order: string[] = [];
  const { promise, resolve } = Promise.withResolvers<void>();
  void promise.then(() => order.push("continuation"));
  thread.at(0, () => {
    if (settles) resolve();
    world.standStill(thread, 10);
    order.push("end of the call");
  });
  world.at(1, () => order.push("other event"));
  await world.run(() => false, 100);
  expect(order).toEqual(expected);
});

const loops: Readonly<Record<string, readonly [message: string, loop: (world: World) => unknown]>> = {
  "events at one instant": [
    "events repeat",
    function repeat(world) {
      world.after(0, () => repeat(world));
    },
  ],
  "timers for a rounding error": [
    "events repeat",
    function repeat(world) {
      world.at(timeAfter(world.nowMs, 1e-12), () => repeat(world));
    },
  ],
  promises: [
    "in main: promises repeat",
    async () => {
      for (;;) await Promise.resolve();
    },
  ],
};

async function expectStuck(world: World, loop: (world: World) => unknown, message: string): Promise<void> {
  new Thread(world, "main", (error) => world.fail(error)).at(5, () => loop(world));
  await expect(world.run(() => false, 60_000)).rejects.toMatchObject({
    property: "virtual time never stands still",
    message: expect.stringContaining(message),
  });
  const next = new World(2, new Trace());
  let hasSlept = false;
  void next.sleep(10).then(() => (hasSlept = true));
  expect(await next.run(() => hasSlept, 20), "the next run is sound").toBe(true);
}

test.each(Object.entries(loops))("an endless loop of %s fails the simulation run", (_, [message, loop]) =>
  expectStuck(new World(1, new Trace()), loop, message),
);

test("a thread that busy-waits for the simulated clock fails the simulation run", () => {
  const spin = (world: World): void => {
    while (world.nowMs < 6);
  };
  return expectStuck(new World(1, new Trace(), 1_000), spin, "in main: an event has not ended");
});

test("the simulator reports no livelock for many events and promises while time advances", async () => {
  const world = new World(1, new Trace());
  let steps = 0;
  const work = async (): Promise<void> => {
    for (; steps < 120_000; steps++) {
      await world.sleep(0.001);
      for (let left = 10; left > 0; left--) await Promise.resolve();
    }
  };
  void work();
  expect(await world.run(() => steps === 120_000, 1_000)).toBe(true);
});
