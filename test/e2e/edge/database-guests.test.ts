/** Devices that each hold one named database: the table in docs/reference/guests.md, with real processes. */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ask, eventually, execute, numberOf, startCluster, write } from "../../support/cluster-fixture.ts";
import { adminToken } from "../../support/cluster-key.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { expectProblem, expectSales, filesWith, guestToken, idleGuest, salesOn } from "../../support/guests.ts";
import { asAdmin, clusterKeyFlags } from "../../support/secured-cluster.ts";
import type { RuntimeName } from "../../support/server-process.ts";

const headers = { authorization: `Bearer ${adminToken}` };
const secretOf = (owner: string): string => `secret-of-${owner};`;
const sell = (hub: MemberProcess, db: string, item = secretOf(db)) =>
  asAdmin(hub, `/db/execute?db=${db}`, [["INSERT INTO sales VALUES(?)", item]]);
const download = async (hub: MemberProcess, path: string): Promise<Blob> =>
  (await fetch(hub.url + path, { headers })).blob();
const upload = async (hub: MemberProcess, path: string, body: Blob): Promise<void> =>
  expect((await fetch(hub.url + path, { headers, method: "POST", body })).status).toBe(200);

/** Gives each shop one sale. Their template has deleted rows, and the default database has a secret too. */
async function createShops(hub: MemberProcess, ...names: readonly string[]): Promise<void> {
  await asAdmin(hub, "/db/execute", [`CREATE TABLE own AS SELECT '${secretOf("hub")}' AS x`]);
  await asAdmin(hub, "/databases/template", {});
  await asAdmin(hub, "/db/execute?db=template", [
    "CREATE TABLE sales(item)",
    "CREATE TABLE prices AS SELECT randomblob(300000) AS list",
    ["INSERT INTO sales VALUES(?1), (?1 || zeroblob(20000) || ?1)", secretOf("template")],
    "DELETE FROM sales",
  ]);
  for (const name of names) {
    await asAdmin(hub, `/databases/${name}?from=template`, {});
    await sell(hub, name);
  }
}

async function startTill(runtime: RuntimeName, hub: MemberProcess, db: string, terms: object = {}) {
  const tokenFile = await guestToken(hub, `till-${db}`, { db, ...terms });
  const till = await idleGuest(runtime, hub.url, tokenFile);
  await till.start();
  return { till, tokenFile };
}

test("guests of one database on three runtimes get nothing of the others, and outlast a failover, a rename and a drop", async () => {
  const cluster = await startCluster(["node", "bun", "deno"], clusterKeyFlags());
  const hub = cluster.node(1);
  const follower = cluster.node(2);
  await createShops(hub, "a", "b", "c");
  const tables = { "*": ["read"], sales: ["read", "insert"] };
  const [{ till: a }, { till: b }, { till: c }] = await Promise.all([
    startTill("bun", hub, "a"),
    startTill("deno", follower, "b", { tables }),
    startTill("node", cluster.node(3), "c"),
  ]);
  for (const till of [a, b, c]) {
    for (const [at, bytes] of [1, 2_500_000].entries()) {
      await write(till, ["INSERT INTO sales VALUES(?)", "x".repeat(bytes)]);
      expect(await salesOn(till)).toBe(2 + at);
    }
    for (const level of ["weak", "strong", "linearizable"])
      expect(await numberOf(till, "SELECT count(*) FROM sales", `?level=${level}`)).toBe(3);
    expect((await ask(till, "/readyz?sync")).status).toBe(200);
  }
  expect((await execute(b, ["DELETE FROM prices"])).text).toContain("not authorized");

  await sell(hub, "template", "for nobody");
  await eventually(async () => {
    const { nodes } = await asAdmin(hub, "/nodes?guests&ver=2");
    const current = (db: string) => ({ guests: [{ db, lag_entries: 0, lag_ms: 0, copying: false }] });
    expect(nodes).toMatchObject(["a", "b", "c"].map(current));
  });

  await hub.kill();
  await expectProblem(a, "no connection to the hub");
  expect(await salesOn(a)).toBe(3);
  await eventually(() => write(b, "INSERT INTO sales SELECT 1 WHERE 0"));
  await asAdmin(follower, "/databases/b", { name: "renamed" }, "PATCH");
  await asAdmin(follower, "/databases/a", { name: "b" }, "PATCH");
  await write(b, "INSERT INTO sales VALUES('after the rename')");
  await sell(follower, "renamed", "from the hub");
  await expectSales(b, 5);
  await hub.start();
  await sell(follower, "b", secretOf("a"));
  await expectSales(a, 4);

  await asAdmin(follower, "/databases/c", {}, "DELETE");
  await asAdmin(follower, "/databases/c?from=b", {});
  await expectProblem(c, "may have been withdrawn");
  expect(await salesOn(c)).toBe(3);

  const addresses = [1, 2, 3].map((nth) => cluster.node(nth).raftAddress);
  for (const [own, till] of Object.entries({ a, b, c })) {
    await till.stop();
    const others = ["hub", "template", "a", "b", "c"].filter((owner) => owner !== own);
    expect(filesWith(till.dir, ...others.map(secretOf), ...addresses)).toEqual([]);
    expect(filesWith(till.dir, secretOf(own))).not.toEqual([]);
  }
});

test("a guest of one database follows a load and a restored hub, and keeps its data when its token is for another", async () => {
  const cluster = await startCluster(["node"], clusterKeyFlags());
  const hub = cluster.node(1);
  await createShops(hub, "a", "b");
  const { till, tokenFile } = await startTill("node", hub, "a");
  const shop = await download(hub, "/db/backup?db=a");
  await write(till, "INSERT INTO sales VALUES('undone')");
  await upload(hub, "/db/load?db=a", shop);
  await expectSales(till, 1);
  expect(till.server.output).not.toContain("starts again");

  const everything = await download(hub, "/db/backup");
  await write(till, "INSERT INTO sales VALUES('lost with the hub')");
  await hub.kill();
  hub.wipe();
  await hub.start();
  await upload(hub, "/db/load", everything);
  await expectSales(till, 1);
  await eventually(() => write(till, "INSERT INTO sales VALUES('new')"));
  expect(filesWith(till.dir, "lost with the hub")).toContain(join(till.dir, "replaced.sqlite"));

  copyFileSync(await guestToken(hub, "moved", { db: "b" }), tokenFile);
  await expectProblem(till, "token is for another database");
  expect((await ask(till, "/db/query?level=none&q=SELECT+1")).status).toBe(503);
  await till.stop();
  for (const text of [secretOf("a"), "lost with the hub"]) expect(filesWith(till.dir, text)).not.toEqual([]);
  expect(filesWith(till.dir, secretOf("b"))).toEqual([]);
});
