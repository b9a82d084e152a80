import { expect, test } from "vitest";
import { RetryableBody } from "../../../../src/core/base/streams/retryable-body.ts";

function source() {
  let cancelled = false;
  const chunks = [Uint8Array.of(1), Uint8Array.of(2, 3)];
  const stream = new ReadableStream<Uint8Array>(
    {
      pull: (controller) => {
        const chunk = chunks.shift();
        if (chunk === undefined) controller.close();
        else controller.enqueue(chunk);
      },
      cancel: () => {
        cancelled = true;
      },
    },
    { highWaterMark: 0 },
  );
  return { stream, wasCancelled: () => cancelled };
}

const bytesOf = async (stream: ReadableStream<Uint8Array>) => [
  ...new Uint8Array(await new Response(stream).arrayBuffer()),
];

test("a retryable request body that was cancelled unread can be sent again in full", async () => {
  const { stream, wasCancelled } = source();
  const body = new RetryableBody(stream);
  await body.open().cancel();
  expect(body.isRead).toBe(false);
  expect(wasCancelled()).toBe(false);
  expect(await bytesOf(body.open())).toEqual([1, 2, 3]);
  expect(body.isRead).toBe(true);
});

test("cancelling a partly read retryable request body cancels its source stream", async () => {
  const { stream, wasCancelled } = source();
  const body = new RetryableBody(stream);
  const reader = body.open().getReader();
  await reader.read();
  await reader.cancel();
  expect(body.isRead).toBe(true);
  expect(wasCancelled()).toBe(true);
});

test("cancelling a retryable request body that was never opened cancels its source stream", () => {
  const { stream, wasCancelled } = source();
  new RetryableBody(stream).cancel();
  expect(wasCancelled()).toBe(true);
});
