import { expect, test } from "vitest";
import { encodeContinuation, nodeId, type TableRules, term } from "../../../../src/core/base/mod.ts";
import { refusalReply } from "../../../../src/core/requests/local/refusal-reply.ts";
import type { Caller, Reply } from "../../../../src/core/service/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { codeOfStatus, failureOfBody, optionsOf } from "../../../../src/core/sql/results/mod.ts";
import { beginCancelToken, type SessionCommand } from "../../../../src/core/storage/work/mod.ts";
import { caller, changedPages, Leader, replyOf, requestOptions, workOf } from "./leader-double.ts";

/** A client that has closed its sending side. */
const halfClosed: Caller = { ...caller, isClosed: (evenHalf = false) => evenHalf };
const encoder = new TextEncoder();

const refusedCommit: Reply = {
  type: "json",
  body: encoder.encode('{"code":"SQLITE_BUSY"}'),
  failure: failureOfBody(encoder.encode('{"code":"SQLITE_BUSY"}')),
  statements: 0,
};

test("a transaction's Hrana baton can be used only once, except by a retry of the same request", async () => {
  const leader = new Leader();
  const first = await leader.send("BEGIN");
  const second = await leader.send("SELECT 1", first);
  expect(second).not.toBe(first);
  expect(await leader.send("SELECT 2", first)).toContain("this baton was used before");
  // A retry of the same request gets the same response.
  expect(await leader.send("SELECT 1", first)).toBe(second);
  expect(await leader.send("SELECT 1", second)).toMatch(/^1\./);
});

test("a retried request in a transaction gets ANSWER_TOO_LONG if its response was too long to cache", async () => {
  const leader = new Leader();
  const baton = await leader.send("BEGIN");
  leader.answer = (command) =>
    command.type === "end" ? null : { type: "done", reply: replyOf(" ".repeat(70_000)), isOpen: true };
  expect(await leader.send("SELECT 1", baton)).toHaveLength(70_000);
  expect(await leader.send("SELECT 1", baton)).toContain("ANSWER_TOO_LONG");
  expect(await leader.send("SELECT 2", baton)).toContain("this baton was used before");
});

test("the cache of responses for finished transactions is bounded, and evicts the oldest", async () => {
  const leader = new Leader();
  const batons: string[] = [];
  const isCommit = (command: SessionCommand): boolean =>
    command.type === "run" && new TextDecoder().decode(command.request.body).includes("COMMIT");
  const begin = leader.answer;
  const answer = "x".repeat(60_000);
  leader.answer = (command) =>
    isCommit(command) ? { type: "done", reply: replyOf(answer), isOpen: false } : begin(command);
  for (let transactions = 0; transactions < 100; transactions++) {
    const baton = await leader.send("BEGIN");
    batons.push(baton);
    await leader.send("COMMIT", baton);
  }
  expect(await leader.send("COMMIT", batons.at(-1))).toBe(answer);
  expect(await leader.send("COMMIT", batons[0])).not.toBe(answer);
});

test("other transactions don't evict the cached response of an open transaction", async () => {
  const leader = new Leader({ openMax: 2_000 });
  const baton = await leader.send("BEGIN");
  const answer = await leader.send("SELECT 1", baton);
  for (let others = 0; others < 1_100; others++) await leader.send("SELECT 1", await leader.send("BEGIN"));
  expect(await leader.send("SELECT 1", baton)).toBe(answer);
});

test("a COMMIT stays OUTCOME_UNKNOWN, not rolled back, if the leader changes during the rest of its request", async () => {
  const leader = new Leader();
  const baton = await leader.send("BEGIN IMMEDIATE");
  leader.commitReply = { type: "error", code: "FAILED", message: "leadership lost" };
  leader.answer = (command) => {
    if (command.type === "run") return { type: "commit", body: changedPages };
    if (command.type === "resume") leader.depose();
    return null;
  };
  expect(await leader.send("COMMIT", baton)).toContain("OUTCOME_UNKNOWN");
  // It was committed after all, as a retry learns from the log.
  Object.assign(leader.host.cluster, { role: "leader", term: term(9) });
  leader.host.recent.given(leader.commits[0]?.write?.forwardId ?? 0n, { type: "error", code: "FAILED", message: "" });
  expect(await leader.send("COMMIT", baton)).toContain('"affected_row_count":0');
});

