import { expect, test } from "vitest";
import { TransactionQueue } from "../../../src/core/client/transaction-queue.ts";
import { VirtualTime } from "../cdc/virtual-time.ts";

const limits = { openMax: 4, lockMsMax: 5_000 };

test("the client starts queued transactions in order, with at most two writers and within the node's limit", async () => {
  const queue = new TransactionQueue(new VirtualTime(), limits);
  const [begun, ends]: [string[], (() => void)[]] = [[], []];
  const begin = (mode: "immediate" | "readonly", name: string) =>
    queue.run(mode, async () => {
      begun.push(name);
      await new Promise<void>((end) => ends.push(end));
      return name;
    });
  const writers = ["a", "b", "c", "d"].map((name) => begin("immediate", name));
  const readers = ["e", "f", "g"].map((name) => begin("readonly", name));
  expect(begun).toEqual(["a", "b", "e", "f"]);
  while (begun.length < 7) {
    ends.shift()?.();
    await Promise.race([...writers, ...readers]);
    await new Promise(setImmediate);
  }
  expect(begun).toEqual(["a", "b", "e", "f", "c", "d", "g"]);
  for (const end of ends) end();
  expect(await Promise.all([...writers, ...readers])).toEqual(["a", "b", "c", "d", "e", "f", "g"]);
});

test.each([1, 2, 3, 4])(
  "the client runs at most %i transactions at a time if that is the node's limit",
  async (openMax) => {
    const queue = new TransactionQueue(new VirtualTime(), { ...limits, openMax });
    let [running, most] = [0, 0];
    const work = async (): Promise<void> => {
      most = Math.max(most, ++running);
      await new Promise(setImmediate);
      running--;
    };
    await Promise.all(Array.from({ length: 12 }, (_, at) => queue.run(at % 2 === 0 ? "immediate" : "readonly", work)));
    expect(most).toBe(openMax);
  },
);

test("nested transactions don't deadlock in the client's transaction queue", async () => {
  const time = new VirtualTime();
  const queue = new TransactionQueue(time, limits);
  const inner = (): Promise<string> => queue.run("immediate", async () => "inner");
  const outer = Promise.all([queue.run("immediate", inner), queue.run("immediate", inner)]);
  await time.pass(limits.lockMsMax + 1_000);
  expect(await outer).toEqual(["inner", "inner"]);
});

test("the client's transaction queue rejects calls when it is full, and fails waiting ones when it closes", async () => {
  const queue = new TransactionQueue(new VirtualTime(), limits);
  const end = Promise.withResolvers<void>();
  const running = [1, 2].map(() => queue.run("immediate", () => end.promise));
  const waiting = Array.from({ length: 10_000 }, () => queue.run("immediate", () => expect.unreachable()));
  const outcomes = Promise.allSettled(waiting);
  await expect(queue.run("immediate", async () => 1)).rejects.toMatchObject({ code: "TRANSACTION_BUSY" });
  queue.close();
  for (const outcome of await outcomes) expect(outcome).toMatchObject({ reason: { code: "CLOSED" } });
  await expect(queue.run("immediate", async () => 1)).rejects.toMatchObject({ code: "CLOSED" });
  end.resolve();
  await Promise.all(running);
});

test.each([1, 2, 9])(
  "a burst of transactions in %i named databases stays within the node's quota for each",
  async (count) => {
    const queue = new TransactionQueue(new VirtualTime(), { ...limits, openMax: 256 });
    const open: string[] = [];
    const begin = (name: string, mode: "immediate" | "parallel") =>
      queue.run(
        mode,
        async () => {
          expect(2 * open.filter((other) => other === name).length).toBeLessThan(256 - open.length);
          open.push(name);
          await new Promise(setImmediate);
          open.splice(open.indexOf(name), 1);
        },
        name,
      );
    await Promise.all(
      Array.from({ length: 600 }, (_, at) => begin(`db${at % count}`, at % 7 ? "parallel" : "immediate")),
    );
  },
);
