/** What the user has typed into the SQL editor, and to whom it belongs. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { hasChromium } from "../../support/chromium.ts";
import { startCluster } from "../../support/cluster-fixture.ts";
import { workspace } from "../../support/node-fixture.ts";
import { sharedDatabase } from "./database.ts";
import { sharedBrowser, type Tab } from "./tab.ts";

const write = (tab: Tab, sql: string): Promise<void> => tab.run(sql, "End");

const showsDraft = (tab: Tab, text: string): Promise<void> =>
  tab.shows(".cm-line", new RegExp(`^${RegExp.escape(text)}$`));

async function name(tab: Tab, title: string): Promise<void> {
  await tab.button("Name this query").click();
  await tab.page.getByLabel("Name of the query").fill(title);
  await tab.press("Enter");
  await tab.link(title).waitFor();
}

async function logIn(tab: Tab, user: string): Promise<void> {
  await tab.page.getByLabel("User").fill(user);
  await tab.page.getByLabel("Password").fill("secret");
  await tab.press("Enter");
  await tab.button(`Log out ${user}`).waitFor();
}

describe.skipIf(!hasChromium)("the console's SQL editor", () => {
  const open = sharedBrowser();
  const { at } = sharedDatabase();

  test("the editor keeps its text through a reload, and sets it aside for an entry of the history", async () => {
    const tab = await open(at("query"));
    const script = "SELECT 'a';\n-- a note\nSELECT 'b';\nSELECT 'c'";
    await tab.run(script);
    await tab.shows(tab.cell(1, 1), "c");
    await tab.page.reload();
    await tab.shows(tab.cell(1, 1), "c");
    await showsDraft(tab, script);

    await tab.button("SELECT 'c'").click();
    await showsDraft(tab, "SELECT 'c'");
    await tab.button(/a note/).click();
    await showsDraft(tab, script);

    await write(tab, "SELECT 'unfinished");
    await tab.page.reload();
    await tab.shows(tab.cell(1, 1), "c");
    await showsDraft(tab, "SELECT 'unfinished");
  });

  test("two tabs keep their own texts, and share their history and named queries, including those of 0.8.0", async () => {
    const one = await open(at("query"));
    const stored = JSON.stringify([{ name: "Old", link: "#query?sql=SELECT+%27old%27" }]);
    await one.page.evaluate(`localStorage.setItem("quolite / queries of ", ${JSON.stringify(stored)})`);
    const two = await one.another(at("query"));
    await two.link("Old").waitFor();
    await one.run("SELECT 'one'");
    await name(one, "One");
    await two.link("One").waitFor();
    await two.run("SELECT 'two'");
    await name(two, "Two");
    await one.link("Two").waitFor();

    await one.page.reload();
    await showsDraft(one, "SELECT 'one'");
    await one.shows(".history a", /^Two\nOne\nOld$/);
    await one.shows(one.cell(1, 1), "one");
    await one.shows(".past", /^SELECT 'one'\nSELECT 'two'$/);
    await write(one, "SELECT 'edited'");
    await one.link("One").click();
    await showsDraft(one, "SELECT 'one'");
    await one.link("Old").click();
    await one.shows(one.cell(1, 1), "old");
  });

  test("each database has its own text and history, and the short addresses lead to it", async () => {
    await fetch(new URL("/databases/second", at()), { method: "POST" });
    const tab = await open(at("query"));
    await tab.run("SELECT 'default'");
    await tab.shows(".past", "default");
    for (const path of ["/", "/console"]) {
      await tab.page.goto(new URL(`${path}?db=second#query`, at()).href);
      await tab.shows(".database", /^second/);
      await tab.shows(".cm-placeholder", "SELECT …");
      await tab.shows(".history", "Statements that you run stay here");
    }
    await write(tab, "SELECT 'second'");
    await tab.page.goto(at("query"));
    await showsDraft(tab, "SELECT 'default'");
  });

  test("a user sees nothing of the SQL of the one whose login has ended, who gets it back", async () => {
    const users = join(workspace(), "users");
    const people = ["ada", "bob"].map((username) => ({ username, password: "secret", perms: ["all"] }));
    writeFileSync(users, JSON.stringify([...people, { username: "*", perms: ["ready"] }]));
    const { url } = (await startCluster(["bun"], ["-auth", users])).node(1);
    const tab = await open(`${url}/console/#query`);
    tab.expected.push(/status of 401/);
    async function changeUser(user: string): Promise<void> {
      await tab.page.context().clearCookies();
      await tab.page.reload();
      await logIn(tab, user);
    }
    await logIn(tab, "ada");
    await tab.run("SELECT 'private'");
    await name(tab, "Mine");
    await tab.shows(tab.cell(1, 1), "private");

    await changeUser("bob");
    await tab.shows(".cm-placeholder", "SELECT …");
    await expect.poll(() => tab.page.url()).toMatch(/#query$/);
    expect(await tab.page.locator("main").textContent()).not.toMatch(/private|Mine/);

    await changeUser("ada");
    await showsDraft(tab, "SELECT 'private'");
    await tab.shows(".history", /Mine.*private/);
  });
});
