/** The console with a huge table, and on a node with little memory. */

import { describe, expect, onTestFinished, test } from "vitest";
import { hasChromium } from "../../support/chromium.ts";
import { idleCluster } from "../../support/cluster-fixture.ts";
import { MemoryGroup } from "../../support/memory-group.ts";
import { numbers, sharedDatabase } from "./database.ts";
import { sharedBrowser } from "./tab.ts";

describe.skipIf(!hasChromium)("the console", () => {
  const open = sharedBrowser();
  const { at, sql } = sharedDatabase();

  test("the data grid scrolls to, filters and edits the last of ten million rows", { timeout: 900_000 }, async () => {
    await sql(
      "CREATE TABLE huge (id INTEGER PRIMARY KEY, note)",
      `${numbers(10_000_000)} INSERT INTO huge SELECT i, i % 1000 FROM n`,
    );
    const tab = await open(at("data/huge"));
    // The console counts by itself only if that is quick.
    await expect
      .poll(
        async () => {
          if (await tab.button("Count").isVisible())
            await tab
              .button("Count")
              .click({ timeout: 1_000 })
              .catch(() => undefined);
          return tab.page.locator(".count").textContent();
        },
        { interval: 2_000 },
      )
      .toContain("10,000,000 rows");
    await tab.cell(1, 1).hover();
    await tab.page.mouse.wheel(0, 900);
    await expect.poll(async () => (await tab.cell(31, 1).boundingBox())?.y).toBeLessThan(160);
    await tab.page.getByRole("grid").press("Control+End");
    await tab.shows(tab.cell(10_000_000, 1), "10000000");
    await tab.press("ArrowUp", ..."last", "Control+s");
    await tab.button("Save as text").click();
    await tab.shows(".notice", "Saved 1 row");
    await sql("UPDATE huge SET note = 'live' WHERE id = 10000000");
    await tab.shows(tab.cell(10_000_000, 2), "live");
    await tab.page.getByRole("columnheader", { name: "note" }).click();
    await tab.shows(tab.cell(1, 1), /^1000$/);
    // This waits for a second sort of all rows, which can take minutes beside other tests. The test's own limit still holds.
    const byRowids = tab.page.waitForRequest((request) => request.postData()?.includes("WHERE id IN (") ?? false, {
      timeout: 0,
    });
    await tab.page.evaluate("document.querySelector('.grid').scrollTop = 9000");
    await byRowids;
    await tab.shows(tab.cell(15_010, 1), /^5010001$/);
    await tab.press("/", ..."note = 'last'", "Enter");
    await expect.poll(() => tab.row(1)).toEqual(["9999999", "last"]);
  });

  test("the console loads the example and imports 5 MB on the executable with 128 MB of memory", async ({ skip }) => {
    const group = MemoryGroup.create(128 * 1024 * 1024);
    if (group === null) return skip("this machine can't limit a group's memory");
    onTestFinished(() => group.remove());
    const cluster = await idleCluster(["compiled"], [], group.under);
    await cluster.formUp();
    const tab = await open(cluster.node(1).url);
    await tab.button("Open the shop").click();
    await tab.shows(tab.cell(1, 1), /^(?!240)\d{3}$/);
    await tab.button("Stop purchases").click();
    await tab.drop("notes.csv", `note\n${`${"tea ".repeat(25)}\n`.repeat(50_000)}`);
    await tab.button("Import 50,000 rows").click();
    await tab.shows(".count, .fault", "50,000 rows");
    await tab.link("Edit as query").click();
    await tab.shows(".count, .fault", "The first 10,000 rows");
  });
});