test("a successful COMMIT gets ANSWER_LOST if the leader changes while its request's next transaction waits", async () => {
  const leader = new Leader();
  const sql = "COMMIT; DELETE FROM t; BEGIN IMMEDIATE";
  const baton = await leader.send("BEGIN IMMEDIATE");
  leader.answer = (command) => {
    if (command.type === "end") return null;
    if (leader.commits.length === 2) {
      leader.host.writeLock.acquire(() => undefined);
      return { type: "lock" };
    }
    // The second one is refused.
    if (leader.commits.length === 1) leader.commitReply = refusedCommit;
    return { type: "commit", body: changedPages };
  };
  const first = leader.send(sql, baton);
  await expect.poll(() => leader.host.writeLock.isWantedIn([])).toBe(true);
  leader.depose();
  expect(await first).toContain("ANSWER_LOST");
  Object.assign(leader.host.cluster, { role: "leader", term: term(9) });
  leader.host.recent.given(leader.commits[0]?.write?.forwardId ?? 0n, { type: "error", code: "FAILED", message: "" });
  expect(await leader.send(sql, baton)).toContain("ANSWER_LOST");
});

test("a successful COMMIT gets ANSWER_LOST, not a failure, if the rest of its request fails", async () => {
  const leader = new Leader();
  const baton = await leader.send("BEGIN");
  leader.answer = (command) => {
    if (command.type === "run") return { type: "commit", body: changedPages };
    return command.type === "end" ? null : { type: "done", reply: replyOf("too big", true), isOpen: false };
  };
  expect(await leader.send("COMMIT; SELECT * FROM t", baton)).toContain("ANSWER_LOST");
});

test("a new leader detects a write that was committed after a rejected COMMIT in the same request", async () => {
  const leader = new Leader();
  const baton = await leader.send("BEGIN CONCURRENT");
  const committed = leader.commitReply;
  leader.commitReply = refusedCommit;
  leader.answer = (command) => {
    if (command.type === "end") return null;
    if (command.type === "resume" && command.error === null)
      return { type: "done", reply: replyOf("over"), isOpen: false };
    if (command.type === "resume") leader.commitReply = committed;
    return { type: "commit", body: changedPages };
  };
  expect(await leader.send("COMMIT; DELETE FROM t", baton)).toBe("over");
  const next = new Leader();
  next.host.recent.given(leader.commits.at(-1)?.write?.forwardId ?? 0n, { type: "error", code: "FAILED", message: "" });
  expect(await next.send("COMMIT; DELETE FROM t", baton)).toContain("ANSWER_LOST");
});

test("only the user who has begun a transaction can continue it", async () => {
  const leader = new Leader();
  const [ada, bob] = ["ada", "bob"].map((authorization) => ({ ...caller, authorization }));
  const first = await leader.send("BEGIN", null, ada);
  for (const other of [bob, caller]) expect(await leader.send("SELECT 1", first, other)).toContain("SQLITE_AUTH");
  const second = await leader.send("SELECT 1", first, ada);
  expect(second).toMatch(/^1\./);
  // Only the same user gets the cached response to a retried request.
  expect(await leader.send("SELECT 1", first, bob)).toContain("SQLITE_AUTH");
  expect(await leader.send("SELECT 1", first, ada)).toBe(second);
});

test("a transaction that has held the write lock too long is rolled back once another write waits", async () => {
  const leader = new Leader();
  const baton = await leader.send("BEGIN IMMEDIATE");
  leader.pass(6_000);
  // No other write has waited so far.
  const next = await leader.send("SELECT 1", baton);
  let hasBegun = false;
  leader.host.writeLock.enter(() => {
    hasBegun = true;
  });
  expect(hasBegun).toBe(false);
  leader.pass(250);
  expect(hasBegun).toBe(true);
  expect(leader.orders.at(-1)).toEqual({ type: "end" });
  expect(await leader.send("COMMIT", next)).toContain("TRANSACTION_TIMEOUT");
});

