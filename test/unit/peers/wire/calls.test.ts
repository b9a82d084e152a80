import * as fc from "fast-check";
import { expect, test } from "vitest";
import { databaseIdentity, leaseId, logIndex, nodeId, resultLimitMax, term } from "../../../../src/core/base/mod.ts";
import { packHead } from "../../../../src/core/peers/wire/head.ts";
import { wireVersion } from "../../../../src/core/peers/wire/hello.ts";
import {
  type CallArguments,
  type CallName,
  type CallValues,
  decodeCallFrame,
  decodeHello,
  decodeHelloReply,
  encodeCallFrame,
  encodeHello,
  encodeHelloReply,
  type HeadValue,
  isCallName,
  matchPreamble,
  otherProtocolOf,
  preamble,
  readArguments,
  readValue,
  unpackHead,
  writeArguments,
  writeValue,
} from "../../../../src/core/peers/wire/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { optionsOf, withTarget } from "../../../../src/core/sql/results/mod.ts";

const overTheWire = (head: HeadValue): unknown => {
  const unpacked = unpackHead(packHead(head).slice());
  if (!unpacked.ok) throw new Error(unpacked.error);
  return unpacked.value;
};

const given = {
  transaction: true,
  associative: false,
  blobArray: true,
  qualifyColumns: false,
  exact: true,
  rowsMax: 49_999_999,
  valueBytesMax: 50_000_000,
  pretty: true,
  timings: false,
  raftIndex: true,
  dbTimeoutMs: 12,
};
const requestOptions: CallArguments["statements"]["requestOptions"] = {
  timeoutMs: 30_000,
  level: "weak",
  freshnessMs: -1,
  freshnessStrict: true,
  linearizableTimeoutMs: 1000.5,
  options: optionsOf(given),
};
const ask = { first: 257, hashes: new BigUint64Array([0n, 1n, 2n ** 64n - 1n]) };

