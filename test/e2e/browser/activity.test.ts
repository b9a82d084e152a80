/** The console in the hands of an operator: stalled writes, slow statements and a full disk. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { hasChromium } from "../../support/chromium.ts";
import { startCluster } from "../../support/cluster-fixture.ts";
import { post, postOf, startNode, workspace } from "../../support/node-fixture.ts";
import { variant } from "../../support/variants.ts";
import { music, numbers, rowsOf } from "./database.ts";
import { connectionLost, sharedBrowser, telephone } from "./tab.ts";

const html = "<img src=x onerror=alert(1)>";
const endless = `${numbers(1e15)} SELECT count(*) FROM n`;

/** Creates the tenant `shop`, whose largest table has HTML for a name. */
async function createShop(url: string): Promise<void> {
  await fetch(`${url}/databases/shop`, { method: "POST" });
  await post(url, "/db/execute?db=shop", [
    "CREATE TABLE small (n)",
    `CREATE TABLE "${html}" (id INTEGER PRIMARY KEY, buyer, code UNIQUE)`,
    `INSERT INTO "${html}" ${numbers(100_000)} SELECT i, i, i FROM n`,
  ]);
}

describe.skipIf(!hasChromium)("the console", () => {
  const open = sharedBrowser();

  test("the console loads while the writer and the readers are stuck, warns, and ends the write", async () => {
    const file = join(workspace(), "users");
    const users = [
      { username: "ada", password: "1", perms: ["all"] },
      { username: "*", perms: ["ui", "query", "execute", "ready", "status"] },
    ];
    writeFileSync(file, JSON.stringify(users));
    const { url } = await startNode("bun", undefined, ["-readers", "1", "-auth", file]);
    await rowsOf(url, ...music, `CREATE TABLE "${html}" (n)`);
    const clients = new AbortController();
    onTestFinished(() => clients.abort());
    const send = (path: string, sql: string): Promise<string> =>
      fetch(url + path, { ...postOf([sql]), signal: clients.signal }).then((response) => response.text(), String);
    const write = send("/db/execute", `INSERT INTO "${html}" ${endless}`);
    for (let reads = 0; reads < 3; reads++) void send("/db/query", endless);

    // A refused request would be a message in this tab's console, and fail the test.
    const guest = await open(`${url}/console/#cluster`);
    await guest.shows(".top nav", /^DataQueryChangesCluster$/);

    const tab = await open(`${url}/console/`);
    await tab.button("Log in").click();
    await tab.page.getByLabel("User").fill("ada");
    await tab.page.getByLabel("Password").fill("1");
    await tab.press("Enter");
    await tab.shows(".outage", "Writes are stalled.");
    await tab.page.reload();
    await tab.link("See what is running").click();
    const culprit = tab.page.locator(".entry", { hasText: "holds the write lock" });
    await tab.shows(culprit, "INSERT INTO");
    await culprit.getByRole("button", { name: "End" }).click();
    await tab.button("End it").click();
    expect(await write).toContain("canceled by an administrator");
    await tab.shows(".outage, .proposal", /^$/);
    clients.abort();
    expect(await rowsOf(url, `INSERT INTO "${html}" VALUES (1)`, `SELECT n FROM "${html}"`)).toEqual([[1]]);
  });

  variant(
    "the console explains a tenant's top statement in that tenant, and names a member that is missing",
    async () => {
      const cluster = await startCluster(["bun", "bun"]);
      const { url } = cluster.node(1);
      await createShop(url);
      const columns = Array.from({ length: 100 }, (_, at) => `t.code AS column_${at}`);
      await post(url, "/db/query?db=shop", [`SELECT ${columns} FROM "${html}" AS t WHERE buyer IN (4711, 4712, 4713)`]);
      const recorded = async (): Promise<string> => (await fetch(`${url}/statements?db=shop`)).text();
      await expect.poll(recorded, { timeout: 30_000 }).toMatch(/buyer IN[^}]*"rows_returned":3/);

      const tab = await open(`${url}/console/#activity`);
      await tab.button("Newest").click();
      await tab.shows(".entry > b", /\d\d:\d\d:\d\d/);
      await tab.button("Scanned").click();
      const scan = tab.page.locator(".entry", { hasText: "buyer IN" });
      await tab.shows(scan, /<img src=x.*shop · .* rows scanned, 3 returned/);
      await scan.getByRole("link", { name: "Explain" }).click();
      await tab.shows(".grid, .fault", "SCAN t");
      // Own SQL counts only from 100 ms on.
      const { statements } = JSON.parse(await recorded()) as { statements: { sql: string; max_ms: number }[] };
      expect(statements.filter(({ sql, max_ms }) => sql.includes("pragma_") && max_ms < 100)).toEqual([]);

      tab.expected.push(connectionLost);
      await cluster.node(2).kill();
      await tab.link("Activity").click();
      await tab.button("This database").click();
      await tab.shows(".warnings", /n2 does not answer.*\nn2 does not answer/);
      expect(await tab.violations()).toEqual([]);
      await tab.page.setViewportSize(telephone.viewport);
      expect(await tab.page.evaluate("document.documentElement.scrollWidth - document.body.clientWidth")).toBe(0);
    },
  );

  variant("the console lists the largest tenants and tables, and explains SQL without its arguments", async () => {
    const { url } = await startNode("bun");
    await rowsOf(url, ...music);
    await fetch(`${url}/databases/empty`, { method: "POST" });
    await createShop(url);
    const tab = await open(`${url}/console/#cluster`);
    await tab.button("Show what takes the space").click();
    await tab.shows(".sizes", /in 2 named databases.*MBshop.*empty.*default database.* in 2 tables.*artist/);
    await tab.button("Tables of shop").click();
    await tab.shows(".sizes", /MB in 2 tables.*MB<img src=x.* MB of it in indexes.*kBsmall/);
    expect(await tab.violations()).toEqual([]);

    await tab.link("Query").click();
    await tab.run("EXPLAIN QUERY PLAN DELETE FROM track WHERE id = ? AND title IN (:title, ?4, :title)");
    await tab.shows(".grid, .fault", "SEARCH track USING INTEGER PRIMARY KEY");
    const script = "CREATE INDEX by_price ON track (price); EXPLAIN QUERY PLAN SELECT * FROM track WHERE price = ?";
    await tab.run(script, "Control+Shift+Enter");
    await tab.shows(".grid, .fault", "USING INDEX by_price");
  });

  test("the console plots the node's samples, and breaks the lines at a gap and at a restart", async () => {
    const { url } = await startNode("bun");
    const tab = await open(`${url}/console/#cluster`);
    const memory = tab.page.locator("figure", { hasText: "Memory" });
    await tab.shows(memory, /^Memory in MB \d+.*started/);

    const timeOf = (seconds: number): string => new Date(1000 * seconds).toISOString();
    const serve = (startSeconds: number, seconds: readonly number[]): Promise<unknown> =>
      tab.page.route("**/metrics/samples*", (route) => {
        const since = new URL(route.request().url()).searchParams.get("since") ?? "";
        const values = seconds
          .map((at) => ({ timestamp: timeOf(at), values: { process: { resident_memory_bytes: at * 1e6 } } }))
          .filter(({ timestamp }) => timestamp > since);
        const time = timeOf(Math.max(...seconds));
        return route.fulfill({ json: { id: "other", start_time: timeOf(startSeconds), time, values } });
      });
    await serve(0, [10, 20, 100, 110]);
    await tab.shows(memory, "Memory in MB 110");
    await serve(115, [120, 130]);
    await tab.shows(memory, "Memory in MB 130");
    expect([await memory.locator(".line").count(), await memory.locator(".mark").count()]).toEqual([3, 2]);
    expect(await tab.violations()).toEqual([]);
  });
});
