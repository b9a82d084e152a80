/** A standalone `PRAGMA foreign_keys=OFF` passes between leaders of 0.2.0, which don't record its sender, and of this checkout. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ask, handOver, idleCluster, numberOf, write } from "../../support/cluster-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { releaseCheckout } from "../../support/release-checkout.ts";

const checkoutFor = releaseCheckout("0.2.0");

test("a user's PRAGMA foreign_keys=OFF survives leader changes to and from 0.2.0, and doesn't override another's ON", async (context) => {
  const cluster = await idleCluster(["node", "node"], ["-fk", ...longRaftTimeouts]);
  const [oldNode, node, users] = [cluster.node(1), cluster.node(2), join(cluster.tempDir, "users")];
  writeFileSync(users, '[{"username": "*", "perms": ["all"]}]');
  oldNode.checkout = await checkoutFor(context);
  await oldNode.start(["-auth", users]);
  await node.start(["-auth", users, "-join", oldNode.raftAddress]);
  const send = async (user: string, sql: string): Promise<string> => {
    const headers = { "content-type": "application/json", authorization: `Basic ${btoa(`${user}:x`)}` };
    return (await ask(node, "/db/execute", { method: "POST", headers, body: JSON.stringify([sql]) })).text;
  };
  for (const name of ["a", "b", "c"]) {
    await write(
      node,
      `CREATE TABLE ${name}(id INTEGER PRIMARY KEY); INSERT INTO ${name} VALUES(1)`,
      `CREATE TABLE ${name}_kids(id REFERENCES ${name} ON DELETE CASCADE); INSERT INTO ${name}_kids VALUES(1)`,
    );
  }
  const expectKidsKept = async (user: string, name: string): Promise<void> => {
    expect(await send(user, `DROP TABLE ${name}`)).not.toContain("error");
    expect(await numberOf(node, `SELECT count(*) FROM ${name}_kids`)).toBe(1);
  };

  await send("ann", "PRAGMA foreign_keys=OFF");
  await handOver(cluster, node);
  await send("bob", "PRAGMA foreign_keys=ON");
  expect(await send("bob", "DROP TABLE a")).toContain("it is unknown whether");
  await expectKidsKept("ann", "a");

  await send("ann", "PRAGMA foreign_keys=ON");
  await send("ann", "PRAGMA foreign_keys=OFF");
  await handOver(cluster, oldNode);
  await expectKidsKept("ann", "b");

  // The record of the senders must not outlive an OFF that it lacks.
  await send("bob", "PRAGMA foreign_keys=OFF");
  await handOver(cluster, node);
  await expectKidsKept("bob", "c");
});