const argumentExamples: { readonly [N in CallName]: CallArguments[N] } = {
  "node-meta": {},
  follow: {
    clusterId: "0123456789abcdef",
    currentTerm: term(3),
    index: logIndex(9),
    term: term(2),
    checksum: 2n ** 63n,
    state: "busy",
  },
  "read-index": { term: term(3) },
  statements: {
    kind: kinds.request.text,
    requestOptions,
    write: { id: 2n ** 64n - 1n, sinceIndex: logIndex(9), term: 3, isRetry: true },
  },
  pipeline: { kind: kinds.request.cursor, requestOptions, write: null },
  databases: {
    kind: kinds.execute.json,
    requestOptions: { ...requestOptions, options: optionsOf({ ...given, database: "acme", isConfined: true }) },
    write: null,
  },
  import: {
    kind: kinds.execute.json,
    requestOptions: {
      ...requestOptions,
      options: optionsOf({
        ...given,
        idempotencyKey: { key: "0:k", seq: null, outer: { digest: "1f", answer: "{}" } },
      }),
    },
    write: null,
  },
  queued: { kind: kinds.execute.batch, requestOptions, write: null },
  outbox: {
    kind: kinds.execute.batch,
    requestOptions: {
      ...requestOptions,
      options: optionsOf({
        ...given,
        outbox: {
          file: "a".repeat(32),
          account: "0".repeat(32),
          after: 2 ** 32 - 1,
          isLastTry: true,
          format: "single",
        },
      }),
    },
    write: null,
  },
  "outbox-send": {
    fileSecret: "f".repeat(32),
    after: 7,
    isLastTry: false,
    format: "single",
    isCompressed: true,
    target: { type: "named", name: "acme", identity: databaseIdentity(-(2 ** 47)) },
  },
  "outbox-noted": {
    kind: kinds.execute.batch,
    requestOptions: {
      ...requestOptions,
      options: optionsOf({
        ...given,
        outbox: {
          file: "a".repeat(32),
          account: "0".repeat(32),
          after: 0,
          isLastTry: false,
          format: "single",
          details: {
            birthMs: 1.8e12,
            notes: [
              { id: "2-0-0a1b2c3d", addedMs: null, key: null, original: null },
              {
                id: "1-5-00ff00ff",
                addedMs: 1,
                key: "é",
                original: { file: "b".repeat(32), position: 5, birthMs: null },
              },
            ],
          },
        },
      }),
    },
    write: null,
  },
  "outbox-deliver": {
    birthMs: 1.8e12,
    fileSecret: "f".repeat(32),
    after: 7,
    isLastTry: false,
    format: "json",
    isCompressed: false,
    target: { type: "default" },
  },
  "outbox-counts": { pending: 100_000, rejected: 0 },
  restricted: { kind: kinds.execute.batch, requestOptions, write: null },
  once: {
    kind: kinds.request.single,
    requestOptions: {
      ...requestOptions,
      options: optionsOf({ ...given, idempotencyKey: { key: "0:é", seq: 2 ** 53 - 1 } }),
    },
    write: null,
  },
  backup: { format: "sql", vacuum: true, tables: ["a", "ü"], noleader: false },
  dump: { format: "sql-rowids", vacuum: false, tables: [], noleader: false },
  load: {},
  abilities: {},
  heartbeat: {
    to: { id: nodeId("n"), dataDirId: "f" },
    term: term(3),
    prevLogIndex: logIndex(8),
    prevLogTerm: term(2),
    leaderCommit: logIndex(7),
    round: 5,
  },
  "disk-room": {},
  "database-room": {},
  clock: {},
  "keep-capturing": {},
  "use-databases": {},
  erased: {},
  guests: {},
  workload: { to: nodeId("n2"), question: { type: "statements", db: "acme", byDatabase: true } },
  rejection: { type: "retry", id: "1-0-0a1b2c3d", timeoutMs: 500 },
  lease: { step: "await", id: leaseId(2 ** 52), waitMs: 500 },
  identity: { name: "acme" },
  "node-state": { apiUrl: "http://h:1" },
  remove: { id: "" },
  promote: { id: "n2" },
  demote: { id: "n3" },
  "prepare-vote": { term: term(3), configurationIndex: logIndex(7), leaderFlags: ["-replicate"] },
  stepdown: { target: null, wait: true },
  join: { id: nodeId("n"), address: "h:1", voter: false, dataDirId: "f" },
  notify: { id: nodeId("n"), address: "h:1", nonce: "x", clusterId: null },
  "snapshot-describe": { index: logIndex(2 ** 40), term: 7 },
  "snapshot-receipts": { index: logIndex(2 ** 40), term: 7 },
  "snapshot-ask": { index: logIndex(5), ask },
  "image-ask": { checksum: 2n ** 64n - 1n, file: "image-5.sqlite", ask },
  rows: { after: { index: logIndex(5), row: 7 }, bytesMax: 1_048_576 },
};

