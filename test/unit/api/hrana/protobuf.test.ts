import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { protobufToJson, protobufToJsonInPieces } from "../../../../src/core/api/hrana/protobuf-decoder.ts";
import { jsonToProtobuf, jsonToProtobufInPieces } from "../../../../src/core/api/hrana/protobuf-encoder.ts";
import {
  clientMessage,
  cursorRequest,
  type Message,
  pipelineRequest,
  pipelineResponse,
  serverMessage,
} from "../../../../src/core/api/hrana/protobuf-schema.ts";
import { anyCharacter } from "../../../support/characters.ts";
import { messageOf } from "../../../support/protobuf-library.ts";

const mebibyte = 1024 * 1024;

/** Returns the JSON of a message, or the reason why there is none. */
function jsonOf(message: Message, bytes: Uint8Array, bytesMax = mebibyte): unknown {
  const json = protobufToJson(message, bytes, bytesMax);
  return json.ok ? JSON.parse(new TextDecoder().decode(json.value)) : json.error;
}

function wholeOf(bytes: Uint8Array): Uint8Array {
  const json = protobufToJson(pipelineRequest, bytes, 64 * mebibyte);
  return json.ok ? json.value : new Uint8Array(0);
}

const value = fc.oneof(
  fc.constant({ type: "null" }),
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).map((integer) => ({ type: "integer", value: `${integer}` })),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map((float) => ({ type: "float", value: float + 0 })),
  fc.string({ unit: anyCharacter }).map((text) => ({ type: "text", value: text })),
  fc.uint8Array({ maxLength: 200 }).map((blob) => ({ type: "blob", base64: Buffer.from(blob).toString("base64") })),
);
const int32 = fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 });
const stmt = fc.record(
  {
    sql: fc.string(),
    sql_id: int32,
    args: fc.array(value),
    named_args: fc.array(fc.record({ name: fc.string(), value }), { maxLength: 3 }),
    want_rows: fc.boolean(),
  },
  { requiredKeys: ["args", "named_args"] },
);
const { condition } = fc.letrec<{ condition: object }>((tie) => ({
  condition: fc.oneof(
    { maxDepth: 5 },
    fc.record({ type: fc.constantFrom("ok", "error"), step: fc.nat() }),
    fc.constant({ type: "is_autocommit" }),
    fc.record({ type: fc.constant("not"), cond: tie("condition") }),
    fc.record({ type: fc.constantFrom("and", "or"), conds: fc.array(tie("condition"), { maxLength: 3 }) }),
  ),
}));
const steps = fc.array(fc.record({ condition, stmt }, { requiredKeys: ["stmt"] }), { maxLength: 4 });
const request = fc.oneof(
  fc.constantFrom({ type: "close" }, { type: "get_autocommit" }),
  fc.record({ type: fc.constant("execute"), stmt }),
  fc.record({ type: fc.constant("batch"), batch: fc.record({ steps }) }),
  fc.record({ type: fc.constantFrom("sequence", "describe"), sql: fc.string() }),
  fc.record({ type: fc.constant("store_sql"), sql_id: int32, sql: fc.string() }),
  fc.record({ type: fc.constant("close_sql"), sql_id: int32 }),
);
const pipeline = fc.record({ baton: fc.string(), requests: fc.array(request) }, { requiredKeys: ["requests"] });
const spoken = fc.record({
  type: fc.constant("request"),
  request_id: int32,
  request: fc.oneof(
    fc.record({ type: fc.constantFrom("open_stream", "close_stream", "get_autocommit"), stream_id: int32 }),
    fc.record({ type: fc.constant("execute"), stream_id: int32, stmt }),
    fc.record({ type: fc.constant("describe"), stream_id: int32, sql_id: int32 }),
    fc.record({ type: fc.constant("open_cursor"), stream_id: int32, cursor_id: int32, batch: fc.record({ steps }) }),
    fc.record({ type: fc.constant("fetch_cursor"), cursor_id: int32, max_count: fc.nat() }),
  ),
});

