import { describe, expect, test } from "vitest";
import { nodeId, uncheckedTexts } from "../../../../src/core/base/mod.ts";
import type { CallResult } from "../../../../src/core/peers/transport/call-types.ts";
import type { CallError } from "../../../../src/core/peers/wire/mod.ts";
import {
  actionMapping,
  afterLostAnswer,
  attemptOf,
  loadMapping,
  statementMappings,
  transactionMapping,
} from "../../../../src/core/requests/forwarding/leader-replies.ts";

const leader = { id: nodeId("n1"), address: "n1:4002" };
const other = { id: nodeId("n2"), address: "n2:4002" };
const write = statementMappings.execute;
const read = statementMappings.query;

type Result = CallResult<"statements">;
const failed = (error: CallError): Result => ({ type: "failed", error });

describe("forwarded calls that were not executed", () => {
  test.each<[Result, object]>([
    [{ type: "unsent", reason: "dial tcp n1:4002: connect: connection refused" }, { leader: null }],
    [failed({ type: "not-leader", leader: other }), { reason: "not leader", leader: other }],
    [failed({ type: "not-leader", leader: null }), { reason: "not leader", leader: null }],
    [failed({ type: "not-open" }), { reason: "store not open" }],
  ])("a forwarded read or write is retried after the result %j", (result, expected) => {
    for (const mapping of [write, read]) {
      expect(attemptOf(result, mapping, leader)).toMatchObject({ type: "refused", ...expected });
    }
  });
});

test("a forwarded request whose JWT the leader can't verify yet gets 503", () => {
  const message = uncheckedTexts.keyless;
  for (const mapping of [write, read, transactionMapping])
    expect(attemptOf(failed({ type: "refused", message }), mapping, leader)).toEqual({
      type: "done",
      value: { type: "text", status: 503, code: "UNAVAILABLE", message },
    });
});

describe("forwarded calls whose response is lost", () => {
  const result = { type: "unanswered", reason: "read tcp: i/o timeout" } as const;
  test("after a lost response, a forwarded read is retried, and a write fails with OUTCOME_UNKNOWN", () => {
    expect(attemptOf(result, read, leader)).toMatchObject({ type: "refused" });
    const message = "read tcp: i/o timeout; whether this request was carried out is unknown";
    for (const endpoint of ["execute", "request", "load"] as const)
      expect(attemptOf(result, statementMappings[endpoint], leader)).toEqual({
        type: "done",
        value: { type: "error", message, code: "OUTCOME_UNKNOWN" },
      });
    expect(attemptOf(result, actionMapping, leader)).toEqual({
      type: "done",
      value: { type: "text", status: 500, code: "OUTCOME_UNKNOWN", message },
    });
  });
});

test("a transaction's request that is rejected on retry after a lost response fails with OUTCOME_UNKNOWN", () => {
  const refusal = { type: "text", status: 503, code: "UNAVAILABLE", message: "too many requests in progress" } as const;
  expect(afterLostAnswer({ type: "done", value: refusal })).toMatchObject({ value: { code: "OUTCOME_UNKNOWN" } });
  const denied = attemptOf(failed({ type: "unauthorized" }), transactionMapping, leader);
  expect(denied).toMatchObject({ value: { status: 401 } });
  expect(afterLostAnswer(denied)).toMatchObject({ value: { code: "OUTCOME_UNKNOWN" } });
});

test("when a transaction's request is retried after a lost response, a streamed reply reaches the client unchanged", () => {
  const value = { type: "stream", body: new ReadableStream<Uint8Array>(), failure: null, statements: 1 } as const;
  expect(afterLostAnswer({ type: "done", value })).toEqual({ type: "done", value });
});

describe("a rejection by the leader", () => {
  test("a forwarded request that the leader doesn't authorize gets rqlite's error message", () => {
    const texts = (["execute", "query", "request", "load"] as const).map((endpoint) =>
      attemptOf(failed({ type: "unauthorized" }), statementMappings[endpoint], leader),
    );
    expect(texts.map((text) => (text.type === "done" && text.value.type === "text" ? text.value.message : ""))).toEqual(
      [
        "remote Execute not authorized",
        "remote query not authorized",
        "remote Request not authorized",
        "remote load not authorized",
      ],
    );
  });
  test("a forwarded write or load that fails on the leader returns the leader's error", () => {
    const refused = { type: "failed", error: { type: "refused", message: "not a database" } } as const;
    expect(attemptOf(refused, write, leader)).toEqual({
      type: "done",
      value: { type: "error", code: "FAILED", message: "not a database" },
    });
    expect(attemptOf(refused, loadMapping, leader)).toEqual({
      type: "done",
      value: { type: "text", status: 500, code: "FAILED", message: "remote node failed to load: not a database" },
    });
  });
});

describe("replies to statements", () => {
  const replyTo = (result: Result): unknown => {
    const attempt = attemptOf(result, write, leader);
    return attempt.type === "done" ? attempt.value : null;
  };
  const body = Uint8Array.of(123, 125);

  test("the reply to forwarded statements names the leader as the node that served them", () => {
    expect(replyTo({ type: "answered", value: { type: "json", served: true, statements: 1 }, body })).toEqual({
      type: "json",
      body,
      failure: null,
      servedBy: "n1:4002",
      statements: 1,
    });
    expect(replyTo({ type: "answered", value: { type: "json", served: false, statements: 1 }, body })).toMatchObject({
      failure: expect.objectContaining({ code: "FAILED" }),
    });
    const text = { type: "text", status: 500, code: "FAILED", message: "json: error", served: true } as const;
    expect(replyTo({ type: "answered", value: text, body: null })).toEqual({
      type: "text",
      status: 500,
      code: "FAILED",
      message: "json: error",
      servedBy: "n1:4002",
    });
    expect(
      replyTo({
        type: "answered",
        value: { ...text, status: 400, code: "INVALID_REQUEST", served: false },
        body: null,
      }),
    ).toEqual({
      type: "text",
      status: 400,
      code: "INVALID_REQUEST",
      message: "json: error",
    });
    const error = { type: "error", code: "FAILED", message: "stale read" } as const;
    expect(replyTo({ type: "answered", value: error, body: null })).toEqual(error);
  });
  test("a long reply to forwarded statements is streamed", () => {
    const stream = new ReadableStream<Uint8Array>();
    const answer = replyTo({ type: "answered", value: { type: "json", served: true, statements: 1 }, body: stream });
    expect(answer).toEqual({ type: "stream", body: stream, failure: null, servedBy: "n1:4002", statements: 1 });
  });
});