const valueExamples: { readonly [N in CallName]: readonly CallValues[N][] } = {
  "node-meta": [
    { id: nodeId("n"), apiUrl: "http://h:1", version: "1", commitIndex: logIndex(3), leader: null },
    {
      id: nodeId("n"),
      apiUrl: "",
      version: "1",
      commitIndex: logIndex(3),
      leader: { id: nodeId("m"), address: "h:2" },
    },
  ],
  "node-state": [null, 7].map((pid) => ({
    ...{ id: nodeId("n"), apiUrl: "http://h:1", version: "1", commitIndex: logIndex(3), isCandidate: true },
    ...{ writes: 1, reads: 2, databaseBytes: 2 ** 40, memoryBytes: 5, startedMs: 1.7e12, pid },
  })),
  abilities: [{ names: [] }, { names: ["row-changes", "later"] }],
  heartbeat: [{}],
  clock: [{ nowMs: 0 }, { nowMs: 1_800_000_000_000 }],
  "database-room": [{ bytesMax: 0 }, { bytesMax: Number.MAX_SAFE_INTEGER }],
  "disk-room": [{ roomBytes: 0 }, { roomBytes: Number.MAX_SAFE_INTEGER }],
  "use-databases": [{}],
  guests: [{}],
  workload: [{}],
  rejection: [{ refusal: null }, { refusal: { type: "text", status: 409, code: "SQLITE_AUTH", message: "no" } }],
  lease: [{ ttlMs: 0 }, { ttlMs: 10_000 }],
  identity: [{ identity: null }, { identity: databaseIdentity(-(2 ** 47)) }],
  erased: [{ through: logIndex(9) }],
  "keep-capturing": [{ since: logIndex(0) }],
  rows: [
    { type: "pieces", end: { index: logIndex(9), row: 1 } },
    { type: "later", after: logIndex(3) },
  ],
  "read-index": [{ index: logIndex(9) }, { index: null }],
  statements: [
    { type: "json", served: true, statements: 1 },
    { type: "text", status: 503, code: "UNAVAILABLE", message: "no", served: false },
    { type: "error", code: "FAILED", message: "why" },
  ],
  outbox: [{ type: "json", served: true, statements: 9 }],
  "outbox-send": [{ type: "json", served: true, statements: 9, isReplayed: false, index: logIndex(4) }],
  "outbox-noted": [{ type: "json", served: true, statements: 9 }],
  "outbox-deliver": [{ type: "json", served: true, statements: 9, isReplayed: false, index: logIndex(4) }],
  "outbox-counts": [{}],
  pipeline: [{ type: "json", served: false, statements: 0 }],
  databases: [
    { type: "text", status: 404, code: "NO_SUCH_DATABASE", message: "no", served: false },
    { type: "text", status: 409, code: "CONFLICT", message: "no", served: false },
  ],
  import: [{ type: "json", served: true, statements: 1, isReplayed: true }],
  queued: [{ type: "json", served: true, statements: 1 }],
  restricted: [{ type: "json", served: true, statements: 1 }],
  once: [
    // These codes aren't sent, and are recovered from the message.
    { type: "error", code: "OUTCOME_UNKNOWN", message: "lost; whether this request was carried out is unknown" },
    { type: "text", status: 404, code: "NO_SUCH_TOKEN", message: "no such token: app", served: false },
    { type: "json", served: true, statements: 1, isReplayed: true },
    {
      type: "text",
      status: 422,
      message: "no",
      served: false,
      code: "IDEMPOTENCY_KEY_REUSED",
    },
  ],
  backup: [{}],
  dump: [{}],
  load: [{}],
  remove: [{}],
  stepdown: [{}],
  promote: [{}],
  demote: [{}],
  "prepare-vote": [{ pledgedBy: null }, { pledgedBy: "n2" }],
  join: [{}],
  notify: [{}],
  "snapshot-receipts": [{ forgottenSeq: 0 }, { forgottenSeq: 2 ** 52 }],
  "snapshot-describe": [
    {
      index: logIndex(1),
      term: term(2),
      pageSize: 4096,
      pageCount: 3,
      checksum: 2n ** 63n,
      membership: null,
      settings: null,
    },
    {
      index: logIndex(1),
      term: term(2),
      pageSize: 4096,
      pageCount: 3,
      checksum: 5n,
      membership: { index: logIndex(1), term: term(1), body: new Uint8Array([1, 2]) },
      settings: { index: logIndex(1), term: term(2), body: new Uint8Array([3]) },
    },
  ],
  "snapshot-ask": [{}],
  "image-ask": [{}],
  follow: (
    [
      { type: "none" },
      {
        type: "entries",
        entries: { first: logIndex(9), runs: [{ first: logIndex(9), term: term(2) }], bytes: [64], configurations: [] },
      },
      {
        type: "snapshot",
        snapshot: {
          index: logIndex(9),
          term: term(2),
          configuration: { index: logIndex(0), configuration: { members: [] } },
        },
      },
    ] as const
  ).map((news) => ({
    leader: nodeId("a"),
    term: term(3),
    commitIndex: logIndex(9),
    ageMs: 5,
    redialSpreadMs: 10,
    isOtherHistory: false,
    news,
  })),
};

