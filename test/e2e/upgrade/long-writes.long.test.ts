/** Nodes of 0.4.0 neither step aside nor wait longer, so a write that is forwarded from or to one keeps the writer and its timeout. */
import { expect, test } from "vitest";
import { ask, execute, idleCluster, later, numberOf } from "../../support/cluster-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { releaseCheckout } from "../../support/release-checkout.ts";

const checkoutFor = releaseCheckout("0.4.0");

const counting = (rows: number): string =>
  `INSERT INTO t WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT ${rows}) SELECT max(i) FROM c`;

test.for(["follower", "leader"])(
  "a tenant's long write is forwarded as before if the %s runs 0.4.0",
  async (old, context) => {
    const cluster = await idleCluster(["node", "node"], longRaftTimeouts);
    const [leader, follower] = [cluster.node(1), cluster.node(2)];
    (old === "leader" ? leader : follower).checkout = await checkoutFor(context);
    await leader.start([]);
    await follower.start(["-join", leader.raftAddress]);
    expect((await ask(follower, "/databases/acme", { method: "POST" })).status).toBe(201);
    await execute(follower, ["CREATE TABLE t(n)"], "?db=acme");
    const besideOther = async (sql: string, parameters: string) => {
      const long = execute(follower, [sql], `?db=acme${parameters}`);
      await later(300);
      const other = execute(leader, ["CREATE TABLE IF NOT EXISTS probe(n)"]);
      return (await Promise.all([long, other]))[0].text;
    };
    expect(await besideOther(counting(2_000_000), "")).toContain('"rows_affected":1');
    expect(await besideOther(counting(-1), "&timeout=6s&db_timeout=20s")).toContain("i/o timeout");
    expect(await numberOf(follower, "SELECT sum(n) FROM t", "?db=acme")).toBe(2_000_000);

    // A load and a change of limits wait for a running write, and an old follower would reject an extension of that wait.
    const body = await (await fetch(`${leader.url}/db/backup?db=acme`)).bytes();
    const long = execute(leader, [counting(-1)], "?db=acme&db_timeout=1s");
    await later(300);
    const headers = { "content-type": "application/octet-stream" };
    const answers = await Promise.all([
      ask(follower, "/db/load?db=acme", { method: "POST", headers, body }),
      ask(follower, "/databases/acme", { method: "PATCH", body: '{"limits":{"timeout_ms":9000}}' }),
      long,
    ]);
    expect(answers.map(({ status }) => status)).toEqual([200, 200, 200]);
  },
);