test("a transaction that took the write lock from a timed-out one loses it only to ordinary writes, which avoids livelock", async () => {
  const leader = new Leader();
  const first = await leader.send("BEGIN IMMEDIATE");
  const waiting = leader.send("BEGIN IMMEDIATE");
  leader.pass(5_000);
  expect(await leader.send("COMMIT", first)).toContain("TRANSACTION_TIMEOUT");
  const second = await waiting;
  const retry = leader.send("BEGIN IMMEDIATE");
  leader.pass(8_000);
  expect(await retry).toContain("database is locked");
  const next = await leader.send("SELECT 1", second);
  expect(next).toMatch(/^1\./);
  leader.host.writeLock.enter(() => undefined);
  leader.pass(250);
  expect(await leader.send("COMMIT", next)).toContain("TRANSACTION_TIMEOUT");
});

const limited = { ...requestOptions, options: optionsOf({ tableRules: "{}" as TableRules }) };

test.for([
  ["a user who may change the schema", true, {}],
  ["a token with table rules", false, { requestOptions: limited }],
  ["a query", false, { kind: kinds.query.pipeline }],
] as const)("DDL of %s keeps the write lock like a migration: %s", async ([, keepsLock, terms]) => {
  const leader = new Leader();
  const begun = await leader.run({ ...workOf("BEGIN IMMEDIATE"), ...terms, kind: kinds.request.pipeline });
  const baton = begun.type === "json" ? new TextDecoder().decode(begun.body) : null;
  leader.pass(4_000);
  await leader.run({ ...workOf("DROP TABLE IF EXISTS t", baton), ...terms });
  expect(leader.orders.map(({ type }) => type)).toEqual(["run", "run"]);
  const waiting = leader.host.writeLock.enter(() => undefined);
  expect(waiting.isWaiting).toBe(true);
  leader.pass(2_000);
  expect(waiting.isWaiting).toBe(keepsLock);
});

test("a transaction loses the write lock 1 s after the node that forwards its requests stops", async () => {
  const leader = new Leader();
  const members = ["n1", "n2"].map((id) => ({ id: nodeId(id), address: `${id}:4002`, voter: true }));
  Object.assign(leader.host.cluster, { configuration: { members } });
  const [first, second] = ["n1:4002", "n2:4002"].map((remoteAddress) => ({ ...caller, remoteAddress }));
  const begun = await leader.send("BEGIN IMMEDIATE", null, first);
  let hasBegun = false;
  leader.host.writeLock.enter(() => {
    hasBegun = true;
  });
  leader.transactions.memberStopped(nodeId("n1"));
  leader.pass(900);
  // The client goes on through another node.
  const next = await leader.send("SELECT 1", begun, second);
  leader.transactions.memberStopped(nodeId("n1"));
  leader.pass(1_000);
  expect(hasBegun).toBe(false);
  leader.transactions.memberStopped(nodeId("n2"));
  leader.pass(900);
  // Each attempt to reach the node reports it as stopped again.
  leader.transactions.memberStopped(nodeId("n2"));
  leader.pass(100);
  expect(hasBegun).toBe(true);
  expect(await leader.send("COMMIT", next)).toContain("TRANSACTION_TIMEOUT");
});

test("a transaction loses the write lock when the node that forwards its requests stays silent", async () => {
  const leader = new Leader();
  const { host } = leader;
  const members = [{ id: nodeId("n1"), address: "n1:4002", voter: true }];
  Object.assign(host.cluster, { configuration: { members } });
  const client = { ...caller, remoteAddress: "n1:4002" };
  const baton = await leader.send("BEGIN IMMEDIATE", null, client);
  let hasBegun = false;
  host.writeLock.enter(() => {
    hasBegun = true;
  });
  for (let times = 0; times < 8; times++) leader.pass(250);
  expect(hasBegun).toBe(false);
  host.node.raftStatus.peers = [{ id: nodeId("n1"), isSilent: true }];
  for (let times = 0; times < 5; times++) leader.pass(250);
  expect(hasBegun).toBe(true);
  expect(await leader.send("COMMIT", baton, client)).toContain("TRANSACTION_TIMEOUT");
});

