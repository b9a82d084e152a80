/** The console on nodes with users, without a quorum, and behind a path. */

import { writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { joinNotedBatch } from "../../../src/core/sql/request/mod.ts";
import { bareGuest, guestSecret } from "../../support/bare-guest.ts";
import { hasChromium } from "../../support/chromium.ts";
import { startCluster } from "../../support/cluster-fixture.ts";
import { adminToken } from "../../support/cluster-key.ts";
import { adminSecret, keyFile } from "../../support/fixed-key.ts";
import { freePort } from "../../support/free-port.ts";
import { postOf, startNode, workspace } from "../../support/node-fixture.ts";
import { clusterKeyFlags } from "../../support/secured-cluster.ts";
import { TokenIssuer } from "../../support/token-issuer.ts";
import { firstInCi, variant } from "../../support/variants.ts";
import { music, rowsOf } from "./database.ts";
import { connectionLost, sharedBrowser } from "./tab.ts";

const users = [
  { username: "ada", password: "ä:1", perms: ["all"] },
  { username: "bob", password: "2", perms: ["ui", "query"] },
  { username: "*", perms: ["ready", "join"] },
];

describe.skipIf(!hasChromium)("the console", () => {
  const open = sharedBrowser();
  const logIn = async (url: string, secret: string) => {
    const tab = await open(`${url}/console/#tokens`);
    tab.expected.push(/status of 40[19]/, /dialog: confirm/, connectionLost);
    await tab.page.getByLabel("Token").fill(secret);
    await tab.press("Enter");
    return tab;
  };

  test.each(
    firstInCi([
      ["can list the members", ["all"]],
      ["can't list the members", ["ui", "query", "execute", "join", "ready"]],
    ]),
  )("the console offers the node's local data during a loss of quorum to a user who %s", async (_, perms) => {
    const file = join(workspace(), "users");
    writeFileSync(file, JSON.stringify([{ username: "*", perms }, users[0]]));
    const cluster = await startCluster(["bun", "bun"], ["-auth", file]);
    const [node, other] = [cluster.node(1), cluster.node(2)];
    await rowsOf(node.url, ...music);
    await other.kill();
    const tab = await open(`${node.url}/console/#data/artist`);
    tab.expected.push(connectionLost);
    await tab.shows(".outage", "The cluster has no majority.");
    await tab.page.reload();
    await tab.button("Read this node’s copy").click();
    await tab.shows(tab.cell(1, 2), "Nina Simone");
    await tab.shows(".outage, .live", /may be out of date.*\nWaiting/);
    expect(await tab.violations()).toEqual([]);
    if (perms.includes("all")) {
      await tab.link("Cluster").click();
      await tab.link("Download").click();
      await tab.shows(".backups .fault", "Nothing was downloaded. A backup needs a majority of the nodes.");
      await tab.page.goBack();
    }
    await other.start();
    await tab.shows(".outage, .live", /^Live$/);
  });

  test("the console creates an access token, logs in with it, and revokes it", async () => {
    const { url } = await startNode("bun", undefined, ["-cluster-key", keyFile]);
    const admin = await logIn(url, adminSecret);
    await admin.page.getByLabel("Name", { exact: true }).fill("shop");
    await admin.page.getByLabel("Permissions").fill("ui,query execute");
    await admin.page.getByLabel("Expires in").fill("720h");
    await admin.button("Create").click();
    await admin.shows(".tokens tbody", /shop\s*ui, query, execute\s*all/);
    await admin.button("Create").click();
    await admin.shows(".fault", /shop/);
    expect(await admin.violations()).toEqual([]);
    const shop = await logIn(url, String(await admin.page.locator(".tokens code").textContent()));
    await shop.shows(".top", /DataQueryChangesRejectionsGo to.*Log out shop/);
    await admin.button("Withdraw shop").click();
    await admin.shows(".tokens tbody, .tokens code", /^$/);
    await shop.page.reload();
    await shop.page.getByLabel("Token").waitFor();
  });

  variant("the console offers the permissions of a guest, and lists and filters the connected guests", async () => {
    const hub = (await startCluster(["bun"], clusterKeyFlags())).node(1);
    for (let till = 1; till <= 12; till++) await bareGuest(hub, await guestSecret(hub, `till-${till}`));
    const tab = await logIn(hub.url, adminToken);
    await tab.shows('#usual-perms [value$="replicate"]', "A guest");
    await tab.link("Cluster").click();
    await tab.shows(".guests p", "12 connected, 0 behind, 12 copying.");
    const rows = tab.page.locator(".guests tbody tr");
    expect(await rows.count()).toBe(10);
    await tab.button("Show more").click();
    await expect.poll(() => rows.count()).toBe(12);
    await tab.page.getByLabel("Filter guests").fill("TILL-12");
    await tab.shows(rows, /^till-12#.*127\.0\.0\.1v9\.9\.9n1copying.*$/);
    const selling = await bareGuest(hub, await guestSecret(hub, "till-99"));
    await selling.call("outbox-counts", { pending: 1200, rejected: 3 }, { timeoutMs: 60_000 });
    await tab.page.getByLabel("Filter guests").fill("");
    await tab.shows(rows.first(), /^till-99#.*1,200 pending, 3 rejected/);
    expect(await tab.violations()).toEqual([]);
  });

  test("the console retries and discards the writes that the hub has rejected", async () => {
    const hub = (await startCluster(["bun"], clusterKeyFlags())).node(1);
    const headers = { "content-type": "application/json", authorization: `Bearer ${adminToken}` };
    const ask = async (sql: string) => (await fetch(`${hub.url}/db/request`, { ...postOf([sql]), headers })).text();
    const till = await bareGuest(hub, await guestSecret(hub, "till-7", { perms: ["replicate", "execute"] }));
    const writes = [[["INSERT INTO refunds VALUES(?)", 900]], [["INSERT INTO refunds VALUES(?)", 350]]];
    const notes = ["1-0-aa", "1-1-aa"].map((id) => ({ id, addedMs: Date.now(), key: null, original: null }));
    const body = joinNotedBatch(
      notes,
      writes.map((write) => Buffer.from(JSON.stringify(write))),
    );
    const place = { fileSecret: "a".repeat(32), birthMs: null, after: 0, target: { type: "default" } } as const;
    const delivery = { ...place, format: "json", isLastTry: false, isCompressed: false } as const;
    await till.call("outbox-deliver", delivery, { timeoutMs: 60_000, body });

    const tab = await logIn(hub.url, adminToken);
    await tab.link("Rejections").click();
    await tab.shows(".rejections li", /till-7.*no such table: refunds.*900.*350/s);
    await tab.button("Retry 1-0-aa").click();
    await tab.shows(".rejections .fault", "no such table: refunds");
    expect(await tab.violations()).toEqual([]);
    await ask("CREATE TABLE refunds(cents)");
    await tab.button("Retry 1-0-aa").click();
    await tab.shows(".bar", "Applied 1-0-aa.");
    await tab.button("Discard 1-1-aa").click();
    await tab.shows(".rejections", "No write");
    expect(await ask("SELECT cents FROM refunds")).toContain('"values":[[900]]');
  });

  variant(
    "the console creates a token that is limited to tables, and offers its holder only what it allows",
    async () => {
      const { url } = await startNode("bun", undefined, ["-cluster-key", keyFile]);
      const headers = { "content-type": "application/json", authorization: `Bearer ${adminSecret}` };
      const write = (...statements: string[]) => fetch(`${url}/db/execute`, { ...postOf(statements), headers });
      await write(
        "CREATE TABLE secrets(id INTEGER PRIMARY KEY, name TEXT)",
        "CREATE TABLE Notes(id INTEGER PRIMARY KEY, body TEXT, owner REFERENCES secrets)",
        "CREATE TABLE prices(cents)",
        "INSERT INTO secrets VALUES(1, 'x'); INSERT INTO Notes VALUES(1, 'tea', 1); INSERT INTO prices VALUES(5)",
      );
      const admin = await logIn(url, adminSecret);
      await admin.page.getByLabel("Name", { exact: true }).fill("ada");
      await admin.page.getByLabel("Permissions").fill("ui, query, execute");
      const field = admin.page.getByRole("textbox", { name: "Tables" });
      await field.fill("notes");
      await admin.button("Create").click();
      await admin.shows(".fault", /Tables must be empty, or JSON/);
      await field.fill('{"*":["read"], "NOTES":["read","insert","update"], "secrets":[]}');
      await admin.button("Create").click();
      await admin.shows(".tokens tbody", /NOTES: read, insert, update\s*secrets: no access/);

      const ada = await logIn(url, String(await admin.page.locator(".tokens code").textContent()));
      await ada.shows(".top", /DataQueryGo to/);
      await ada.link("Data").click();
      await ada.shows(".tables", /^TablesNotes 1prices 1$/);
      await ada.shows(ada.cell(1, 2), "tea");
      await ada.press("ArrowRight", ..."milk", "Enter");
      await ada.button(/^Save/).click();
      const saved = async () => (await fetch(`${url}/db/query?q=SELECT+body+FROM+Notes`, { headers })).text();
      await expect.poll(saved, { timeout: 10_000 }).toContain("milk");
      await write("INSERT INTO Notes VALUES(2, 'rice', 1)", "CREATE TABLE shops(name)");
      await ada.shows(ada.cell(2, 2), "rice");
      await ada.shows(".tables", /shops/);
      await ada.page.getByTitle("prices").click();
      await ada.shows(".count", /^1 row/);
      expect(await ada.button(/Add row|Follow changes/).count()).toBe(0);
      await ada.link("Query").click();
      await ada.run("SELECT * FROM secrets");
      await ada.shows(".fault", /read.*secrets/);
    },
  );

  test("the console logs in by password or token, hides editing from read-only users, and links to a live node", async () => {
    const [tempDir, issuer] = [workspace(), new TokenIssuer()];
    writeFileSync(join(tempDir, "users"), JSON.stringify(users));
    writeFileSync(join(tempDir, "key"), issuer.publicKey);
    const cluster = await startCluster(
      ["bun", "bun"],
      ["-auth", join(tempDir, "users"), "-auth-jwt-key", join(tempDir, "key")],
    );
    const { url } = cluster.node(1);
    await fetch(`${url}/db/execute`, {
      ...postOf(music),
      headers: { "content-type": "application/json", authorization: issuer.header({}) },
    });

    const tab = await open(`${url}/console/#data/artist`);
    tab.expected.push(/status of 401.*console\/session/);
    await tab.page.getByLabel("User").waitFor();
    expect(await tab.violations()).toEqual([]);
    await tab.press(..."bob", "Tab", ..."wrong", "Enter");
    await tab.shows(".fault", "The name, the password or the token is wrong.");
    await tab.press("Control+a", "2", "Enter");
    await tab.shows(tab.cell(1, 2), "Nina Simone");
    await tab.shows(".top", /DataQueryChangesRejectionsGo to.*Read only/);
    await tab.press("ArrowRight", "x", "Delete", "Enter");
    expect(await tab.page.getByLabel("name", { exact: true }).isEditable()).toBe(false);
    expect(await tab.button(/Add row|Save|Delete|NULL/).count()).toBe(0);
    await tab.link("Query").click();
    await tab.run("DELETE FROM artist");
    await tab.shows(".fault", /read.?only|change database/);

    // Requests may be on their way during a logout.
    tab.expected.push(/status of 401.*\/db\//);
    await tab.button("Log out bob").click();
    await tab.button("Use a token").click();
    await tab.page.keyboard.insertText(issuer.header({}).replace("Bearer ", ""));
    await tab.press("Enter");
    await tab.button("Add row").waitFor();
    await tab.link("Query").click();
    await tab.shows(".history", "Statements that you run stay here");
    await tab.button(/^Log out/).click();

    await tab.page.getByLabel("User").fill("ada");
    await tab.page.getByLabel("Password").fill("ä:1");
    await tab.press("Enter");
    await tab.link("Cluster").click();
    await tab.button("Make leader: n2").click();
    await tab.shows(".events", "n2 became the leader");
    tab.expected.push(/dialog: confirm/);
    let questions = 0;
    tab.page.on("dialog", () => questions++);
    await tab.button("Demote n1").dblclick();
    await tab.button("Promote n1").click();
    await tab.button("Demote n1").waitFor();
    expect(questions).toBe(2);
    tab.expected.push(connectionLost);
    await cluster.node(1).kill();
    await tab.link("Go on at n2").click();
    await tab.shows(".login", `Log in to ${cluster.node(2).httpAddress}`);
  });

  test("the console works behind a proxy's path prefix, and imports a file larger than -http-body-max", async () => {
    const node = await startNode("bun", undefined, ["-http-body-max", "1048576"]);
    const proxy = createServer((incoming, outgoing) => {
      const { method, headers, url = "" } = incoming;
      if (!url.startsWith("/a/b/")) return void outgoing.writeHead(404).end();
      const passed = request(node.url + url.slice("/a/b".length), { method, headers }, (answer) => {
        answer.pipe(outgoing.writeHead(answer.statusCode ?? 502, answer.headers));
      });
      passed.on("error", () => outgoing.end());
      outgoing.on("close", () => passed.destroy());
      incoming.pipe(passed);
    });
    const port = await freePort();
    proxy.listen(port, "127.0.0.1");
    onTestFinished(() => void proxy.close());

    const tab = await open(`http://127.0.0.1:${port}/a/b/console/`);
    await tab.button("Open the shop").waitFor();
    await tab.drop("notes.csv", `note\n${`${"tea ".repeat(25)}\n`.repeat(15_000)}`);
    await tab.button("Import 15,000 rows").click();
    await tab.shows(".count, .fault", "15,000 rows");
    await rowsOf(node.url, "UPDATE notes SET note = 'live' WHERE id = 1");
    await tab.shows(tab.cell(1, 2), "live");
  });

  variant(
    "on a non-loopback node, the console shows new rows without enabling change capture until the user asks for it",
    async () => {
      const node = await startNode("bun");
      await rowsOf(node.url, ...music);
      const isRecording = async (): Promise<unknown> =>
        JSON.parse(await (await fetch(`${node.url}/console/session`)).text()).recording_changes;
      const tab = await open("about:blank");
      // Tests listen on loopback only.
      await tab.page.route("**/console/session", async (route) =>
        route.fulfill({ json: { ...(await (await route.fetch()).json()), loopback: false } }),
      );
      await tab.page.goto(`${node.url}/console/#data/artist`);
      await tab.shows(".count", "3 rows");
      await rowsOf(node.url, "INSERT INTO artist (name) VALUES ('Sade')", "CREATE TABLE label (name)");
      await tab.shows(tab.cell(4, 2), "Sade");
      await tab.shows(".tables", "artist 4label 0");
      expect(await isRecording()).toBe(false);
      await tab.button("Follow changes").click();
      await expect.poll(isRecording).toBe(true);
    },
  );
});