describe("requests in protobuf", () => {
  test("a protobuf request decodes to the equivalent JSON, even if another protobuf library encoded it", async () => {
    const cases = [
      [pipelineRequest, "PipelineReqBody", pipeline],
      [clientMessage, "ClientMsg", spoken],
    ] as const;
    for (const [message, name, arbitrary] of cases) {
      const library = messageOf(name);
      await fc.assert(
        fc.property(arbitrary, (json) => {
          const bytes = jsonToProtobuf(message, json);
          expect(jsonOf(message, bytes)).toEqual(json);
          expect(jsonOf(message, library.encode(library.decode(bytes)))).toEqual(json);
        }),
      );
    }
  });

  test("the protobuf decoder fills in defaults for missing fields, and ignores unknown fields", () => {
    const stored = Uint8Array.from([0x12, 2, 0x32, 0, 0x12, 2, 0x2a, 0, 0xf8, 1, 1, 0xfd, 1, 1, 2, 3, 4]);
    expect(jsonOf(pipelineRequest, stored)).toEqual({
      requests: [{ type: "store_sql", sql_id: 0, sql: "" }, { type: "describe" }],
    });
    expect(jsonOf(clientMessage, Uint8Array.from([0x0a, 0]))).toEqual({ type: "hello" });
  });

  test("a long protobuf request is decoded incrementally, with the same result and the same size limit", async () => {
    const [one] = await fc.sample(steps, { seed: 7, numRuns: 1 });
    const stmt = { sql: "é", args: [{ type: "integer", value: "7" }, { type: "null" }], named_args: [] };
    const long = { ...stmt, args: Array.from({ length: 50_000 }, (_, at) => ({ type: "integer", value: `${at}` })) };
    const many = Array.from({ length: 20_000 }, (_, at) => ({ condition: { type: "ok", step: at }, stmt }));
    const requests = [
      { type: "batch", batch: { steps: [...(one ?? []), ...many, { stmt: long }] } },
      { type: "execute", stmt },
      { type: "execute", stmt: long },
    ];
    const bytes = jsonToProtobuf(pipelineRequest, { baton: "b", requests });
    let pauses = 0;
    const pause = async (): Promise<void> => void pauses++;
    const inPieces = await protobufToJsonInPieces(pipelineRequest, bytes, 64 * mebibyte, pause);
    expect(inPieces.ok && Buffer.from(inPieces.value).equals(Buffer.from(wholeOf(bytes)))).toBe(true);
    expect(pauses).toBeGreaterThan(20);
    const refused = await protobufToJsonInPieces(pipelineRequest, bytes, mebibyte, pause);
    expect(refused).toMatchObject({ ok: false, error: expect.stringContaining("larger than") });
  });

  test.each([
    ["unknown fields", [0x78, 0]],
    ["repetitions of a field", [0x0a, 0]],
  ])("the protobuf decoder pauses within %s, which add nothing to the JSON", async (_, field) => {
    const filler = Buffer.alloc(mebibyte, Buffer.from(field));
    const requests = [{ type: "close" }, { type: "get_autocommit" }];
    const parts = requests.map((one) => jsonToProtobuf(pipelineRequest, { baton: "b", requests: [one] }));
    const bytes = Buffer.concat(parts.flatMap((part) => [filler, part]));
    let pauses = 0;
    const json = await protobufToJsonInPieces(pipelineRequest, bytes, mebibyte, async () => void pauses++);
    expect(json.ok && JSON.parse(new TextDecoder().decode(json.value))).toEqual({ baton: "b", requests });
    // A million fields are read once to find the last value of each member, and once more for the items of the list.
    expect(pauses).toBe(16);
  });

  test.each([
    ["a field length beyond the end of the message", [0x0a, 5, 0x61], "not a protobuf message"],
    ["a field length of 2^32", [0x0a, 0x80, 0x80, 0x80, 0x80, 0x10], "not a protobuf message"],
    ["a field length of 2^64", [0x0a, ...new Array<number>(9).fill(0x80), 2], "not a protobuf message"],
    ["an unterminated varint", Array.from({ length: 12 }, () => 0xff), "not a protobuf message"],
    ["a group field", [0x0b, 0x0c], "not a protobuf message"],
    ["a string that is not UTF-8", [0x0a, 1, 0xff], "a string is not valid UTF-8"],
  ])("the protobuf decoder rejects a request with %s", (_, bytes, fault) => {
    expect(jsonOf(pipelineRequest, Uint8Array.from(bytes))).toEqual(expect.stringContaining(fault));
  });

  test("the protobuf decoder rejects a request that is nested too deeply or expands beyond the size limit", () => {
    let nested: object = { type: "is_autocommit" };
    for (let level = 0; level < 300; level++) nested = { type: "not", cond: nested };
    const deep = jsonToProtobuf(cursorRequest, { batch: { steps: [{ condition: nested }] } });
    expect(jsonOf(cursorRequest, deep)).toEqual(expect.stringContaining("nested too deeply"));
    const many = Uint8Array.from({ length: 4_000 }, (_, at) => [0x12, 2, 0x42, 0][at % 4] ?? 0);
    expect(jsonOf(pipelineRequest, many, 5_000)).toEqual(expect.stringContaining("larger than 5000 bytes"));
  });
});

