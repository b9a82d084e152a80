import { expect, test, vi } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { refusalReply } from "../../../../src/core/requests/local/refusal-reply.ts";
import { encodeReplies } from "../../../../src/core/storage/log/mod.ts";
import { changedPages, Leader, replyOf, workOf } from "./leader-double.ts";

test("a retried COMMIT whose outcome can't be looked up gets OUTCOME_UNKNOWN, not a failure", async () => {
  const baton = await new Leader().send("BEGIN IMMEDIATE");
  const next = new Leader();
  next.indexOutcome = { type: "refused", reason: refusalReply("full").message };
  expect(await next.run(workOf("COMMIT", baton))).toEqual({
    type: "error",
    message: "too many requests in progress; whether this request was carried out is unknown",
    code: "OUTCOME_UNKNOWN",
  });
});

test("a COMMIT whose entry is truncated from this node's log gets OUTCOME_UNKNOWN, because a peer may have it", async () => {
  const leader = new Leader();
  const baton = await leader.send("BEGIN IMMEDIATE");
  leader.answer = (order) => (order.type === "run" ? { type: "commit", body: changedPages } : null);
  void leader.send("COMMIT", baton);
  await expect.poll(() => leader.commits.length).toBe(1);
  const next = new Leader();
  const bytes = encodeReplies([{ forwardId: leader.commits[0]?.write?.forwardId ?? 0n, response: null }]);
  next.host.recent.logged([{ index: logIndex(99), bytes }]);
  const isCommitted = vi.spyOn(next.host.recent, "isCommitted");
  const answer = next.send("COMMIT", baton);
  await expect.poll(() => isCommitted.mock.calls.length).toBe(1);
  next.host.recent.cut(logIndex(99));
  expect(await answer).toContain("OUTCOME_UNKNOWN");
});

test("a COMMIT stays OUTCOME_UNKNOWN, not failed, if the rest of its request fails", async () => {
  const leader = new Leader();
  const baton = await leader.send("BEGIN");
  leader.commitReply = { type: "error", code: "FAILED", message: "leadership lost" };
  leader.answer = (order) => {
    if (order.type === "run") return { type: "commit", body: changedPages };
    return order.type === "end" ? null : { type: "done", reply: replyOf("too big", true), isOpen: false };
  };
  expect(await leader.send("COMMIT; SELECT * FROM t", baton)).toContain("OUTCOME_UNKNOWN");
});
