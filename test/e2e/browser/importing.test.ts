import { gzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { hasChromium } from "../../support/chromium.ts";
import { music, sharedDatabase } from "./database.ts";
import { sharedBrowser, type Tab } from "./tab.ts";

describe.skipIf(!hasChromium)("the import dialog", () => {
  const open = sharedBrowser();
  const { at, sql } = sharedDatabase();

  async function drop(name: string, content: string | Uint8Array): Promise<Tab> {
    const tab = await open(at());
    await tab.shows(".tables", /\S/);
    await tab.drop(name, content);
    return tab;
  }

  async function finish(tab: Tab, button: string): Promise<void> {
    await tab.button(button).click();
    await tab.shows(".notice, .fault", /^Imported/);
  }

  test("the import dialog decompresses a gzipped CSV file, and can rename and omit its columns", async () => {
    const tab = await drop("Orders.csv.gz", gzipSync("Item,Note,Qty\ntea,x,2\nmilk,y,3\n"));
    await tab.page.getByLabel("Import Note").uncheck();
    await tab.page.getByLabel("Name of Qty").fill("item");
    await tab.press("Tab");
    await tab.shows("dialog .fault", "Two columns would be stored as item.");
    await tab.page.getByLabel("Type of Qty").selectOption("real");
    await tab.page.getByLabel("Name of Qty").fill("amount");
    await tab.press("Tab");
    await tab.shows("form > code", "CREATE TABLE orders (id INTEGER PRIMARY KEY, Item TEXT, amount REAL)");
    await finish(tab, "Import 2 rows");
    expect(await sql("SELECT group_concat(Item || amount) FROM orders")).toEqual([["tea2.0,milk3.0"]]);
  });

  test.each([
    ["a.tsv.gz", "n\tm\n1\t2\n", "dialog", "CREATE TABLE a "],
    ["a.ndjson.gz", '{"n":1}\n', "dialog", "CREATE TABLE a "],
    ["a.sql.gz", "CREATE TABLE a (n);", ".proposal", "This runs all statements of a.sql.gz"],
    ["backup.gz", "SQLite format 3\0", ".proposal", "replaces the whole database"],
  ])("the console detects whether the dropped file %s is a table or a backup", async (name, content, where, text) => {
    await (await drop(name, gzipSync(content))).shows(where, text);
  });

  test("the import dialog rejects a truncated gzip file", async () => {
    const tab = await drop("a.csv.gz", gzipSync("n,m\n1,2\n").subarray(0, -6));
    await tab.shows("dialog .fault", "damaged or incomplete");
  });

  test("the import dialog previews a file that it can't parse, and uses the header row that the user selects", async () => {
    const tab = await drop("bank.csv", 'Account,"Main\n\nDate,Text,Amount\n2026-01-05,Rent,-900\n');
    await tab.shows("dialog .fault", "never closed");
    await tab.page.getByRole("radio", { name: "3 Date,Text,Amount" }).check();
    expect(await tab.page.getByLabel("Skip lines").inputValue()).toBe("2");
    expect(await tab.violations()).toEqual([]);
    await finish(tab, "Import 1 row");
    expect(await sql("SELECT Date, Text, Amount FROM bank")).toEqual([["2026-01-05", "Rent", -900]]);
  });

  test("the import dialog imports the console's own JSON export", async () => {
    await sql(...music);
    const tab = await open(at("query"));
    await tab.run("SELECT * FROM track");
    await tab.drop("copy.json.gz", gzipSync(await tab.download(tab.button("JSON"))));
    await finish(tab, "Import 4 rows");
    expect(await sql("SELECT * FROM copy")).toEqual(await sql("SELECT * FROM track"));
  });

  test("importing the console's lossless CSV export preserves every value and type", async () => {
    await sql("CREATE TABLE t (id INTEGER PRIMARY KEY, v)");
    await sql("INSERT INTO t (v) VALUES ('=1'), (''), (NULL), ('12'), (12), (2.0), (x'00ff'), ('31.01.2026')");
    const tab = await open(at("data/t"));
    await tab.shows(".count", "8 rows");
    await tab.drop("t.lossless.csv", await tab.download(tab.button("Lossless CSV")));
    await finish(tab, "Import 8 rows");
    expect(await sql("SELECT quote(v) FROM t_lossless")).toEqual(await sql("SELECT quote(v) FROM t"));
  });

  test("the import dialog skips the given number of lines, and shows warnings before it imports", async () => {
    const tab = await drop("list.csv", "a,b\nc,d\nday,n\n31.01.2026,2\n");
    await tab.page.getByLabel("Skip lines").fill("2");
    await tab.shows(".warnings", /day .*31\.01\.2026/);
    await finish(tab, "Import 1 row");
    expect(await sql("SELECT day, n FROM list")).toEqual([["2026-01-31", 2]]);
  });

  test.each([
    ["windows-1251 (Cyrillic)", Buffer.from("name\n\xc8\xe2\xe0\xed\n", "latin1"), "Line 2 is not valid UTF-8"],
    ["utf-16le (Unicode)", Buffer.from("name\nИван\n", "utf16le"), "UTF-16 without a byte order mark"],
  ])("the import dialog refuses a file in %s until that encoding is chosen", async (encoding, bytes, refusal) => {
    const tab = await drop("people.csv", bytes);
    await tab.shows("dialog .fault", refusal);
    expect(await tab.violations()).toEqual([]);
    await tab.page.getByLabel("Encoding").selectOption(encoding);
    await tab.shows(".preview td", "Иван");
    await finish(tab, "Import 1 row");
    expect(await sql("SELECT name FROM people")).toEqual([["Иван"]]);
  });

  test.each([
    ["decimal", "n;m\n1,500;x\n2,250;y\n3.125;z\n", "Decimal mark", "comma", [1.5, 2.25, 3125]],
    ["footer", "m,n\nx,1\ny,2\n\nSource: us\n", "Footer", "keep", [1, 2, null]],
    ["footer", "m,n\nx,1\ny,2\n\nSource: us\n", "Footer", "drop", [1, 2]],
    ["types", "m,n\nx,007\n", "Type of n", "real", [7]],
    ["types", 'n,m,k\n1,"5,1\n2,6,2\n3,7",3\n4,8,4\n', "Type of m", "text", [1, 4]],
  ])("the import dialog offers the option %s after the refusal of %j", async (option, file, label, choice, stored) => {
    await sql("CREATE TABLE known (n REAL, m TEXT, k)");
    const tab = await drop("new.csv", file);
    await tab.page.getByLabel("New table").fill("known");
    await tab.shows("dialog .fault", option);
    await tab.page.getByLabel(label).selectOption(choice);
    await tab.page.getByRole("button", { name: /^Import \d/ }).click();
    await tab.shows(".notice, .fault", /^Imported/);
    expect((await sql("SELECT n FROM known")).flat().map((n) => n && Number(n))).toEqual(stored);
  });

  test("the import dialog shows where a default applies, and reports the rows that the table has skipped", async () => {
    await sql("CREATE TABLE orders (item UNIQUE ON CONFLICT IGNORE, quantity DEFAULT 1)");
    const tab = await drop("new.ndjson", '{"item":"tea"}\n{"item":"tea","quantity":3}\n');
    await tab.page.getByLabel("New table").fill("orders");
    await tab.shows(".preview .absent", "DEFAULT");
    await finish(tab, "Import 2 rows");
    await tab.shows(".notice", /^Imported 1 row into orders.*skipped 1 of the file's 2 rows/);
    expect(await sql("SELECT * FROM orders")).toEqual([["tea", 1]]);
  });

  test("the import dialog maps a file's columns to the columns of an existing table", async () => {
    await sql(...music);
    const tab = await drop("new.csv", "Song,PRICE,Shop\nBlue,2.5,x\nRed,free,y\n");
    await tab.page.getByLabel("New table").fill("track");
    await tab.shows("dialog .fault", "track has no column for “Song”");
    await tab.page.getByLabel("Column for Song").selectOption("→ title");
    await tab.page.getByLabel("Import Shop").uncheck();
    await tab.shows("dialog .fault", "“free” is not a number");
    await tab.page.getByLabel("Type of PRICE").selectOption("text");
    await tab.shows("form > code", "INSERT INTO track (title, price) VALUES");
    expect(await tab.violations()).toEqual([]);
    await finish(tab, "Import 2 rows");
    expect(await sql("SELECT title, price FROM track WHERE id = 5")).toEqual([["Blue", 2.5]]);
  });
});
