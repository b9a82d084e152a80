/** Downloading and restoring backups in the console. */
import { gunzipSync, gzipSync } from "node:zlib";
import { beforeEach, describe, expect, test } from "vitest";
import { hasChromium } from "../../support/chromium.ts";
import { variant } from "../../support/variants.ts";
import { sharedKeyedNode } from "./keyed-node.ts";
import type { Tab } from "./tab.ts";

const question = ".proposal [role=status]";

/** Answers the question, and waits until the load has succeeded. */
async function confirm(tab: Tab, answer: string): Promise<void> {
  await tab.button(answer).click();
  await tab.page.locator(".proposal").waitFor({ state: "detached" });
}

describe.skipIf(!hasChromium)("the console's backups", () => {
  const { admin, logIn } = sharedKeyedNode();
  const write = (db: string, ...statements: string[]): Promise<string> => admin("POST", `/db/execute${db}`, statements);
  const valuesOf = async (db: string, sql: string): Promise<unknown[]> =>
    JSON.parse(await admin("POST", `/db/query${db}`, [sql])).results[0].values?.flat() ?? [];
  const namesOf = async (list: "databases" | "tokens"): Promise<string[]> =>
    JSON.parse(await admin("GET", `/${list}`))[list].map(({ name }: { name: string }) => name);
  const chooseSql = (tab: Tab): Promise<unknown> =>
    tab.page.getByLabel("Format of the backup").selectOption("SQL text");

  beforeEach(async () => {
    for (const name of await namesOf("databases")) await admin("DELETE", `/databases/${name}`);
    const drops = `SELECT printf('DROP %s "%w"', iif(type = 'view', 'VIEW', 'TABLE'), name) FROM pragma_table_list
      WHERE type != 'shadow' AND name NOT LIKE 'sqlite%'`;
    for (const drop of await valuesOf("", drops)) await write("", String(drop));
    await admin("POST", "/databases/acme");
    await write("?db=acme", "CREATE TABLE orders(n)", "INSERT INTO orders VALUES(1)");
  });

  test("a restore asks without tables too, names the named databases and tokens, and asks again after a change", async () => {
    const tab = await logIn("#cluster");
    await tab.shows(".backups", "holds the default database, all named databases and the tokens");
    const backup = await tab.download(tab.link("Download"));
    await tab.shows(".backups [role=status]", /^Downloaded backup.sqlite .* and 1 named database: acme\.$/);
    await admin("POST", "/databases/newer");
    await admin("POST", "/tokens/newer-app", { perms: ["query"], db: "newer" });
    await admin("POST", "/tokens/acme-app", { perms: ["query"], db: "acme" });
    await write("?db=acme", "INSERT INTO orders VALUES(2)");

    await tab.link("Query").click();
    await tab.drop("backup.sqlite", backup);
    await tab.shows(question, /Tables: none\.\nNamed databases: acme, newer\..*\nTokens.*: acme-app, newer-app\./);
    expect(await tab.violations()).toEqual([]);
    await write("", "CREATE TABLE unseen(n)");
    await tab.button("Replace the database").click();
    await tab.shows(".proposal .fault", "Nothing was loaded, because the database has changed");
    await tab.shows(question, /with its 1 table, on all nodes.*\nTables: unseen\./);
    expect(await namesOf("databases")).toEqual(["acme", "newer"]);

    await confirm(tab, "Replace the database");
    expect([await namesOf("databases"), await namesOf("tokens")]).toEqual([["acme"], ["acme-app"]]);
    expect(await valuesOf("?db=acme", "SELECT n FROM orders")).toEqual([1]);
  });

  test("SQL text replaces the tables all at once or not at all, and leaves named databases alone", async () => {
    await write(
      "",
      "CREATE TABLE notes(id INTEGER PRIMARY KEY AUTOINCREMENT, body)",
      `CREATE TABLE "odd ""tags"""(note REFERENCES notes)`,
      "CREATE VIEW bodies AS SELECT body FROM notes",
      "CREATE VIRTUAL TABLE search USING fts5(body)",
      "CREATE TRIGGER indexed AFTER INSERT ON notes BEGIN INSERT INTO search VALUES(new.body); END",
      "INSERT INTO notes(body) VALUES('thé'), ('milk')",
      `INSERT INTO "odd ""tags""" VALUES(1)`,
    );
    const tab = await logIn("#cluster");
    await chooseSql(tab);
    const dump = await tab.download(tab.link("Download"));
    await tab.shows(".backups [role=status]", "with 4 tables. It lacks 1 named database: acme.");
    await write("", "DELETE FROM notes WHERE id = 2", "CREATE TABLE later(n)");

    tab.expected.push(/status of 400.*db\/load/);
    await tab.drop("cut.sql", dump.subarray(0, dump.lastIndexOf("COMMIT;")));
    await tab.shows(question, 'first drops 5 tables on all nodes: bodies, later, notes, odd "tags", search.');
    await tab.button("Run the file").click();
    await tab.shows(".proposal .fault", "table notes already exists");
    await tab.button("Replace the tables").click();
    await tab.shows(".proposal .fault", "rolled back");
    expect(await valuesOf("", "SELECT body FROM bodies UNION ALL SELECT count(*) FROM later")).toEqual(["thé", 0]);

    await tab.drop("backup.sql.gz", gzipSync(dump));
    await tab.shows(question, "backup.sql.gz");
    await confirm(tab, "Replace the tables");
    expect(await valuesOf("", "SELECT body FROM bodies")).toEqual(["thé", "milk"]);
    expect(await valuesOf("", "SELECT body FROM search('milk')")).toEqual(["milk"]);
    expect(await valuesOf("", "SELECT name FROM sqlite_schema WHERE name = 'later'")).toEqual([]);
    expect(await valuesOf("?db=acme", "SELECT n FROM orders")).toEqual([1]);
  });

  test("a tenant's backups restore only its own database", async () => {
    await write("", "CREATE TABLE orders(n)", "INSERT INTO orders VALUES(7)");
    const token = await admin("POST", "/tokens/owner", { perms: ["ui", "query", "backup", "load"], db: "acme" });
    const tab = await logIn("#cluster", JSON.parse(token).secret);
    await tab.shows(".backups", "holds only the database acme");
    const file = await tab.download(tab.link("Download"));
    await chooseSql(tab);
    const dump = await tab.download(tab.link("Download"));
    for (const [name, content, answer] of [
      ["acme.sqlite", file, "Replace the database"],
      ["acme.sql", dump, "Replace the tables"],
    ] as const) {
      await write("?db=acme", "DELETE FROM orders");
      await tab.drop(name, content);
      await tab.shows(question, /database acme.*Other databases and all tokens stay/s);
      await confirm(tab, answer);
      expect(await valuesOf("?db=acme", "SELECT n FROM orders")).toEqual([1]);
    }
    expect(await valuesOf("", "SELECT n FROM orders")).toEqual([7]);
  });

  test("a user who can't see what a restore replaces is told so", async () => {
    const token = await admin("POST", "/tokens/loader", { perms: ["ui", "load"] });
    const tab = await logIn("#cluster", JSON.parse(token).secret);
    await tab.drop("backup.sqlite", "SQLite format 3\0");
    await tab.shows(question, /Tables: unknown\.\nNamed databases: unknown\..*\nTokens.*: unknown\./);
  });

  test("an empty dump, a refused download and an empty or damaged file each get a message", async () => {
    const tab = await logIn("#cluster");
    tab.expected.push(/status of 503.*db\/backup/);
    await tab.page.route("**/db/backup*", (route) => route.fulfill({ status: 503, body: "leader not found" }));
    await tab.link("Download").click();
    await tab.shows(".backups .fault", "Nothing was downloaded. leader not found");
    await chooseSql(tab);
    await tab.link("Download").click();
    await tab.shows(".backups .fault", /SQL text would be empty.*To back up acme/);

    const picker = tab.page.getByLabel("Restore from a file…");
    for (const [name, buffer, message] of [
      ["none.sqlite", Buffer.alloc(0), "none.sqlite is empty"],
      ["none.gz", gzipSync(""), "none.gz is empty"],
      ["cut.gz", gzipSync("SELECT 1").subarray(0, 12), "cut.gz is damaged"],
    ] as const) {
      await picker.setInputFiles({ name, buffer, mimeType: "application/octet-stream" });
      await tab.shows(".notice", message);
    }
    expect(await tab.page.locator(".proposal").count()).toBe(0);
  });

  variant("the browser downloads a large backup itself", async () => {
    const tab = await logIn("#cluster");
    await tab.page.route("**/cluster", async (route) => {
      const report = await (await route.fetch()).json();
      await route.fulfill({ json: { ...report, nodes: [{ ...report.nodes[0], database_bytes: 5e9 }] } });
    });
    await tab.shows(".members", "5.0 GB");
    await tab.page.getByLabel("gzipped").check();
    expect(String(gunzipSync(await tab.download(tab.link("Download"))))).toMatch(/^SQLite format 3/);
    await tab.shows(".backups [role=status]", "Your browser is downloading backup.sqlite.gz with");
    await tab.page.unrouteAll({ behavior: "ignoreErrors" });
  });
});
