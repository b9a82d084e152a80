/** Imports that are interrupted while the node works on them. */
import { describe, expect, test } from "vitest";
import { hasChromium } from "../../support/chromium.ts";
import { startCluster } from "../../support/cluster-fixture.ts";
import { rowsOf } from "./database.ts";
import { connectionLost, sharedBrowser, type Tab } from "./tab.ts";

const table = "CREATE TABLE stock (code INTEGER, name TEXT)";
const file = `code,name\n${Array.from({ length: 5000 }, (_, at) => `${at},item ${at}\n`).join("")}`;
const counted = "SELECT count(*), count(DISTINCT code) FROM stock";

/** Makes an import take minutes after it has begun to write. */
const slowTrigger = `CREATE TRIGGER slow AFTER INSERT ON stock WHEN new.code = 4000 BEGIN
  SELECT max(i) FROM (WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1e10) SELECT i FROM n); END`;

describe.skipIf(!hasChromium)("an import in the console", () => {
  const open = sharedBrowser();

  async function prepare(url: string, nodeCount: number): Promise<Tab> {
    const tab = await open(`${url}/console/#data/stock`);
    await tab.shows(".health", `${nodeCount} node`);
    await tab.shows(".tables", "stock");
    await tab.drop("stock.csv", file);
    await tab.page.getByLabel("New table").fill("stock");
    return tab;
  }

  test.each(["before it gets the file", "after the commit"])(
    "the import stores each row once if the leader dies %s",
    async (moment) => {
      const cluster = await startCluster(["bun", "bun", "bun"]);
      const leader = await cluster.leader();
      await rowsOf(leader.url, table);
      const tab = await prepare(leader.url, 3);
      tab.expected.push(connectionLost);
      await tab.page.route(`${leader.url}/db/import?*`, async (route) => {
        // The browser doesn't hand the content of a file to a route.
        if (moment === "after the commit") expect((await route.fetch({ postData: file })).status()).toBe(200);
        await leader.kill();
        await route.abort("connectionreset");
      });
      await tab.button("Import 5,000 rows").click();
      await tab.shows(".notice, dialog .fault", "Imported 5,000 rows into stock");
      expect(leader.isUp).toBe(false);
      expect(await rowsOf((await cluster.leader()).url, counted)).toEqual([[5000, 5000]]);
    },
  );

  test("Escape ends the node's work on an import, and rolls its rows back", async () => {
    const { url } = (await startCluster(["bun"])).node(1);
    await rowsOf(url, table, slowTrigger);
    const tab = await prepare(url, 1);
    await tab.button("Import 5,000 rows").click();
    const activity = async (): Promise<string> => (await fetch(`${url}/activity`)).text();
    await expect.poll(activity, { timeout: 30_000 }).toMatch(/INSERT[^"]*stock/i);
    await tab.press("Escape");
    await tab.shows(".notice", "Stopped the import");
    // This write waits for the lock that the import holds.
    expect(await rowsOf(url, "INSERT INTO stock VALUES (-1, 'after')", counted)).toEqual([[1, 1]]);
  });
});
