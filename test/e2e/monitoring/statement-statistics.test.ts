import { expect, test } from "vitest";
import { eventually } from "../../support/cluster-fixture.ts";
import { post, startNode } from "../../support/node-fixture.ts";
import { firstInCi } from "../../support/variants.ts";

/** Too long for the main thread, which abandons its attempt. */
const counting = "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 100000)";
const redacted = (sql: string): string => sql.replace(/\d+/g, "?");

test.each(
  firstInCi([
    ["bun", "2"],
    ["node", "0"],
  ] as const),
)("%s with %s serving threads counts each statement once, and none of its own", async (runtime, threads) => {
  const { url } = await startNode(runtime, undefined, ["-http-threads", threads]);
  await fetch(`${url}/databases/shop`, { method: "POST" });
  const expected: string[] = [];
  for (const db of [null, "shop"]) {
    const query = db === null ? "?" : `?db=${db}&`;
    const run = async (route: string, sql: string, calls: number, rest = ""): Promise<void> => {
      for (let call = 0; call < calls; call++)
        expect(await post(url, `/db/${route}${query}${rest}`, [sql])).not.toContain("error");
      expected.push(`${db} ${calls} ${redacted(sql)}`);
    };
    await run("execute", "CREATE TABLE t(a)", 1);
    await run("execute", 'INSERT INTO "t"("a") VALUES (1)', 80);
    await run("execute", `INSERT INTO t ${counting} SELECT count(*) FROM n`, 2);
    await run("execute", "UPDATE t SET a = 2 WHERE a = 3", 2, "queue&wait");
    await run("query", 'SELECT "a" FROM "t" WHERE rowid = 1', 80);
    await run("query", `${counting} SELECT i FROM n`, 2);
    await run("query", "SELECT min(a) FROM t", 2, "level=strong");
    const begun = await fetch(`${url}/db/transaction${query}mode=immediate`, { method: "POST" });
    const [tx] = Object.values(Object(await begun.json()));
    await run("execute", "DELETE FROM t WHERE a = 1", 1, `tx=${tx}&seq=1`);
    await run("query", `${counting} SELECT max(i) FROM n`, 1, `tx=${tx}&seq=2`);
    await fetch(`${url}/db/transaction/commit${query}tx=${tx}&seq=3`, { method: "POST" });
  }
  await eventually(async () => {
    const answer = await fetch(`${url}/statements`);
    const { statements } = (await answer.json()) as {
      statements: { db: string | null; calls: number; sql: string; max_ms: number }[];
    };
    const lineOf = ({ db, calls, sql }: (typeof statements)[number]): string => `${db} ${calls} ${sql}`;
    // On a busy machine, the node's own SQL may be slow enough to count.
    const lines = statements.filter((row) => row.max_ms < 100 || expected.includes(lineOf(row))).map(lineOf);
    expect(lines.sort()).toEqual(expected.sort());
  });
});