describe("responses in protobuf", () => {
  test("another protobuf library can decode the node's pipeline responses", () => {
    const statement = {
      cols: [{ name: "a", decltype: null }],
      rows: [
        [{ type: "integer", value: "-9223372036854775808" }, { type: "null" }],
        [
          { type: "float", value: 0 },
          { type: "blob", base64: "AQL/" },
        ],
      ],
      affected_row_count: 300,
      last_insert_rowid: "-1",
    };
    const error = { message: "x".repeat(200), code: "SQLITE_BUSY", extended_code: "SQLITE_BUSY_SNAPSHOT" };
    const results = [
      {
        type: "ok",
        response: { type: "batch", result: { step_results: [null, statement], step_errors: [error, null] } },
      },
      { type: "ok", response: { type: "get_autocommit", is_autocommit: false } },
      { type: "error", error },
    ];
    const known = { message: error.message, code: error.code };
    expect(
      messageOf("PipelineRespBody").decode(jsonToProtobuf(pipelineResponse, { baton: "b", base_url: null, results })),
    ).toMatchObject({
      baton: "b",
      results: [
        {
          ok: {
            batch: {
              result: {
                step_results: {
                  1: {
                    cols: [{ name: "a" }],
                    rows: [
                      { values: [{ integer: "-9223372036854775808" }, { null: {} }] },
                      { values: [{ float: 0 }, { blob: Buffer.from([1, 2, 255]) }] },
                    ],
                    affected_row_count: "300",
                    last_insert_rowid: "-1",
                  },
                },
                step_errors: { 0: known },
              },
            },
          },
        },
        { ok: { get_autocommit: { is_autocommit: false } } },
        { error: known },
      ],
    });
  });

  test("a protobuf response encodes a float that is null in JSON as NaN", () => {
    const entries = [
      { type: "row", row: [{ type: "float", value: null }] },
      { type: "step_end", affected_row_count: 0, last_insert_rowid: null },
    ];
    const response = { type: "fetch_cursor", entries, done: true };
    const bytes = jsonToProtobuf(serverMessage, { type: "response_ok", request_id: -1, response });
    expect(messageOf("ServerMsg").decode(bytes)).toEqual({
      response_ok: {
        request_id: -1,
        fetch_cursor: {
          entries: [{ row: { values: [{ float: Number.NaN }] } }, { step_end: { affected_row_count: "0" } }],
          done: true,
        },
      },
    });
  });
});

test("a long protobuf response has the same bytes when it is encoded incrementally", async () => {
  const text = { type: "text", value: "é".repeat(100_000) };
  const result = { cols: [{ name: "a" }], rows: [[text, text], [{ type: "null" }]], affected_row_count: 1 };
  const errors = Array.from({ length: 9_000 }, (_, at) => (at % 2 ? null : { message: `error ${at}`, code: "X" }));
  const batch = { type: "batch", result: { step_results: [null, result], step_errors: errors } };
  const response = { baton: "b", results: [{ type: "ok", response: batch }] };
  const json = new TextEncoder().encode(JSON.stringify(response));
  const bytes = await jsonToProtobufInPieces(pipelineResponse, json, async () => undefined);
  expect(Buffer.from(bytes).equals(jsonToProtobuf(pipelineResponse, response))).toBe(true);
});
