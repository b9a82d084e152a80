import { expect, test, vi } from "vitest";
import { ReadAhead } from "../../../../src/core/peers/transport/read-ahead.ts";

/** Reads ahead of a source whose three chunks of 100 bytes are filled with their numbers. */
function readingAhead(error: Error | null = null) {
  const seen = { pulls: 0, isCancelled: false, isOver: false };
  const pull = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
    if (++seen.pulls <= 3) controller.enqueue(new Uint8Array(100).fill(seen.pulls));
    else if (error === null) controller.close();
    else controller.error(error);
  };
  const cancel = (): void => {
    seen.isCancelled = true;
  };
  const ahead = new ReadAhead(new ReadableStream({ pull, cancel }, { highWaterMark: 0 }), () => {
    seen.isOver = true;
  });
  return { ahead, seen };
}

test("it reads no further ahead than allowed, counts what it holds, and keeps the order", async () => {
  const { ahead, seen } = readingAhead();
  ahead.advance(150);
  await vi.waitFor(() => expect(ahead.heldBytes).toBe(200));
  ahead.advance(50);
  expect(seen.pulls).toBe(2);
  const numbers: unknown[] = [];
  for await (const [first] of ahead.stream) numbers.push(first);
  expect(numbers).toEqual([1, 2, 3]);
  expect([ahead.heldBytes, seen.isOver]).toEqual([0, true]);
});

test("an error comes after the chunks that were read before it", async () => {
  const { ahead, seen } = readingAhead(new Error("interrupted"));
  ahead.advance(1000);
  await vi.waitFor(() => expect(seen.pulls).toBe(4));
  const reader = ahead.stream.getReader();
  for (const number of [1, 2, 3]) expect((await reader.read()).value?.[0]).toBe(number);
  await expect(reader.read()).rejects.toThrow("interrupted");
  expect(seen.isOver).toBe(true);
});

test("a cancellation reaches the source", async () => {
  const { ahead, seen } = readingAhead();
  await ahead.stream.cancel();
  expect(seen).toEqual({ pulls: 0, isCancelled: true, isOver: true });
});
