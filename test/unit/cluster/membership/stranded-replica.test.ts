import { expect, onTestFinished, test } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { formed, Machines, replica, voter } from "./formation-fixture.ts";

const joining = "-join hub:4002";

/** A replica whose hub has been replaced by one of a new cluster. */
async function stranded(flags: string) {
  const machines = new Machines();
  machines.listed.push("hub:4002");
  const hub = await machines.add("hub", "", { members: [voter("hub")] });
  hub.clusterId = () => "new";
  const members = [voter("hub"), { ...replica("till"), dataDirId: "till" }];
  const till = await machines.add("till", `-raft-non-voter ${flags}`, { members });
  till.clusterId = () => "old";
  onTestFinished(() => till.stop.abort());
  return { harness: machines.harness, hub, till };
}

test.each([joining, "-disco-mode dns", ""])(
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
  const { harness, till } = await stranded(joining);
  till.commitIndex = () => logIndex(0);
  till.run();
  await harness.run(1_000);
  expect(till.end?.type).toBe("failed");
});

test("an ordinary outage is not reported as a problem", async () => {
  const { harness, hub, till } = await stranded(joining);
  hub.network.close();
  till.run();
  await harness.run(100_000);
  expect([till.end, till.copy.problem]).toEqual([formed, null]);
});
