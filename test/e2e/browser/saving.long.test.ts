/** A save in the console while the leader, which serves the page, dies. */
import { describe, expect, test } from "vitest";
import { hasChromium } from "../../support/chromium.ts";
import { handOver, startCluster } from "../../support/cluster-fixture.ts";
import { rowsOf } from "./database.ts";
import { connectionLost, sharedBrowser } from "./tab.ts";

describe.skipIf(!hasChromium)("a failover during a save in the console", () => {
  const open = sharedBrowser();

  /** Deletes a row, changes one and adds one. The leader dies after it has carried out the request to `path`. */
  async function saveAcrossFailover(path: string, meanwhile: readonly string[] = []) {
    const cluster = await startCluster(["bun", "bun", "bun"]);
    const leader = await cluster.leader();
    await rowsOf(leader.url, "CREATE TABLE t (name TEXT)", "INSERT INTO t VALUES ('a'), ('b'), ('c')");
    const tab = await open(`${leader.url}/console/#data/t`);
    tab.expected.push(connectionLost);
    await tab.shows(".health", "3 node");
    await tab.cell(1, 1).click();
    await tab.press("x", "Enter", "Space");
    await tab.button("Delete this row…").click();
    await tab.button("Add row").click();
    await tab.page.getByRole("heading", { name: "New row" }).waitFor();
    await tab.page.getByLabel("name", { exact: true }).fill("new");
    const sql = async (...statements: readonly string[]): Promise<readonly unknown[]> =>
      (await rowsOf((await cluster.leader()).url, ...statements)).flat();
    // The page's other requests would notice the death, and retry the save before `meanwhile` has run.
    const failover = Promise.withResolvers<void>();
    await tab.page.route(/\/db\/transaction\?/, async (route) => {
      if (!route.request().url().startsWith(`${leader.url}/`)) await failover.promise;
      await route.fallback();
    });
    await tab.page.route(
      (url) => url.href.startsWith(`${leader.url}/${path}?`),
      async (route) => {
        await route.fetch();
        await leader.kill();
        if (meanwhile.length > 0) await sql(...meanwhile);
        failover.resolve();
        await route.abort("connectionreset");
      },
      { times: 1 },
    );
    // A slow machine may have held an election meanwhile, and a transaction outlives the death of a follower.
    if ((await cluster.leader()) !== leader) await handOver(cluster, leader);
    await tab.press("Control+s");
    return { tab, leader, names: (): Promise<readonly unknown[]> => sql("SELECT name FROM t") };
  }

  test.each(["db/transaction", "db/request", "db/transaction/commit"])(
    "the edits are saved once, and are no conflict with themselves, if the answer to %s is lost",
    async (path) => {
      const { tab, leader, names } = await saveAcrossFailover(path);
      await tab.shows(".notice, .proposal .fault", "Saved 3 rows");
      expect(leader.isUp).toBe(false);
      expect(await names()).toEqual(["x", "c", "new"]);
    },
  );

  test("the repeated save checks the rows again", async () => {
    const { tab, names } = await saveAcrossFailover("db/request", ["UPDATE t SET name = 'theirs' WHERE name = 'b'"]);
    await tab.shows(".notice, .proposal p", "name b theirs");
    expect(await names()).toEqual(["a", "theirs", "c"]);
    await tab.button("Overwrite 1 row").click();
    await tab.shows(".notice", "Saved 3 rows");
    expect(await names()).toEqual(["x", "c", "new"]);
  });
});