test("a client that disconnects during a request learns afterwards that its transaction was rolled back", async () => {
  const leader = new Leader();
  const baton = await leader.send("BEGIN");
  leader.answer = () => null;
  const lost = leader.send("SELECT 1", baton);
  await Promise.resolve();
  leader.host.task.cancel();
  for (const answer of [await lost, await leader.send("SELECT 1", baton), await leader.send("COMMIT", baton)])
    expect(JSON.parse(answer)).toMatchObject({
      code: "SQLITE_BUSY",
      message: "transaction rolled back: its client has disconnected",
    });
});

test("a transaction's running statement counts as abandoned when its client half-closes the connection", async () => {
  const leader = new Leader();
  const baton = await leader.send("BEGIN IMMEDIATE");
  leader.answer = () => null;
  void leader.send("SELECT 1", baton, halfClosed);
  await Promise.resolve();
  expect(leader.host.task.isAbandoned).toBe(true);
});

test("an idle transaction expires, and a deposed leader rolls back its open transactions", async () => {
  const leader = new Leader();
  const idle = await leader.send("BEGIN");
  leader.pass(10_000);
  expect(await leader.send("SELECT 1", idle)).toContain("STREAM_EXPIRED");
  const open = await leader.send("BEGIN IMMEDIATE");
  leader.depose();
  expect(leader.host.writeLock.isTaken).toBe(false);
  expect(await leader.send("COMMIT", open)).toContain("the leader has changed");
});

test("the configured limits on open and idle transactions apply, and metrics count each outcome", async () => {
  const leader = new Leader({ openMax: 1, idleMsMax: 50 });
  const idle = await leader.send("BEGIN");
  expect(await leader.send("BEGIN")).toContain("TRANSACTION_BUSY");
  leader.pass(50);
  expect(await leader.send("SELECT 1", idle)).toContain("STREAM_EXPIRED");
  const open = await leader.send("BEGIN IMMEDIATE");
  leader.answer = (command) => {
    if (command.type === "run") return { type: "commit", body: changedPages };
    return command.type === "end" ? null : { type: "done", reply: replyOf("{}"), isOpen: false };
  };
  await leader.send("COMMIT", open);
  const { transactions } = leader.host.metrics;
  expect(transactions).toMatchObject({
    ...{ begun_deferred: 1, begun_immediate: 1, open: 0 },
    ...{ timed_out: 1, committed: 1, rolled_back: 0, broken_off: 0 },
  });
});

test("temporary tables outlive a transaction, but not an idle timeout or a leader change", async () => {
  const leader = new Leader({ openMax: 1 });
  const restingIn = (command: SessionCommand): string =>
    command.type === "run" ? (command.request.restingBaton ?? "") : "";
  leader.answer = (command) =>
    command.type === "end"
      ? null
      : { type: "done", reply: replyOf(restingIn(command)), isOpen: false, isResting: true };
  const first = await leader.send("CREATE TEMP TABLE t(x)");
  expect(first).toMatch(/^2\./);
  expect(await leader.send("BEGIN")).toContain("TRANSACTION_BUSY");
  let baton = first;
  // It is older than a transaction may be.
  for (let times = 0; times < 40; times++) {
    leader.pass(9_000);
    baton = await leader.send("SELECT 1", baton);
  }
  expect(baton).toMatch(/^2\./);
  expect(await leader.send("SELECT 2", first)).toContain("STREAM_EXPIRED");
  const [one, other] = [leader.send("SELECT 3", baton), leader.send("SELECT 4", baton)];
  expect([await one, await other]).toEqual([expect.stringMatching(/^2\./), expect.stringContaining("used before")]);
  leader.pass(10_000);
  expect(await leader.send("SELECT 1", await one)).toContain("STREAM_EXPIRED");
  const lost = await leader.send("CREATE TEMP TABLE t(x)");
  leader.depose();
  expect(await leader.send("SELECT 1", lost)).toContain("temporary tables are lost: the leader has changed");
  expect(leader.host.metrics.transactions).toMatchObject({ open: 0, begun_deferred: 0, rolled_back: 0 });
});

