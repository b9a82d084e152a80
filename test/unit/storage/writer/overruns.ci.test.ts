import { expect, onTestFinished, test } from "vitest";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { decodeErrors, joinBatch, notBegun } from "../../../../src/core/sql/request/mod.ts";
import { loadSqlite } from "../../../../src/core/sql/sqlite/mod.ts";
import { unpackResults } from "../../../../src/core/storage/work/mod.ts";
import { stuckQueries } from "../../../support/stuck-statements.ts";
import { ask, DatabasesEngine } from "../databases/databases-fixture.ts";
import { entropy, wasm } from "../workers/worker-double.ts";
import { resultText } from "./group-fixture.ts";

const stuck = `INSERT INTO t ${stuckQueries.instr}`;
const written = expect.stringContaining('"rows_affected":1');

/** Returns a writer with the databases `slow` and `good`, whose clock advances by `tickMs` at each reading. */
async function start(tickMs = 0.2): Promise<DatabasesEngine> {
  let nowMs = 0;
  const clock = { nowMs: () => 0, monotonicMs: () => (nowMs += tickMs) };
  const load = () => loadSqlite(wasm, { clock, entropy });
  const engine = new DatabasesEngine(await load(), false, 4096, clock);
  onTestFinished(() => engine.close());
  engine.spares.push(await load(), await load());
  engine.create("slow", "good");
  engine.command({ type: "change", name: "slow", limits: { timeoutMs: 100 } });
  for (const name of ["slow", "good"]) engine.in(name, "CREATE TABLE t(a)");
  return engine;
}

test("a write aborted by its database's timeout is rolled back, and the rest of its group commit is written once", async () => {
  const engine = await start();
  const insert = ask("good", "INSERT INTO t VALUES(1)");
  expect(engine.run(insert, ask("slow", "INSERT INTO t VALUES(1)", stuck), insert)).toEqual([
    written,
    `{"results":[],"error":"execute timeout, and nothing of this request was written: the database's timeout_ms has passed"}`,
    written,
  ]);
  expect(["good", "slow"].map((name) => engine.values(name, "SELECT count(*) FROM t"))).toEqual([[[2]], [[0]]]);
});

test("a write whose attempt in a group is aborted runs alone until its db_timeout, instead of being postponed", async () => {
  const engine = await start();
  const limited = { sql: [stuck], options: { database: "good", dbTimeoutMs: 50 } };
  const answers = engine.run(limited, ask("slow", "INSERT INTO t VALUES(1)"));
  expect(answers).toEqual([expect.stringContaining("execute timeout"), written]);
  expect(engine.spares).toEqual([]);
});

test("a database that exceeds its timeout in a group commit is charged for that time, and its other requests are postponed", async () => {
  const engine = await start();
  const long = `INSERT INTO t VALUES(1) -- ${"x".repeat(70_000)}`;
  const asks = [ask("slow", stuck), ask("slow", stuck), ask("slow", long), ask("good", "INSERT INTO t VALUES(1)")];
  const requests = asks.map((one, at) => ({ ...engine.request(one), key: BigInt(at + 1) }));
  const { results } = engine.runGroup(requests);
  const answers = unpackResults(results).map((result) => (result.type === "rerun" ? result.to : resultText(result)));
  expect(answers).toEqual([expect.stringContaining("execute timeout"), "writer", "writer", written]);
  expect(results.returned?.map(({ id }) => id)).toEqual([requests[2]?.id]);
  expect(results.uses?.find(({ name }) => name === "slow")?.ms).toBeGreaterThan(200);
  expect(engine.values("slow", "SELECT count(*) FROM t")).toEqual([[0]]);
});

test("queued writes behind a timed-out write are deferred to the next batch", async () => {
  const engine = await start();
  const writes = ["INSERT INTO t VALUES(1)", stuck, stuck, "INSERT INTO t VALUES(2)"];
  const body = joinBatch(writes.map((sql) => new TextEncoder().encode(JSON.stringify([sql]))));
  const [result] = engine.runRequests([{ ...engine.request(ask("slow")), kind: kinds.execute.batch, body }]);
  expect(result?.type === "json" && [...(decodeErrors(result.body) ?? [])]).toEqual([
    [expect.stringContaining("execute timeout"), [1]],
    [notBegun, [2, 3]],
  ]);
  expect(engine.values("slow", "SELECT a FROM t")).toEqual([[1]]);
});

test("once a statement exceeds its database's timeout, later statements of its libSQL pipeline get no extra time", async () => {
  const engine = await start();
  const endless = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) INSERT INTO t SELECT max(i) FROM c";
  const requests = [endless, stuckQueries.preparing].map((sql) => ({ type: "execute", stmt: { sql } }));
  const body = new TextEncoder().encode(JSON.stringify({ requests }));
  const { results } = engine.runGroup([{ ...engine.request(ask("slow")), kind: kinds.request.pipeline, body }]);
  expect(unpackResults(results).map(resultText)).toEqual([expect.stringContaining("timeout_ms has passed")]);
  // The writer's clock counts checks, not real time.
  expect(results.uses?.[0]?.ms).toBeLessThan(300);
});

/** Returns a writer in whose database `slow` the next commit to the table `f` merges all of a full-text index. */
async function startBeforeMerge(): Promise<DatabasesEngine> {
  const engine = await start(2);
  const words = `INSERT INTO f WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 80000)
    SELECT group_concat(hex(randomblob(4)), ' ') FROM c`;
  const mergeAt = (segments: number) => `INSERT INTO f(f, rank) VALUES('crisismerge', ${segments})`;
  engine.command({ type: "change", name: "slow", limits: { timeoutMs: null } });
  engine.in("slow", "CREATE VIRTUAL TABLE f USING fts5(a)", "INSERT INTO f(f, rank) VALUES('automerge', 0)");
  for (const sql of [words, words, words, mergeAt(2)]) engine.in("slow", sql);
  engine.command({ type: "change", name: "slow", limits: { timeoutMs: 100 } });
  return engine;
}

const timedOut = expect.stringContaining("timeout");

test.each([false, true])(
  "a database's timeout also covers an FTS5 merge at commit (transaction: %s)",
  async (transaction) => {
    const engine = await startBeforeMerge();
    const insert = { ...ask("slow", "INSERT INTO f VALUES('word')"), options: { database: "slow", transaction } };
    expect(engine.run(insert, ask("good", "INSERT INTO t VALUES(1)"))).toEqual([timedOut, written]);
    expect(engine.values("slow", "SELECT count(*) FROM f")).toEqual([[3]]);
    expect(engine.values("good", "SELECT count(*) FROM t")).toEqual([[1]]);
  },
);

test("after a commit times out, the database's other requests in the group commit are postponed instead of rerun", async () => {
  const engine = await startBeforeMerge();
  const requests = [1, 2, 3].map(() => engine.request(ask("slow", "INSERT INTO f VALUES('word')")));
  const results = unpackResults(engine.runGroup(requests).results);
  const answers = results.map((result) => (result.type === "rerun" ? result.to : resultText(result)));
  expect(answers).toEqual([timedOut, "writer", "writer"]);
});
