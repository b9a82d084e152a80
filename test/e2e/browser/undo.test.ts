import { describe, expect, test } from "vitest";
import { hasChromium } from "../../support/chromium.ts";
import { sharedDatabase } from "./database.ts";
import { sharedBrowser, type Tab } from "./tab.ts";

describe.skipIf(!hasChromium)("the console's Changes view", () => {
  const open = sharedBrowser();
  const { at, sql } = sharedDatabase();

  /** Opens the view, and makes a commit that it then shows. */
  async function watch(...statements: readonly string[]): Promise<Tab> {
    const tab = await open("about:blank");
    await Promise.all([tab.page.waitForResponse("**/db/changes?*"), tab.page.goto(at("changes"))]);
    await sql(...statements);
    return tab;
  }

  test.each([
    {
      obstacle: "triggers",
      schema: `CREATE TABLE stock (n); INSERT INTO stock VALUES (10); CREATE TABLE sale (n);
        CREATE TRIGGER sold AFTER INSERT ON sale BEGIN UPDATE stock SET n = n - new.n; END;
        CREATE TRIGGER back AFTER DELETE ON sale BEGIN UPDATE stock SET n = n + old.n; END`,
      commit: "INSERT INTO sale VALUES (3)",
      later: "SELECT 1",
      text: "sale has triggers",
    },
    {
      obstacle: "a cascade to newer rows",
      schema: `CREATE TABLE home (a, b, PRIMARY KEY (a, b));
        CREATE TABLE cat (a, b, FOREIGN KEY (a, b) REFERENCES home ON DELETE CASCADE)`,
      commit: "INSERT INTO home VALUES (1, 2)",
      later: "INSERT INTO cat VALUES (1, 2)",
      text: "would also change 1 other row",
    },
    {
      obstacle: "a parent that is gone",
      schema: `CREATE TABLE home (id INTEGER PRIMARY KEY); CREATE TABLE cat (home REFERENCES home);
        INSERT INTO home VALUES (1); INSERT INTO cat VALUES (1)`,
      commit: "DELETE FROM cat",
      later: "DELETE FROM home",
      text: "would refer to a row that is gone",
    },
    {
      obstacle: "a later change of another column's case",
      schema: "CREATE TABLE t (id INTEGER PRIMARY KEY, a, b COLLATE NOCASE); INSERT INTO t VALUES (1, 1, 'x')",
      commit: "UPDATE t SET a = 2",
      later: "UPDATE t SET b = 'X'",
      text: "1 of 1 change can't be undone",
    },
  ])("Undo says beforehand that it can't restore data because of $obstacle", async (example) => {
    await sql(example.schema);
    const tab = await watch(example.commit);
    const label = await tab.button(/^Undo…/).getAttribute("aria-label");
    await sql(example.later);
    await tab.button(label ?? "").click();
    await tab.shows(".proposal p", example.text);
    expect(await tab.page.locator(".proposal button").allTextContents()).toEqual(["Cancel"]);
  });

  test("Undo warns that the rows of a full-text index stay", async () => {
    await sql("CREATE TABLE note (body)", "CREATE VIRTUAL TABLE words USING fts5(body)");
    const tab = await watch("INSERT INTO note VALUES ('tea')", "INSERT INTO words VALUES ('tea')");
    await tab.button(/^Undo…/).click();
    await tab.shows(".proposal p", "Anything that this commit changed in words stays.");
    await tab.button("Undo 1 change").click();
    await tab.shows(".notice", "Undid 1 change");
    expect(await sql("SELECT * FROM note")).toEqual([]);
  });

  test("a change shows where long values differ, and all its columns on request", async () => {
    const names = Array.from({ length: 12 }, (_, place) => `c${place + 1}`);
    await sql(`CREATE TABLE t (${names.join()})`, "INSERT INTO t (c1) VALUES (printf('%.100cold', 'z'))");
    const tab = await watch(`UPDATE t SET ${names.map((name) => `${name} = 1`).join()}, c1 = printf('%.100cnew', 'z')`);
    await tab.shows(".commits .values", /c1 …z+old …z+new .*c10 NULL 1 and 2 more columns/);
    await tab.button("Show all").click();
    await tab.shows(".commits .values", /c1 z{100}old z{100}new .*c12 NULL 1 $/);
  });
});
