/** What the console shows about a cluster whose nodes die and return, and about a lock that stalls other databases. */
import { describe, expect, test } from "vitest";
import { open as connect } from "../../../src/runtime/web/client.ts";
import { hasChromium } from "../../support/chromium.ts";
import { startCluster } from "../../support/cluster-fixture.ts";
import { adminToken } from "../../support/cluster-key.ts";
import { post } from "../../support/node-fixture.ts";
import { clusterKeyFlags } from "../../support/secured-cluster.ts";
import { connectionLost, sharedBrowser } from "./tab.ts";

describe.skipIf(!hasChromium)("the console", () => {
  const open = sharedBrowser();

  test("the console of a dead follower knows no member's state, and later shows only what that node has witnessed", async () => {
    const cluster = await startCluster(["bun", "bun", "bun"], clusterKeyFlags());
    const node = cluster.node(3);
    const tab = await open("about:blank");
    tab.expected.push(connectionLost, /status of 401/);
    async function logIn(): Promise<void> {
      await tab.page.goto("about:blank");
      const headers = { "X-Quolite-Console": "1" };
      await tab.page.request.post(`${node.url}/console/session`, { data: { token: adminToken }, headers });
      await tab.page.goto(`${node.url}/console/#cluster`);
    }
    await logIn();
    await tab.shows(".count", "3 of 3 nodes answer");

    await node.kill();
    await tab.shows(".members .bad", new RegExp(`^ ${node.id} .*no answer[\\d,]*$`));
    await tab.shows(".members tbody tr:not(.bad)", /^.*unknown[\d,]*\n.*unknown[\d,]*$/);
    await tab.shows(".try code", /^$/);

    const join = ["-join", cluster.node(1).raftAddress];
    const missed = await cluster.add("bun");
    await missed.start(join);
    await node.start();
    await logIn();
    await tab.shows(".count", "4 of 4 nodes answer");
    const witnessed = await cluster.add("bun");
    await witnessed.start(join);
    await tab.shows(".events", `${witnessed.id} joined`);
    const events = await tab.page.locator(".events li").allTextContents();
    expect(events.filter((text) => text.endsWith("joined"))).toHaveLength(1);
    // A busy machine may cause a real election, which follows a time without a leader.
    expect(events.at(-2)).not.toContain("became the leader");
  });

  test("the console warns while a migration of the default database stalls a write to a named one", async () => {
    const { url } = (await startCluster(["bun"], ["-tx-lock-max", "2m", "-tx-age-max", "2m"])).node(1);
    const db = await connect({ url });
    await db.databases.create("shop");
    const tab = await open(`${url}/console/#cluster`);
    let write = Promise.resolve("");
    await db.transaction(async (migration) => {
      await migration.execute("CREATE TABLE notes (text)");
      write = post(url, "/db/execute?db=shop&timeout=2m", ["CREATE TABLE sales (item)"]);
      await tab.shows(".outage", "holds the write lock of the default database, which blocks the other databases too.");
    });
    expect(await write).not.toContain("error");
    await tab.shows(".outage", /^$/);
    await db.close();
  });
});
