/** Work that the console starts: it starts once, it can be stopped, and the page tells what has become of it. */
import type { Request } from "playwright-core";
import { describe, expect, test } from "vitest";
import { hasChromium } from "../../support/chromium.ts";
import { sharedDatabase } from "./database.ts";
import { sharedBrowser, type Tab } from "./tab.ts";

/** Holds the requests to an address forever. `held` resolves when the first one has come. */
async function hold(tab: Tab, pattern: string, body = ""): Promise<{ readonly held: Promise<Request> }> {
  const { promise: held, resolve } = Promise.withResolvers<Request>();
  await tab.page.route(pattern, (route) =>
    (route.request().postData() ?? "").includes(body) ? resolve(route.request()) : route.continue(),
  );
  return { held };
}

describe.skipIf(!hasChromium)("the console", () => {
  const open = sharedBrowser();
  const { at, sql } = sharedDatabase();

  test("Run writes once for a double click or a repeated key, even if the node answers between the two", async () => {
    await sql("CREATE TABLE t (a)");
    const tab = await open(at("query"));
    const { mouse, keyboard } = tab.page;
    /** The result of a query comes after that of any write before it, and a query is refused while a write runs. */
    async function expectRows(count: number): Promise<void> {
      await tab.run("SELECT 'has ' || count(*) FROM t");
      await tab.shows(tab.cell(1, 1), `has ${count}`);
    }

    await tab.run("INSERT INTO t VALUES (1)", "End");
    await tab.button("Run").click();
    await tab.shows(".count", "1 row added");
    await mouse.down({ clickCount: 2 });
    await mouse.up({ clickCount: 2 });
    await expectRows(1);

    await tab.run("INSERT INTO t VALUES (2)", "End");
    await keyboard.down("Control");
    await keyboard.down("Enter");
    await tab.shows(".count", "1 row added");
    await keyboard.down("Enter");
    await keyboard.up("Enter");
    await keyboard.up("Control");
    await expectRows(2);

    // The events carry their own times, so that the speed of the machine doesn't matter.
    const devTools = await tab.page.context().newCDPSession(tab.page);
    const startSeconds = Date.now() / 1000 + 60;
    const pressAt = (seconds: number): Promise<unknown> =>
      devTools.send("Input.dispatchKeyEvent", {
        type: "rawKeyDown",
        modifiers: 2,
        key: "Enter",
        code: "Enter",
        windowsVirtualKeyCode: 13,
        timestamp: startSeconds + seconds,
      });
    await tab.run("INSERT INTO t VALUES (3) RETURNING 'row ' || rowid", "End");
    await pressAt(0);
    await tab.shows(tab.cell(1, 1), "row 3");
    await pressAt(0.2);
    await pressAt(1);
    await tab.shows(tab.cell(1, 1), "row 4");
    expect(await tab.page.locator(".notice").count()).toBe(0);
    await expectRows(4);
  });

  test("a script with an error says which of its statements have taken effect", async () => {
    await sql("CREATE TABLE t (a NOT NULL)");
    const tab = await open(at("query"));
    const inserts = "INSERT INTO t VALUES (1); INSERT INTO t VALUES (NULL); INSERT INTO t VALUES (2)";
    await tab.run(`BEGIN; ${inserts}; COMMIT`, "Control+Shift+Enter");
    await tab.shows(".fault", /NOT NULL.*\nNone of the statements has changed anything/);
    await tab.shows(".result-tabs", "2. INSERT: undone");
    expect(await sql("SELECT a FROM t")).toEqual([]);

    await tab.run(`BEGIN; COMMIT; ${inserts}`, "Control+Shift+Enter");
    await tab.shows(".fault", /NOT NULL.*\nStatements 3 and 5 have taken effect/);
    expect(await sql("SELECT a FROM t")).toEqual([[1], [2]]);
  });

  test("an export can be stopped from another view, and a stopped query leaves no older result", async () => {
    const tab = await open(at("query"));
    await tab.run("SELECT 'long'");
    await tab.shows(tab.cell(1, 1), "long");
    const { held } = await hold(tab, "**/db/query?*", "'long'");
    await tab.button("CSV").click();
    const request = await held;
    await tab.button("JSON").click();
    await tab.shows(".notice", "Another export is still running");
    await tab.link("Changes").click();
    await tab.button("Stop the export").click();
    await expect.poll(() => request.failure()?.errorText).toBe("net::ERR_ABORTED");
    await tab.shows(".notice", /^Stopped the export$/);

    await tab.link("Query").click();
    await tab.shows(tab.cell(1, 1), "long");
    await tab.button("Run").click();
    await tab.button("Stop").click();
    await tab.shows(".fault", "Stopped.");
    expect(await tab.page.locator(".result, .tools .count").allTextContents()).toEqual(["", ""]);
  });

  test.each(["Escape", "Stop"])("%s stops an import", async (how) => {
    const tab = await open(at("query"));
    await tab.button("Run").waitFor();
    const { held } = await hold(tab, "**/db/import?*");
    await tab.drop("stock.csv", "a,b\n1,2\n");
    await tab.button("Import 1 row").click();
    const request = await held;
    await (how === "Stop" ? tab.button("Stop").click() : tab.press("Escape"));
    await tab.shows(".notice", /^Stopped the import.*look at stock/);
    await expect.poll(() => request.failure()?.errorText).toBe("net::ERR_ABORTED");
  });

  test("the editor completes names with letters outside ASCII", async () => {
    await sql("CREATE TABLE bücher (größe, titel)", "CREATE TABLE other (tiger)");
    const tab = await open(at("query"));
    await tab.shows(".tables", "bücher");
    for (const [text, offered] of [
      ["SELECT * FROM büc", /^bücher$/],
      ["SELECT * FROM bücher WHERE grö", /^größe$/],
      ["SELECT * FROM bücher AS b, other WHERE b.ti", /^titel$/],
      ['SELECT * FROM "büc', /^"bücher"$/],
      ["SELECT * FROM bücher WHER", /^WHERE\b/],
    ] as const) {
      await tab.run(text, "Control+Space");
      await tab.shows(".cm-completionLabel", offered);
    }
  });

  test("a chart's labels keep small numbers and the digits of large integers", async () => {
    const tab = await open(at("query"));
    await tab.run("VALUES ('small', 0.004), ('large', 9007199254740993)");
    await tab.button("Chart").click();
    await tab.shows(".bars b", /^0\.004\n9,007,199,254,740,993\.00$/);
  });
});