function tryCall<N extends CallName>(name: N): void {
  const written = writeArguments(name, argumentExamples[name]);
  expect(readArguments(name, overTheWire(written))).toEqual({ ok: true, value: argumentExamples[name] });
  for (const value of valueExamples[name]) {
    expect(readValue(name, overTheWire(writeValue(name, value)))).toEqual({ ok: true, value });
  }
  if (!Array.isArray(written)) throw new Error("arguments are arrays");
  expect(readArguments(name, [...written, 1]).ok).toBe(false);
  if (written.length > 0) expect(readArguments(name, written.slice(0, -1)).ok).toBe(false);
  for (const at of written.keys())
    expect(readArguments(name, written.with(at, [[]])).ok, `${name} with a wrong type at ${at}`).toBe(false);
}

test("the arguments and return values of every RPC survive encoding and decoding", () => {
  const names = Object.keys(argumentExamples).filter(isCallName);
  expect(names.length).toBe(44);
  for (const name of names) tryCall(name);
  expect(isCallName("toString")).toBe(false);
});

test("result format options are encoded in a numeric RPC field", () => {
  const fields = [writeArguments("statements", argumentExamples.statements)].flat();
  expect(fields).toHaveLength(17);
  expect(fields[3]).toBeTypeOf("number");
  // A positive number means no options.
  expect(readArguments("statements", fields.with(3, 5))).toMatchObject({
    value: { requestOptions: { options: { output: { exact: false, rowsMax: 0, valueBytesMax: 0 } } } },
  });
});

test("a caller says that its wait can be extended in an existing field", () => {
  const plain = [writeArguments("databases", argumentExamples.databases)].flat();
  const marked = [writeArguments("databases", { ...argumentExamples.databases, isExtensible: true })].flat();
  expect(marked.with(7, requestOptions.linearizableTimeoutMs)).toEqual(plain);
  expect(readArguments("databases", overTheWire(marked))).toMatchObject({ value: { isExtensible: true } });
});

test("malformed RPC arguments are rejected without an exception", async () => {
  await fc.assert(
    fc.property(
      fc.constantFrom(...Object.keys(argumentExamples).filter(isCallName)),
      fc.anything(),
      (name, payload) => {
        const read = readArguments(name, payload);
        const value = readValue(name, payload);
        const isEmptyArray = Array.isArray(payload) && payload.length === 0;
        if (!isEmptyArray && read.ok && name !== "remove") expect(payload).toBeInstanceOf(Array);
        if (value.ok) expect(payload).toBeInstanceOf(Array);
      },
    ),
    { numRuns: 1000 },
  );
});

test("every type of RPC frame survives encoding and decoding", () => {
  const frames = [
    { type: "call", id: 1, name: "load", timeoutMs: 12.5, authorization: "Basic x", body: "stream", args: [] },
    { type: "call", id: 1, name: "new", timeoutMs: 1, authorization: null, body: 300_000, args: [1, ["a"]] },
    { type: "cancel", id: 2 },
    { type: "extend", id: 2, timeoutMs: 150_000.5 },
    { type: "answer", id: 3, body: null, value: ["json"] },
    { type: "answer", id: 3, body: "whole", value: [] },
    { type: "failed", id: 4, error: { type: "not-leader", leader: { id: nodeId("n"), address: "h:1" } } },
    { type: "failed", id: 4, error: { type: "not-leader", leader: null } },
    { type: "failed", id: 4, error: { type: "refused", message: "no" } },
    { type: "failed", id: 4, error: { type: "outdated", index: logIndex(2 ** 40) } },
    { type: "failed", id: 4, error: { type: "unsupported" } },
    { type: "unanswered", id: 4, reason: "who knows" },
    { type: "chunk", id: 5 },
    { type: "end", id: 5 },
    { type: "broken", id: 5, reason: "gone" },
    { type: "credit", id: 5, bytes: 262_144 },
    { type: "stop", id: 5 },
    { type: "goodbye", id: 0 },
  ] as const;
  for (const frame of frames) {
    expect(decodeCallFrame(overTheWire(encodeCallFrame(frame)))).toEqual({ ok: true, value: frame });
  }
});

