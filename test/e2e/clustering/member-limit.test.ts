import { expect, onTestFinished, test } from "vitest";
import type { Database } from "../../../src/core/library/mod.ts";
import { freePort } from "../../support/free-port.ts";
import { workspace } from "../../support/node-fixture.ts";
import { open } from "../../support/this-runtime.ts";

const freeAddress = async (): Promise<string> => `127.0.0.1:${await freePort()}`;

test("the member list fills to its last byte, and refuses simultaneous joins and moves beyond that", async () => {
  const options = { dir: workspace(), nodeId: "hub", raftAddr: await freeAddress() };
  let hub = await open(options);
  onTestFinished(() => hub.close());
  const joinAsLast = async (name: string): Promise<Database> => {
    const raftAddr = await freeAddress();
    const leftBytes = 3584 - 54 - (32 + "hub".length + options.raftAddr.length) - (33 + raftAddr.length);
    const member = { nodeId: name.repeat(leftBytes), raftAddr, raftNonVoter: true };
    return open({ ...member, dir: workspace(), join: [options.raftAddr], joinAttempts: 1 });
  };
  const ends = await Promise.allSettled(["a", "b"].map(joinAsLast));
  for (const end of ends) if (end.status === "fulfilled") await end.value.close();
  const errors = ends.flatMap((end) => (end.status === "rejected" ? [String(end.reason)] : []));
  expect(errors).toEqual([expect.stringContaining("is limited to 3584")]);
  await hub.execute("CREATE TABLE t(x)");

  await hub.close();
  hub = await open({ ...options, raftAdvAddr: options.raftAddr.replace(":", ":0") });
  await hub.execute("INSERT INTO t VALUES(1)");
  const members = await (await hub.fetch("/status?key=store.raft.latest_configuration")).text();
  expect(members).toContain(options.raftAddr);
});
