import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { bytesMax, itemsMax, numbersMax } from "../../../src/runtime/bun/flat-codecs.ts";
import { type EngineMessage, flatten, restore } from "../../../src/runtime/bun/flat-messages.ts";

/** Needs a generator for every field of the type. Fields are sometimes left out, which covers the optional ones. */
const shape = <Value>(fields: Record<keyof Value, fc.Arbitrary<unknown>>): fc.Arbitrary<object> =>
  fc.record<Record<string, unknown>, never>(fields, { requiredKeys: [], noNullPrototype: true });

const messageOf = <Type extends string>(
  type: Type,
  fields: Record<Exclude<keyof EngineMessage<Type>, "type">, fc.Arbitrary<unknown>>,
): fc.Arbitrary<object> => shape<Omit<EngineMessage<Type>, "type">>(fields).map((rest) => ({ type, ...rest }));

const scalar = fc.oneof(
  fc.maxSafeInteger(),
  fc.double(),
  fc.string(),
  fc.constantFrom(true, false, null, undefined, -1),
);
const nothing = fc.constantFrom(null, undefined);
const empty = fc.constant([]);
const bytes = fc.uint8Array({ maxLength: 300, size: "max" }).map((whole) => whole.subarray(1));
const integers = fc.uint32Array({ maxLength: numbersMax, size: "max" });
const doubles = fc.float64Array({ maxLength: numbersMax, size: "max", noNaN: true });
const few = (item: fc.Arbitrary<object>): fc.Arbitrary<object[]> => fc.array(item, { maxLength: itemsMax });

type Requests = EngineMessage<"run-group">["requests"];
type Results = EngineMessage<"executed">["results"];

const options = shape<Requests["options"][number]>({
  transaction: scalar,
  associative: scalar,
  blobArray: scalar,
  qualifyColumns: scalar,
  exact: scalar,
  rowsMax: scalar,
  valueBytesMax: scalar,
  pretty: scalar,
  timings: scalar,
  raftIndex: scalar,
  dbTimeoutMs: scalar,
  defaultTimeoutMs: scalar,
  isUrgent: scalar,
  keepsWriter: scalar,
  isStrict: scalar,
  hasForeignKeys: scalar,
  protobufRows: scalar,
  database: scalar,
  isConfined: scalar,
  earlierForeignKeys: scalar,
  identity: scalar,
  settings: nothing,
  tableRules: nothing,
  idempotencyKey: nothing,
  parts: nothing,
  outbox: nothing,
});
const frames = shape<EngineMessage<"executed">["frames"][number]>({
  index: scalar,
  term: scalar,
  pageSize: scalar,
  pageCount: scalar,
  leaderTimeMs: scalar,
  image: scalar,
  beneath: nothing,
  checksum: fc.bigInt(0n, 2n ** 64n - 1n),
  pgnos: integers,
  segments: integers,
  positions: doubles,
});
const results = shape<Results>({
  heads: doubles,
  bytes,
  others: empty,
  counts: shape<Results["counts"]>({
    executions: scalar,
    execution_errors: scalar,
    executions_force_queries: scalar,
    execute_transactions: scalar,
    queries: scalar,
    query_errors: scalar,
    query_transactions: scalar,
    requests: scalar,
    request_transactions: scalar,
  }),
  effects: nothing,
  uses: few(shape<NonNullable<Results["uses"]>[number]>({ name: scalar, ms: scalar, requests: scalar, share: scalar })),
  returned: nothing,
});
const requests = shape<Requests>({
  heads: doubles,
  bytes,
  longBodies: empty,
  options: few(options),
  forwardIds: nothing,
});
const entries = shape<EngineMessage<"logged">["entries"]>({
  first: scalar,
  sizes: integers,
  carriedSizes: integers,
  lastTerm: scalar,
  images: empty,
  bytes,
});
const synced = {
  lastIndex: scalar,
  frames: few(frames),
  answers: empty,
  rows: empty,
  logBytes: scalar,
  syncMs: scalar,
};

const smallMessage = fc.oneof(
  messageOf("run-group", { jobId: scalar, term: scalar, requests }),
  messageOf("logged", { jobId: scalar, term: scalar, entries, answers: empty }),
  messageOf("executed", { ...synced, jobId: scalar, term: scalar, results, settings: nothing }),
  messageOf("append-entries", { jobId: scalar, truncateFrom: scalar, from: scalar, bytes, images: empty }),
  messageOf("appended", { ...synced, jobId: scalar, lastTerm: scalar, memberships: empty, settings: empty }),
);

/** Returns the plain objects in a value, at any depth. */
function recordsIn(value: unknown): object[] {
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return [];
  const inner = Object.values(value).flatMap(recordsIn);
  return Array.isArray(value) ? inner : [value, ...inner];
}

describe("flat messages between Bun's threads", () => {
  test("a small message travels as primitives and arrives unchanged", async () => {
    await fc.assert(
      fc.property(smallMessage, (message) => {
        const flat = flatten(message);
        expect(flat?.filter((item: unknown) => item instanceof Object || typeof item === "bigint")).toEqual([]);
        expect(restore(structuredClone(flat))).toStrictEqual(message);
      }),
      { numRuns: 500 },
    );
  });

  test("a message with an unknown field at any depth is cloned", async () => {
    await fc.assert(
      fc.property(smallMessage, (message) => {
        for (const part of recordsIn(message)) {
          Reflect.set(part, "addedLater", 1);
          expect(flatten(message)).toBeNull();
          Reflect.deleteProperty(part, "addedLater");
        }
      }),
    );
  });

  test("the longest bytes arrive in a buffer of their own, which can be transferred", () => {
    const sent = Uint8Array.from({ length: bytesMax }, (_, at) => at);
    const received = restore(flatten({ type: "append-entries", bytes: sent })) as EngineMessage<"append-entries">;
    expect(new Uint8Array(received.bytes.buffer)).toEqual(sent);
  });

  test.each<[string, unknown]>([
    ["too many bytes", { type: "append-entries", bytes: new Uint8Array(bytesMax + 1) }],
    ["too many pages", { type: "appended", frames: [{ pgnos: new Uint32Array(numbersMax + 1) }] }],
    ["too many entries", { type: "appended", frames: new Array(itemsMax + 1).fill({}) }],
    ["table rules", { type: "run-group", requests: { options: [{ tableRules: {} }] } }],
    ["forward IDs", { type: "run-group", requests: { forwardIds: BigUint64Array.of(1n) } }],
    ["row changes", { type: "executed", rows: [{ index: 1 }] }],
    ["another type", { type: "ping" }],
    ["an array", ["logged", 1]],
    ["a string", "collect"],
    ["null", null],
  ])("leaves a message to cloning: %s", (_, message) => {
    expect(flatten(message)).toBeNull();
    expect(restore(message)).toBe(message);
  });
});
