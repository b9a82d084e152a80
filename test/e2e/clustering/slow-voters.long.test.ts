/** This file runs alone, because it tests the default lease of half a second, and other tests can keep a node off the CPU for longer. */
import { describe, expect, test } from "vitest";
import { idleCluster } from "../../support/cluster-fixture.ts";
import { asAdmin, clusterKeyFlags } from "../../support/secured-cluster.ts";
import { linkOf } from "../../support/slow-link.ts";
import { expectKilobytes, insertKilobytes, newLink } from "./slow-links.ts";

describe.each(["node", "bun", "deno"] as const)("on %s", (runtime) => {
  test("three voters at 5 Mbit/s commit a write of 8 MB without an election, and go on writing", async () => {
    const cluster = await idleCluster([runtime, runtime, runtime], clusterKeyFlags());
    const links = [];
    const addresses = [];
    for (const node of cluster.nodes) {
      const link = newLink(linkOf(5_000_000, 40));
      const address = await link.addressOf(node.ports.raft, "site");
      await node.start(["-raft-adv-addr", address, "-join", addresses.join(",")]);
      links.push(link);
      addresses.push(address);
    }
    const first = cluster.node(1);
    const { term } = await asAdmin(first, "/cluster");
    await insertKilobytes(first, 8000);
    await insertKilobytes(cluster.node(2), 1);
    for (const node of cluster.nodes) await expectKilobytes(node, 8001);
    expect(await asAdmin(first, "/cluster")).toMatchObject({ term });
    for (const { bytes } of links) expect(bytes).toBeLessThan(1.25 * 8_000_000);
  });
});
