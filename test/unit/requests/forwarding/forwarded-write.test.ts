import { randomFillSync } from "node:crypto";
import { describe, expect, test } from "vitest";
import { logIndex, nodeId, term } from "../../../../src/core/base/mod.ts";
import type { CallResult } from "../../../../src/core/peers/transport/call-types.ts";
import type { CallError } from "../../../../src/core/peers/wire/mod.ts";
import { ForwardedWrite, ForwardIds } from "../../../../src/core/requests/forwarding/forwarded-write.ts";
import { statementMappings } from "../../../../src/core/requests/forwarding/leader-replies.ts";

const leader = { id: nodeId("n1"), address: "n1:4002" };
const mapping = statementMappings.execute;
const entropy = { fill: (bytes: Uint8Array) => void randomFillSync(bytes) };
const unanswered = { type: "unanswered", reason: "read tcp: i/o timeout" } as const;
const failed = (error: CallError): CallResult<"statements"> => ({ type: "failed", error });
const newWrite = (): ForwardedWrite => new ForwardedWrite(new ForwardIds(entropy), () => logIndex(5));

test("the ID of a forwarded write has no part in common with earlier ones, and is never 0", () => {
  const ids = new ForwardIds(entropy);
  const upperParts = Array.from({ length: 1000 }, () => ids.next() >> 12n);
  expect(new Set(upperParts).size).toBe(1000);
  expect(new ForwardIds({ fill: (bytes) => void bytes.fill(0) }).next()).toBe(1n);
});

describe("a forwarded write", () => {
  test("a forwarded write keeps its ID across attempts, and is flagged as a retry after a lost response", () => {
    const write = newWrite();
    const first = write.forwardId(term(1));
    expect(first).toMatchObject({ sinceIndex: 5, term: 1, isRetry: false });
    expect(write.remoteAttempt(failed({ type: "not-leader", leader: null }), mapping, leader).type).toBe("refused");
    expect(write.forwardId(term(2))).toEqual({ ...first, term: 2 });
    expect(write.remoteAttempt(unanswered, mapping, leader)).toEqual(unanswered);
    expect(write.forwardId(term(3))).toEqual({ ...first, term: 3, isRetry: true });
  });

  test("a forwarded write is retried with a new ID if the leader reports that it predates the deduplication window", () => {
    const write = newWrite();
    const { id } = write.forwardId(term(1));
    expect(write.remoteAttempt(failed({ type: "outdated", index: logIndex(9) }), mapping, leader).type).toBe("refused");
    expect(write.forwardId(term(1))).toMatchObject({ sinceIndex: 9, isRetry: false });
    expect(write.forwardId(term(1)).id).not.toBe(id);
  });

  test("a forwarded write treats a rejection as final only if no earlier response was lost", () => {
    const refusal = failed({ type: "refused", message: "too many calls are in progress" });
    const write = newWrite();
    expect(write.remoteAttempt(refusal, mapping, leader).type).toBe("done");
    write.remoteAttempt(unanswered, mapping, leader);
    expect(write.remoteAttempt(refusal, mapping, leader)).toEqual({
      type: "unanswered",
      reason: "too many calls are in progress",
    });
    expect(write.remoteAttempt(failed({ type: "unauthorized" }), mapping, leader).type).toBe("unanswered");
    expect(write.remoteAttempt(failed({ type: "not-open" }), mapping, leader).type).toBe("refused");
    const body = Uint8Array.of(1);
    const answered = { type: "answered", value: { type: "json", served: true, statements: 1 }, body } as const;
    expect(write.remoteAttempt(answered, mapping, leader)).toMatchObject({ type: "done", value: { body } });
  });

  test("a write that this node runs as leader is also flagged as a retry after an attempt with an unknown outcome", () => {
    const write = newWrite();
    const reply = { type: "error", code: "FAILED", message: "no" } as const;
    expect(write.localAttempt({ type: "not-leader", isRead: false }).type).toBe("refused");
    expect(write.localAttempt({ type: "unknown", reason: "lost" })).toEqual({ type: "unanswered", reason: "lost" });
    expect(write.forwardId(term(1)).isRetry).toBe(true);
    expect(write.localAttempt(reply)).toEqual({ type: "done", value: reply });
  });
});
