import { randomFillSync } from "node:crypto";
import { expect, test } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { createMetrics } from "../../../../src/core/metrics/mod.ts";
import { ForwardedWrite, ForwardIds } from "../../../../src/core/requests/forwarding/forwarded-write.ts";
import type { LeaderResult } from "../../../../src/core/requests/forwarding/leader-retry.ts";
import { BatchWriter } from "../../../../src/core/requests/queue/batch-writer.ts";
import type { Reply, StatementCall } from "../../../../src/core/service/mod.ts";
import { joinBatch, notBegun, splitBatch } from "../../../../src/core/sql/request/mod.ts";
import { failureOfBody } from "../../../../src/core/sql/results/mod.ts";
import { bytesOf, textOf } from "../../peers/transport/network-harness.ts";

const json = (text: string, failed = false): LeaderResult<Reply> => ({
  type: "done",
  value: { type: "json", body: bytesOf(text), failure: failed ? failureOfBody(bytesOf(text)) : null },
});
const written = json('[["no such table: t",[1]]]');

/** Writes a batch whose attempts have these outcomes, in order. `tokens` lists the write ID that each attempt used. */
async function write(...ends: readonly LeaderResult<Reply>[]) {
  const stop = new AbortController();
  const metrics = createMetrics();
  const log: string[] = [];
  const tokens: bigint[] = [];
  const used: bigint[] = [];
  const bodies: unknown[] = [];
  const given = new ForwardIds({ fill: (into) => void randomFillSync(into) });
  const forwarder = {
    newWrite: () => new ForwardedWrite(given, () => logIndex(1)),
    write: async (call: StatementCall, one: ForwardedWrite): Promise<LeaderResult<Reply>> => {
      bodies.push(splitBatch(call.body)?.map(textOf).join());
      const { id: token } = one.forwardId(0);
      if (!used.includes(token)) used.push(token);
      tokens.push(BigInt(used.indexOf(token)));
      return ends[tokens.length - 1] ?? { type: "gone" };
    },
  };
  const watch = { change: async () => (tokens.length === ends.length ? stop.abort() : undefined) };
  const writer = new BatchWriter(forwarder, watch, metrics.http, { log: (_module, line) => log.push(line) });
  const end = await writer.write(
    { body: joinBatch(["a", "b", "c"].map(bytesOf)), transaction: false, senders: [], sequenceNumber: 7n },
    stop.signal,
  );
  return { end, tokens: tokens.map(Number), bodies, log, http: metrics.http };
}

test("a queued batch is retried with the same write ID after an unknown outcome, and with a new one after a rejection", async () => {
  const { end, tokens, log, http } = await write(
    { type: "no-leader" },
    { type: "unknown", reason: "in any words", code: "leadership-lost" },
    { type: "failed", reason: "not leader" },
    json('{"results":[],"error":"no room for the log: ENOSPC"}', true),
    json('{"results":[],"error":"no room for the log: ENOSPC"}', true),
    {
      type: "done",
      value: { type: "text", status: 503, code: "UNAVAILABLE", message: "too many requests in progress" },
    },
    written,
  );
  expect(end).toEqual({ type: "written", faults: new Map([["no such table: t", [1]]]) });
  expect(tokens).toEqual([0, 0, 0, 0, 1, 2, 3]);
  expect(log).toHaveLength(5);
  expect(http).toMatchObject({
    queued_executions_ok: 1,
    queued_executions_failed: 6,
    queued_executions_no_leader: 1,
    queued_executions_not_leader: 1,
    queued_executions_leadership_lost: 1,
    queued_executions_unknown_error: 3,
  });
});

test("queued writes that were skipped because their database was throttled are resent until all have run", async () => {
  const left = (...places: number[]) => json(JSON.stringify([[notBegun, places]]));
  const { end, tokens, bodies } = await write(
    json(`[["x",[0]],[${JSON.stringify(notBegun)},[1,2]]]`),
    left(2),
    json('[["x",[2]]]'),
  );
  expect(end).toEqual({ type: "written", faults: new Map([["x", [0, 2]]]) });
  expect([tokens, bodies]).toEqual([
    [0, 1, 2],
    ["a,b,c", ",b,c", ",,c"],
  ]);
  const slow = await write(...Array.from({ length: 20 }, () => left(2)), json("[]"));
  expect([slow.end, slow.tokens.length]).toEqual([{ type: "written", faults: new Map() }, 21]);
});

test("the write queue continues if a batch's outcome can no longer be looked up", async () => {
  const { end } = await write({ type: "unknown", reason: "in any words", code: "forgotten" }, written);
  expect(end).toEqual({ type: "lost", reason: "in any words" });
});

test("a queued batch that ran but whose response is lost is reported as lost, not as free of errors", async () => {
  const { end, tokens } = await write(json("null"), written);
  expect(end).toEqual({ type: "lost", reason: "the errors of its batch were not kept" });
  expect(tokens).toEqual([0]);
});

test("a queued batch that is rejected as unauthorized is not retried", async () => {
  const value: Reply = { type: "text", status: 401, code: "UNAUTHORIZED", message: "remote Execute not authorized" };
  const { end } = await write({ type: "done", value }, written);
  expect(end).toEqual({ type: "written", faults: new Map([["remote Execute not authorized", [0, 1, 2]]]) });
  const later = await write(json(JSON.stringify([[notBegun, [2]]])), { type: "done", value }, written);
  expect(later.end).toEqual({ type: "written", faults: new Map([["remote Execute not authorized", [2]]]) });
});

test("retries of a queued batch end when the node stops", async () => {
  const { end } = await write({ type: "no-leader" }, { type: "gone" });
  expect(end).toEqual({ type: "lost", reason: "the node is stopping" });
});

test("a write that an administrator has ended is not resent when a later round stops ahead of it", async () => {
  const { end, bodies } = await write(
    json(`[["ended",[2]],[${JSON.stringify(notBegun)},[0,1]]]`),
    json(JSON.stringify([[notBegun, [1, 2]]])),
    json("[]"),
  );
  expect(end).toEqual({ type: "written", faults: new Map([["ended", [2]]]) });
  expect(bodies).toEqual(["a,b,c", "a,b,", ",b,"]);
});
