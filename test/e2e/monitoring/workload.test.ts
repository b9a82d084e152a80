/** `/activity` and `/statements` across a cluster, and the runbooks that use them through the shell. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { ActivityRow } from "../../../src/core/service/mod.ts";
import { ask, eventually, idleCluster } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { variant } from "../../support/variants.ts";
import { blockWith, ProductionCluster, quoted } from "../clustering/production-cluster.ts";

const numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";
const endless = `${numbers} SELECT max(i) FROM n`;

const operate = (site: ProductionCluster, commands: string, node?: MemberProcess): Promise<string> =>
  site.shell(blockWith("QUOLITE_TOKEN") + commands, node);

async function findMissingIndex(site: ProductionCluster): Promise<void> {
  await site.write("acme", `CREATE TABLE invoices AS ${numbers} SELECT i AS customer, 1 AS total FROM n LIMIT 100000`);
  const sql = quoted("SELECT * FROM invoices WHERE customer = ?");
  for (const node of site.cluster.nodes) {
    const readLocally = async () => (await site.call(node, "POST /db/query?level=none&db=acme", [[sql, 7]])).text;
    await expect.poll(readLocally).toContain("[[7,1]]");
  }
  await expect
    .poll(async () => JSON.parse(await site.send("GET /statements?db=acme&sort=rows_scanned&limit=1")).statements)
    .toMatchObject([{ sql, db: "acme", calls: 3, rows_returned: 3 }]);
  expect(await operate(site, blockWith("sql .top"))).toContain(`${sql}|acme|3|`);
  const explain = blockWith("EXPLAIN QUERY PLAN");
  expect(await operate(site, explain)).toContain(quoted("SCAN invoices"));
  expect(await operate(site, blockWith("CREATE INDEX") + explain)).toContain(quoted("SEARCH invoices USING INDEX"));
  expect(await site.send("GET /statements")).not.toContain(`"${sql}"`);
}

async function endRunaways(site: ProductionCluster): Promise<void> {
  const leader = await site.leader();
  const follower = site.cluster.nodes.find((node) => node !== leader) ?? leader;
  const { secret } = JSON.parse(await site.send("POST /tokens/on-call", { perms: ["all"] }));
  const write = site.call(follower, "POST /db/execute", [`INSERT INTO orders ${endless}`], site.secrets.app);
  const read = site.call(leader, "POST /db/query?db=acme", [`${endless} AS a\u009b2J`]);
  const running = await eventually(async () => {
    const rows: readonly ActivityRow[] = JSON.parse(await site.send("GET /activity")).activity;
    expect(rows.map(({ state }) => state).sort()).toEqual(["reading", "writing"]);
    return rows;
  });
  // No node has seen this token yet, so each has to look it up during the stall.
  const listed = await site.shell(
    `export QUOLITE_TOKEN=${secret}\nquolite sql -d acme .activity '.mode box' .activity`,
    leader,
  );
  expect(listed).toMatch(/writing, holds the lock\n {2}default database, user app, client .*\n {2}INSERT INTO orders/);
  expect(listed).not.toContain("\u009b");
  const cancels = running.map(({ id }) => blockWith(".cancel").replace("n1-mk3x9a1c-812", id));
  await operate(site, blockWith("sql .activity") + cancels.join(""), follower);
  for (const { text } of await Promise.all([write, read])) expect(text).toMatch(/ended|cancel|interrupt/);
  await site.placeOrders();
  const id = running[0]?.id;
  expect((await site.call(follower, `DELETE /activity/${id}`)).status).toBe(404);
  await expect.poll(() => follower.server.output).toContain(`DELETE /activity/${id} 200`);
  for (const outcome of ["ok", "refused"])
    await expect.poll(() => leader.server.output).toContain(`end-activity id=${id} user=admin outcome=${outcome}`);
}

test("runbook: a missing index is found, and runaways on the writer and a reader are ended", async () => {
  const site = await ProductionCluster.idle();
  await site.populate("-readers=1");
  await findMissingIndex(site);
  await endRunaways(site);
});

variant("each member checks the credentials itself, and one that refuses or hangs is named", async () => {
  const cluster = await idleCluster(["bun", "bun"], longRaftTimeouts);
  const guarded = cluster.node(1);
  const open = cluster.node(2);
  const file = join(cluster.tempDir, "users.json");
  const users = [
    { username: "root", password: "secret", perms: ["all"] },
    { username: "tenant", password: "secret", perms: ["all"], db: "acme" },
    { username: "*", perms: ["join", "status", "ready", "query", "execute"] },
  ];
  writeFileSync(file, JSON.stringify(users));
  await guarded.start(["-auth", file]);
  await open.start(["-join", guarded.raftAddress]);
  const call = (node: MemberProcess, route: string, user = "root") => {
    const [method = "", path = ""] = route.split(" ");
    return ask(node, path, { method, headers: user ? { authorization: `Basic ${btoa(`${user}:secret`)}` } : {} });
  };
  const reports = ["GET /activity", "GET /statements", "DELETE /statements"];
  const end = "DELETE /activity/n1-a-1";
  for (const user of ["", "tenant"]) {
    for (const route of [...reports, end, "GET /statements?db=acme"])
      expect((await call(guarded, route, user)).status, route).toBe(401);
    for (const route of [...reports, end, "GET /statements?db=acme"])
      expect((await call(open, route, user)).text, route).toContain("does not accept these credentials");
  }
  for (const query of ["sort=sql", "by=user", "limit=0", "limit=1e9"])
    expect((await call(open, `GET /statements?${query}`)).status, query).toBe(400);
  expect((await call(open, "DELETE /statements?db=acme")).status).toBe(400);
  expect((await call(open, end)).status).toBe(404);

  guarded.pause();
  for (const { text } of await Promise.all(reports.map((route) => call(open, route))))
    expect(JSON.parse(text).nodes).toMatchObject([{ status: "unreachable" }, { status: "ok" }]);
  await guarded.kill();
  expect(await call(open, end)).toMatchObject({ status: 503, text: expect.stringContaining("unknown") });
});
