import { describe, expect, test } from "vitest";
import { open as connect } from "../../../src/runtime/web/client.ts";
import { hasChromium } from "../../support/chromium.ts";
import { startCluster } from "../../support/cluster-fixture.ts";
import { post } from "../../support/node-fixture.ts";
import { variant } from "../../support/variants.ts";
import { music } from "./database.ts";
import { sharedBrowser, telephone } from "./tab.ts";

describe.skipIf(!hasChromium)("the console", () => {
  const open = sharedBrowser();

  test("the console lists named databases, and reads and writes in the selected one", async () => {
    const { url } = (await startCluster(["bun"])).node(1);
    const db = await connect({ url, schema: "CREATE TABLE artist(name); INSERT INTO artist VALUES('first')" });
    await db.databases.create("template");
    await post(url, "/db/execute?db=template", music);
    for (let nth = 10; nth < 22; nth++) await db.databases.create(`customer-${nth}`, { from: "template" });

    const tab = await open(`${url}/console/`);
    await tab.button("Default database: switch the database").click();
    await tab.shows(
      ".palette",
      /^Default database.*customer-10 version 0, \d+ kB.*customer-19 version 0, \d+ kBThere are more/,
    );
    expect(await tab.violations()).toEqual([]);
    await tab.press(..."customer-21");
    await tab.shows(".palette", /^customer-21 version 0, \d+ kB$/);
    await tab.press("Enter");
    await tab.shows(".side", /^customer-21.*track 4/);
    await tab.link("Query").click();
    await tab.run("INSERT INTO artist(name) VALUES('new')");
    const added = "SELECT name FROM artist WHERE name = 'new'";
    await expect.poll(() => db.database("customer-21").query(added)).toHaveLength(1);
    expect([await db.query(added), await db.database("template").query(added)]).toEqual([[], []]);
    await db.close();

    await tab.page.setViewportSize(telephone.viewport);
    await tab.page.getByLabel("Find a table").waitFor({ state: "hidden" });
    await tab.button("customer-21: switch the database").click();
    await tab.page.getByPlaceholder("Go to a database").waitFor();

    tab.expected.push(/status of 404 .*db=templat\b/);
    await tab.page.goto(`${url}/console/?db=templat`);
    await tab.shows("main .empty", /no such database: templat$/);
  });

  variant("the console offers the named databases with their versions if the default one is empty", async () => {
    const { url } = (await startCluster(["bun"])).node(1);
    const db = await connect({ url });
    for (let nth = 10; nth < 22; nth++) await db.databases.create(`customer-${nth}`);
    await db.database("customer-11").migrate(["CREATE TABLE orders(item)", "CREATE TABLE wishes(item)"]);
    await db.close();
    const tab = await open(`${url}/console/`);
    await tab.shows(".welcome", /^Choose a database.*finds the others.*customer-11\s*version 2, \d+ kB/);
    expect(await tab.violations()).toEqual([]);
    await tab.link("Open customer-10").click();
    await tab.shows(".welcome", /^This database is empty/);
  });
});
