import { expect, test } from "vitest";
import { eventually, execute, handOver, idleCluster, numberOf, write } from "../../support/cluster-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { releaseCheckout } from "../../support/release-checkout.ts";

const checkoutFor = releaseCheckout("0.3.0");

test("the first vector index waits until no member runs 0.3.0, which could not write to its table", async (context) => {
  const cluster = await idleCluster(["node", "node"], longRaftTimeouts);
  const [node, old] = [cluster.node(1), cluster.node(2)];
  old.checkout = await checkoutFor(context);
  await node.start();
  await old.start(["-join", node.raftAddress]);
  await write(
    old,
    "CREATE TABLE t(v F32_BLOB(2))",
    "INSERT INTO t VALUES(vector('[1, 2]'))",
    "ALTER TABLE t ALTER COLUMN v TO v F32_BLOB(2) NOT NULL",
  );
  const create = "CREATE INDEX near ON t(libsql_vector_idx(v))";
  expect((await execute(old, [create])).text).toContain("the first vector index needs all members");

  await old.stop();
  old.checkout = undefined;
  await old.start();
  await eventually(() => write(old, create));
  expect(await numberOf(old, "SELECT id FROM vector_top_k('near', '[1, 1]', 1)")).toBe(1);

  // 0.3.0 doesn't know that it lacks the feature, so it starts and leads.
  await old.stop();
  old.checkout = await checkoutFor(context);
  await old.start();
  await handOver(cluster, old);
  const insert = "INSERT INTO t SELECT v FROM t";
  expect((await execute(node, [insert])).text).toContain("libsql_vector_idx");
  await handOver(cluster, node);
  await write(old, insert);
  expect(await numberOf(node, "SELECT count(*) FROM vector_top_k('near', '[1, 1]', 9)")).toBe(2);
});
