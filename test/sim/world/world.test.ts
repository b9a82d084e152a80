import { expect, test } from "vitest";
import { Thread } from "./thread.ts";
import { Trace } from "./trace.ts";
import { World } from "./world.ts";

test.each([
  ["is overtaken in a call", false, ["other event", "end of the call"]],
  ["that has settled a promise finishes its call first", true, ["end of the call", "continuation", "other event"]],
])("a thread %s", async (_, settles, expected) => {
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
