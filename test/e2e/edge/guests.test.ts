/** Devices that follow a cluster with a token, without being members. */
import { copyFileSync } from "node:fs";
import { expect, test } from "vitest";
import { eventually, execute, numberOf, startCluster, write } from "../../support/cluster-fixture.ts";
import { expectProblem, expectSales, guestToken, idleGuest, salesOn } from "../../support/guests.ts";
import { asAdmin, clusterKeyFlags } from "../../support/secured-cluster.ts";

test("guests on three runtimes read their own writes, keep their tokens' rules, and outlast a failover and a withdrawal", async () => {
  const cluster = await startCluster(["node", "bun", "deno"], clusterKeyFlags());
  const hub = cluster.node(1);
  await asAdmin(hub, "/db/execute", ["CREATE TABLE sales(data)", "CREATE TABLE prices AS SELECT randomblob(3000000)"]);
  const tables = { "*": ["read"], sales: ["read", "insert"] };
  const withdrawnFile = await guestToken(hub, "till-3", { tables });
  const atLeader = await idleGuest("bun", hub.url, await guestToken(hub, "till-1", { tables }));
  const atFollower = await idleGuest("deno", cluster.node(2).url, await guestToken(hub, "till-2", { tables }));
  const withdrawn = await idleGuest("node", cluster.node(3).url, withdrawnFile);
  const guests = [atLeader, atFollower, withdrawn];
  await Promise.all(guests.map((guest) => guest.start()));
  let sales = 0;
  for (const guest of guests) {
    for (const bytes of [1, 1, 2_500_000]) {
      await write(guest, ["INSERT INTO sales VALUES(?)", "x".repeat(bytes)]);
      expect(await salesOn(guest)).toBe(++sales);
    }
    expect((await execute(guest, ["DELETE FROM prices"])).text).toContain("not authorized");
    for (const level of ["weak", "strong", "linearizable"])
      expect(await numberOf(guest, "SELECT count(*) FROM prices", `?level=${level}`)).toBe(1);
  }
  expect(Object.keys(await asAdmin(hub, "/nodes?nonvoters"))).toEqual(["n1", "n2", "n3"]);

  await hub.kill();
  await expectProblem(atLeader, "no connection to the hub");
  await eventually(() => write(atFollower, "INSERT INTO sales SELECT 1 WHERE 0"));
  await asAdmin(cluster.node(2), "/tokens/till-3", {}, "DELETE");
  await expectProblem(withdrawn, "may have been withdrawn");
  await write(atFollower, "INSERT INTO sales VALUES('after the failover')");
  await hub.start();
  await expectSales(atLeader, sales + 1);
  await withdrawn.stop();
  await withdrawn.launch();
  await expectProblem(withdrawn, "may have been withdrawn");
  expect(await salesOn(withdrawn)).toBe(sales);

  copyFileSync(await guestToken(hub, "till-4"), withdrawnFile);
  await expectSales(withdrawn, sales + 1);
});