test("metrics count the outcome of each transaction in a session with temporary tables", async () => {
  const leader = new Leader();
  let resting = "";
  leader.answer = (command) => {
    if (command.type === "end") return null;
    if (command.type === "run") resting = command.request.restingBaton ?? "";
    const isCommit = command.type === "run" && new TextDecoder().decode(command.request.body).includes("COMMIT");
    if (isCommit) return { type: "commit", body: changedPages };
    return { type: "done", reply: replyOf(resting), isOpen: false, isResting: true };
  };
  const first = await leader.send("BEGIN /* COMMIT */");
  // It is rolled back in the same request.
  await leader.send("BEGIN", first);
  expect(leader.host.metrics.transactions).toMatchObject({ committed: 1, rolled_back: 1 });
});

test("a BEGIN for which no thread is available fails without leaking a request slot", async () => {
  const leader = new Leader();
  leader.host.pool.openSession = () => null;
  expect(await leader.send("BEGIN")).toContain("the leader has changed");
  expect(leader.host.tasks.size).toBe(0);
});

test("a transaction that begins after a COMMIT in the same request is counted in metrics, and expires when idle", async () => {
  const leader = new Leader();
  const first = await leader.send("BEGIN IMMEDIATE");
  let next = "";
  leader.answer = (command) => {
    if (command.type === "run") next = command.request.nextBaton;
    if (command.type === "run") return { type: "commit", body: changedPages };
    const open = { isOpen: true, isNext: true } as const;
    return command.type === "end" ? null : { type: "done", reply: replyOf(next), ...open };
  };
  const second = await leader.send("COMMIT; BEGIN", first);
  expect(await leader.send("COMMIT; BEGIN", second)).toBe(next);
  const { transactions } = leader.host.metrics;
  expect(transactions).toMatchObject({ begun_immediate: 1, begun_deferred: 2, committed: 2, open: 1 });
  leader.pass(10_000);
  expect(leader.orders.at(-1)).toEqual({ type: "end" });
  expect(transactions).toMatchObject({ begun_deferred: 2, committed: 2, timed_out: 1, open: 0 });

  // This request's first transaction ends before the response is sent.
  await leader.send("BEGIN EXCLUSIVE");
  expect(transactions).toMatchObject({ begun_exclusive: 1, begun_deferred: 2, committed: 2, open: 1 });
});

test("a BEGIN IMMEDIATE waits until the previous write transaction ends", async () => {
  const leader = new Leader();
  await leader.send("BEGIN IMMEDIATE");
  const second = leader.send("BEGIN IMMEDIATE");
  leader.pass(8_000);
  expect(await second).toMatch(/^1\./);
  const third = leader.send("BEGIN IMMEDIATE");
  leader.answer = (command) => (command.type === "end" ? null : { type: "stopped" });
  await leader.send("ROLLBACK", await second);
  expect(await third).toContain("STREAM_EXPIRED");
});

test("a client's busy_timeout shortens its wait for the write lock", async () => {
  const leader = new Leader();
  await leader.send("BEGIN IMMEDIATE");
  leader.answer = (command) => {
    if (command.type === "run") return { type: "lock", waitMsMax: 50 };
    return command.type === "end" ? null : { type: "done", reply: replyOf(JSON.stringify(command)), isOpen: true };
  };
  const second = leader.send("BEGIN IMMEDIATE", '0.0.0.0.[["busy_timeout","50"]]');
  await expect.poll(() => leader.orders.length).toBe(2);
  leader.pass(50);
  expect(await second).toContain("SQLITE_BUSY");
});

test("a client that disconnects while waiting for the write lock leaves no open transaction", async () => {
  const leader = new Leader();
  const first = await leader.send("BEGIN IMMEDIATE");
  const gone = leader.send("BEGIN IMMEDIATE", null, halfClosed);
  leader.answer = (command) => {
    if (command.type !== "run") return null;
    const isOpen = new TextDecoder().decode(command.request.body).includes("BEGIN");
    return { type: "done", reply: replyOf(""), isOpen };
  };
  await leader.send("ROLLBACK", first);
  await gone;
  let hasBegun = false;
  leader.host.writeLock.enter(() => {
    hasBegun = true;
  });
  expect(hasBegun).toBe(true);
});

