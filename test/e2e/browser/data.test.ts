import { describe, expect, test } from "vitest";
import { hasChromium } from "../../support/chromium.ts";
import { post } from "../../support/node-fixture.ts";
import { variant } from "../../support/variants.ts";
import { music, numbers, sharedDatabase } from "./database.ts";
import { sharedBrowser, telephone } from "./tab.ts";

const png =
  "89504e470d0a1a0a0000000d4948445200000001000000010806000000 1f15c4890000000d49444154789c63e04e3eff1f000418023ded9fe7a50000000049454e44ae426082".replace(
    " ",
    "",
  );

describe.skipIf(!hasChromium)("the console's Data view", () => {
  const open = sharedBrowser();
  const { at, sql } = sharedDatabase();

  test("the data grid shows values as stored, and updates live until the user pauses it", async () => {
    await sql(...music);
    const tab = await open(at());
    await expect.poll(() => tab.row(1)).toEqual(["1", "Sinnerman", "Nina Simone1", "1.5", "1965-10-01"]);
    expect(await tab.row(3)).toEqual(["3", "Jóga", "Björk3", "2.0", "NULL"]);
    expect(await tab.row(4)).toEqual(["4", "Lost", "missing99", "NULL", "empty"]);

    const points =
      await tab.page.evaluate(`[...document.querySelectorAll('.row [aria-colindex="4"] span')].slice(0, 3).map(({ firstChild }) => {
      const range = new Range();
      range.setStart(firstChild, firstChild.data.indexOf("."));
      return Math.round(range.getBoundingClientRect().left);
    })`);
    expect(new Set(points as number[]).size).toBe(1);
    expect((await tab.cell(1, 5).locator("span").boundingBox())?.height).toBeLessThan(20);

    await sql("UPDATE track SET price = 3 WHERE id = 2", "UPDATE artist SET name = 'Miles' WHERE id = 2");
    await tab.shows(".changed", /^3\.0$/);
    await tab.shows(tab.cell(2, 3), "Miles2");
    await sql("ALTER TABLE track ADD COLUMN plays INTEGER DEFAULT 7");
    await tab.shows(tab.cell(2, 6), "7");

    await tab.button("Live").click();
    await sql("DELETE FROM track WHERE id = 1");
    await tab.shows(".tables", "track 3");
    expect(await tab.cell(1, 2).textContent()).toBe("Sinnerman");
    await tab.button("Live").click();
    await tab.shows(tab.cell(1, 2), "So What");
  });

  test("the console neither lists nor opens the staging table of an import in progress", async () => {
    await sql("CREATE TABLE _quolite_import_1798596256169_9395834d (line INTEGER PRIMARY KEY)", ...music);
    const tab = await open(at());
    await tab.shows(".tables", "track");
    expect(await tab.page.locator(".tables").textContent()).not.toContain("_quolite_import_");
    await tab.shows(tab.cell(1, 2), "Sinnerman");
  });

  test("the data grid filters, sorts and follows foreign keys, and keeps that state in the URL", async () => {
    await sql(...music);
    const tab = await open(at("data/track"));
    await tab.shows(".count", "4 rows");
    await tab.press("/", ..."what", "Enter");
    await tab.shows(".count", "1 of 4 rows");
    await tab.page.getByLabel("Filter").fill("price >");
    await tab.shows(".fault", "syntax error");
    await tab.page.getByLabel("Filter").fill("price > 1.7");
    await tab.shows(".query-line code", "SELECT * FROM track WHERE price > 1.7");
    await tab.press("Enter", "ArrowUp", "ArrowRight", "Enter");
    await tab.shows(tab.cell(1, 2), "Jóga");
    await tab.press("ArrowDown", "ArrowRight", "Control+Enter");
    await tab.shows(".query-line code", "SELECT * FROM artist WHERE id = 3");
    await tab.cell(1, 1).hover();
    await tab.page.locator(".opener:visible").click();
    await tab.shows(".referrer", "track artist_id1");
    await tab.page.goBack();
    await tab.shows(".query-line code", "WHERE price > 1.7 ORDER BY title");

    await tab.page.goto(at(`data/track?filter=${encodeURIComponent("id = 1); DELETE FROM track; SELECT (1")}`));
    await tab.shows(".fault", /\w/);
    expect(await sql("SELECT count(*) FROM track")).toEqual([[4]]);
  });

  test("the data grid accepts fast keyboard input, and completes a foreign key from the referenced row's name", async () => {
    await sql(...music);
    const tab = await open(at("data/track"));
    await tab.shows(".count", "4 rows");
    await tab.press("ArrowRight", ..."It's", "Tab", ..."mile");
    await tab.shows("[role=option][aria-selected=true]", "Miles Davis");
    await tab.press("Tab", "F2", ..."9", "Escape", "Delete", "ArrowRight", "Enter", ..."2001-02-03", "Control+s");
    await tab.shows(".notice", "Saved 1 row");
    expect(await sql("SELECT * FROM track WHERE id = 1")).toEqual([[1, "It's", 2, null, "2001-02-03"]]);
    await tab.press("Space");
    await tab.shows(".lately", "title Sinnerman It's");
  });

  test("saving grid edits reports a conflict instead of overwriting a concurrent update", async () => {
    await sql(...music);
    const tab = await open(at("data/track"));
    await tab.cell(1, 2).click();
    await tab.press(..."One", "Enter", ..."Two", "Enter");
    await sql("UPDATE track SET title = 'Theirs' WHERE id = 2");
    await tab.press("Control+s");
    await tab.shows(".conflict-lines", "Somebody has changed track (id = 2): title So What Theirs");
    expect(await sql("SELECT title FROM track WHERE id < 3")).toEqual([["Sinnerman"], ["Theirs"]]);
    await tab.button("Overwrite 1 row").click();
    await tab.shows(".notice", "Saved 2 rows");

    await tab.cell(3, 2).click();
    await tab.press("Delete", "Control+s");
    await tab.shows(".fault", "NOT NULL constraint failed");
    await tab.button("Discard").click();
    expect(await sql("SELECT title FROM track WHERE id < 4")).toEqual([["One"], ["Two"], ["Jóga"]]);
  });

  test("the data grid copies and deletes several rows, and Undo in the Changes view restores them", async () => {
    await sql(
      ...music,
      `ALTER TABLE track ADD COLUMN cover DEFAULT x'00ff'`,
      "UPDATE track SET cover = randomblob(5000) WHERE id = 2",
    );
    const before = await sql("SELECT * FROM track");
    const tab = await open(at("data/track"));
    await tab.cell(1, 1).click();
    await tab.press("Shift+ArrowDown", "Shift+ArrowRight", "Control+c");
    expect(await tab.page.evaluate("navigator.clipboard.readText()")).toBe("1\tSinnerman\n2\tSo What");
    await tab.button("Delete 2 rows…").click();
    await tab.shows(".sql-lines", "DELETE FROM track WHERE id = 2");
    await tab.button("Delete 2 rows").click();
    await tab.shows(".count", /^2 rows/);

    await tab.link("Changes").click();
    await tab
      .button(/^Undo…/)
      .first()
      .click();
    await tab.shows(".sql-lines", "VALUES (1, 'Sinnerman', 1, 1.5, '1965-10-01', x'00ff')");
    await tab.button("Undo 2 changes").click();
    await tab.shows(".commits li:first-child", /added.*added/);
    expect(await sql("SELECT * FROM track")).toEqual(before);

    await tab
      .button(/^Undo…/)
      .first()
      .click();
    await tab.button("Undo 2 changes").waitFor();
    await sql("UPDATE track SET price = 4 WHERE id = 2");
    await tab.button("Undo 2 changes").click();
    await tab.shows(".fault", "Nothing was undone");
    await tab.shows(".proposal p", /1 of 2 changes can't be undone.*: track 2\./);
    await tab.button("Undo 1 of 2 changes").click();
    await tab.shows(".notice", "Undid 1 change of 2");
    expect(await sql("SELECT id FROM track")).toEqual([[2], [3], [4]]);
  });

  test("deleting a parent in the data grid cascades, and Undo restores its children too", async () => {
    await sql(
      "CREATE TABLE homes (id INTEGER PRIMARY KEY, name)",
      "CREATE TABLE cats (home REFERENCES homes ON DELETE CASCADE)",
      "INSERT INTO homes VALUES (1, 'barn'), (2, 'loft'); INSERT INTO cats VALUES (1)",
    );
    const tab = await open(at("data/homes"));
    await tab.cell(1, 1).click();
    await tab.press("Shift+ArrowDown");
    await tab.button("Delete 2 rows…").click();
    await tab.button("Delete 2 rows").click();
    await tab.shows(".notice", "Deleted 2 rows");
    expect(await sql("SELECT * FROM cats")).toEqual([]);

    await tab.link("Changes").click();
    await tab
      .button(/^Undo…/)
      .first()
      .click();
    await tab.button("Undo 3 changes").click();
    await tab.shows(".notice", "Undid 3 changes");
    expect(await sql("SELECT name FROM cats JOIN homes ON id = home")).toEqual([["barn"]]);
  });

  test("an edit that breaks a deferred foreign key fails once, and releases the write lock", async () => {
    await sql(
      "CREATE TABLE homes (id INTEGER PRIMARY KEY)",
      "CREATE TABLE cats (home INTEGER REFERENCES homes DEFERRABLE INITIALLY DEFERRED)",
      "INSERT INTO homes VALUES (1); INSERT INTO cats VALUES (1)",
    );
    const tab = await open(at("data/homes"));
    tab.expected.push(/status of 409/);
    const steps: string[] = [];
    tab.page.on("response", (response) => {
      const step = /db\/transaction\/(\w+)/.exec(response.url())?.[1];
      if (step !== undefined) steps.push(`${step} ${response.status()}`);
    });
    await tab.cell(1, 1).click();
    await tab.press("7", "Enter", "Control+s");
    await tab.shows(".fault", "FOREIGN KEY constraint failed");
    expect(steps).toEqual(["commit 409", "rollback 200"]);
  });

  test("a grid edit fails instead of changing the wrong row after VACUUM renumbers the rowids", async () => {
    await sql(
      "CREATE TABLE visit (who, note, raw DEFAULT (CAST(x'ff' AS TEXT)))",
      "INSERT INTO visit (rowid, who) VALUES (2, 'Ada'), (3, 'Ben'), (4, 'Chen'), (5, 'Dina')",
    );
    const tab = await open(at("data/visit"));
    await tab.cell(1, 2).click();
    await tab.press(..."paid", "Enter", "Space");
    await tab.button("Delete this row…").click();
    await post(new URL(at()).origin, "/db/execute", ["VACUUM"]);
    await tab.press("Control+s");
    await tab.shows(".notice, .fault", /Nothing|Saved/);
    expect(await sql("SELECT who FROM visit WHERE note IS NULL")).toEqual([["Ada"], ["Ben"], ["Chen"], ["Dina"]]);
    await tab.shows(".conflict-lines", /\(rowid = 2\): who Ada Ben\n.*\(rowid = 3\): who Ben Chen/);

    await tab.button("Discard").click();
    await tab.cell(4, 3).click();
    await tab.press(..."mended", "Control+s");
    await tab.shows(".notice, .fault", "Saved 1 row");
  });

  test("the console refuses to undo a delete after one of the table's columns was renamed", async () => {
    await sql(...music);
    const tab = await open("about:blank");
    await Promise.all([tab.page.waitForResponse("**/db/changes?*"), tab.page.goto(at("changes"))]);
    await sql("DELETE FROM track WHERE id = 1");
    await tab.button(/^Undo…/).click();
    await tab.shows(".sql-lines", "price");
    await sql("ALTER TABLE track RENAME price TO cost");
    await tab.shows(".proposal p", "The table track has no column price any more.");
  });

  test("dragging a grid column's edge resizes the column without sorting it", async () => {
    await sql(...music);
    const tab = await open(at("data/track"));
    const head = tab.page.getByRole("columnheader", { name: "title" });
    const { x = 0, y = 0 } = (await head.boundingBox()) ?? {};
    for (const [draggedPx, widthPx] of [
      [400, 400],
      [5, 48],
    ] as const) {
      await head.locator(".edge").hover();
      await tab.page.mouse.down();
      await tab.page.mouse.move(x + draggedPx, y + 10);
      await tab.page.mouse.up();
      await expect.poll(async () => (await tab.cell(1, 2).boundingBox())?.width).toBe(widthPx);
    }
    expect(await head.getAttribute("aria-sort")).toBe(null);
  });

  test("the console's sample shop neither writes to nor drops user tables that have replaced its own", async () => {
    const tab = await open("about:blank");
    // Without its stream the page keeps the old schema, as a hidden tab does.
    await tab.page.route(/db\/(?:changes|watch)/, () => undefined);
    await tab.page.goto(at());
    await tab.page.getByText("Show its SQL").click();
    await tab.shows(".sql-lines:visible", /CREATE TABLE product.*INSERT INTO purchase/);
    await tab.button("Open the shop").click();
    await tab.shows(".tables", "product");
    await expect.poll(() => sql("SELECT count(*) > 240 FROM purchase")).toEqual([[1]]);
    await sql(
      ...["purchase", "customer", "product"].flatMap((name) => [
        `CREATE TABLE own AS SELECT * FROM ${name}`,
        `DROP TABLE ${name}`,
        `ALTER TABLE own RENAME TO ${name}`,
      ]),
    );
    const own = (): Promise<unknown> => sql("SELECT count(*), (SELECT sum(stock) FROM product) FROM purchase");
    const before = await own();
    await (await tab.page.waitForRequest("**/db/request?*")).response();
    expect.soft(await own()).toEqual(before);
    await tab.button("Remove the example").click();
    await tab.button("Remove the example").waitFor({ state: "detached" });
    expect(await own()).toEqual(before);
  });

  test("the data grid renders HTML and SQL in names and values as text, and edits only the selected row", async () => {
    const name = `a "b" <i>'c'; --/#?%+&`;
    const table = `"${name.replaceAll('"', '""')}"`;
    const html = "<img src=x onerror=alert(1)>";
    await sql(
      `CREATE TABLE ${table} ("select", "<b>x y</b>" TEXT, rowid TEXT, "__proto__" BLOB)`,
      `INSERT INTO ${table} VALUES (9007199254740993, '${html}', 'a' || char(0) || 'b', x'${png}'),
       (9007199254740993, '=1+1', 'one' || char(10) || 'two', zeroblob(2000000)), (9e999, 'x''00ff''', printf('%.5000c', 'z'), NULL)`,
    );
    const tab = await open(at());
    await tab.shows("h1", name);
    await expect.poll(() => tab.row(1)).toEqual(["9007199254740993", html, "a␀b", "PNG · 70 B"]);
    expect(await tab.row(2)).toEqual(["9007199254740993", "=1+1", "one↵two", "BLOB · 2.0 MB"]);
    expect(await tab.row(3)).toEqual(["Infinity", "x'00ff'", `${"z".repeat(300)}…`, "NULL"]);

    await tab.press("Space");
    await expect.poll(() => tab.page.evaluate("document.querySelector('.panel img')?.naturalWidth")).toBe(1);
    await tab.press(
      "Escape",
      "ArrowRight",
      "ArrowRight",
      ..."c",
      "Enter",
      "Home",
      ..."9007199254740995",
      "Enter",
      "1",
      "Tab",
    );
    await tab.press("ArrowRight", "Enter");
    await expect.poll(() => tab.page.getByLabel("rowid", { exact: true }).inputValue()).toHaveLength(5000);
    await tab.page.getByLabel("rowid", { exact: true }).fill("x'00ff'");
    await tab.press("Control+s");
    await tab.shows(".notice, .fault", "Saved 3 rows");
    expect(await sql(`SELECT "select", rowid FROM ${table}`)).toEqual([
      [{ integer: "9007199254740993" }, "c"],
      [{ integer: "9007199254740995" }, "one\ntwo"],
      [1, "x'00ff'"],
    ]);
    const csv = String(await tab.download(tab.button("Export CSV")));
    expect(csv).toContain(`9007199254740995,'=1+1,"one\ntwo",x'${"00".repeat(2_000_000)}'\r\n`);
  });

  test("the data grid handles views, WITHOUT ROWID tables, virtual tables and 200 columns", async () => {
    const columns = Array.from({ length: 200 }, (_, at) => `c${at + 1} DEFAULT ${at + 1}`);
    await sql(
      "CREATE TABLE pair (a TEXT, b INTEGER, note, twice AS (b * 2), PRIMARY KEY (a, b)) WITHOUT ROWID",
      "INSERT INTO pair VALUES ('x', 1, 'old'), ('x', 2, 'old')",
      "CREATE VIEW notes AS SELECT note FROM pair",
      "CREATE VIEW broken AS SELECT * FROM nowhere",
      "CREATE VIRTUAL TABLE words USING fts5(body)",
      "INSERT INTO words VALUES ('green tea'), ('black tea')",
      `CREATE TABLE wide (${columns.join()})`,
      `${numbers(500)} INSERT INTO wide (c1) SELECT i FROM n`,
    );
    const tab = await open(at("data/pair"));
    await tab.cell(2, 3).click();
    await tab.press(..."new", "Enter");
    await tab.shows(".sql-lines", "UPDATE pair SET note = 'new' WHERE a = 'x' AND b = 2");
    await tab.press("Control+s");
    await tab.link(/^notes/).click();
    await tab.shows(tab.cell(2, 1), "new");
    expect(await tab.button("Add row").count()).toBe(0);
    await tab.link(/^broken/).click();
    await tab.shows(".fault", "no such table");
    await tab.page.goto(at("data/words?filter=words match 'black'"));
    await expect.poll(() => tab.row(1)).toEqual(["black tea"]);

    await tab.link(/^wide/).click();
    await tab.cell(1, 1).click();
    await tab.press("Control+End");
    await tab.shows(tab.cell(500, 200), "200");
    expect(await tab.page.getByRole("gridcell").count()).toBeLessThan(1500);
  });

  test("the data grid widens a column when longer values scroll into view", async () => {
    await sql(
      "CREATE TABLE note (id INTEGER PRIMARY KEY, text)",
      `${numbers(1000)} INSERT INTO note SELECT i, iif(i < 900, 'a', 'a longer text than above') FROM n`,
    );
    const tab = await open(at("data/note"));
    await tab.shows(tab.cell(1, 2), "a");
    // The key only reaches the last row once the grid has the count and the focus.
    await tab.shows(".count", "1,000 rows");
    await tab.cell(1, 1).click();
    await tab.press("Control+End");
    await tab.shows(tab.cell(1000, 2), "a longer text than above");
    await expect.poll(async () => (await tab.cell(1000, 2).boundingBox())?.width).toBeGreaterThan(150);
  });

  variant(
    "the data grid fetches only the visible rows of 300,000, even when sorted by an unindexed column",
    async () => {
      await sql(
        "CREATE TABLE many (id INTEGER PRIMARY KEY, rank)",
        `${numbers(300_000)} INSERT INTO many SELECT i, 300001 - i FROM n`,
      );
      const tab = await open("about:blank");
      const sizes: Promise<number>[] = [];
      tab.page.on("requestfinished", (request) => {
        if (/LIMIT 200 /.test(request.postData() ?? ""))
          sizes.push(request.sizes().then(({ responseBodySize }) => responseBodySize));
      });
      await tab.page.goto(at("data/many"));
      await tab.shows(".count", "300,000 rows");
      await tab.press("Control+End");
      await tab.shows(tab.cell(300_000, 1), "300000");
      const { y: lastY = 0 } = (await tab.cell(300_000, 1).boundingBox()) ?? {};
      expect(lastY).toBeGreaterThan(700);
      expect(lastY).toBeLessThan(772);
      await tab.page.getByRole("columnheader", { name: "rank" }).click();
      await tab.shows(tab.cell(1, 1), "300000");
      await tab.press("PageDown", "Control+ArrowDown");
      await tab.shows(tab.cell(300_000, 2), "300000");
      expect(sizes.length).toBeGreaterThan(2);
      expect(Math.max(...(await Promise.all(sizes)))).toBeLessThan(10_000);
    },
  );

  test("the data grid updates live in four browser tabs, and a hidden tab catches up when it is shown", async () => {
    await sql(...music);
    const first = await open(at("data/track"));
    const tabs = [first];
    while (tabs.length < 4) tabs.push(await first.another(at("data/track")));
    for (const tab of tabs) await tab.shows(".count", "4 rows");
    await first.cell(1, 2).click();
    await first.press(..."All", "Control+s");
    for (const tab of tabs) await tab.shows(tab.cell(1, 2), "All");

    // A headless browser hides no tabs by itself.
    const hide = (isHidden: boolean): Promise<unknown> =>
      first.page.evaluate(`Object.defineProperty(document, "hidden", { value: ${isHidden}, configurable: true });
        document.dispatchEvent(new Event("visibilitychange"))`);
    await first.shows(".latest", "All");
    await Promise.all([
      first.page.waitForEvent("requestfailed", (request) => request.url().includes("db/changes")),
      hide(true),
    ]);
    await sql("UPDATE track SET title = 'Unseen' WHERE id = 1");
    await hide(false);
    await first.shows(".latest", "title All Unseen");
  });

  test("on a phone, the console hides the table list behind a button and edits a row in a form", async () => {
    await sql(...music);
    const tab = await open(at(), telephone);
    // The console opens the first table by itself, which would close the list again.
    await tab.cell(1, 1).waitFor();
    await tab.button("Tables").tap();
    await tab.link(/^artist/).tap();
    await tab.cell(2, 2).tap();
    await tab.page.getByLabel("name", { exact: true }).fill("Miles");
    await tab.button("Save").tap();
    await tab.shows(".notice", "Saved 1 row");
    expect(await sql("SELECT name FROM artist WHERE id = 2")).toEqual([["Miles"]]);
    expect(await tab.page.evaluate("document.documentElement.scrollWidth")).toBe(390);
  });
});
