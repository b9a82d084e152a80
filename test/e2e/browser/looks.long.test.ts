/**
 * Each view for screen readers, and as pictures in `dist/pictures`. `QUOLITE_PICTURES=compare` compares their
 * hashes with the known ones. Look at a changed picture, then accept it with vitest's `--update`.
 */

import { createHash } from "node:crypto";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { hasChromium } from "../../support/chromium.ts";
import { type Database, music, sharedDatabase } from "./database.ts";
import { connectionLost, sharedBrowser, type Tab, telephone } from "./tab.ts";

const time = 1_767_600_000_000;
const member = (id: number, role: string) => ({
  ...{ id: `n${id}`, role, api_url: `http://localhost:${3999 + 2 * id}`, version: "1", index: 1483, lag: 0, writes: 0 },
  ...{ database_bytes: 10_400_000, memory_bytes: 132_000_000, started_at: time - 1_000_000, pid: 23_790, voter: true },
  ...(role === "unreachable" && { index: null, lag: null, database_bytes: null, memory_bytes: null, started_at: null }),
});

/** A cluster after the death of its leader, always the same. */
const cluster = {
  ...{ time, node: "n2", leader: "n2", term: 2 },
  nodes: [member(1, "unreachable"), member(2, "leader"), member(3, "follower")],
  events: [
    { time: time - 900, type: "no-leader", node: null, term: 1 },
    { time: time - 640, type: "leader", node: "n2", term: 2 },
    { time, type: "unreachable", node: "n1", term: 2 },
  ],
};

const isoTime = new Date(time).toISOString();
const longName = "till-at-the-main-station-of-frankfurt-0007";
const sale = "INSERT INTO sales (item, cents, sold_at) SELECT item, cents, datetime(?) FROM basket WHERE till = ?";
const guest = {
  ...{ name: `${longName}#1a2b3c4d`, db: "shop-7", addr: "192.0.2.7", version: "v1", node: "n2" },
  ...{ connected_at: isoTime, lag_entries: 1200, lag_ms: 9000, outbox_pending: 12, outbox_rejected: 1 },
};
const running = {
  ...{ id: "n2-1", node: "n2", db: "shop-7", user: longName, client: "192.0.2.7" },
  ...{ age_ms: 1500, state: "in transaction", holds_lock: true, sql: sale },
};
const statement = {
  ...{ db: "shop-7", sql: sale, calls: 1200, total_ms: 5400, max_ms: 80 },
  ...{ rows_scanned: 90_000, rows_returned: 0, first_seen: isoTime },
};
const token = {
  ...{ name: longName, perms: ["replicate", "query", "execute"], db: "shop-7", expires: isoTime, subject: null },
  ...{ tables: { sales: ["read", "insert"] }, seen: { at: isoTime, connected: false, outbox_pending: 12 } },
};
const rejection = {
  ...{ id: "1-0-aa", token: longName, added_at: isoTime, rejected_at: isoTime, code: "SQLITE_ERROR" },
  ...{ error: "no such table: basket", body: JSON.stringify([sale]), retryable: true },
};

/** The reports of a hub by their paths, always the same. */
const reports = {
  "/cluster": cluster,
  "/nodes": { nodes: [{ id: "n2", guests: [guest] }] },
  "/activity": { activity: [running], nodes: [{ id: "n1", status: "unreachable" }] },
  "/statements": { statements: [statement], nodes: [] },
  "/tokens": { tokens: [token], next: null },
  "/rejections": { rejections: [rejection], next: null },
};

/** Makes the page see a hub with a cluster key, which has all views. */
async function pretendHub({ page }: Tab): Promise<void> {
  for (const [path, json] of Object.entries(reports))
    await page.route(
      ({ pathname }) => pathname === path,
      (route) => route.fulfill({ json }),
    );
  await page.route("**/console/session", async (route) => {
    const session = await (await route.fetch()).json();
    await route.fulfill({ json: { ...session, methods: ["password", "token"] } });
  });
}

