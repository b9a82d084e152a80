/** Tests open transactions while their leader stops or hands leadership over. */
import { expect, test } from "vitest";
import type { Reply } from "../../../../src/core/service/mod.ts";
import { changedPages, Leader, replyOf } from "./leader-double.ts";

test("a stopping leader lets the transaction that holds the write lock commit", async () => {
  const leader = new Leader();
  const writer = await leader.send("BEGIN IMMEDIATE");
  const reader = await leader.send("BEGIN");
  const waiting = leader.send("BEGIN IMMEDIATE");
  let hasEnded = false;
  const end = leader.transactions.end().then(() => {
    hasEnded = true;
  });
  leader.pass(4_000);
  const next = await leader.send("SELECT 1", writer);
  expect([next, hasEnded]).toEqual([expect.stringMatching(/^1\./), false]);
  leader.answer = (order) => (order.type === "end" ? null : { type: "done", reply: replyOf("over"), isOpen: false });
  expect(await leader.send("COMMIT", next)).toBe("over");
  // The read transaction gets a short grace period too.
  await expect.poll(() => leader.pass(100) ?? hasEnded).toBe(true);
  await end;
  expect(await waiting).toBe("not-leader");
  expect(await leader.send("SELECT 1", reader)).toContain("the leader has changed");
});

test("a COMMIT that is retried while the leader stops gets the original response", async () => {
  const leader = new Leader();
  const baton = await leader.send("BEGIN CONCURRENT");
  const reply = await leader.commitReply;
  let committed: (answer: Reply) => void = () => undefined;
  leader.commitReply = new Promise((resolve) => {
    committed = resolve;
  });
  leader.answer = (order) => {
    if (order.type === "run") return { type: "commit", body: changedPages };
    return order.type === "end" ? null : { type: "done", reply: replyOf("over"), isOpen: false };
  };
  const first = leader.send("COMMIT", baton);
  while (leader.commits.length === 0) await Promise.resolve();
  const end = leader.transactions.end();
  leader.pass(500);
  await end;
  const second = leader.send("COMMIT", baton);
  committed(reply);
  expect(await Promise.all([first, second])).toEqual(["over", "over"]);
});

test("a transaction that stays open delays shutdown for 5 s, and is then rolled back", async () => {
  const leader = new Leader({ lockMsMax: 60_000 });
  const baton = await leader.send("BEGIN IMMEDIATE");
  const end = leader.transactions.end();
  leader.pass(5_000);
  await end;
  expect(await leader.send("COMMIT", baton)).toContain("the leader has changed");
  await leader.transactions.end();
});

test("a BEGIN that waits while leadership moves is passed on to the next leader", async () => {
  const leader = new Leader();
  const writer = await leader.send("BEGIN IMMEDIATE");
  const waiting = leader.send("BEGIN IMMEDIATE");
  const transfer = Promise.withResolvers<void>();
  void leader.transactions.drain(() => transfer.promise);
  const late = leader.send("BEGIN");
  leader.answer = (order) => (order.type === "end" ? null : { type: "done", reply: replyOf("over"), isOpen: false });
  expect(await leader.send("COMMIT", writer)).toBe("over");
  transfer.resolve();
  expect(await Promise.all([waiting, late])).toEqual(["not-leader", "not-leader"]);
  expect(leader.orders.filter(({ type }) => type === "run")).toHaveLength(2);

  const deposed = new Leader();
  await deposed.send("BEGIN IMMEDIATE");
  const other = deposed.send("BEGIN IMMEDIATE");
  deposed.depose();
  expect(await other).toBe("not-leader");
});
