import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  bodyBytesOf,
  decodeReplies,
  encodePagesHead,
  encodeReplies,
  framesIn,
  type LoggedReply,
  noReplies,
  pagesBodyBytes,
  pagesHeadBytes,
} from "../../../../src/core/storage/log/mod.ts";
import { decodePagesHead, pgnosOf } from "../../../../src/core/storage/log/pages-body.ts";

const pageSize = 512;
const word = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });

const answer: fc.Arbitrary<LoggedReply> = fc.record({
  forwardId: word,
  response: fc.option(
    fc.record({
      kind: fc.constantFrom("json", "json-failed", "text"),
      bytes: fc.uint8Array({ maxLength: 1024, size: "max" }),
    }),
  ),
});

/** Returns a body without its pages. */
function bodyOf(answers: Uint8Array, pages: readonly bigint[], partCount = 0): Uint8Array {
  const body = new Uint8Array(pagesBodyBytes(pages.length, pageSize, answers.length)).fill(9);
  const head = { pageSize, pageCount: 77, checksum: 5n, leaderTimeMs: 2 ** 41, partCount };
  const pgnos = Uint32Array.from(pages, (_, at) => at + 3);
  encodePagesHead(body, head, { pgnos, hashes: BigUint64Array.from(pages), from: 0, count: pages.length }, answers);
  return body;
}

describe("row changes in a log entry", () => {
  test("a log entry with captured row changes (format version 2) round-trips through encoding and decoding", async () => {
    await fc.assert(
      fc.property(
        fc.uint8Array({ minLength: 1, maxLength: 40 }),
        fc.array(answer, { maxLength: 2 }),
        fc.array(word, { maxLength: 5 }),
        (rows, answers, pages) => {
          const bytes = encodeReplies(answers);
          const headBytes = pagesHeadBytes(pages.length, bytes.length, rows.length);
          const body = new Uint8Array(pagesBodyBytes(pages.length, pageSize, bytes.length, rows.length)).fill(9);
          const pgnos = Uint32Array.from(pages, (_, at) => at + 3);
          const hashes = BigUint64Array.from(pages);
          const head = { pageSize, pageCount: 77, checksum: 5n, leaderTimeMs: 9, partCount: 0 };
          encodePagesHead(body, head, { pgnos, hashes, from: 0, count: pages.length }, bytes, rows.length).set(rows);
          expect([body[0], body[28], body.length - headBytes]).toEqual([2, rows.length, pages.length * pageSize]);
          const decoded = decodePagesHead(body.subarray(0, headBytes));
          expect(decoded).toEqual({ ok: true, value: { ...head, pgnos, hashes, answers: bytes, rows, places: null } });
          expect(pgnosOf(body)).toEqual(pgnos);
          expect(decoded.ok && bodyBytesOf(decoded.value)).toBe(body.length);
          body[0] = 3;
          expect(decodePagesHead(body.subarray(0, headBytes)).ok).toBe(false);
        },
      ),
      { numRuns: 100 },
    );
  });
});

describe("stored replies in a log entry", () => {
  test("the replies that a log entry stores for retried writes round-trip through encoding and decoding", async () => {
    await fc.assert(
      fc.property(fc.array(answer, { maxLength: 6 }), fc.array(word, { maxLength: 5 }), (answers, pages) => {
        const bytes = encodeReplies(answers);
        expect(decodeReplies(bytes)).toEqual(answers);
        const body = bodyOf(bytes, pages, 4);
        const decoded = decodePagesHead(body.subarray(0, pagesHeadBytes(pages.length, bytes.length)));
        expect(decoded).toEqual({
          ok: true,
          value: {
            ...{ pageSize, pageCount: 77, checksum: 5n, leaderTimeMs: 2 ** 41, partCount: 4, places: null },
            pgnos: Uint32Array.from(pages, (_, at) => at + 3),
            hashes: BigUint64Array.from(pages),
            answers: bytes,
            rows: new Uint8Array(0),
          },
        });
      }),
      { numRuns: 100 },
    );
  });

  test("the replies that a log entry stores for retried writes have a fixed, word-aligned format", () => {
    const text = new TextEncoder().encode("{}");
    const bytes = encodeReplies([
      { forwardId: 0x1122334455667788n, response: { kind: "json", bytes: text } },
      { forwardId: 1n, response: null },
      { forwardId: 2n, response: { kind: "text", bytes: new Uint8Array(8).fill(1) } },
    ]);
    const hex = Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
    expect(hex.match(/.{16}/g)).toEqual([
      ...["8877665544332211", "0200000000000000", "7b7d000000000000"],
      ...["0100000000000000", "ffffffff00000000"],
      ...["0200000000000000", "0800000002000000", "0101010101010101"],
    ]);
  });

  test("a log entry keeps the idempotency token of an oversized response, but not its body", () => {
    const ofLength = (length: number): LoggedReply["response"] => ({ kind: "json", bytes: new Uint8Array(length) });
    const one = (length: number) => decodeReplies(encodeReplies([{ forwardId: 7n, response: ofLength(length) }]));
    expect(one(1024)).toEqual([{ forwardId: 7n, response: ofLength(1024) }]);
    expect(one(1025)).toEqual([{ forwardId: 7n, response: null }]);
    const many = Array.from({ length: 500 }, (_, at) => ({ forwardId: BigInt(at + 1), response: ofLength(1000) }));
    const kept = decodeReplies(encodeReplies(many)) ?? [];
    expect(kept.map(({ forwardId }) => forwardId)).toEqual(many.map(({ forwardId }) => forwardId));
    expect(kept.filter(({ response }) => response !== null).length).toBe(131);
  });

  test("a log entry that stores no replies for retried writes uses no space for them", () => {
    const body = bodyOf(noReplies, [6n]);
    expect(body.subarray(20, 24)).toEqual(new Uint8Array(4));
    expect(body.subarray(48, 60)).toEqual(Uint8Array.of(6, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0));
    expect([pagesHeadBytes(1), body.length]).toEqual([64, 64 + pageSize]);
    expect(decodePagesHead(body.subarray(0, 64))).toMatchObject({ ok: true, value: { answers: noReplies } });
    expect(framesIn(64 + pageSize, pageSize)).toBe(1);
  });

  test("decoding rejects a log entry whose stored replies are malformed", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 64 }), (bytes) => {
        const decoded = decodeReplies(bytes);
        if (decoded !== null) expect(encodeReplies(decoded).length).toBe(Math.ceil(bytes.length / 8) * 8);
      }),
    );
    const wrong = encodeReplies([{ forwardId: 1n, response: { kind: "json", bytes: new Uint8Array(9) } }]);
    wrong[8] = 200;
    expect(decodeReplies(wrong)).toBeNull();
    expect(decodePagesHead(bodyOf(wrong, []).subarray(0, pagesHeadBytes(0, wrong.length))).ok).toBe(false);
    const newer = encodeReplies([{ forwardId: 1n, response: { kind: "json", bytes: new Uint8Array(9) } }]);
    newer[12] = 3;
    expect(decodeReplies(newer)).toBeNull();
  });
});
