/** The console over HTTPS, with the users of `-auth` and with JSON Web Tokens. */
import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type APIRequestContext, request } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { hasChromium } from "../../support/chromium.ts";
import { eventually } from "../../support/cluster-fixture.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { TokenIssuer } from "../../support/token-issuer.ts";
import { variant } from "../../support/variants.ts";
import { music } from "./database.ts";
import { enterToken } from "./keyed-node.ts";
import { sharedBrowser, type Tab } from "./tab.ts";

const pem = (name: string): string => join(import.meta.dirname, `../../fixtures/tls/${name}.pem`);
const ada = { username: "ada", password: "ä:1", perms: ["all"] };
const bob = { username: "bob", password: "2", perms: ["ui", "query"] };

async function enterPassword(tab: Tab, { username, password }: typeof ada): Promise<void> {
  await tab.page.getByLabel("User").fill(username);
  await tab.page.getByLabel("Password").fill(password);
  await tab.button("Log in").click();
  await tab.button(`Log out ${username}`).waitFor();
}

describe.skipIf(!hasChromium)("the console over HTTPS", () => {
  const open = sharedBrowser();
  const issuer = new TokenIssuer();
  const tokenOf = (claims: object): string => issuer.header(claims).replace("Bearer ", "");
  let dir: string;
  let server: ServerProcess;
  let url: string;
  let client: APIRequestContext;

  function setUsers(...users: readonly object[]): void {
    writeFileSync(join(dir, "users.new"), JSON.stringify(users));
    renameSync(join(dir, "users.new"), join(dir, "users"));
  }
  const sql = async (...data: string[]): Promise<string> => (await client.post("/db/request", { data })).text();
  async function visit(hash: string): Promise<Tab> {
    const tab = await open(`${url}/console/#${hash}`, { ignoreHTTPSErrors: true });
    tab.expected.push(/status of 401/);
    return tab;
  }

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), "quolite-test-"));
    setUsers(ada, bob);
    writeFileSync(join(dir, "key"), issuer.publicKey);
    const flags = [
      ...["-http-cert", pem("node"), "-http-key", pem("node-key")],
      ...["-auth", join(dir, "users"), "-auth-jwt-key", join(dir, "key")],
    ];
    server = await ServerProcess.launch({ runtime: "bun", dir: join(dir, "data"), flags });
    url = `https://127.0.0.1:${server.port}`;
    const extraHTTPHeaders = { authorization: issuer.header({ sub: "ada" }) };
    client = await request.newContext({ baseURL: url, ignoreHTTPSErrors: true, extraHTTPHeaders });
    await eventually(async () => expect((await client.get("/readyz")).status()).toBe(200));
    expect(await sql(...music)).not.toContain("error");
  });
  afterAll(async () => {
    await client.dispose();
    await server.end("SIGKILL");
    rmSync(dir, { recursive: true, force: true });
  });

  test("a user logs in with a secure cookie, saves an edit, sees changes live, and restores a backup", async () => {
    const tab = await visit("cluster");
    await enterPassword(tab, ada);
    expect(await tab.page.context().cookies()).toMatchObject([{ secure: true, httpOnly: true }]);
    const backup = await tab.download(tab.link("Download"));
    await tab.page.getByTitle("artist").click();
    await tab.shows(tab.cell(1, 2), "Nina Simone");
    await tab.press("ArrowRight", ..."Sade", "Enter");
    await tab.button(/^Save/).click();
    await eventually(async () => expect(await sql("SELECT name FROM artist")).toContain("Sade"));
    await sql("UPDATE artist SET name = 'Prince' WHERE id = 2");
    await tab.shows(tab.cell(2, 2), "Prince");

    await tab.drop("backup.sqlite", backup);
    await tab.button("Replace the database").click();
    await tab.page.locator(".proposal").waitFor({ state: "detached" });
    expect(await sql("SELECT name FROM artist")).toContain('[["Nina Simone"],["Miles Davis"]');
  });

  test("a JSON Web Token logs in with the rights of its claims, and a bad one gets its reason", async () => {
    const tab = await visit("data/track");
    await tab.button("Use a token").click();
    await enterToken(tab, tokenOf({ exp: 1 }));
    await tab.shows(".fault", "The token has expired.");
    await enterToken(tab, new TokenIssuer().header({}).replace("Bearer ", ""));
    await tab.shows(".fault", "The token is not signed with a key");
    await enterToken(tab, tokenOf({ a: "ro" }));
    await tab.shows(tab.cell(1, 2), "Sinnerman");
    await tab.shows(".top", "Read only");
    await tab.button(/^Log out/).click();
    await tab.page.waitForURL(`${url}/console/`);
    await tab.button("Use a token").click();
    await enterToken(tab, tokenOf({ sub: "ada" }));
    await tab.button("Add row").waitFor();
  });

  test("a tenant's edits never reach another tenant who logs in, in another tab or in the same one", async () => {
    for (const db of ["north", "south"]) {
      await client.post(`/databases/${db}`);
      await client.post(`/db/execute?db=${db}`, { data: [`CREATE TABLE notes AS SELECT '${db}' AS body`] });
    }
    const tab = await visit("data/notes");
    await tab.button("Use a token").click();
    await enterToken(tab, tokenOf({ db: "north" }));
    await tab.shows(tab.cell(1, 1), "north");
    await tab.cell(1, 1).click();
    await tab.press(..."private", "Enter");
    await tab.shows(".edit-list", "private");

    const data = { token: tokenOf({ db: "south" }) };
    await tab.page.request.post(`${url}/console/session`, { data, headers: { "X-Quolite-Console": "1" } });
    // The second check is answered when the first has already led to the login page.
    await tab.page.evaluate("dispatchEvent(new Event('focus')), dispatchEvent(new Event('focus'))");
    await tab.shows(".login", "another tab has logged in as somebody else");
    await tab.button("Use a token").click();
    await Promise.all([tab.page.waitForEvent("load"), enterToken(tab, data.token)]);
    await tab.shows(tab.cell(1, 1), "south");
    expect(await tab.page.locator(".edit-list").count()).toBe(0);

    // An address of the other tenant's database leads to one's own.
    await tab.page.goto(`${url}/console/?db=north`);
    await tab.page.getByRole("link", { name: "Open south" }).click();
    await tab.shows(tab.cell(1, 1), "south");
  });

  variant("a change of the users ends their logins with the reason, and each browser can log in again", async () => {
    const carol = { ...bob, username: "carol" };
    const dan = { ...bob, username: "dan" };
    setUsers(ada, bob, carol, dan);
    const asDan = { headers: { authorization: issuer.header({ sub: "dan" }) }, data: ["SELECT 1"] };
    await eventually(async () => expect((await client.post("/db/query", asDan)).status()).toBe(200));
    const byPassword = await visit("query");
    await enterPassword(byPassword, bob);
    const demoted = await visit("query");
    await enterPassword(demoted, carol);
    const byToken = await visit("query");
    await byToken.button("Use a token").click();
    await enterToken(byToken, tokenOf({ sub: "dan" }));
    await byToken.button("Log out dan").waitFor();

    const changedBob = { ...bob, password: "3" };
    setUsers(ada, changedBob, { ...carol, perms: ["status"] });
    await byPassword.shows(".login", "the password has been changed");
    await demoted.shows(".login", "no longer have the permission");
    await byToken.shows(".login", "its token has been withdrawn, or is no longer valid");
    for (const tab of [byPassword, demoted, byToken]) await enterPassword(tab, changedBob);
  });
});