test("a COMMIT responds after its changes are committed, and a retry doesn't commit them again", async () => {
  const leader = new Leader();
  const baton = await leader.send("BEGIN IMMEDIATE");
  leader.answer = (command) => {
    if (command.type === "run") return { type: "commit", body: changedPages };
    return command.type === "end" ? null : { type: "done", reply: replyOf("committed"), isOpen: false };
  };
  expect(await leader.send("COMMIT", baton)).toBe("committed");
  expect(leader.commits).toMatchObject([{ kind: kinds.commit, body: changedPages }]);
  expect(leader.orders.at(-2)).toEqual({ type: "resume", error: null });
  expect(await leader.send("COMMIT", baton)).toBe("committed");
  expect(leader.commits).toHaveLength(1);
});

test("a read that follows COMMIT in the same request holds no write lock, and can be cancelled", async () => {
  const leader = new Leader();
  const baton = await leader.send("BEGIN IMMEDIATE");
  leader.answer = (command) => (command.type === "run" ? { type: "commit", body: changedPages } : null);
  void leader.send("COMMIT", baton);
  await expect.poll(() => leader.orders.at(-1)?.type).toBe("resume");
  let hasBegun = false;
  leader.host.writeLock.enter(() => {
    hasBegun = true;
  });
  expect(hasBegun).toBe(true);
  const { task } = leader.host;
  task.cancel();
  expect(beginCancelToken(leader.host.cancelTokens.flags, task.cancelToken)).toBe(false);
});

test("a read that follows ROLLBACK in the same request holds no write lock, and fails if leadership can't be verified", async () => {
  const leader = new Leader();
  const baton = await leader.send("BEGIN IMMEDIATE");
  leader.answer = (command) => {
    if (command.type === "run") return { type: "snapshot" };
    return command.type === "resume"
      ? { type: "done", reply: replyOf(command.error?.message ?? "ran"), isOpen: true }
      : null;
  };
  leader.indexOutcome = { type: "refused", reason: "failed to verify leader" };
  expect(await leader.send("ROLLBACK; SELECT 1", baton)).toBe("failed to verify leader");
  let hasBegun = false;
  leader.host.writeLock.enter(() => {
    hasBegun = true;
  });
  expect(hasBegun).toBe(true);
});

test("a COMMIT that finds the request queue full fails definitively with TRANSACTION_BUSY", async () => {
  const leader = new Leader();
  const baton = await leader.send("BEGIN IMMEDIATE");
  leader.answer = (command) => (command.type === "run" ? { type: "commit", body: changedPages } : null);
  const { message, status } = refusalReply("full");
  leader.commitReply = { type: "text", code: codeOfStatus(status), status, message };
  void leader.send("COMMIT", baton);
  await expect
    .poll(() => leader.orders.at(-1))
    .toEqual({ type: "resume", error: { message, code: "TRANSACTION_BUSY" } });
});

test("a transaction can't commit in a later Raft term than the one in which it began", async () => {
  const leader = new Leader();
  const baton = await leader.send("BEGIN IMMEDIATE");
  leader.answer = (command) => (command.type === "run" ? { type: "commit", body: changedPages } : null);
  void leader.send("COMMIT", baton);
  await expect.poll(() => leader.commits.length).toBe(1);
  const { isAllowed } = leader.commits[0]?.write ?? {};
  expect(isAllowed?.()).toBe(true);
  Object.assign(leader.host.cluster, { term: term(9) });
  expect(isAllowed?.()).toBe(false);
});

