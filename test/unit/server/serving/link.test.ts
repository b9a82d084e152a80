import * as fc from "fast-check";
import { expect, test } from "vitest";
import { AssertionError } from "../../../../src/core/base/mod.ts";
import type { Body, Closing } from "../../../../src/core/server/serving/link.ts";
import { linkPair } from "../../../support/link-pair.ts";

const bytes = (text: string): Uint8Array<ArrayBuffer> => new TextEncoder().encode(text);
const textOf = (body: Body): Promise<string> => new Response(body).text();
const echo = { echo: (parcel: { readonly body: Body }) => parcel };

/** Returns an endless stream, and a record of what happens to it. */
function endless() {
  const seen = { chunks: 0, isCancelled: false };
  const body = new ReadableStream<Uint8Array>(
    {
      pull: (controller) => controller.enqueue(bytes(`${seen.chunks++}`)),
      cancel() {
        seen.isCancelled = true;
      },
    },
    { highWaterMark: 0 },
  );
  return { seen, body };
}

test("calls between threads in one event loop tick share a message, and each body gets its own buffer", async () => {
  const { caller, batches } = linkPair({
    take: ({ body }: { readonly body: Uint8Array<ArrayBuffer> }) => ({ body: new Uint8Array(body.buffer.transfer()) }),
  });
  for (const texts of [["one", "", "three"], ["all", ""], [""]]) {
    const results = await Promise.all(texts.map((text) => caller.call("take", { body: bytes(text) })));
    expect(await Promise.all(results.map(({ body }) => textOf(body)))).toEqual(texts);
  }
  expect(batches.count).toBe(3);
});

test("a stream between threads applies backpressure, and cancelling it cancels its source", async () => {
  const { caller } = linkPair(echo);
  const { seen, body } = endless();
  const reader = ((await caller.call("echo", { body })).body as ReadableStream<Uint8Array>).getReader();
  expect([(await reader.read()).value, (await reader.read()).value]).toEqual([bytes("0"), bytes("1")]);
  await caller.call("echo", { body: null });
  expect(seen.chunks).toBe(2);
  await reader.cancel();
  const { caller: other } = linkPair({ open: (_: undefined) => ({ body: source.body }) });
  const source = endless();
  await (await other.call("open", undefined)).body.cancel();
  await expect.poll(() => source.seen.isCancelled).toBe(true);
});

test("a stream between threads propagates its source's end or error", async () => {
  const { caller } = linkPair(echo);
  expect(await textOf((await caller.call("echo", { body: new Blob(["whole"]).stream() })).body)).toBe("whole");
  const broken = new ReadableStream<Uint8Array>({ pull: (controller) => controller.error(new Error("reset")) });
  await expect(textOf((await caller.call("echo", { body: broken })).body)).rejects.toThrow("reset");
});

test("a client's disconnect propagates to the other thread, and cancels the response stream", async () => {
  const { seen, body } = endless();
  const clients: Closing[] = [];
  const { caller } = linkPair({ open: (_: undefined, client: Closing) => clients.push(client) && { body } });
  let state = "open";
  const isClosed = (evenHalf?: boolean): boolean => state === "closed" || (evenHalf === true && state === "half");
  const result = await caller.call("open", undefined, { isClosed });
  const told = (): unknown => [clients[0]?.isClosed(true), clients[0]?.isClosed(), seen.isCancelled];
  expect(told()).toEqual([false, false, false]);
  state = "half";
  await expect.poll(told).toEqual([true, false, false]);
  state = "closed";
  await expect.poll(told).toEqual([true, true, true]);
  await expect(textOf(result === 0 ? null : result.body)).rejects.toThrow("cancelled");
});

test("an AssertionError keeps its type when it crosses between threads", async () => {
  const { caller } = linkPair({ run: (_: undefined) => Promise.reject(new AssertionError("wrong data")) });
  await expect(caller.call("run", undefined)).rejects.toBeInstanceOf(AssertionError);
});

test("a thread's exit disconnects its clients, cancels its streams and fails the calls to it", async () => {
  const { seen, body } = endless();
  const clients: Closing[] = [];
  const { caller, callee } = linkPair({
    wait: (_: undefined, client: Closing) => new Promise(() => clients.push(client)),
    open: (_: undefined) => ({ body }),
  });
  const waiting = caller.call("wait", undefined);
  await caller.call("open", undefined);
  callee.close();
  expect([clients[0]?.isClosed(), seen.isCancelled]).toEqual([true, true]);
  caller.close();
  await expect(waiting).rejects.toThrow("has ended");
  await expect(caller.call("open", undefined)).rejects.toThrow("has ended");
});

test("values sent between threads arrive unchanged, regardless of earlier messages", async () => {
  const { caller } = linkPair({ echo: (value: object) => value });
  const field = fc.constantFrom(null, undefined, 0, 1, "a", "", true, Number.NaN, [1], { a: 1 });
  const fields = fc.dictionary(fc.constantFrom("a", "b", "c"), field, { noNullPrototype: true });
  const value = fc.tuple(fields, fc.uint8Array({ maxLength: 2 })).map(([some, body]) => ({ ...some, body }));
  const property = fc.property(fc.array(value), async (values) => {
    expect(await Promise.all(values.map((one) => caller.call("echo", one)))).toStrictEqual(values);
  });
  await fc.assert(property);
});
