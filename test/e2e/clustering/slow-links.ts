/** Secured clusters behind throttling proxies. The data is random, so that the link has to carry all of it. */
import { expect, onTestFinished } from "vitest";
import { eventually, idleCluster } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { asAdmin, clusterKeyFlags } from "../../support/secured-cluster.ts";
import type { RuntimeName } from "../../support/server-process.ts";
import { type LinkShape, SlowLink } from "../../support/slow-link.ts";

const transferMsMax = 200_000;

export function newLink(shape?: LinkShape): SlowLink {
  const link = new SlowLink(shape);
  onTestFinished(() => link.close());
  return link;
}

export async function insertKilobytes(node: MemberProcess, count: number): Promise<void> {
  const insert = `INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${count}) SELECT randomblob(1000) FROM n`;
  const response = await asAdmin(node, "/db/execute?transaction", ["CREATE TABLE IF NOT EXISTS t(data)", insert]);
  expect(response).toMatchObject({ results: [{}, { rows_affected: count }] });
}

export const expectKilobytes = (node: MemberProcess, count: number): Promise<void> =>
  eventually(async () => {
    const response = await asAdmin(node, "/db/query?level=none", ["SELECT count(*) FROM t"]);
    expect(response).toMatchObject({ results: [{ values: [[count]] }] });
  }, transferMsMax);

/** Starts a hub, and returns it with a read replica on the other side of the link, which is not started yet. */
export async function hubAndDevice(runtime: RuntimeName, link: SlowLink) {
  const cluster = await idleCluster([runtime, runtime], clusterKeyFlags());
  const hub = cluster.node(1);
  const device = cluster.node(2);
  const hubAddress = await link.addressOf(hub.ports.raft, "outside");
  const deviceAddress = await link.addressOf(device.ports.raft, "site");
  await hub.start(["-raft-adv-addr", hubAddress]);
  const flags = ["-raft-adv-addr", deviceAddress, "-raft-non-voter", "-join", hubAddress];
  return { hub, device, launchDevice: () => device.launch(flags) };
}
