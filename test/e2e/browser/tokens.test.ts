/** The form for tokens, and logins with them on a node that has only a cluster key. */
import { describe, expect, test } from "vitest";
import { hasChromium } from "../../support/chromium.ts";
import { adminSecret } from "../../support/fixed-key.ts";
import { enterToken, sharedKeyedNode } from "./keyed-node.ts";
import { connectionLost, telephone } from "./tab.ts";

describe.skipIf(!hasChromium)("the console's tokens", () => {
  const { node, admin, logIn } = sharedKeyedNode();
  const secretOf = async (name: string): Promise<string> =>
    JSON.parse(await admin("POST", `/tokens/${name}`, { perms: ["ui", "query"] })).secret;

  test("the page says why each login has ended, and the next login works", async () => {
    const tab = await logIn("#query", await secretOf("withdrawn"));
    tab.expected.push(/status of 401/);
    await admin("DELETE", "/tokens/withdrawn");
    await tab.shows(".login", "Your login has ended, because its token has been withdrawn");
    await tab.page.reload();
    await tab.shows(".login", "its token has been withdrawn");
    expect(await tab.violations()).toEqual([]);

    await enterToken(tab, await secretOf("expiring"));
    await tab.button("Log out expiring").waitFor();
    await admin("PATCH", "/tokens/expiring", { expires: "1s" });
    await tab.shows(".login", "its token has expired");

    await enterToken(tab, "qlt_12…");
    await tab.shows(".fault", "“…” (U+2026) at position 7");
    await enterToken(tab, adminSecret);
    await tab.link("Tokens").click();
    await tab.shows(".tokens tbody .bad", /^expired /);
  });

  test("the form takes its own placeholders, explains names, and says whether a token can log in", async () => {
    const tab = await logIn("#tokens");
    const field = (name: string) => tab.page.locator(`.tokens [name=${name}]`);
    for (const name of ["My App", ".."]) {
      await field("name").fill(name);
      await tab.button("Create").click();
      await tab.shows(".fault", "without spaces, and starts with a letter");
    }
    const longName = "w".repeat(64);
    await field("name").fill(longName);
    await field("db").fill("all");
    await field("tables").fill("all");
    await field("expires").fill("never");
    await tab.shows(".tokens", "This token can log in");
    await tab.button("Create").click();
    await tab.shows(".tokens tbody", `${longName}query, execute, uiallallnever`);
    await logIn("#query", String(await tab.page.locator(".tokens code").textContent()));
    await field("perms").fill("query, replicate");
    await tab.shows(".tokens", "can’t log in to the console. For that, add the permission “ui”.");

    for (const viewport of [{ width: 1280, height: 800 }, telephone.viewport]) {
      await tab.page.setViewportSize(viewport);
      const overflow = await tab.page.locator(".tokens").evaluate((sheet) => sheet.scrollWidth - sheet.clientWidth);
      expect(overflow, `at ${viewport.width} pixels`).toBe(0);
    }

    await admin("POST", "/databases/all");
    await field("name").fill("tenant");
    await tab.button("Create").click();
    await tab.shows(".tokens tbody", "tenant");
    expect(await admin("GET", "/tokens?db=all")).toContain('"tenant"');
  });

  test("a logout keeps the database, and a restart or a lost cookie is named as the reason", async () => {
    await admin("POST", "/databases/acme");
    const tab = await logIn("?db=acme#query");
    tab.expected.push(/status of 401/, connectionLost);
    await tab.button("Log out admin").click();
    await tab.page.waitForURL(`${node().url}/console/?db=acme`);
    await tab.shows(".login", /^quoliteLog in to/);

    await enterToken(tab, adminSecret);
    await tab.button("Log out admin").waitFor();
    await tab.page.context().clearCookies();
    await tab.shows(".login", "you have logged out in another tab");

    await enterToken(tab, adminSecret);
    await tab.button("Log out admin").waitFor();
    await node().stop();
    await node().start();
    await tab.shows(".login", "the node has restarted");
  });
});
