/** The first five minutes of a user: the example, an edit, a live chart, a file, a link, and the death of the leader. */

import { describe, expect, test } from "vitest";
import { hasChromium } from "../../support/chromium.ts";
import { startCluster } from "../../support/cluster-fixture.ts";
import type { ClusterProcess } from "../../support/cluster-process.ts";
import { isFullTier } from "../../support/tier.ts";
import { firstInCi, variant } from "../../support/variants.ts";
import { music, rowsOf } from "./database.ts";
import { connectionLost, sharedBrowser, type Tab } from "./tab.ts";

const byCountry = "SELECT country, count(*) AS purchases FROM purchase GROUP BY country ORDER BY 2 DESC";
const suppliers = "name;zip;price\r\nMüller & Söhne;01234;1.234,50\r\nTea House;80331;7,2\r\n";

/** The same steps with the mouse, or with keys only. */
interface Hands {
  readonly push: (tab: Tab, name: string, key?: string) => Promise<void>;
  readonly follow: (tab: Tab, name: string) => Promise<void>;
  readonly goTo: (tab: Tab, name: string) => Promise<void>;
  readonly editThirdName: (tab: Tab, text: string) => Promise<void>;
  readonly save: (tab: Tab) => Promise<void>;
  readonly run: (tab: Tab) => Promise<void>;
  readonly bring: (tab: Tab, name: string, text: string) => Promise<void>;
}

const mouse: Hands = {
  push: (tab, name) => tab.button(name).click(),
  follow: (tab, name) => tab.link(name).click(),
  goTo: (tab, name) =>
    tab
      .link(new RegExp(`^${name}`))
      .first()
      .click(),
  async editThirdName(tab, text) {
    await tab.cell(3, 2).dblclick();
    await tab.page.keyboard.type(text);
    await tab.cell(1, 1).click();
  },
  save: (tab) => tab.button("Save").click(),
  run: (tab) => tab.button("Run").click(),
  bring: (tab, name, text) => tab.drop(name, text),
};

const keys: Hands = {
  push: (tab, name, key) => tab.tabTo(tab.button(name), key).then(() => tab.press("Enter")),
  follow: (tab, name) => tab.tabTo(tab.link(name), "Shift+Tab").then(() => tab.press("Enter")),
  goTo: (tab, name) => tab.press("Control+k", ...name, "Enter"),
  editThirdName: (tab, text) => tab.press("ArrowDown", "ArrowDown", "ArrowRight", ...text, "Enter"),
  save: (tab) => tab.press("Control+s"),
  run: (tab) => tab.press("Control+Enter"),
  async bring(tab, name, text) {
    const chooser = tab.page.waitForEvent("filechooser");
    await tab.tabTo(tab.page.getByLabel("choose one"), "Shift+Tab");
    await tab.press("Space");
    await (await chooser).setFiles({ name, mimeType: "text/csv", buffer: Buffer.from(text) });
  },
};

/** Waits until the text of the matching elements changes. */
async function changes(tab: Tab, selector: string): Promise<void> {
  const text = async (): Promise<string> => (await tab.page.locator(selector).allTextContents()).join();
  await tab.shows(selector, /\S/);
  const before = await text();
  await expect.poll(text).not.toBe(before);
}

