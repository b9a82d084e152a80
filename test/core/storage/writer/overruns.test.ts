import { expect, onTestFinished, test } from "vitest";
import { decodeFaults, joinBatch, notBegun } from "../../../../src/core/sql/request/mod.ts";
import { loadSqlite } from "../../../../src/core/sql/sqlite/mod.ts";
import { unpackResults } from "../../../../src/core/storage/work/mod.ts";
import { stuckQueries } from "../../../stuck-statements.ts";
import { ask, DatabasesEngine } from "../databases/databases-fixture.ts";
import { entropy, wasm } from "../programs/worker-double.ts";
import { resultText } from "./group-fixture.ts";

const stuck = `INSERT INTO t ${stuckQueries.instr}`;
const written = expect.stringContaining('"rows_affected":1');

/** Returns a writer with the databases `slow` and `good`, whose clock advances by 0.2 ms at each reading. */
async function start(): Promise<DatabasesEngine> {
  let nowMs = 0;
  const clock = { nowMs: () => 0, monotonicMs: () => (nowMs += 0.2) };
  const load = () => loadSqlite(wasm, { clock, entropy });
  const engine = new DatabasesEngine(await load(), false, 4096, clock);
  onTestFinished(() => engine.close());
  engine.spares.push(await load(), await load());
  engine.create("slow", "good");
  engine.order({ type: "change", name: "slow", limits: { timeoutMs: 100 } });
  for (const name of ["slow", "good"]) engine.in(name, "CREATE TABLE t(a)");
  return engine;
}

test("an aborted write is undone as a whole, and the others of its group are written once", async () => {
  const engine = await start();
  const insert = ask("good", "INSERT INTO t VALUES(1)");
  expect(engine.run(insert, ask("slow", "INSERT INTO t VALUES(1)", stuck), insert)).toEqual([
    written,
    `{"results":[],"error":"execute timeout, and nothing of this request was written: the database's timeout_ms has passed"}`,
    written,
  ]);
  expect(["good", "slow"].map((name) => engine.values(name, "SELECT count(*) FROM t"))).toEqual([[[2]], [[0]]]);
});

test("a database that has had its time in a group gets its further requests back, and is charged", async () => {
  const engine = await start();
  const long = `INSERT INTO t VALUES(1) -- ${"x".repeat(70_000)}`;
  const asks = [ask("slow", stuck), ask("slow", stuck), ask("slow", long), ask("good", "INSERT INTO t VALUES(1)")];
  const requests = asks.map((one, at) => ({ ...engine.request(one), key: BigInt(at + 1) }));
  const { results } = engine.runGroup(requests);
  const answers = unpackResults(results).map((result) => (result.type === "move" ? result.to : resultText(result)));
  expect(answers).toEqual([expect.stringContaining("execute timeout"), "writer", "writer", written]);
  expect(results.returned?.map(({ id }) => id)).toEqual([requests[2]?.id]);
  expect(results.uses?.find(({ name }) => name === "slow")?.ms).toBeGreaterThan(200);
  expect(engine.values("slow", "SELECT count(*) FROM t")).toEqual([[0]]);
});

test("queued writes behind an aborted one are left to the next batch", async () => {
  const engine = await start();
  const writes = ["INSERT INTO t VALUES(1)", stuck, stuck, "INSERT INTO t VALUES(2)"];
  const body = joinBatch(writes.map((sql) => new TextEncoder().encode(JSON.stringify([sql]))));
  const [result] = engine.runRequests([{ ...engine.request(ask("slow")), endpoint: "execute", format: "batch", body }]);
  expect(result?.type === "json" && [...decodeFaults(result.body)]).toEqual([
    [expect.stringContaining("execute timeout"), [1]],
    [notBegun, [2, 3]],
  ]);
  expect(engine.values("slow", "SELECT a FROM t")).toEqual([[1]]);
});