/** Visits all views, and calls `look` in each. */
async function tour(tab: Tab, { at, sql }: Database, look: (view: string) => Promise<void>): Promise<void> {
  await pretendHub(tab);
  const following = tab.page.waitForResponse("**/db/changes?*");
  await tab.page.goto(at());
  await tab.shows(".frame", /Open the shop.*2 of 3 nodes/);
  await following;
  await look("welcome");
  await sql(...music);
  await tab.shows(".count", "4 rows");
  await sql("UPDATE track SET price = 0.99 WHERE id = 1");
  await tab.shows(".latest", "0.99");
  await tab.shows(tab.cell(1, 4), "0.99");
  await look("data");
  await tab.page.getByRole("grid").focus();
  await tab.press("ArrowRight", ..."Feeling Good", "Tab", "Space");
  await tab.shows(".referrer, .lately", "0.99");
  await look("row");
  await tab.press("Escape");
  await tab.button("Discard").click();
  // A busy node gives up measuring a table, so the page may have to ask again.
  await expect
    .poll(async () => {
      await tab.page.getByRole("button", { name: "Rows", exact: true }).click();
      const measured = tab.page.waitForResponse(/db\/tables\?bytes/);
      await tab.button("Structure").click();
      return (await (await measured).json()).tables[0].bytes;
    })
    .toBeGreaterThan(0);
  await tab.shows(".sheet", "The table takes");
  await look("structure");
  await tab.press("Control+k");
  await look("palette");
  await tab.press(..."query", "Enter");
  await tab.run("SELECT title, price\nFROM track ORDER BY price DESC");
  await tab.shows(".count", "4 rows in");
  await look("query");
  await tab.button("Chart").click();
  await look("bars");
  await tab.run(
    "SELECT date('2026-01-01', value || ' days') AS day,\n  value * value % 17 AS plays\nFROM json_each('[1,2,3,4,5,6,7,8,9]')",
  );
  await tab.shows(".legend", "plays");
  await tab.run("DELETE FROM track WHERE price > 1");
  await tab.shows(".proposal", "This deletes 2 of 4 rows");
  await look("line-and-question");
  await tab.link("Changes").click();
  await tab
    .button(/^Undo…/)
    .first()
    .click();
  await tab.button("Undo 1 change").waitFor();
  await look("changes");
  await tab.link("Activity").click();
  await tab.shows(".entry", /holds the write lock.*1,200 calls/s);
  await look("activity");
  await tab.link("Tokens").click();
  await tab.shows(".tokens", longName);
  await look("tokens");
  await tab.link("Rejections").click();
  await tab.shows(".rejections", longName);
  await look("rejections");
  await tab.link("Cluster").click();
  await tab.shows(".guests", longName);
  await tab.shows(".events", "n1 stopped answering");
  await tab.shows(".trends", "Memory");
  await look("cluster");
  await tab.drop("Labels.csv", "Labels 2026\nname;zip;share;founded\nBlue Note;01234;12,5;1939\nVerve;80331;7,25;\n");
  await tab.shows("dialog", "CREATE TABLE");
  await look("import");
  await tab.page.getByLabel("New table").fill("artist");
  await tab.page.getByLabel("Import share").uncheck();
  await tab.page.getByText("Choose the header row").click();
  await look("mapping");
  await tab.button("Cancel").click();
  const nodes = [member(1, "unreachable"), member(2, "candidate"), member(3, "unreachable")];
  await tab.page.route("**/cluster", (route) => route.fulfill({ json: { ...cluster, leader: null, nodes } }));
  await tab.link("Data").click();
  await tab.button("Rows").click();
  await tab.shows(".outage", "no majority");
  await tab.shows(tab.cell(1, 2), "Sinnerman");
  await look("no-majority");
  await tab.page.route("**/cluster", (route) => route.fulfill({ status: 503 }));
  tab.expected.push(connectionLost);
  await tab.link("Cluster").click();
  await tab.shows(".count", "The state of the cluster is unknown.");
  await tab.shows(".guests, .trends", /shop-7.*Memory/s);
  await look("no-report");
  await tab.button("Log in").click();
  await tab.shows(".login", "Password");
  await look("login");
}

/** Replaces times and durations with fixed strings, and hides the plots that change with time. */
const stopClock = `for (const plot of document.querySelectorAll(".trends :is(svg, b)")) plot.style.visibility = "hidden";
for (const element of document.querySelectorAll("time, .count")) {
  for (const text of element.childNodes) if (text.data) text.data = text.data.replace(/^\\d\\d:.*/, "09:41:00").replace(/ in .*s$/, " in 4 ms");
}`;

describe.skipIf(!hasChromium)("the console's views", () => {
  const open = sharedBrowser();
  const database = sharedDatabase();
  const screens = [
    { name: "1280-light", options: { colorScheme: "light" } },
    { name: "1280-dark", options: { colorScheme: "dark" } },
    { name: "390-light", options: { ...telephone, colorScheme: "light" } },
    { name: "390-dark", options: { ...telephone, colorScheme: "dark" } },
  ] as const;

  test.each(screens)(
    "every console view passes the axe accessibility checks and fits the screen ($name)",
    async ({ name, options }) => {
      const tab = await open("about:blank", { ...options, reducedMotion: "reduce", timezoneId: "UTC" });
      const hashes: string[] = [];
      await tour(tab, database, async (view) => {
        expect.soft(await tab.violations(), view).toEqual([]);
        expect.soft(await tab.cutOff(), view).toEqual([]);
        expect
          .soft(await tab.page.evaluate("document.documentElement.scrollWidth - document.body.clientWidth"), view)
          .toBe(0);
        await expect.poll(() => tab.page.locator(".changed, .now").count()).toBe(0);
        await tab.page.mouse.move(0, 0);
        await tab.page.evaluate(stopClock);
        const path = join(import.meta.dirname, `../../../dist/pictures/${view}-${name}.png`);
        const picture = await tab.page.screenshot({ path });
        hashes.push(`${createHash("sha256").update(picture).digest("hex").slice(0, 16)} ${view}\n`);
      });
      // Pixels differ between builds of Chromium, so a person compares them, and the full tier only keeps the pictures.
      if (process.env.QUOLITE_PICTURES === "compare")
        await expect(hashes.join("")).toMatchFileSnapshot(`../../fixtures/console-pictures/${name}.txt`);
    },
  );
});