test("a malformed RPC frame is rejected", async () => {
  await fc.assert(
    fc.property(
      fc.anything(),
      fc.array(fc.oneof(fc.nat(13), fc.anything({ maxDepth: 1 })), { maxLength: 8 }),
      (one, two) => {
        expect(decodeCallFrame(one).ok && !Array.isArray(one)).toBe(false);
        decodeCallFrame(two);
      },
    ),
    { numRuns: 2000 },
  );
});

test("peer handshake messages survive encoding and decoding", () => {
  const from = { id: nodeId("a"), address: "h:1" };
  for (const hello of [
    { lane: "raft", clusterId: null, from, to: { id: nodeId("b"), dataDirId: "f" } },
    { lane: "raft", clusterId: null, from: { ...from, dataDirId: "f" }, to: { id: nodeId("b") } },
    { lane: "call", clusterId: "c", from, to: null },
  ] as const) {
    expect(decodeHello(overTheWire(encodeHello(hello)))).toEqual({ ok: true, value: hello });
  }
  for (const answer of [
    { type: "welcome", clusterId: "c", from },
    { type: "refused", reason: "no" },
  ] as const) {
    expect(decodeHelloReply(overTheWire(encodeHelloReply(answer)))).toEqual({ ok: true, value: answer });
  }
});

test("a peer handshake with another protocol version is rejected with the version mismatch as its reason", async () => {
  expect(decodeHello([wireVersion + 1, "raft", "more", "fields", 1])).toEqual({
    ok: false,
    error: { reason: `speaks version ${wireVersion} of the protocol, not ${wireVersion + 1}`, isOurs: true },
  });
  expect(decodeHelloReply([wireVersion + 1, "refused", "no"])).toEqual({
    ok: true,
    value: { type: "refused", reason: "no" },
  });
  expect(decodeHelloReply([wireVersion + 1, "welcome", 7])).toEqual({
    ok: false,
    error: `speaks version ${wireVersion + 1} of the protocol`,
  });
  await fc.assert(
    fc.property(fc.anything(), (head) => {
      const hello = decodeHello(head);
      expect(hello.ok).toBe(false);
      expect(decodeHelloReply(head).ok).toBe(false);
    }),
  );
});

test("the peer protocol's preamble is recognized across chunks, and rejected at its first wrong byte", async () => {
  await fc.assert(
    fc.property(fc.nat(preamble.length), fc.nat(preamble.length - 1), (at, wrong) => {
      const seen = matchPreamble(0, preamble.subarray(0, at));
      expect(seen).toBe(at);
      expect(matchPreamble(at, preamble.subarray(at))).toBe(preamble.length);
      const other = preamble.slice();
      other[wrong] = 0;
      expect(matchPreamble(0, other)).toBe(null);
    }),
  );
});

test("HTTP and TLS servers are recognized by the first bytes of their response", () => {
  const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
  expect(otherProtocolOf(bytes("HTTP/1.1 400"))).toBe("http");
  expect(otherProtocolOf(bytes("HTTP"))).toBe(null);
  expect(otherProtocolOf(new Uint8Array([0x15, 0x03, 0x03, 0, 2]))).toBe("tls");
  expect(otherProtocolOf(new Uint8Array([0x15, 0x03, 0x00, 0, 2]))).toBe(null);
});

test("a command to manage databases is sent between nodes as an execute RPC, and any other encoding is rejected", () => {
  const args = { kind: kinds.catalog, requestOptions, write: null } as const;
  const [endpoint, ...rest] = writeArguments("databases", args) as HeadValue[];
  expect([endpoint, rest[0]]).toEqual(["execute", "databases"]);
  expect(readArguments("databases", overTheWire(["execute", ...rest]))).toEqual({ ok: true, value: args });
  expect(readArguments("databases", overTheWire(["query", ...rest])).ok).toBe(false);
  expect(readArguments("statements", overTheWire(["execute", ...rest])).ok).toBe(false);
});

test.each([
  ["query", "batch"],
  ["load", "json"],
  ["execute", "cursor"],
])("a call to the endpoint %s in the format %s is invalid", (endpoint, format) => {
  const fields = (writeArguments("restricted", argumentExamples.restricted) as HeadValue[]).slice(3);
  expect(readArguments("restricted", overTheWire([false, "request", "json", ...fields])).ok).toBe(true);
  expect(readArguments("restricted", overTheWire([false, endpoint, format, ...fields])).ok).toBe(false);
});

