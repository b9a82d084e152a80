import { expect, test } from "vitest";
import { post, startNode } from "../../support/node-fixture.ts";
import { anyRuntime } from "../../support/tier.ts";

/** Returns the counters of some maps of `/debug/vars`. */
async function counters(url: string): Promise<Record<string, Record<string, number>>> {
  return (await fetch(`${url}/debug/vars`)).json() as Promise<Record<string, Record<string, number>>>;
}

test("/debug/vars counts statements, failed statements and transactions", async () => {
  const { url } = await startNode(anyRuntime);
  const before = await counters(url);
  await post(url, "/db/execute", ["CREATE TABLE t (a INTEGER PRIMARY KEY)", "INSERT INTO t VALUES (1)", "nonsense"]);
  await post(url, "/db/execute?transaction", ["INSERT INTO t VALUES (2)", "INSERT INTO t VALUES (3) RETURNING a"]);
  await post(url, "/db/query", ["SELECT * FROM t", "SELECT * FROM nowhere"]);
  await post(url, "/db/query?level=strong&transaction", ["SELECT * FROM t"]);
  await post(url, "/db/request", ["SELECT * FROM t", "INSERT INTO t VALUES (4)", "INSERT INTO t VALUES (4)"]);
  await post(url, "/db/request", ["SELECT * FROM t"]);
  // VACUUM runs separately from the others and is still counted once.
  await post(url, "/db/execute", ["INSERT INTO t VALUES (5)", "VACUUM"]);
  const { db = {}, http = {} } = await counters(url);
  const changed = Object.entries(db).filter(([name, count]) => count !== before.db?.[name]);
  expect(Object.fromEntries(changed)).toEqual({
    executions: 7,
    execution_errors: 2,
    execute_transactions: 1,
    executions_force_queries: 1,
    queries: 3,
    query_errors: 1,
    query_transactions: 1,
    requests: 4,
  });
  expect(http).toMatchObject({ execute_stmts_rx: 7, query_stmts_rx: 3, request_stmts_rx: 4 });
});
