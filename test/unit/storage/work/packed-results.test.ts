import { expect, test } from "vitest";
import { requestId } from "../../../../src/core/base/mod.ts";
import { plainFailure } from "../../../../src/core/sql/results/mod.ts";
import {
  buffersOf,
  noResults,
  ResultPacker,
  transferListOf,
  type UnpackedResult,
  unpackResults,
} from "../../../../src/core/storage/work/mod.ts";

const bytes = (text: string): Uint8Array<ArrayBuffer> => new TextEncoder().encode(text);

const results: readonly UnpackedResult[] = [
  { type: "json", id: requestId(1), body: bytes('{"results":[]}'), failure: null, statements: 3 },
  { type: "json", id: requestId(2), body: bytes('{"error":"no"}'), failure: plainFailure("no"), statements: 0 },
  { type: "stream", id: requestId(3), body: bytes('{"results":['), statements: 1 },
  { type: "text", id: requestId(4), status: 400, code: "INVALID_REQUEST", message: "invalid request" },
  { type: "text", id: requestId(5), status: 500, code: "FAILED", message: "Ungültig" },
  { type: "rerun", to: "writer", reason: "read_writes", needsRollback: false, id: requestId(6) },
  { type: "stopped", id: requestId(Number.MAX_SAFE_INTEGER) },
];

test("every kind of query result round-trips through the message format between threads", () => {
  const packer = new ResultPacker();
  for (const result of results) packer.add(result.id, result);
  const packed = packer.take();
  expect([...unpackResults(structuredClone(packed, { transfer: [packed.heads.buffer, packed.bytes.buffer] }))]).toEqual(
    results,
  );
  expect(packer.isEmpty).toBe(true);
  expect([...unpackResults(packer.take())]).toEqual([]);
  expect([...unpackResults(noResults)]).toEqual([]);
});

test("sending a single long result between threads doesn't copy its body, unless that is a view into a larger buffer", () => {
  const packer = new ResultPacker();
  const body = bytes("a long answer".repeat(200));
  packer.add(requestId(1), { type: "stream", body, statements: 1 });
  expect(packer.take().bytes).toBe(body);
  packer.add(requestId(1), { type: "stream", body: body.subarray(2, 1302), statements: 1 });
  const { bytes: part } = packer.take();
  expect(new TextDecoder().decode(part)).toBe("long answera ".repeat(100));
  expect(part.buffer.byteLength).toBe(1300);
});

test.each([
  [10, 0],
  [2000, 2],
])("a result of %i bytes transfers %i buffers, but counts in full as received memory", (length, transferred) => {
  const packer = new ResultPacker();
  packer.add(requestId(1), { type: "stream", body: new Uint8Array(length), statements: 1 });
  const packed = packer.take();
  expect(transferListOf(packed)).toHaveLength(transferred);
  expect(buffersOf(packed).map(({ byteLength }) => byteLength)).toEqual([packed.heads.byteLength, length]);
});