test.each([
  ["pipeline", true],
  ["cursor", true],
  ["single", undefined],
] as const)(
  "a forwarded request's session flag is encoded as the level strong, only in pipeline and cursor RPCs (format: %s)",
  (format, isForSession) => {
    const written = (mark: Partial<typeof requestOptions>) =>
      writeArguments("pipeline", {
        kind: kinds.request[format],
        requestOptions: { ...requestOptions, ...mark },
        write: null,
      });
    expect(written({ isForSession: true })).toEqual(written({ level: "strong" }));
    const read = readArguments("pipeline", overTheWire(written({ level: "strong" })));
    expect(read.ok && read.value.requestOptions.isForSession).toBe(isForSession);
  },
);

test.each([
  [0, true],
  [40_000_000, true],
  [resultLimitMax, undefined],
])("a request that may move to a session keeps its result limits of %i", (limit, mayMove) => {
  const limited = {
    ...requestOptions,
    options: optionsOf({ ...given, exact: true, rowsMax: limit, valueBytesMax: limit }),
  };
  const written = writeArguments("pipeline", {
    kind: kinds.request.pipeline,
    requestOptions: { ...limited, mayMove: true },
    write: null,
  });
  const read = readArguments("pipeline", overTheWire(written));
  expect(read.ok && read.value.requestOptions).toEqual({ ...limited, mayMove });
});

test.each([true, false])("a strict call with isExtensible %s differs only in an existing field", (isExtensible) => {
  const example = argumentExamples.databases;
  const strict = { ...example.requestOptions, options: withTarget(example.requestOptions.options, { isStrict: true }) };
  const marked = [writeArguments("databases", { ...example, requestOptions: strict, isExtensible })].flat();
  expect(marked.with(7, requestOptions.linearizableTimeoutMs)).toEqual([writeArguments("databases", example)].flat());
  const read = readArguments("databases", overTheWire(marked));
  expect(read).toMatchObject({ value: { requestOptions: { options: { target: { isStrict: true } } } } });
  expect(read.ok && read.value.isExtensible === true).toBe(isExtensible);
});

test.each([undefined, "v1", "v2"] as const)(
  "errors=%s survives beside the other marks, in an existing field",
  (errors) => {
    const example = argumentExamples.databases;
    for (const [isExtensible, isStrict, pretty] of Array.from({ length: 8 }, (_, n) =>
      [1, 2, 4].map((bit) => (n & bit) !== 0),
    )) {
      const options = optionsOf({ ...given, ...example.requestOptions.options.target, errors, pretty, isStrict });
      const args = {
        ...example,
        requestOptions: { ...example.requestOptions, options },
        isExtensible: isExtensible === true,
      };
      const read = readArguments("databases", overTheWire(writeArguments("databases", args)));
      expect(read.ok && [read.value.requestOptions.options, read.value.isExtensible === true]).toEqual([
        options,
        isExtensible,
      ]);
    }
  },
);

test("an export from a node of 0.8.0, which has no mark, gets no error_v2", () => {
  const options = optionsOf({ ...given, pretty: false });
  const fields = [
    writeArguments("statements", { ...argumentExamples.statements, requestOptions: { ...requestOptions, options } }),
  ].flat();
  expect(readArguments("statements", fields.with(7, 10_000))).toMatchObject({
    value: { requestOptions: { options: { output: { errors: "v1" } } } },
  });
});

test("the writes of /outbox are strict even if their hub has not marked them", () => {
  const outbox = { file: "a".repeat(32), account: "0".repeat(32), after: 0, isLastTry: false, format: "json" } as const;
  const unmarked = { ...requestOptions, options: optionsOf({ ...given, outbox }) };
  const written = writeArguments("outbox", { ...argumentExamples.outbox, requestOptions: unmarked });
  expect(readArguments("outbox", overTheWire(written))).toMatchObject({
    value: { requestOptions: { options: { target: { isStrict: true } } } },
  });
});
