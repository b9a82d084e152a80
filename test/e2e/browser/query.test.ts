import { describe, expect, test } from "vitest";
import { hasChromium } from "../../support/chromium.ts";
import { workbook } from "../../support/workbook.ts";
import { music, numbers, sharedDatabase } from "./database.ts";
import { sharedBrowser } from "./tab.ts";

const endless = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n";

describe.skipIf(!hasChromium)("the console", () => {
  const open = sharedBrowser();
  const { at, sql } = sharedDatabase();

  describe("in the Query view", () => {
    test("the SQL editor can stop a running query, and a slow response never replaces a newer result", async () => {
      const tab = await open(at("query"));
      await tab.run(endless);
      await tab.shows(".count", "Running…");
      await tab.button("Stop").click();
      await tab.shows(".fault", "Stopped.");

      const { promise: released, resolve: release } = Promise.withResolvers<void>();
      const { promise: answered, resolve: answer } = Promise.withResolvers<void>();
      await tab.page.route("**/db/query?*", async (route) => {
        const isSlow = route.request().postData()?.includes("'slow'");
        if (isSlow) await released;
        await route.continue();
        if (isSlow) answer();
      });
      await tab.run("SELECT 'slow'");
      await tab.run("SELECT 'fast'");
      await tab.shows(tab.cell(1, 1), "fast");
      release();
      await answered;
      // The slow request was sent before this commit.
      await sql("CREATE TABLE later (a)");
      await tab.shows(".tables", "later");
      expect(await tab.row(1)).toEqual(["fast"]);
    });

    test("the Live and Chart buttons run the edited query, but never run a write", async () => {
      await sql(...music);
      const tab = await open(at("query?sql=SELECT+*+FROM+track"));
      const rewrite = (text: string): Promise<void> => tab.run(text, "End");
      await tab.shows(".count", "4 rows");
      await rewrite("SELECT name, id FROM artist");
      await tab.button("Live").click();
      await tab.shows(".count", "3 rows");
      await rewrite("SELECT name, id FROM artist WHERE id < 3");
      await tab.button("Chart").click();
      await tab.shows(".count", "2 rows");

      await rewrite("INSERT INTO artist VALUES (0, 'Nobody')");
      await tab.button("Live").click();
      await tab.button("Live").click();
      await sql("DELETE FROM artist WHERE id = 1");
      await tab.shows(".count", /^1 row/);
      expect(await sql("SELECT id FROM artist")).toEqual([[2], [3]]);
    });

    test("the SQL editor completes names, runs the statement at the cursor, and shows each result of a script", async () => {
      await sql(...music);
      const tab = await open(at("query"));
      await tab.shows(".tables", "track");
      await tab.run("SELECT 1 AS one;\nSELECT id, id, released, zeroblob(50000) FROM track WHERE rel", "Control+Space");
      await tab.shows(".cm-tooltip [aria-selected]", "released");
      // The editor takes no suggestion in the first 75 ms after its list has changed. Tab then leaves the editor.
      const complete = async (): Promise<string | null> => {
        await tab.page.getByRole("textbox", { name: "SQL" }).press("Control+Space");
        await tab.page.waitForTimeout(500);
        await tab.press("Tab");
        return tab.page.locator(".cm-content").textContent();
      };
      await expect.poll(complete).toMatch(/WHERE released$/);
      await tab.page.getByRole("textbox", { name: "SQL" }).press("Control+Enter");
      await expect.poll(() => tab.row(1)).toEqual(["1", "1", "1965-10-01", "BLOB · 50 kB"]);
      expect(await tab.row(0)).toEqual(["id", "id", "released", "zeroblob(50000)"]);
      await tab.press("Control+Shift+Enter");
      await tab.button("1. SELECT: 1 row").click();
      await expect.poll(() => tab.row(0)).toEqual(["one"]);

      await tab.run(
        "INSERT INTO artist (name) VALUES ('a;b'); INSERT INTO artist (name) VALUES (NULL)",
        "Control+Shift+Enter",
      );
      await tab.shows(".fault", /NOT NULL constraint failed.*\nNone of the statements has changed anything/);
      expect(await sql("SELECT count(*) FROM artist")).toEqual([[3]]);
    });

    test("the SQL editor confirms a DELETE with its row count, and never runs a write from the URL unprompted", async () => {
      await sql(...music);
      const tab = await open(at(`query?sql=${encodeURIComponent("DELETE FROM track WHERE price < 5")}`));
      await tab.shows(".cm-content", "DELETE FROM track");
      await tab.shows(".tables", "track 4");
      await tab.press("Control+Enter");
      await tab.shows(".proposal p", "This deletes 2 of 4 rows of track.");
      await tab.press("Escape");
      expect(await sql("SELECT count(*) FROM track")).toEqual([[4]]);
      await tab.press("Control+Enter");
      await tab.button("Delete 2 rows").click();
      await tab.shows(".count", "2 rows deleted");
      await tab.run("DROP TABLE artist");
      await tab.shows(".proposal p", "This drops the table artist with its 3 rows.");
      tab.expected.push(/status of 409.*rollback/);
      await tab.run(`UPDATE track SET price = (${endless})`);
      await tab.shows(".proposal p", "This changes rows of track.");
      expect(await sql("INSERT INTO artist (name) VALUES ('not blocked')", "SELECT count(*) FROM track")).toEqual([
        [2],
      ]);
    });

    test("the SQL editor rolls back the dry run of a DELETE when its response times out", async () => {
      await sql(...music);
      const tab = await open(at("query"));
      tab.expected.push(/status of 409.*rollback/);
      await tab.page.route("**/db/execute?tx=*", (route) => void route.fetch());
      const rollbacks: number[] = [];
      tab.page.on("response", (response) => {
        if (response.url().includes("rollback")) rollbacks.push(response.status());
      });
      await tab.run("DELETE FROM track");
      await tab.shows(".proposal p", "This deletes rows of track.");
      await expect.poll(() => rollbacks).toContain(200);
    });

    test("the SQL editor refuses to start a query while a write is still running", async () => {
      await sql(...music);
      const tab = await open(at("query"));
      const { promise: released, resolve: release } = Promise.withResolvers<void>();
      await tab.page.route("**/db/request?*", (route) => released.then(() => route.continue()));
      await tab.run("INSERT INTO artist (name) VALUES ('Sade')");
      await tab.shows(".count", "Running…");
      await tab.run("SELECT 1");
      await tab.shows(".notice, .count", /still running|1 row in/);
      release();
      expect(await tab.page.locator(".notice").allTextContents()).toEqual([expect.stringContaining("still running")]);
      await tab.shows(".count", "1 row added");
    });

    test("the SQL editor saves a named query together with its chart", async () => {
      const tab = await open(at(`query?chart&sql=${encodeURIComponent("SELECT 'tea', 3")}`));
      await tab.button("Name this query").click();
      await tab.press(..."Teas", "Enter");
      await tab.button("Table").click();
      await tab.run("SELECT 'other'");
      await tab.shows(tab.cell(1, 1), "other");
      await tab.page.reload();
      await tab.link("Teas").click();
      await tab.shows(".bars", "tea 3");
    });

    test("the SQL editor fetches the first 10,000 of 100,000 rows, and exports all of them", async () => {
      const tab = await open(at("query"));
      const answer = tab.page.waitForResponse((response) => response.request().postData()?.includes("100000") ?? false);
      await tab.run(`${numbers(100_000)} SELECT i, i + 9007199254740992 AS big FROM n`);
      await tab.shows(".count", "The first 10,000 rows");
      expect((await (await answer).json()).results[0].values).toHaveLength(10_000);
      expect(String(await tab.download(tab.button("JSON")))).toMatch(/\{"i": 100000, "big": 9007199254840992\}\n\]\n$/);
    });
  });

  describe("with a file", () => {
    test("the console imports a large Excel sheet, and appends a file to an existing table atomically", async () => {
      const tab = await open(at());
      await tab.button("Open the shop").waitFor();
      await tab.drop("stock.xlsx", workbook(8000));
      await tab.button("Import 8,000 rows").click();
      await expect.poll(() => tab.row(1)).toEqual(["1", "02", "2.5", "2026-01-01"]);

      await tab.drop("more.csv", "id,code\n9000,a\n1,b\n");
      await tab.page.getByLabel("New table").fill("stock");
      tab.expected.push(/status of 400.*db\/import/);
      await tab.press("Enter");
      await tab.shows("dialog .fault", "Line 3: UNIQUE constraint failed");
      expect(await sql("SELECT count(*) FROM stock")).toEqual([[8000]]);
      await tab.press("Escape");
      await tab.drop("codes.csv", "a;b\n1.234;5\n");
      await tab.page.getByLabel("Decimal mark").selectOption("point");
      await tab.page.getByLabel("Type of b").selectOption("text");
      await tab.shows("dialog code", "a REAL, b TEXT");
      await tab.button("Import 1 row").click();
      await expect.poll(() => sql("SELECT * FROM codes").catch(() => null)).toEqual([[1, 1.234, "5"]]);
      // The end of an import closes the dialog, whichever file it shows by then.
      await tab.page.getByLabel("Decimal mark").waitFor({ state: "detached" });
      await tab.drop("notes.csv", 'a,b\n1,"open\n2,3\n');
      await tab.shows("dialog .fault", "The quote in line 2 is never closed.");
    });
  });
});