test("the next leader knows from its log whether a transaction was committed", async () => {
  const [leader, next] = [new Leader(), new Leader()];
  next.become(4);
  const [committed, open] = [await leader.send("BEGIN IMMEDIATE"), await leader.send("BEGIN")];
  leader.answer = (command) => (command.type === "run" ? { type: "commit", body: changedPages } : null);
  void leader.send("COMMIT", committed);
  await expect.poll(() => leader.commits.length).toBe(1);
  const token = leader.commits[0]?.write?.forwardId ?? 0n;
  next.host.recent.given(token, { type: "error", code: "FAILED", message: "" });
  expect(await next.send("COMMIT", committed)).toContain('"affected_row_count":0');
  expect(await next.send("SELECT 1", committed)).toContain("ANSWER_LOST");
  expect(JSON.parse(await next.send("COMMIT", open))).toMatchObject({
    code: "STREAM_EXPIRED",
    message: "transaction rolled back: the leader has changed",
  });
});

test("the baton of a finished transaction is reported as expired, not as lost in a leader change", async () => {
  const leader = new Leader();
  leader.become(4);
  leader.host.commit(12);
  const baton = await leader.send("BEGIN");
  leader.answer = (command) => (command.type === "end" ? null : { type: "done", reply: replyOf("{}"), isOpen: false });
  await leader.send("ROLLBACK", baton);
  expect(await leader.send("SELECT 1", baton)).toContain("expired due to inactivity");
});

test("continuing an already committed transaction over rqlite's API returns the error ANSWER_LOST", async () => {
  const leader = new Leader();
  const baton = await leader.send("BEGIN");
  leader.answer = (command) => {
    if (command.type === "run") return { type: "commit", body: changedPages };
    return command.type === "end" ? null : { type: "done", reply: replyOf("{}"), isOpen: false };
  };
  await leader.send("COMMIT", baton);
  leader.host.recent.given(leader.commits[0]?.write?.forwardId ?? 0n, { type: "error", code: "FAILED", message: "" });
  const body = encodeContinuation({ baton: baton.replace(".1.", ".3."), format: "json", body: encoder.encode("[]") });
  const reply = await leader.run({ kind: kinds.execute.transaction, body, requestOptions });
  expect(reply.type === "json" && new TextDecoder().decode(reply.body)).toContain("ANSWER_LOST");
});

test("a COMMIT that is retried after an election gets its real outcome, not a reused-baton error", async () => {
  const leader = new Leader();
  const [committed, lost] = [await leader.send("BEGIN"), await leader.send("BEGIN")];
  leader.answer = (command) => (command.type === "run" ? { type: "commit", body: changedPages } : null);
  leader.commitReply = new Promise(() => undefined);
  for (const baton of [committed, lost]) void leader.send("COMMIT", baton);
  await expect.poll(() => leader.commits.length).toBe(2);
  leader.depose();
  Object.assign(leader.host.cluster, { role: "leader", term: term(9) });
  leader.host.recent.given(leader.commits[0]?.write?.forwardId ?? 0n, { type: "error", code: "FAILED", message: "" });
  expect(await leader.send("COMMIT", committed)).toContain('"affected_row_count":0');
  expect(await leader.send("COMMIT", lost)).toContain("STREAM_EXPIRED");
});

test("a new leader doesn't mistake a COMMIT for that of an earlier transaction in the same session", async () => {
  const [leader, next] = [new Leader(), new Leader()];
  const first = await leader.send("BEGIN");
  let baton = "";
  leader.answer = (command) => {
    if (command.type === "end") return null;
    if (command.type === "resume") return { type: "done", reply: replyOf(baton), isOpen: true, isNext: true };
    baton = command.type === "run" ? command.request.nextBaton : "";
    return { type: "commit", body: changedPages };
  };
  const second = await leader.send("COMMIT; BEGIN", first);
  next.host.recent.given(leader.commits[0]?.write?.forwardId ?? 0n, { type: "error", code: "FAILED", message: "" });
  expect(await next.send("COMMIT", first)).toContain('"affected_row_count":0');
  expect(await next.send("COMMIT", second)).toContain("STREAM_EXPIRED");
  await leader.send("COMMIT", second);
  expect(new Set(leader.commits.map(({ write }) => write?.forwardId)).size).toBe(2);
  expect(leader.host.metrics.transactions.committed).toBe(2);
});
