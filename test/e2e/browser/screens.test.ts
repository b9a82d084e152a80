/** What the console shows about its node, the databases and the guests, and that a telephone reaches all of it. */
import { describe, expect, test } from "vitest";
import { bareGuest, guestSecret } from "../../support/bare-guest.ts";
import { hasChromium } from "../../support/chromium.ts";
import { startCluster } from "../../support/cluster-fixture.ts";
import { adminToken } from "../../support/cluster-key.ts";
import { asAdmin, clusterKeyFlags } from "../../support/secured-cluster.ts";
import { music } from "./database.ts";
import { connectionLost, sharedBrowser, telephone } from "./tab.ts";

describe.skipIf(!hasChromium)("the console", () => {
  const open = sharedBrowser();

  test("the console shows the first named database, its node's death, and no old events after the restart", async () => {
    const node = (await startCluster(["bun"])).node(1);
    const tab = await open(`${node.url}/console/`);
    await tab.shows(".welcome", /^This database is empty/);
    await fetch(`${node.url}/databases/shop`, { method: "POST" });
    await tab.shows(".welcome", /^Choose a database.*shop/);
    await tab.button("Default database: switch the database").waitFor();

    await tab.link("Cluster").click();
    await tab.shows(".members tbody", /leader.*in step/);
    tab.expected.push(connectionLost);
    await node.kill();
    await tab.shows(".members .bad", /^ n1 .*no answer[\d,]*$/);
    await tab.shows(".health", /^No report$/);
    await node.start();
    await tab.shows(".members tbody", /leader.*in step/);
    await tab.shows(".events li", /^\S+ n1 became the leader\n\S+ n1 started$/);
  });

  test("on a telephone, the console shows a guest's database, all tabs, the exports and the history", async () => {
    const hub = (await startCluster(["bun"], clusterKeyFlags())).node(1);
    await asAdmin(hub, "/db/execute", music);
    await asAdmin(hub, "/databases/shop-7", {});
    await bareGuest(hub, await guestSecret(hub, "till", { db: "shop-7" }));
    await bareGuest(hub, await guestSecret(hub, "office"));
    const tab = await open("about:blank", telephone);
    const headers = { "X-Quolite-Console": "1" };
    await tab.page.request.post(`${hub.url}/console/session`, { data: { token: adminToken }, headers });

    await tab.page.goto(`${hub.url}/console/#cluster`);
    const databases = tab.page.locator(".guests tbody td:nth-child(2):visible");
    await tab.shows(databases, /^all$/m);
    await tab.page.getByLabel("Filter guests").fill("SHOP-7");
    await tab.shows(databases, /^shop-7$/);
    await tab.shows(".top nav", /TokensRejections$/);
    expect(await tab.cutOff()).toEqual([]);

    await tab.page.goto(`${hub.url}/console/#data/artist`);
    expect(String(await tab.download(tab.button("Export CSV")))).toContain("Nina Simone");
    expect(await tab.cutOff()).toEqual([]);

    await tab.link("Query").click();
    await tab.run("SELECT title FROM track");
    expect(String(await tab.download(tab.button("CSV")))).toContain("Sinnerman");
    await tab.shows(".history:visible", "SELECT title FROM track");
    expect(await tab.cutOff()).toEqual([]);
  });
});
