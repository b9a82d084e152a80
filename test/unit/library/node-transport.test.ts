import { expect, test } from "vitest";
import { done } from "../../../src/core/base/mod.ts";
import { ClientDatabase, HeldLeases, linearizable, rawCalls, TransactionQueue } from "../../../src/core/client/mod.ts";
import { NodeTransport } from "../../../src/core/library/node-transport.ts";
import type { Reply, ServiceCall } from "../../../src/core/service/mod.ts";
import { emptyResult, errorReply, unknownOutcome } from "../../../src/core/sql/results/mod.ts";
import { VirtualTime } from "../cdc/virtual-time.ts";

/** A database whose node only records its requests. `committing` is called during a COMMIT. The node loses the response to `lost`, and first replies with `refusals`. */
function openNoting(committing: () => void = () => undefined, lost = "", refusals: Reply[] = []) {
  const seen: string[] = [];
  const submit = async ({ body }: ServiceCall): Promise<Reply> => {
    const { stmt, requests = [{ stmt }] } = JSON.parse(new TextDecoder().decode(body));
    const word: string = requests[0].stmt?.sql ?? requests[0].type;
    const refusal = refusals.shift();
    if (refusal !== undefined) return refusal;
    if (word === lost) return errorReply(unknownOutcome("leadership lost"));
    if (word === "COMMIT") {
      await new Promise(setImmediate);
      committing();
      await new Promise(setImmediate);
    }
    seen.push(word);
    const response = {
      baton: word === "COMMIT" ? "0.0.0.0" : "1.a",
      results: [{ type: "ok", response: { result: emptyResult } }],
    };
    return { type: "json", body: new TextEncoder().encode(JSON.stringify(response)), failure: null, statements: 1 };
  };
  const unused = (): never => {
    throw new Error("nobody needs this");
  };
  const current = {
    service: {
      submit,
      writeValues: () => null,
      changes: unused,
      lease: unused,
      outbox: unused,
      rejections: unused,
      tokens: unused,
      watch: unused,
    },
    isSuperseded: false,
    httpApp: unused,
    copyStatus: () => ({ hasLeader: false, ageMs: 0, problem: "no connection to the hub" }),
    runDirect: () => null,
    mayBeMounted: false,
    ownerAuthorization: () => null,
    get directReads() {
      return unused();
    },
  };
  const node = {
    current,
    ended: new Promise<never>(() => undefined),
    restarting: () => null,
    stop: async () => {
      seen.push("stop");
      return done(null);
    },
  };
  const time = new VirtualTime();
  const queue = new TransactionQueue(time, { openMax: 4, lockMsMax: 5_000 });
  return {
    seen,
    time,
    db: new ClientDatabase(
      new NodeTransport(node, () => undefined, { log: { log: unused }, clock: time, timers: time }, linearizable),
      queue,
      new HeldLeases({ clock: time, timers: time }),
    ),
  };
}

test("closing an embedded database rolls back open transactions before it stops the node", async () => {
  const { seen, db } = openNoting();
  const transaction = db.transaction(async (tx) => {
    await tx.execute("DELETE FROM foo");
    await db.close();
  });
  await expect(transaction).rejects.toMatchObject({ code: "CLOSED" });
  expect(seen).toEqual(["BEGIN IMMEDIATE TRANSACTION locked", "DELETE FROM foo", "close", "stop"]);
});

test("closing an embedded database waits for a COMMIT in progress", async () => {
  const closed = Promise.withResolvers<void>();
  const { seen, db } = openNoting(() => closed.resolve(db.close()));
  expect(await db.transaction(async () => "done")).toBe("done");
  await closed.promise;
  expect(seen).toEqual(["BEGIN IMMEDIATE TRANSACTION locked", "COMMIT", "stop"]);
});

test("an embedded write whose response is lost fails with OUTCOME_UNKNOWN", async () => {
  const { db } = openNoting(undefined, "DROP TABLE foo");
  await expect(db.execute("DROP TABLE foo")).rejects.toMatchObject({ code: "OUTCOME_UNKNOWN" });
});

test.for([
  ["DELETE FROM foo", "STREAM_EXPIRED"],
  ["COMMIT", "OUTCOME_UNKNOWN"],
] as const)("an embedded transaction that loses the response to %s fails with %s", async ([sql, code]) => {
  const { db } = openNoting(undefined, sql);
  const transaction = db.transaction((tx) => tx.execute("DELETE FROM foo"));
  await expect(transaction).rejects.toMatchObject({ code });
});

test("the stack trace of a database error begins at the application's call", async () => {
  const { db } = openNoting(undefined, "DROP TABLE foo");
  const stackOf = (call: () => Promise<unknown>): Promise<string> =>
    call().then(
      () => "no error",
      (error: Error) => error.stack ?? "",
    );
  async function drop(): Promise<void> {
    await db.execute("DROP TABLE foo");
  }
  expect(await stackOf(drop)).toMatch(/^Error: .*\n +at (async )?drop /);
  // Without an `await`, the stack has no frame of the caller.
  const unawaited = await new Promise((resolve) => {
    db.execute("DROP TABLE foo").catch(({ stack }) => resolve(stack));
  });
  expect(unawaited).toContain("at failure");
  const reason = Object.assign(new Error("the program's own"), { code: "OWN" });
  const { stack } = reason;
  await expect(db.execute("DROP TABLE foo", { signal: AbortSignal.abort(reason) })).rejects.toBe(reason);
  expect(reason.stack).toBe(stack);
});

test.for<Reply>([
  { type: "no-leader" },
  { type: "error", code: "FAILED", message: "not leader" },
  { type: "error", message: "connection refused", code: "UNAVAILABLE" },
])("an embedded call that is rejected with %j is retried for 10 s", async (refusal) => {
  for (const [count, expected] of [
    [5, ["done", ["sequence"]]],
    [50, ["failed", []]],
  ] as const) {
    const { seen, time, db } = openNoting(undefined, "", Array(count).fill(refusal));
    const raw = db[rawCalls].send({ requests: [{ type: "sequence", sql: "DELETE FROM foo" }] }, null);
    const outcome = raw.then(
      () => "done",
      () => "failed",
    );
    await time.pass(12_000);
    expect([await outcome, seen]).toEqual(expected);
  }
});

test("embedded writes that start together keep their order when the node can't use the fast path for them", async () => {
  const { db, seen } = openNoting();
  const statements = ["INSERT INTO t VALUES(1)", "CREATE TABLE u(a)", "INSERT INTO t VALUES(2)"];
  await Promise.allSettled(statements.map((sql) => db.execute(sql)));
  expect(seen).toEqual(statements);
});

test("a call that fails because the copy gets no updates says why, and how to read the copy", async () => {
  const { db, time } = openNoting(undefined, "", Array(1_000).fill({ type: "no-leader" }));
  const failed = db.batch(["SELECT 1"]).catch((error) => error);
  await time.pass(60_000);
  expect(await failed).toMatchObject({
    code: "UNAVAILABLE",
    message: expect.stringMatching(/can't reach the leader.*no connection to the hub.*level: "none"/),
  });
});
