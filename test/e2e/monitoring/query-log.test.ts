import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { eventually } from "../../support/cluster-fixture.ts";
import { post, startNode, workspace } from "../../support/node-fixture.ts";

const loggedSql = (output: string) =>
  [...output.matchAll(/^\[db-query\] \S+ \S+ (.*) \([\d.]+[nµm]?s\)(.*)$/gm)].map(([, sql, db]) => `${sql}${db}`);

function configFile(settings: object): string {
  const file = join(workspace(), "query-log.json");
  writeFileSync(file, JSON.stringify(settings));
  return file;
}

test("-query-log stderr logs each statement once with its values, whichever thread runs it", async () => {
  const server = await startNode("bun", undefined, ["-query-log", "stderr", "-http-threads", "1"]);
  await post(server.url, "/db/execute", ["CREATE TABLE t (a, b)"]);
  const expected: string[] = [];
  // The first requests run in worker threads, and later ones inline.
  for (let nth = 0; nth < 40; nth++) {
    await post(server.url, "/db/execute", [["INSERT INTO t VALUES (?, ?)", nth, "it's\nnew"]]);
    await post(server.url, "/db/query", [`SELECT b FROM t WHERE a = ${nth}`]);
    expected.push(`INSERT INTO t VALUES (${nth}, 'it''s new')`, `SELECT b FROM t WHERE a = ${nth}`);
  }
  // This one begins inline, and moves to a thread because of its result's size.
  await post(server.url, "/db/query", ["SELECT zeroblob(100000) FROM t LIMIT 2"]);
  await post(server.url, "/db/execute", [["UPDATE t SET b = ? WHERE a = 0", `x'${"ab".repeat(5_000_000)}'`]]);
  expected.push("SELECT zeroblob(100000) FROM t LIMIT 2", "UPDATE t SET b = ? WHERE a = 0");
  await fetch(`${server.url}/databases/acme`, { method: "POST" });
  await post(server.url, "/db/execute?db=acme", ["CREATE TABLE u (a); INSERT INTO u SELECT 1 AS t"]);
  await eventually(async () => expect(loggedSql(server.output)).toContain("INSERT INTO u SELECT 1 AS t db=acme"));
  const ofTable = loggedSql(server.output).filter((sql) => /^(?!CREATE).*(?:INTO|FROM|UPDATE) t /.test(sql));
  expect(ofTable.sort()).toEqual(expected.sort());
});

test("the file of -query-log selects slow statements, and can leave out the values of parameters", async () => {
  const file = configFile({ min_duration: 20_000_000, no_expanded_sql: true, comment: "20 ms" });
  const server = await startNode("bun", undefined, ["-query-log", file]);
  const slow =
    "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 1000000) SELECT count(*), ? FROM n";
  await post(server.url, "/db/query", [...Array(20).fill("SELECT 'quick'"), [slow, "private"]]);
  await eventually(async () => expect(loggedSql(server.output)).toContain(slow));
  // On a busy machine, any one statement may be slow.
  expect(loggedSql(server.output).length).toBeLessThan(10);
  expect(server.output).not.toContain("private");
  expect(server.output).toContain('unknown member "comment" of -query-log is ignored');
});

test("rqlite's flags that have no meaning here start the node, which says why", async () => {
  const flags = ["-write-queue-retry=3", "-cdc-as=cdc", "-node-max-request-size=2147483648", "-trace-profile=trace"];
  const { output } = await startNode("bun", undefined, flags);
  for (const flag of flags) expect(output).toMatch(new RegExp(`${flag.split("=")[0]} has no effect: \\w+`));
});
