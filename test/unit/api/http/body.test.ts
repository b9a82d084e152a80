import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { BodyMemoryLimit, peek, readBody, useBody, useStream } from "../../../../src/core/api/http/body.ts";
import { cacheOwners, hugeBodyBytes } from "../../../../src/core/base/mod.ts";
import type { Timers } from "../../../../src/core/ports/mod.ts";

const timers: Timers = { after: () => () => undefined, soon: () => undefined };

interface Upload {
  readonly request: Request;
  send(bytes: number): void;
  end(): void;
}

function upload(length: number | null): Upload {
  let out: ReadableStreamDefaultController<Uint8Array> | null = null;
  const body = new ReadableStream<Uint8Array>({
    start: (controller) => {
      out = controller;
    },
  });
  const headers: Record<string, string> = length === null ? {} : { "content-length": String(length) };
  return {
    request: new Request("http://localhost/", { method: "POST", headers, body, duplex: "half" } as RequestInit),
    send: (bytes) => out?.enqueue(new Uint8Array(bytes)),
    end: () => out?.close(),
  };
}

test("concurrent uploads share the memory budget for request bodies, and a rejected body releases its share", async () => {
  const memory = new BodyMemoryLimit(300_000, timers, 0);
  const first = upload(200_000);
  const reading = readBody(first.request, 1_000_000, memory);
  first.send(150_000);
  const second = upload(null);
  const refused = readBody(second.request, 1_000_000, memory);
  second.send(150_001);
  expect(await refused).toEqual({ ok: false, error: "no-memory" });
  first.send(50_000);
  first.end();
  expect(await reading).toMatchObject({ ok: true });
  expect(memory.reserve(300_000)).toBe(true);
});

test("small and oversized request bodies leave no memory reserved", async () => {
  const memory = new BodyMemoryLimit(65_536, timers, 0);
  const small = upload(1_000);
  small.send(1_000);
  small.end();
  expect(await readBody(small.request, 2_000, memory)).toMatchObject({ ok: true });
  const large = upload(null);
  large.send(2_001);
  expect(await readBody(large.request, 2_000, memory)).toEqual({ ok: false, error: "too-large" });
  expect(memory.reserve(65_536)).toBe(true);
});

test("reading a request body times out if the client stops sending, but not if it is only slow", async () => {
  let look = (): void => undefined;
  const looked: Timers = {
    ...timers,
    after: (delayMs, run) => {
      expect(delayMs).toBe(250);
      look = run;
      return () => undefined;
    },
  };
  const memory = new BodyMemoryLimit(300_000, looked, 1000);
  const [small, long, file, slow] = [upload(1_000), upload(null), upload(null), upload(null)];
  const reading = [
    readBody(small.request, 2_000, memory),
    readBody(long.request, 2_000, memory),
    peek(file.request.body, 32, memory),
  ];
  const whole = readBody(slow.request, 2_000, memory);
  for (let nth = 0; nth < 5; nth++) {
    slow.send(10);
    await new Promise((resolve) => setTimeout(resolve, 0));
    look();
  }
  expect(await Promise.all(reading)).toEqual(reading.map(() => ({ ok: false, error: "timeout" })));
  slow.end();
  expect(await whole).toMatchObject({ ok: true });
});

test("a request body's memory stays reserved until its handler has finished", async () => {
  const memory = new BodyMemoryLimit(300_000, timers, 0);
  const { request, send, end } = upload(200_000);
  let answer = (): void => undefined;
  const answered = new Promise<void>((resolve) => {
    answer = resolve;
  });
  const used = new Promise<void>((resolve) => {
    useBody(request, 1_000_000, memory, null, () => {
      resolve();
      return answered;
    });
  });
  send(200_000);
  end();
  await used;
  expect(memory.reserve(100_001)).toBe(false);
  answer();
  await new Promise((resolve) => setTimeout(resolve, 0));
  expect(memory.reserve(300_000)).toBe(true);
});

test("a chunked request body is read completely, whatever its expected length", async () => {
  const parts = fc.array(fc.uint8Array({ maxLength: 20 }), { maxLength: 10 });
  await fc.assert(
    fc.property(parts, fc.option(fc.nat(120)), async (chunks, expected) => {
      const whole = Uint8Array.from(chunks.flatMap((chunk) => [...chunk]));
      const stream = new ReadableStream<Uint8Array>({
        start(controller) {
          for (const chunk of chunks) controller.enqueue(chunk.slice());
          controller.close();
        },
      });
      const memory = new BodyMemoryLimit(100_000, timers, 0);
      const body = await useStream(stream, 1_000, memory, null, (outcome) => outcome, expected ?? whole.length);
      expect(body).toEqual({ ok: true, value: whole });
    }),
  );
});

test.each([
  [hugeBodyBytes - 1, 0],
  [hugeBodyBytes, 1],
  [2 * hugeBodyBytes + 1, 1],
])(
  "a request body of %i bytes without Content-Length is read into an exactly sized buffer, after %i cache flushes",
  async (bytes, drops) => {
    let dropped = 0;
    const drop = (): void => void dropped++;
    cacheOwners.add(drop);
    onTestFinished(() => void cacheOwners.delete(drop));
    const { request, send, end } = upload(null);
    for (let left = bytes; left > 0; left -= 1_000_000) send(Math.min(left, 1_000_000));
    end();
    const body = await readBody(request, bytes, new BodyMemoryLimit(bytes, timers, 0));
    expect([body.ok && body.value.buffer.byteLength, dropped]).toEqual([bytes, drops]);
  },
);
