import { expect, onTestFinished, test, vi } from "vitest";
import { garbage } from "../../../../src/core/base/mod.ts";
import { gzip } from "../../../../src/core/base/streams/gzip.ts";
import { streamOf, textOf } from "../../api/routes/fake-node.ts";

/** Returns bytes that don't compress. */
const noise = Uint8Array.from({ length: 65_536 }, (_, i) => Math.imul(i ^ (i >>> 3), 0x9e37_79b1) >>> 11);

function gunzip(stream: ReadableStream<Uint8Array>): ReadableStream<Uint8Array> {
  return (stream as ReadableStream<Uint8Array<ArrayBuffer>>).pipeThrough(new DecompressionStream("gzip"));
}

/** Streams noise without end, or fails after `failAfter` chunks. */
class NoiseSource {
  pulled = 0;
  cancelledFor: unknown = null;
  readonly stream: ReadableStream<Uint8Array>;

  constructor(failAfter = Number.POSITIVE_INFINITY) {
    this.stream = new ReadableStream<Uint8Array>({
      pull: (controller) => {
        if (this.pulled++ < failAfter) controller.enqueue(noise.slice());
        else controller.error(new Error("disk"));
      },
      cancel: (reason: unknown) => {
        this.cancelledFor = reason;
      },
    });
  }
}

test("a stream survives a gzip round trip", async () => {
  expect(await textOf(gunzip(gzip(streamOf("a", "", "bc"))))).toBe("abc");
  expect(await textOf(gunzip(gzip(streamOf())))).toBe("");
  const chunks = Array.from({ length: 40 }, () => noise);
  const back = new Uint8Array(await new Response(gunzip(gzip(streamOf(...chunks)))).arrayBuffer());
  expect(back.length).toBe(40 * noise.length);
  expect(back.subarray(-noise.length)).toEqual(noise);
});

test("the gzip stream applies backpressure to its source", async () => {
  const source = new NoiseSource();
  const reader = gzip(source.stream).getReader();
  await reader.read();
  await new Promise((resolve) => setTimeout(resolve, 20));
  expect(source.pulled).toBeLessThan(10);
  await reader.cancel();
});

test("cancelling the gzip stream cancels its source", async () => {
  for (const reads of [0, 1, 3]) {
    const source = new NoiseSource();
    const reader = gzip(source.stream).getReader();
    for (let i = 0; i < reads; i++) await reader.read();
    await reader.cancel("gone");
    expect(source.cancelledFor).toBe("gone");
    const { pulled } = source;
    await new Promise((resolve) => setTimeout(resolve, 5));
    expect(source.pulled).toBe(pulled);
  }
});

test("the gzip stream propagates an error from its source", async () => {
  for (const chunks of [0, 1, 20]) {
    await expect(textOf(gzip(new NoiseSource(chunks).stream))).rejects.toThrow("disk");
  }
});

test("gzip collects the garbage of its input once for every 32 MiB", async () => {
  const collect = vi.spyOn(garbage, "collect").mockReturnValue();
  onTestFinished(() => collect.mockRestore());
  const chunk = new Uint8Array(1024 * 1024);
  await new Response(gzip(ReadableStream.from(Array.from({ length: 70 }, () => chunk)))).arrayBuffer();
  expect(collect.mock.calls).toEqual([["all"], ["all"]]);
});
