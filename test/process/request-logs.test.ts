import { expect, test } from "vitest";
import { eventually } from "../cluster/cluster-fixture.ts";
import { post, startNode } from "./node-fixture.ts";

/** Counts far enough to take a while on any machine. */
const counting = "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 300000)";

test("slow requests are logged without their values", { tags: "gate" }, async () => {
  const server = await startNode("bun", undefined, ["-slow-query", "10ms"]);
  await post(server.url, "/db/execute", ["CREATE TABLE t (a)"]);
  const summary = "WITH RECURSIVE n(i) AS (VALUES (?) UNION ALL SELECT i + ? FROM n WHERE i < ?)";
  // A thread logs one request a second, and on a busy machine any request may be slow.
  await eventually(async () => {
    await post(server.url, "/db/query", [[`${counting} SELECT count(*), ?, 'told' FROM n`, "bound"], "SELECT 1"]);
    await post(server.url, "/db/execute", [`INSERT INTO t ${counting} SELECT count(*) FROM n`]);
    expect(server.said).toMatch(/\[slow-query\] \S+ \S+ [\d.]+m?s: /);
    expect(server.said).toContain(`${summary} SELECT count(*), ?, ? FROM n, first of 2 statements\n`);
    expect(server.said).toContain(`INSERT INTO t ${summary} SELECT count(*) FROM n`);
  });
  expect(server.said).not.toMatch(/bound|told|SELECT 1/);
});

test("requests are logged if one wants, without what is in their query", async () => {
  const server = await startNode("bun", undefined, ["-http-log"]);
  await fetch(`${server.url}/db/query?q=SELECT+'secret'`);
  await fetch(`${server.url}/no%0Awhere`);
  await eventually(() => expect(server.said).toMatch(/\[http\] \S+ \S+ \S*127\.0\.0\.1 GET \/no%0Awhere 404 \S+s\n/));
  expect(server.said).toMatch(/ GET \/db\/query 200 [\d.]+(?:µs|ms|s)\n/);
  expect(server.said).not.toContain("secret");
});
