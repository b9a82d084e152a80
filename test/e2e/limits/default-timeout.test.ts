import { expect, onTestFinished, test } from "vitest";
import { open } from "../../../src/runtime/web/client.ts";
import { post, startNode } from "../../support/node-fixture.ts";
import { anyRuntime } from "../../support/tier.ts";

const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n";

test("-db-timeout ends reads, writes and statements of transactions, and spares the writes around them", async () => {
  const { url } = await startNode(anyRuntime, undefined, ["-db-timeout=1s"]);
  const root = await open({ url });
  onTestFinished(() => root.close());
  for (const [db, query] of [
    [root, "?"],
    [await root.databases.create("acme"), "?db=acme"],
  ] as const) {
    await db.exec("CREATE TABLE t(x)");
    await expect(db.query(endless)).rejects.toThrow("-db-timeout");
    await expect(db.execute(`INSERT INTO t ${endless}`)).rejects.toThrow("-db-timeout");
    await expect(db.transaction((tx) => tx.query(endless))).rejects.toThrow("-db-timeout");
    // The later writes form a group while the first one runs.
    const sources = [endless, "SELECT 1", "SELECT 2", endless, "SELECT 3"];
    const answers = await Promise.all(
      sources.map((source) => post(url, `/db/execute${query}`, [`INSERT INTO t ${source}`])),
    );
    expect(answers.map((answer) => answer.includes("-db-timeout"))).toEqual([true, false, false, true, false]);
    expect(await db.query("SELECT sum(x) AS sum FROM t")).toEqual([{ sum: 6 }]);
  }
});

test("a request's own db_timeout overrides -db-timeout, and a load is exempt", async () => {
  const { url } = await startNode(anyRuntime, undefined, ["-db-timeout=20ms"]);
  const slow = (table: string) => `CREATE TABLE ${table} AS ${endless.replace("FROM n)", "FROM n LIMIT 1000000)")}`;
  expect(await post(url, "/db/execute", [slow("a")])).toContain("-db-timeout");
  expect(await post(url, "/db/execute?db_timeout=1m", [slow("a")])).not.toContain("error");
  expect(await (await fetch(`${url}/db/load`, { method: "POST", body: slow("b") })).text()).not.toContain("error");
});

test("a timeout has the same message inside and outside a tenant's libSQL transaction", async () => {
  const { url } = await startNode(anyRuntime);
  const root = await open({ url });
  onTestFinished(() => root.close());
  await root.databases.create("acme", { limits: { timeoutMs: 300 } });
  for (const statements of [[endless], ["BEGIN IMMEDIATE", endless]]) {
    const requests = statements.map((sql) => ({ type: "execute", stmt: { sql } }));
    const body = JSON.stringify({ requests });
    const response = await fetch(`${url}/v2/pipeline?db=acme&db_timeout=1m`, { method: "POST", body });
    expect(await response.text()).toContain("the request's time or the database's timeout_ms has passed");
  }
});
