import { describe, expect, test } from "vitest";
import { hasChromium } from "../../support/chromium.ts";
import { music, sharedDatabase } from "./database.ts";
import { sharedBrowser, type Tab } from "./tab.ts";

async function paste(tab: Tab, text: string): Promise<void> {
  await tab.page.evaluate(`navigator.clipboard.writeText(${JSON.stringify(text)})`);
  await tab.press("Control+v");
}

describe.skipIf(!hasChromium)("editing cells", () => {
  const open = sharedBrowser();
  const { at, sql } = sharedDatabase();

  test("the cell editor parses a decimal comma, and asks before it stores text in a numeric column", async () => {
    await sql(...music);
    const tab = await open(at("data/track"));
    await tab.cell(1, 4).click();
    await tab.press(..."12,5", "Enter", ..."1,234", "Control+s");
    await tab.shows(".notice", "Nothing was saved");
    await tab.shows(".proposal p", "price holds numbers, but “1,234” would be stored as text.");
    await tab.button("Save as text").click();
    await tab.shows(".notice", "Saved 2 rows");
    expect(await sql("SELECT price FROM track WHERE id < 3")).toEqual([[12.5], ["1,234"]]);
  });

  test("pasting spreadsheet cells into the data grid appends the rows that extend past the table's end", async () => {
    await sql("CREATE TABLE t (name TEXT, price REAL DEFAULT 9)", "INSERT INTO t VALUES ('a', 1), ('b', 2)");
    const tab = await open(at("data/t"));
    await tab.cell(2, 2).click();
    await paste(tab, "x\t1");
    await tab.shows(".notice", "Nothing was pasted, because the cells reach past the last column.");
    await tab.cell(2, 1).click();
    await paste(tab, '"two\n""lines"""\t1.234,5\r\n"Tea" time\t\r\n007\t3\r\n');
    await tab.shows(".proposal p", "Saving adds 2 new rows.");
    await tab.button("Save").click();
    await tab.shows(".notice", "Saved 3 rows");
    const rows = await sql("SELECT name || '=' || price FROM t");
    expect(rows.flat()).toEqual(["a=1.0", 'two\n"lines"=1234.5', '"Tea" time=9.0', "007=3.0"]);
  });

  test("the data grid pastes into an empty table, and fills a selection with one pasted value", async () => {
    await sql("CREATE TABLE t (n INTEGER)");
    const tab = await open(at("data/t"));
    await tab.page.getByRole("grid").focus();
    await paste(tab, "1\n2\n3\n");
    await tab.button("Save").click();
    await tab.cell(2, 1).click();
    await tab.press("Shift+ArrowDown");
    await paste(tab, "7");
    await tab.shows(".sql-lines", "n = 7");
    await tab.button("Save").click();
    await expect.poll(() => sql("SELECT n FROM t")).toEqual([[1], [7], [7]]);
  });

  test("copying and pasting within the data grid preserves values and types", async () => {
    await sql("CREATE TABLE t (a, b, c, d, e)");
    await sql("INSERT INTO t VALUES ('=1', NULL, '', x'00ff', 9007199254740993), ('a', 1, 'c', 1, 1)");
    const tab = await open(at("data/t"));
    await tab.cell(1, 1).click();
    await tab.press("Shift+End", "Control+c", "ArrowDown", "Home", "Control+v");
    await tab.button("Save").click();
    await tab.shows(".notice", "Saved 1 row");
    expect(await sql("SELECT count(*) FROM (SELECT DISTINCT * FROM t)")).toEqual([[1]]);
  });

  test("the console shows the edited table's name untruncated in a narrow window", async () => {
    await sql(...music);
    const tab = await open(at("data/track"));
    await tab.page.setViewportSize({ width: 1000, height: 700 });
    await tab.cell(1, 1).waitFor();
    const heading = `document.querySelector(".bar h1")`;
    expect(await tab.page.evaluate(`${heading}.scrollWidth - ${heading}.clientWidth`)).toBe(0);
  });

  test("the console marks unsaved edits by more than colour, and shows destructive buttons in red", async () => {
    await sql(...music);
    const tab = await open(at("data/track"));
    const style = (selector: string, property: string): Promise<unknown> =>
      tab.page.evaluate(`getComputedStyle(document.querySelector("${selector}")).${property}`);
    await tab.cell(1, 4).click();
    await tab.press("7", "Enter");
    await tab.shows(".pending", "7");
    expect(await style(".pending", "fontStyle")).toBe("italic");
    expect(await style(".pending", "backgroundImage")).toMatch(/gradient/);
    await tab.press("Shift+ArrowDown");
    await tab.button("Delete 2 rows…").click();
    await tab.shows(".proposal .danger", "Save, and delete 2 rows");
    expect(await style(".danger", "backgroundColor")).toBe("rgb(179, 38, 30)");
    await tab.button("Discard").click();
  });
});
