/** Tests a remote client against each response that a failover can cause. The node is real, and no request leaves the process. */
import { expect, onTestFinished, test } from "vitest";
import type { Transaction } from "../../../src/core/client/mod.ts";
import { open } from "../../support/this-runtime.ts";

const leaderChanged = "transaction rolled back: the leader has changed";
const whole = (code: string, message: string) => () =>
  Response.json({ code, message, error: message }, { status: 400 });
const ofStatement = (code: string, message: string) => () =>
  Response.json({ baton: "0.0.0.0", results: [{ type: "error", error: { code, message } }] });
const answers = {
  "a new leader": whole("STREAM_EXPIRED", leaderChanged),
  "a deposed leader": whole("SQLITE_BUSY", leaderChanged),
  "a deposed leader whose stream stays open": ofStatement("SQLITE_BUSY", leaderChanged),
  "a leader that has lost the forwarding node": whole(
    "SQLITE_BUSY",
    "transaction rolled back: its client has disconnected",
  ),
  "a leader that stops": ofStatement("TRANSACTION_BUSY", "raft is already shutdown"),
};

/** `failAt(n)` rolls the transaction back in place of the request after the next `n`, and changes the counter. */
async function failing(answer: () => Response) {
  const node = await open({ memory: true, schema: "CREATE TABLE c(n, total); INSERT INTO c VALUES(0, 0)" });
  const interfere = () => node.execute("UPDATE c SET n = n + 1");
  let left = -1;
  const fetch = async (url: string, init: RequestInit): Promise<Response> => {
    if (!url.endsWith("/pipeline") || left-- !== 0) return node.fetch(url, init);
    const { baton } = JSON.parse(String(init.body));
    await node.fetch(url, { ...init, body: JSON.stringify({ baton, requests: [{ type: "close" }] }) });
    await interfere();
    return answer();
  };
  const db = await open({ url: "http://localhost:4001", fetch });
  onTestFinished(() => db.close().then(() => node.close()));
  const failAt = (count: number): void => {
    left = count;
  };
  return { db, interfere, failAt, total: async () => (await node.query("SELECT total FROM c"))[0]?.total };
}

test.for(Object.entries(answers))(
  "an optimistic (parallel) transaction commits exactly once despite %s, at any request of any attempt",
  async ([, answer]) => {
    const { db, interfere, failAt, total } = await failing(answer);
    for (const failingRun of [1, 2, 3, 4])
      for (const request of [0, 1, 2]) {
        let runs = 0;
        const work = async (tx: Transaction): Promise<void> => {
          if (++runs === failingRun) failAt(request);
          await tx.query("SELECT n FROM c");
          if (runs < failingRun) await interfere();
          await tx.execute("UPDATE c SET total = total + 1");
        };
        await db.transaction(work, "parallel");
      }
    expect(await total()).toBe(12);
  },
);

test.for([
  ["is too large to replay runs its callback again", "SELECT zeroblob(800000)", "done", 2],
  [
    "has the keyword END in a script is replayed transparently",
    "SELECT CASE WHEN 1 THEN n END FROM c; SAVEPOINT a; ROLLBACK TO a",
    "done",
    1,
  ],
  ["has already committed some writes fails without a retry", "COMMIT; BEGIN", "STREAM_EXPIRED", 1],
] as const)(
  "after a failover, an optimistic (parallel) transaction that %s",
  async ([, sql, expected, expectedRuns]) => {
    const { db, failAt, total } = await failing(answers["a new leader"]);
    let runs = 0;
    const work = async (tx: Transaction): Promise<void> => {
      await tx.execute("UPDATE c SET total = total + 1");
      await (sql.includes(";") ? tx.exec(sql) : tx.query(sql));
      if (++runs === 1) failAt(0);
    };
    const outcome = await db.transaction(work, "parallel").then(
      () => "done",
      ({ code }) => code,
    );
    expect([outcome, runs, await total()]).toEqual([expected, expectedRuns, 1]);
  },
);

test("a parallel transaction fails with STREAM_EXPIRED after 20 attempts that are all lost to a failover", async () => {
  const { db, failAt } = await failing(answers["a new leader"]);
  let runs = 0;
  const work = async (tx: Transaction): Promise<void> => {
    runs++;
    await tx.query("SELECT n FROM c");
    failAt(0);
  };
  await expect(db.transaction(work, "parallel")).rejects.toMatchObject({ code: "STREAM_EXPIRED" });
  expect(runs).toBe(20);
});

test("the client retries imports and database creation while there is no leader", async () => {
  const node = await open({ memory: true });
  let posts = 0;
  const fetch = async (url: string, init: RequestInit): Promise<Response> =>
    init.method === "POST" && !url.includes("/v") && ++posts % 3 !== 0
      ? new Response("not leader\n", { status: 500, headers: { "x-rqlite-version": "1" } })
      : node.fetch(url, init);
  const db = await open({ url: "http://localhost:4001", fetch });
  onTestFinished(() => db.close().then(() => node.close()));
  expect(await (await db.databases.create("acme")).import("t", "n\n1\n")).toMatchObject({ rows: 1 });
  expect(posts).toBe(6);
});
