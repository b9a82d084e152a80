import { expect, test } from "vitest";
import { reported, StreamBody } from "../../../../src/core/base/streams/mod.ts";

function reportedBody() {
  const events: string[] = [];
  const source = new StreamBody(null, { taken: () => undefined, cancelled: () => events.push("source cancelled") });
  return { events, source, ...reported(source.stream, (reason) => events.push(reason)) };
}

test("a download stream reports success once it is read to the end, and drops empty chunks", async () => {
  const { events, source, body, ended } = reportedBody();
  for (const length of [0, 0, 2, 0]) source.chunk(new Uint8Array(length));
  source.end();
  const lengths: number[] = [];
  await body.pipeTo(new WritableStream({ write: ({ length }) => void lengths.push(length) }));
  expect([await ended, lengths, events]).toEqual(["ok", [2], []]);
});

test("a download stream reports a failure of its source even if no client is reading", async () => {
  const { events, source, body, ended } = reportedBody();
  source.fail("disk error");
  expect([await ended, events]).toEqual(["error", ["disk error"]]);
  await expect(body.getReader().read()).rejects.toThrow("disk error");
});

test("a download stream reports an error when it is cancelled during a read", async () => {
  const { events, body, ended } = reportedBody();
  const reader = body.getReader();
  void reader.read();
  await new Promise((resolve) => setImmediate(resolve));
  await reader.cancel();
  expect([await ended, events]).toEqual(["error", ["source cancelled", "the download was cancelled"]]);
});