describe.skipIf(!hasChromium)("the console", () => {
  const open = sharedBrowser();

  test.each([
    ["the mouse", mouse, ["node", "deno", "bun"]],
    ...(isFullTier ? ([["the keyboard only", keys, ["deno", "bun", "bun"]]] as const) : []),
  ] as const)(
    "a new user can edit data, draw a chart, import a file and watch a failover in the console, using %s",
    async (_, hands, runtimes) => {
      const cluster = await startCluster(runtimes);
      const leader = await cluster.leader();
      const tab = await open(leader.url);

      await hands.push(tab, "Open the shop");
      await tab.shows(tab.cell(1, 1), /^\d{3}$/);
      await changes(tab, '[aria-rowindex="2"] > :first-child');

      await tab.shows(".tables", /customer 60.*product 10.*purchase \d{3}/);
      await tab.shows(tab.cell(1, 2), /^[A-Z]\w+ [A-Z][a-z]+\d+$/);

      await hands.goTo(tab, "customer");
      await tab.shows(tab.cell(3, 2), "Chen Diaz");
      await hands.editThirdName(tab, "Chen Li");
      await tab.shows(".sql-lines", "UPDATE customer SET name = 'Chen Li' WHERE id = 3");
      // A purchase may replace the commit in the strip at any moment.
      await tab.page.evaluate(`window.strips = [];
      new MutationObserver(() => strips.push(document.querySelector(".latest").textContent))
        .observe(document.querySelector(".strip"), { subtree: true, childList: true, characterData: true })`);
      await hands.push(tab, "Stop purchases", "Shift+Tab");
      await hands.save(tab);
      await expect.poll(() => tab.page.evaluate("strips.join()")).toMatch(/customer 3 +name Chen Diaz Chen Li/);
      expect(await rowsOf(leader.url, "SELECT name FROM customer WHERE id = 3")).toEqual([["Chen Li"]]);
      await hands.push(tab, "Start purchases");

      await hands.follow(tab, "Edit as query");
      // The table's view says "60 rows", too, and stays until the editor is loaded.
      await tab.shows(".count", "60 rows in");
      await tab.shows(".cm-content:focus", "customer");
      await tab.press("Control+a");
      await tab.page.keyboard.type(byCountry);
      await hands.run(tab);
      await tab.shows(".count", "9 rows");
      await hands.push(tab, "Live");
      await hands.push(tab, "Chart");
      await changes(tab, ".bars li");

      await hands.push(tab, "Share");
      await tab.shows(".notice", "Copied the link");
      const colleague = await open(String(await tab.page.evaluate("navigator.clipboard.readText()")));
      await colleague.shows(".cm-content", byCountry);
      await changes(colleague, ".bars li");
      await colleague.page.close();

      await hands.bring(tab, "Suppliers.csv", suppliers);
      await tab.shows(
        "dialog code",
        "CREATE TABLE suppliers (id INTEGER PRIMARY KEY, name TEXT, zip TEXT, price REAL)",
      );
      await hands.push(tab, "Import 2 rows");
      await expect.poll(() => tab.row(1)).toEqual(["1", "Müller & Söhne", "01234", "1234.5"]);

      await hands.goTo(tab, "Cluster");
      await tab.shows(".count", "3 of 3 nodes answer. The cluster survives the failure of 1 voter.");
      await tab.shows(".try code", /^kill \d+$/);
      tab.expected.push(connectionLost);
      await leader.kill();
      await tab.shows(".count", "2 of 3 nodes answer. Writes stop if another voter fails.");
      await tab.shows(".members .bad", new RegExp(`${leader.id}.*no answer`));
      await tab.shows(".events", `${(await cluster.leader()).id} became the leader`);
      await changes(tab, ".latest");

      await hands.push(tab, "Remove the example", "Shift+Tab");
      await tab.shows(".tables", /^Tablessuppliers 2$/);
    },
  );

  /** Adds a row and raises a price. A trigger notes each change that is carried out. */
  async function edit(cluster: ClusterProcess, url: string): Promise<Tab> {
    await rowsOf(
      cluster.node(1).url,
      ...music,
      "CREATE TABLE done (what)",
      "CREATE TRIGGER added AFTER INSERT ON track BEGIN INSERT INTO done VALUES (new.title); END",
      "CREATE TRIGGER changed AFTER UPDATE ON track BEGIN INSERT INTO done VALUES (new.price); END",
    );
    const tab = await open(`${url}/console/#data/track`);
    tab.expected.push(connectionLost);
    await tab.shows(".health", `${cluster.nodes.length} node`);
    await tab.cell(1, 4).click();
    await tab.press(..."7.5", "Enter");
    await tab.button("Add row").click();
    // The panel's code is loaded after the first table.
    await tab.page.locator(".panel :focus").waitFor();
    await tab.page.keyboard.type("Blue");
    return tab;
  }

  test.each(
    firstInCi([
      ["after the commit but before the response", "db/transaction/commit"],
      ["before the commit", "db/request"],
    ] as const),
  )("the console saves edits exactly once if its node, the leader, dies %s", async (_, path) => {
    const cluster = await startCluster(["bun", "bun", "bun"]);
    const leader = await cluster.leader();
    const tab = await edit(cluster, leader.url);
    await tab.page.route(`${leader.url}/${path}?*`, async (route) => {
      await route.fetch();
      await leader.kill();
      await route.abort("connectionreset");
    });
    await tab.press("Control+s");
    await tab.shows(".notice, .fault", "Saved 2 rows");
    expect(leader.isUp).toBe(false);
    expect(await rowsOf((await cluster.leader()).url, "SELECT * FROM done")).toEqual([[7.5], ["Blue"]]);
    await tab.shows(tab.cell(5, 2), "Blue");
  });

  variant("the console's SQL editor runs a write exactly once if the leader dies before it responds", async () => {
    const cluster = await startCluster(["bun", "bun", "bun"]);
    const leader = await cluster.leader();
    await rowsOf(leader.url, "CREATE TABLE done (what)");
    const tab = await open(`${leader.url}/console/#query`);
    tab.expected.push(connectionLost);
    await tab.shows(".health", "3 node");
    await tab.page.route(`${leader.url}/db/request?*`, async (route) => {
      await route.fetch();
      await leader.kill();
      await route.abort("connectionreset");
    });
    await tab.run("INSERT INTO done VALUES ('once') RETURNING what");
    await tab.shows(tab.cell(1, 1), "once");
    expect(leader.isUp).toBe(false);
    expect(await rowsOf((await cluster.leader()).url, "SELECT * FROM done")).toEqual([["once"]]);
  });

  variant(
    "the console saves edits exactly once if a single node restarts before it acknowledges the commit",
    async () => {
      const cluster = await startCluster(["bun"]);
      const node = cluster.node(1);
      const tab = await edit(cluster, node.url);
      await tab.page.route(
        "**/db/transaction/commit?*",
        async (route) => {
          await route.fetch();
          await node.kill();
          await node.start();
          await route.abort("connectionreset");
        },
        { times: 1 },
      );
      await tab.press("Control+s");
      await tab.shows(".notice, .fault", "Saved 2 rows");
      expect(await rowsOf(node.url, "SELECT * FROM done")).toEqual([[7.5], ["Blue"]]);
    },
  );

  variant("the console fails over from a hung node, and saves edits through another node", async () => {
    const cluster = await startCluster(["bun", "bun", "bun"]);
    const leader = await cluster.leader();
    const tab = await edit(cluster, leader.url);
    leader.pause();
    await tab.press("Control+s");
    await tab.shows(".notice, .fault", "Saved 2 rows");
    leader.resume();
    expect(await rowsOf((await cluster.leader()).url, "SELECT * FROM done")).toEqual([[7.5], ["Blue"]]);
  });
});
