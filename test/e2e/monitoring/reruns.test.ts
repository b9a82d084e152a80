import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { eventually } from "../../support/cluster-fixture.ts";
import { post, startNode } from "../../support/node-fixture.ts";

/** Returns the values of `quolite_reruns_total` by reason. */
async function rerunsOf(url: string): Promise<Record<string, number>> {
  const text = await (await fetch(`${url}/metrics`)).text();
  const series = [...text.matchAll(/^quolite_reruns_total\{reason="(\w+)"\} (\d+)$/gm)];
  return Object.fromEntries(series.map(([, reason, count]) => [reason, Number(count)]));
}

test("/metrics counts reruns in every thread, by the reasons that the manual lists", async () => {
  const { url } = await startNode("node");
  await post(url, "/db/execute", ["CREATE TABLE t (a UNIQUE)", "INSERT INTO t VALUES (1)"]);
  const page = readFileSync(new URL("../../../docs/reference/metrics.md", import.meta.url), "utf8");
  const table = page.slice(page.indexOf("## Reruns"), page.indexOf("## Samples"));
  const reasons = [...table.matchAll(/^\| `(\w+)` \|/gm)].map(([, reason]) => reason);
  expect(await rerunsOf(url)).toEqual(Object.fromEntries(reasons.map((reason) => [reason, 0])));

  await post(url, "/db/execute", ["VACUUM"]);
  expect(await rerunsOf(url)).toMatchObject({ cannot_share: 1 });

  // SQL that a reader can't prepare may be a write.
  await post(url, "/db/request", ["SELECT * FROM missing"]);
  expect(await rerunsOf(url)).toMatchObject({ read_writes: 1 });

  // The COMMIT is skipped, so the transaction stays open.
  const steps = [
    { stmt: { sql: "BEGIN" } },
    { stmt: { sql: "INSERT INTO t VALUES (1)" } },
    { stmt: { sql: "COMMIT" }, condition: { type: "ok", step: 1 } },
  ];
  await post(url, "/v2/pipeline", JSON.stringify({ requests: [{ type: "batch", batch: { steps } }] }));
  expect(await rerunsOf(url)).toMatchObject({ needs_session: 1 });

  // The main thread loads its reader after the first read, and doesn't run joins.
  await eventually(async () => {
    await post(url, "/db/query", ["SELECT * FROM t AS x, t AS y"]);
    expect((await rerunsOf(url)).inline_read).toBeGreaterThan(0);
  });
});
