import { expect, test } from "vitest";
import { logIndex, protocolTexts } from "../../../../src/core/base/mod.ts";
import { RecentWrites } from "../../../../src/core/requests/deduplication/recent-writes.ts";
import { endedBatchReply } from "../../../../src/core/requests/local/activity.ts";
import { decodeErrors, joinBatch, notBegun } from "../../../../src/core/sql/request/mod.ts";

const batchOf = (lengths: readonly number[]): Uint8Array => joinBatch(lengths.map((length) => new Uint8Array(length)));

test("the reply to an ended batch asks again for refused writes, but not for those of an earlier round", () => {
  const { body } = endedBatchReply(batchOf([0, 0, 9, 9, 9]), [{}, { refusal: "no" }, {}, {}, {}], 3);
  expect(Object.fromEntries(decodeErrors(body) ?? [])).toEqual({ [protocolTexts.ended]: [3], [notBegun]: [1, 2, 4] });
});

test("the reply to an ended batch of any length is kept for a retry", () => {
  const reply = endedBatchReply(batchOf(Array(1_000).fill(9)), undefined, 0);
  const recent = new RecentWrites(logIndex(0), { nowMs: () => 0, monotonicMs: () => 0 });
  recent.given(1n, reply, true);
  expect(recent.find(1n)?.answer).toEqual({ type: "given", reply });
});
