import * as fc from "fast-check";
import { expect, test } from "vitest";
import { packHead } from "../../../../src/core/peers/wire/head.ts";
import {
  decodeCallFrame,
  encodeCallFrame,
  type GroupedCall,
  type GroupedReply,
  type GroupFrame,
  type HeadValue,
  packCalls,
  packReplies,
  unpackCalls,
  unpackHead,
  unpackReplies,
} from "../../../../src/core/peers/wire/mod.ts";

const id = fc.maxSafeNat();
const bodyBytes = fc.nat(2 ** 32 - 1);
const calls: fc.Arbitrary<GroupedCall[]> = fc.array(
  fc.record({ id, bodyBytes, forwardId: fc.bigInt(0n, 2n ** 64n - 1n) }),
  {
    minLength: 1,
  },
);
const answers: fc.Arbitrary<GroupedReply[]> = fc.array(
  fc.record({ id, bodyBytes, statements: fc.nat(2 ** 32 - 1), served: fc.boolean() }),
  { minLength: 1 },
);
const sum = (items: readonly { readonly bodyBytes: number }[]): number =>
  items.reduce((bytes, item) => bytes + item.bodyBytes, 0);
/** Returns the same bytes at an offset of a larger buffer, as in a received head. */
const placed = (bytes: Uint8Array, at: number): Uint8Array => {
  const buffer = new Uint8Array(at + bytes.length + 1);
  buffer.set(bytes, at);
  return buffer.subarray(at, at + bytes.length);
};

test("batches of RPCs and replies survive encoding, and are rejected if the body length doesn't match", async () => {
  await fc.assert(
    fc.property(calls, answers, fc.nat(9), fc.integer({ min: 1 }), (some, told, at, more) => {
      const packed = placed(packCalls(some), at);
      expect(unpackCalls(packed, sum(some))).toEqual({ ok: true, value: some });
      expect(unpackCalls(packed, sum(some) + more).ok).toBe(false);
      const packedAnswers = placed(packReplies(told), at);
      expect(unpackReplies(packedAnswers, sum(told))).toEqual({ ok: true, value: told });
      expect(unpackReplies(packedAnswers, sum(told) + more).ok).toBe(false);
    }),
  );
});

test("the frame of an RPC batch carries the fields that its calls share", () => {
  const args = ["execute", 1];
  const calls = packCalls([{ id: 1, forwardId: 2n, bodyBytes: 3 }]);
  const answers = packReplies([{ id: 1, bodyBytes: 2, statements: 3, served: true }]);
  const sent = (frame: GroupFrame<HeadValue>): unknown => {
    const head = unpackHead(packHead(encodeCallFrame(frame)).slice());
    return head.ok ? decodeCallFrame(head.value) : head;
  };
  const called = sent({ type: "calls", timeoutMs: 0.5, authorization: "Basic x", args, calls });
  expect(called).toMatchObject({ ok: true, value: { type: "calls", timeoutMs: 0.5, authorization: "Basic x", args } });
  expect(called).toMatchObject({ value: { calls: Buffer.from(calls) } });
  expect(sent({ type: "answers", answers })).toEqual({
    ok: true,
    value: { type: "answers", answers: Buffer.from(answers) },
  });
});

test("a malformed RPC batch is rejected without an exception", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 100 }), fc.nat(1000), (bytes, tailBytes) => {
      for (const read of [unpackCalls(bytes, tailBytes), unpackReplies(bytes, tailBytes)]) {
        if (read.ok)
          expect([sum(read.value), read.value.every(({ id: one }) => Number.isSafeInteger(one))]).toEqual([
            tailBytes,
            true,
          ]);
      }
    }),
    { numRuns: 2000 },
  );
  expect(unpackCalls(new Uint8Array(0), 0).ok).toBe(false);
});
