import { expect, onTestFinished, test } from "vitest";
import { logIndex, outboundAddress } from "../../../../src/core/base/mod.ts";
import { formed, Machines, replica, voter } from "./formation-fixture.ts";

const outbound = "-raft-outbound-only -join hub:4002";

/** A replica whose hub has been replaced by one of a new cluster. */
async function stranded(flags: string) {
  const machines = new Machines();
  machines.listed.push("hub:4002");
  const hub = await machines.add("hub", "", { members: [voter("hub")] });
  hub.clusterId = () => "new";
  const address = flags === outbound ? outboundAddress("till") : "till:4002";
  const members = [voter("hub"), { ...replica("till"), address, dataDirId: "till" }];
  const till = await machines.add("till", `-raft-non-voter ${flags}`, { members });
  till.clusterId = () => "old";
  onTestFinished(() => till.stop.abort());
  return { harness: machines.harness, hub, till };
}

test.each(["-join hub:4002", outbound, "-disco-mode dns", ""])(
  "a replica with a copy outlives its cluster, and says so once (%s)",
  async (flags) => {
    const { harness, till } = await stranded(flags);
    till.run();
    await harness.run(100_000);
    expect(till.end).toEqual(formed);
    expect(till.copy.problem).toMatch(/^hub:4002 belongs to another cluster: .* empty data directory$/);
    expect(till.output.filter((line) => line.includes("gets no updates"))).toHaveLength(1);
  },
);

test("a replica without a copy gives up", async () => {
  const { harness, till } = await stranded(outbound);
  till.commitIndex = () => logIndex(0);
  till.run();
  await harness.run(1_000);
  expect(till.end?.type).toBe("failed");
});

test("an ordinary outage is not reported as a problem", async () => {
  const { harness, hub, till } = await stranded(outbound);
  hub.network.close();
  till.run();
  await harness.run(100_000);
  expect([till.end, till.copy.problem]).toEqual([formed, null]);
});

test("a rejected outbound-only replica dials about once a minute, and gets in when its own hub is back", async () => {
  const { harness, hub, till } = await stranded(outbound);
  till.run();
  await harness.run(3_600_000);
  expect(till.network.stats.refused).toBeLessThan(70);
  hub.clusterId = till.clusterId;
  hub.network.setMembers(till.cluster.configuration.members);
  await harness.run(121_000);
  expect(hub.network.tunnelFrom(outboundAddress("till"))).toBeDefined();
});
