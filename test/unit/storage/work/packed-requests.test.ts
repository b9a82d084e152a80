import * as fc from "fast-check";
import { expect, test } from "vitest";
import { logIndex, requestId } from "../../../../src/core/base/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { optionsOf, plainOptions } from "../../../../src/core/sql/results/mod.ts";
import { type StatementRequest, urgencies } from "../../../../src/core/storage/work/mod.ts";
import { packRequests, unpackRequests } from "../../../../src/core/storage/work/packed-requests.ts";

const options = [
  plainOptions,
  optionsOf({ transaction: true, timings: true, dbTimeoutMs: 250 }),
  optionsOf({ database: "acme", idempotencyKey: { key: "0:k", seq: 1 }, hasForeignKeys: false }),
];

const request: fc.Arbitrary<StatementRequest> = fc.record({
  id: fc.nat().map(requestId),
  kind: fc.constantFrom(...Object.values(kinds.request), kinds.load.text, kinds.analyse.json, kinds.watch),
  body: fc
    .oneof(fc.uint8Array({ maxLength: 40 }), fc.constant(new Uint8Array(64 * 1024).fill(7)))
    .map((bytes) => bytes.slice()),
  options: fc.constantFrom(...options),
  forwardId: fc.option(fc.bigInt({ min: 1n, max: 2n ** 64n - 1n })),
  urgency: fc.constantFrom(...urgencies),
  cancelToken: fc.record({ slot: fc.nat(16_383), key: fc.integer({ min: 1, max: 2 ** 30 - 1 }) }),
});

/** Returns the requests with their bodies as strings, which are compared much faster than bytes. */
const comparable = (requests: readonly StatementRequest[]): unknown =>
  requests.map(({ body, ...others }) => ({ ...others, body: Buffer.from(body).toString("latin1") }));

test("packing requests for a worker thread preserves them and deduplicates their options", async () => {
  await fc.assert(
    fc.property(fc.array(request, { maxLength: 5 }), (requests) => {
      const expected = comparable(requests);
      const { packed, transfer } = packRequests(requests);
      const received = structuredClone(packed, { transfer: [...transfer] });
      expect(received.options.length).toBeLessThanOrEqual(options.length);
      expect(comparable(unpackRequests(received))).toEqual(expected);
    }),
    { numRuns: 20 },
  );
});

test("packing requests for a worker thread copies small bodies and transfers large ones", () => {
  const base = {
    id: requestId(1),
    kind: kinds.execute.json,
    cancelToken: { slot: 0, key: 1 },
    forwardId: null,
    urgency: "ordinary",
  } as const;
  const shared = options[0];
  if (shared === undefined) throw new Error("no options");
  const small = new Uint8Array([1, 2, 3]);
  const long = new Uint8Array(100_000);
  const { packed, transfer } = packRequests([
    { ...base, body: small, options: shared },
    { ...base, body: long, options: shared },
  ]);
  expect(transfer).toEqual([long.buffer]);
  expect(packed.bytes).toEqual(small);
});

test("packing a commit for a worker thread transfers its large arrays and copies its small ones", () => {
  const changes = () =>
    ({
      type: "default",
      since: logIndex(3),
      read: "all",
      pageCount: 2,
      pgnos: Uint32Array.of(2),
      pages: new Uint8Array(65_536).fill(7),
      file: null,
      rows: Uint8Array.of(1),
    }) as const;
  const head = {
    id: requestId(1),
    kind: kinds.commit,
    options: plainOptions,
    cancelToken: { slot: 0, key: 1 },
    forwardId: 5n,
    urgency: "urgent",
  } as const;
  const body = changes();
  const { packed, transfer } = packRequests([{ ...head, body }]);
  expect(unpackRequests(structuredClone(packed, { transfer: [...transfer] }))).toEqual([{ ...head, body: changes() }]);
  expect([body.pages.length, body.rows.length]).toEqual([0, 1]);
});

test("options with default values are left out of a message", () => {
  const cancelToken = { slot: 0, key: 1 };
  const head = {
    id: requestId(1),
    kind: kinds.execute.json,
    cancelToken,
    forwardId: null,
    urgency: "ordinary",
  } as const;
  const { packed } = packRequests([
    { ...head, body: new Uint8Array(2), options: optionsOf({ transaction: true, pretty: false }) },
  ]);
  expect(packed.options).toEqual([[true, null, null, null, null, null]]);
});
