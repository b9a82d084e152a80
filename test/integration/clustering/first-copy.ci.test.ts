/** What a new node answers before its first copy of the database has arrived. */
import { expect, test, vi } from "vitest";
import { adminToken } from "../../support/cluster-key.ts";
import { EmbeddedFleet, freeAddress, rowsOf } from "../../support/embedded-fleet.ts";

vi.setConfig({ testTimeout: 90_000 });

const query = "q=SELECT+count(*)+FROM+sqlite_schema";
const localReads = [
  `/db/query?level=none&${query}`,
  `/db/query?level=auto&${query}`,
  `/db/sql?${query}`,
  "/db/backup?noleader",
  "/databases?level=none",
];

test.for([
  ["read replica", true],
  ["voter", false],
] as const)("a new %s refuses reads until it has a copy", async ([, raftNonVoter]) => {
  const [raftAddr, httpAddr] = [await freeAddress(), await freeAddress()];
  const { fleet, hub } = await EmbeddedFleet.start({ raftAddr });
  await hub.close();
  const member = {
    clusterKey: fleet.path("key"),
    join: raftAddr,
    raftAddr: await freeAddress(),
    joinInterval: "200ms",
  };
  const opening = fleet.node("new", { ...member, httpAddr, joinAttempts: 1_000, raftNonVoter });
  const headers = { Authorization: `Bearer ${adminToken}` };
  const ask = async (path: string): Promise<string> => {
    const response = await fetch(`http://${httpAddr}${path}`, { headers });
    return `${response.status} ${await response.text()}`;
  };
  for (const path of localReads)
    await expect.poll(() => ask(path), { message: path }).toMatch(/^503 this node has no copy of the database yet/);
  expect(await ask(`/db/watch?${query}`)).toMatch(/event: end\n.*no copy of the database yet/);
  expect(await ask("/readyz?noleader")).toMatch(/^200/);

  await fleet.hub("hub", { raftAddr });
  expect(await rowsOf(await opening)).toBe("old");
  expect(await ask(`/db/query?level=none&${query}`)).toContain('"values":[[1]]');
});

test("a cluster that is empty answers, also on a read replica that has restarted without it", async () => {
  const { fleet } = await EmbeddedFleet.start();
  const raftAddr = await freeAddress();
  const leader = await fleet.node("leader", { raftAddr, level: "none" });
  const options = { join: raftAddr, raftAddr: await freeAddress(), raftNonVoter: true, level: "none" };
  const replica = await fleet.node("replica", options);
  for (const db of [leader, replica]) expect(await db.query("SELECT name FROM sqlite_schema")).toEqual([]);
  await replica.close();
  await leader.close();
  expect(await (await fleet.node("replica", options)).query("SELECT name FROM sqlite_schema")).toEqual([]);
});
