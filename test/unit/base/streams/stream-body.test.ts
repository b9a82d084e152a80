import { expect, test } from "vitest";
import { StreamBody } from "../../../../src/core/base/streams/stream-body.ts";

const text = (words: string): Uint8Array<ArrayBuffer> => new TextEncoder().encode(words);

function body(first: string | null): { body: StreamBody; told: string[] } {
  const told: string[] = [];
  const events = { taken: () => void told.push("taken"), cancelled: () => void told.push("cancelled") };
  return { body: new StreamBody(first === null ? null : text(first), events), told };
}

test("a streamed body delivers its chunks in order, and grants flow-control credit for each chunk read", async () => {
  const { body: made, told } = body("a");
  made.chunk(text("b"));
  made.chunk(text("c"));
  expect(told).toEqual([]);
  const reader = made.stream.getReader();
  const decode = async (): Promise<string | null> => {
    const { done, value } = await reader.read();
    return done ? null : new TextDecoder().decode(value);
  };
  expect(await decode()).toBe("a");
  expect(told).toEqual([]);
  expect(await decode()).toBe("b");
  expect(told).toEqual(["taken"]);
  expect(await decode()).toBe("c");
  const waiting = decode();
  made.chunk(text("d"));
  expect(await waiting).toBe("d");
  made.end();
  expect(await decode()).toBe(null);
  expect(told).toEqual(["taken", "taken", "taken"]);
});

test("a streamed body accounts for the memory of its buffered chunks, and releases it when it ends", async () => {
  let heldBytes = 0;
  const memory = {
    hold: (bytes: number) => {
      heldBytes += bytes;
    },
    release: (bytes: number) => {
      heldBytes -= bytes;
    },
  };
  const events = { taken: () => undefined, cancelled: () => undefined };
  const made = new StreamBody(text("abc"), events, memory);
  made.chunk(text("de"));
  const reader = made.stream.getReader();
  await reader.read();
  expect(heldBytes).toBe(5);
  await reader.read();
  expect(heldBytes).toBe(2);
  made.chunk(text("f"));
  await reader.cancel();
  expect(heldBytes).toBe(0);
  made.chunk(text("g"));
  expect(heldBytes).toBe(0);

  for (const end of ["end", "fail"] as const) {
    const other = new StreamBody(text("abc"), events, memory);
    other.chunk(text("de"));
    other[end]("no more");
    await new Response(other.stream).text().catch(() => undefined);
    expect(heldBytes).toBe(0);
  }
});

test.each([["a"], [null]])(
  "a streamed body that ends before it is read still delivers every chunk (first chunk: %s)",
  async (first) => {
    const { body: made } = body(first);
    made.chunk(text("b"));
    made.end();
    expect(await new Response(made.stream).text()).toBe(`${first ?? ""}b`);
  },
);

test("a streamed body that ends right after its first chunk delivers that chunk", async () => {
  const { body: made } = body("whole");
  made.end();
  expect(await new Response(made.stream).text()).toBe("whole");
});

test("a streamed body notifies its producer when it is cancelled, and ignores later chunks", async () => {
  const { body: made, told } = body("a");
  await made.stream.cancel();
  expect(told).toEqual(["cancelled"]);
  made.chunk(text("b"));
  made.end();
  made.fail("too late");
});

test("a streamed body that fails rejects the next read with the reason", async () => {
  const { body: made } = body("a");
  const reader = made.stream.getReader();
  await reader.read();
  made.fail("reader died");
  await expect(reader.read()).rejects.toThrow("reader died");
});

test("a streamed body reports how long its client has left available chunks unread", async () => {
  const { body: made } = body("a");
  expect(made.idleMs(1000)).toBe(0);
  made.chunk(text("b"));
  made.chunk(text("c"));
  expect([made.idleMs(2000), made.idleMs(2500)]).toEqual([0, 500]);
  const reader = made.stream.getReader();
  await reader.read();
  await reader.read();
  expect([made.idleMs(3000), made.idleMs(3100)]).toEqual([0, 100]);
  await reader.read();
  const waiting = reader.read();
  // The client waits for a chunk now.
  expect([made.idleMs(4000), made.idleMs(9000)]).toEqual([0, 0]);
  made.chunk(text("d"));
  await waiting;
  made.chunk(text("e"));
  expect([made.idleMs(9000), made.idleMs(9300)]).toEqual([0, 300]);
});
