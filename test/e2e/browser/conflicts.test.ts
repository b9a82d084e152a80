/** Pending edits while others change the same rows or the schema. */
import { describe, expect, test } from "vitest";
import { hasChromium } from "../../support/chromium.ts";
import { music, numbers, sharedDatabase } from "./database.ts";
import { sharedBrowser, type Tab } from "./tab.ts";

/** Does something that makes the page read rows with all their bytes, and waits for the answer. */
async function readingBytes(tab: Tab, action: () => Promise<void>): Promise<void> {
  const read = tab.page.waitForResponse((response) => response.request().postData()?.includes("AS BLOB") ?? false);
  await action();
  await read;
}

describe.skipIf(!hasChromium)("the console's pending edits", () => {
  const open = sharedBrowser();
  const { at, sql } = sharedDatabase();

  test("a deletion conflicts with a changed, a replaced and a deleted row", async () => {
    await sql(
      "CREATE TABLE bill (id INTEGER PRIMARY KEY, who, state)",
      "INSERT INTO bill VALUES (1, 'Ada', 'open'), (2, 'Ben', 'open'), (3, 'Chen', 'open'), (4, 'Dina', 'open')",
    );
    const tab = await open(at("data/bill?filter=state='open'"));
    await tab.cell(1, 1).click();
    await tab.press("Shift+ArrowDown", "Shift+ArrowDown", "Shift+ArrowDown");
    await tab.button("Delete 4 rows…").click();
    await sql(
      "UPDATE bill SET state = 'paid' WHERE id = 1",
      "REPLACE INTO bill VALUES (2, 'Eve', 'open')",
      "DELETE FROM bill WHERE id = 3",
    );
    await tab.button("Delete 4 rows").click();
    await tab.shows(".conflict-lines", /1\): state open paid\n.*2\): who Ben Eve\n.*deleted bill \(id = 3\)\.$/);
    expect(await sql("SELECT id FROM bill")).toEqual([[1], [2], [4]]);
    expect(await tab.violations()).toEqual([]);

    await tab.button("Take back bill (id = 1)").click();
    await tab.button("Overwrite 1 row, and skip 1").click();
    await tab.shows(".notice", "Deleted 2 rows");
    expect(await sql("SELECT id FROM bill")).toEqual([[1]]);
  });

  test("a conflict marks and names all its rows, and only its own button overwrites what it has shown", async () => {
    await sql("CREATE TABLE t (id INTEGER PRIMARY KEY, a TEXT)", `${numbers(5)} INSERT INTO t SELECT i, 'old' FROM n`);
    const tab = await open(at("data/t"));
    await tab.cell(1, 2).click();
    for (let row = 1; row <= 5; row++) await tab.press("m", "Enter");
    await sql("UPDATE t SET a = 'theirs'");
    await expect.poll(() => tab.page.locator(".overtaken").count()).toBe(5);
    await tab.button("Save").dblclick();
    await tab.shows(".fault", "somebody has changed 5 rows");
    await tab.shows(".conflict-lines", /^(?:.*a old theirs\n?){5}$/);
    await Promise.all([tab.page.waitForResponse(/transaction\/rollback/), tab.press("Control+s")]);
    await tab.shows(".fault", "somebody has changed 5 rows");

    await sql("UPDATE t SET a = 'later' WHERE id = 5");
    await tab.button("Overwrite 5 rows").click();
    await tab.shows(".conflict-lines", /^.*5\): a theirs later$/);
    expect(await sql("SELECT count(*) FROM t WHERE a = 'm'")).toEqual([[0]]);
    await tab.button("Overwrite 1 row").click();
    await tab.shows(".notice", "Saved 5 rows");
    expect(await sql("SELECT DISTINCT a FROM t")).toEqual([["m"]]);
  });

  test("a save notices changes of case, of type, of invalid UTF-8 and at the end of a long value", async () => {
    await sql(
      "CREATE TABLE t (id INTEGER PRIMARY KEY, a COLLATE NOCASE, b)",
      `INSERT INTO t VALUES (1, 'ada', 0), (2, 1, 0), (3, CAST(x'ff' AS TEXT), 0), (4, 'a', printf('%.1500c1', 'z'))`,
    );
    const tab = await open(at("data/t"));
    await tab.cell(1, 2).click();
    await tab.press("7", "Enter", "7", "Enter");
    for (let row = 3; row <= 4; row++) await readingBytes(tab, () => tab.press("7", "Enter"));
    await sql(
      "UPDATE t SET a = CASE id WHEN 1 THEN 'ADA' WHEN 2 THEN 1.0 ELSE CAST(x'fe' AS TEXT) END WHERE id < 4",
      "UPDATE t SET b = printf('%.1500c2', 'z') WHERE id = 4",
    );
    await tab.button("Save").click();
    await tab.shows(".conflict-lines", /ada ADA\n.*a 1 1\.0\n.*bytes that can’t be shown\n.*b …z+1 …z+2$/);
  });

  test("edits whose rows change through each other's cascades and triggers are no conflict", async () => {
    await sql(
      "CREATE TABLE part (id INTEGER PRIMARY KEY, parent REFERENCES part ON DELETE CASCADE)",
      "INSERT INTO part VALUES (1, NULL), (2, 1), (3, NULL)",
      "CREATE TRIGGER kept BEFORE DELETE ON part WHEN old.id = 3 BEGIN SELECT RAISE(IGNORE); END",
    );
    const tab = await open(at("data/part"));
    await tab.cell(1, 1).click();
    await tab.press("Shift+ArrowDown", "Shift+ArrowDown");
    await tab.button("Delete 3 rows…").click();
    await tab.button("Delete 3 rows").click();
    await tab.shows(".fault", "the change of part (id = 3) had no effect");
    await tab.cell(3, 1).click();
    await tab.press("Space");
    await tab.button("Keep this row").click();
    await tab.button("Delete 2 rows").click();
    await tab.shows(".notice", "Deleted 2 rows");
    expect(await sql("SELECT id FROM part")).toEqual([[3]]);
  });

  test("an edit never replaces another row through ON CONFLICT REPLACE", async () => {
    await sql(
      "CREATE TABLE t (id INTEGER PRIMARY KEY, a TEXT UNIQUE ON CONFLICT REPLACE)",
      "INSERT INTO t VALUES (1, 'x'), (2, 'y')",
    );
    const tab = await open(at("data/t"));
    await tab.cell(1, 2).click();
    await tab.press("y", "Enter", "Control+s");
    await tab.shows(".fault", "UNIQUE constraint failed: t.a");
    await tab.button("Discard").click();
    await tab.page.locator(".proposal").waitFor({ state: "detached" });
    await tab.button("Add row").click();
    await tab.page.getByLabel("a", { exact: true }).fill("y");
    await tab.press("Control+s");
    await tab.shows(".fault", "UNIQUE constraint failed: t.a");
    expect(await sql("SELECT id || a FROM t ORDER BY id")).toEqual([["1x"], ["2y"]]);
  });

  test("a deletion names the tables to which it cascades", async () => {
    await sql(
      "CREATE TABLE home (a, b, PRIMARY KEY (a, b))",
      "CREATE TABLE cat (id PRIMARY KEY, a, b, FOREIGN KEY (a, b) REFERENCES HOME ON DELETE CASCADE)",
      "CREATE TABLE flea (id PRIMARY KEY, cat REFERENCES cat ON DELETE CASCADE, mother REFERENCES flea ON DELETE CASCADE)",
      "CREATE TABLE toy (cat REFERENCES cat ON DELETE SET NULL)",
      "INSERT INTO home VALUES (1, 1), (2, 2)",
    );
    const tab = await open(at("data/home"));
    await tab.cell(1, 1).click();
    await tab.press("Shift+ArrowDown");
    await tab.button("Delete 2 rows…").click();
    await tab.shows(".proposal [role=status]", "This also deletes any dependent rows in cat, flea.");
  });

  test("the row panel shows a long text as saved, keeps its line ends, and takes a line break in a short one", async () => {
    const long = `one\r\ntwo\n${"z".repeat(1500)}`;
    await sql("CREATE TABLE t (long TEXT, short TEXT)", `INSERT INTO t VALUES ('${long}1', 'a')`);
    const tab = await open(at("data/t"));
    await tab.cell(1, 1).click();
    await tab.press("Space");
    const field = tab.page.getByLabel("long", { exact: true });
    await expect.poll(() => field.inputValue()).toMatch(/1$/);
    await field.focus();
    await tab.press("Control+End", "Backspace", "2", "Control+s");
    await tab.shows(".notice", "Saved 1 row");
    expect(await field.inputValue()).toMatch(/2$/);
    await tab.press("3");
    await tab.page.getByLabel("short", { exact: true }).focus();
    await tab.press("End", "Enter", "b", "Control+s");
    await expect.poll(() => sql("SELECT * FROM t")).toEqual([[`${long}23`, "a\nb"]]);
  });

  test("a new row begins with its first value, and can be opened again to correct it", async () => {
    await sql(...music);
    const tab = await open(at("data/artist"));
    await tab.button("Add row").click();
    await tab.button("Use the default values").waitFor();
    await tab.link(/^track/).click();
    await tab.shows("h1", "track");
    await tab.button("Add row").dblclick();
    await tab.page.locator(".panel :focus").waitFor();
    await tab.page.getByLabel("price", { exact: true }).fill("3");
    await tab.press("Escape", "Control+s");
    await tab.shows(".fault", "NOT NULL constraint failed: track.title");
    await tab.link(/^artist/).click();
    await tab.button(/^Show track/).click();
    await tab.page.getByLabel("title", { exact: true }).fill("Blue");
    await tab.button("Save").dblclick();
    await tab.shows(".notice", "Saved 1 row");
    expect(await sql("SELECT title, price, (SELECT count(*) FROM artist) FROM track WHERE id > 4")).toEqual([
      ["Blue", 3, 3],
    ]);
  });

  test("an edit survives a change of the schema, or says why it can't be saved", async () => {
    await sql("CREATE TABLE t (id INTEGER PRIMARY KEY, a, b, c)", "INSERT INTO t (id) VALUES (1), (2)");
    const tab = await open(at("data/t"));
    await tab.cell(1, 3).click();
    await tab.press("x", "Enter", "ArrowRight", "y", "Enter");
    await sql("ALTER TABLE t DROP a", "ALTER TABLE t RENAME c TO d", "ALTER TABLE t ADD e DEFAULT 5");
    await expect.poll(() => tab.row(1)).toEqual(["1", "x", "NULL", "5"]);
    await tab.shows(".conflict-lines", "The column c of t has been dropped or renamed.");
    await tab.button("Save").click();
    await tab.shows(".fault", "no longer fit the schema");
    await tab.button("Take back t (id = 2)").click();
    await tab.cell(1, 2).click();
    await tab.press("z", "Control+s");
    await tab.shows(".notice", "Saved 1 row");
    expect(await sql("SELECT b FROM t")).toEqual([["z"], [null]]);
  });

  test("keys stay with a row that leaves the filter, which ignores case beyond ASCII", async () => {
    await sql(
      "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT, a TEXT, b TEXT)",
      "INSERT INTO t (name) VALUES ('Émilie'), ('ÉMILIE'), ('émilie'), ('Emil')",
    );
    const tab = await open(at("data/t?filter=émilie"));
    await tab.shows(".count", /^3 /);
    await tab.cell(1, 1).click();
    await tab.press("Space");
    await tab.page.getByLabel("name", { exact: true }).fill("Ad");
    await tab.press("Control+s");
    await tab.shows(tab.cell(1, 2), "ÉMILIE");
    await tab.press("a", "Control+s");
    await expect.poll(() => sql("SELECT name FROM t WHERE id = 1")).toEqual([["Ada"]]);
    await tab.page.locator(".proposal").waitFor({ state: "detached" });

    await tab.press("Escape");
    await tab.cell(1, 3).click();
    await tab.press("x");
    await sql("UPDATE t SET name = iif(id = 2, 'Ben', 'émilie too') WHERE id IN (2, 3)");
    await tab.shows(tab.cell(2, 2), "émilie too");
    await tab.press("x", "Tab", "y", "Tab");
    await tab.shows(".edit-list code", /^UPDATE t SET a = 'xx', b = 'y' WHERE id = 2$/);
  });

  test("a reload warns about the text in an open cell editor", async () => {
    await sql(...music);
    const tab = await open(at("data/track"));
    tab.expected.push(/dialog: beforeunload/);
    await tab.cell(1, 2).click();
    await tab.press("x");
    const [dialog] = await Promise.all([tab.page.context().waitForEvent("dialog"), tab.page.reload()]);
    expect(dialog.type()).toBe("beforeunload");
  });
});
