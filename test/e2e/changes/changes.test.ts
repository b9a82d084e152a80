import { spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { hasChromium, launchChromium } from "../../support/chromium.ts";
import { eventually, execute, idleCluster, refusedStart, startCluster, write } from "../../support/cluster-fixture.ts";
import type { ClusterProcess, MemberProcess } from "../../support/cluster-process.ts";
import { workspace } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { commandFor } from "../../support/server-process.ts";
import { anyRuntime, anyRuntimes } from "../../support/tier.ts";
import { ChangeFollower } from "./change-follower.ts";
import { WebhookReceiver } from "./webhook-receiver.ts";

/** Inserts rows one after another, through any node, until `count` are there. Returns their IDs. */
async function insertRows(cluster: ClusterProcess, from: number, count: number): Promise<readonly number[]> {
  const ids = Array.from({ length: count }, (_, nth) => from + nth);
  for (const id of ids) {
    await eventually(async () => {
      const [node] = cluster.up.slice(id % cluster.up.length);
      const { text } = await execute(node ?? (await cluster.leader()), [["INSERT OR IGNORE INTO foo VALUES(?)", id]]);
      expect(text).not.toContain("error");
    });
  }
  return ids;
}

test("a change stream and a webhook miss no change when nodes die or the webhook's receiver fails", async () => {
  const receiver = await WebhookReceiver.start();
  const config = JSON.stringify({
    endpoint: receiver.url,
    transmit_timeout: "300ms",
    transmit_min_backoff: "50ms",
    max_batch_delay: "10ms",
  });
  const cluster = await startCluster(anyRuntimes, ["-cdc-config", config, ...longRaftTimeouts]);
  await write(await cluster.leader(), "CREATE TABLE foo(id INTEGER PRIMARY KEY)");
  const follower = new ChangeFollower(() => cluster.up);
  onTestFinished(() => follower.end());
  await eventually(() => expect(follower.events[0]?.type).toBe("position"));

  const answers = [{ status: 500, delayMs: 0 }, { status: 200, delayMs: 100 }, { status: 200, delayMs: 400 }, null];
  let requests = 0;
  receiver.answer = () => answers[requests++ % answers.length] ?? null;
  const ids = [...(await insertRows(cluster, 1, 15))];
  const leader = await cluster.leader();
  await leader.kill();
  ids.push(...(await insertRows(cluster, 16, 15)));
  await leader.start();
  for (const node of cluster.nodes.filter((node) => node !== leader).slice(0, 1)) {
    await node.kill();
    ids.push(...(await insertRows(cluster, 31, 15)));
    await node.start();
  }
  receiver.answer = () => ({ status: 202, delayMs: 0 });
  await eventually(() => expect(follower.inserted).toEqual(ids));
  await eventually(() => expect(receiver.inserted).toEqual(ids));
  expect(follower.streams).toBeGreaterThan(1);
  expect(follower.events.filter(({ type }) => type === "reset")).toEqual([]);
});

test("a newly configured webhook receives every change that is written after the node is ready", async () => {
  const receiver = await WebhookReceiver.start();
  const cluster = await startCluster([anyRuntime], ["-cdc-config", receiver.url]);
  await write(await cluster.leader(), "CREATE TABLE foo(id INTEGER PRIMARY KEY)", "INSERT INTO foo VALUES(1)");
  await eventually(() => expect(receiver.inserted).toEqual([1]));
});

test("a node with an invalid -cdc-config exits with the reason", async () => {
  const { nodes } = await idleCluster([anyRuntime]);
  for (const node of nodes) {
    const { code, output: printed } = await refusedStart(node, ["-cdc-config", "cdc.json"]);
    expect(code).toBe(1);
    expect(printed).toContain(
      "failed to create CDC Service: failed to create CDC config: open cdc.json: no such file or directory",
    );
  }
});

/** Returns the cache of the manual for this API. */
function cacheProgram(api: string): string {
  const page = readFileSync(join(import.meta.dirname, "../../../docs/changes.md"), "utf8");
  const [, program = ""] = /^```js\n(.*?)^```$/ms.exec(page) ?? [];
  expect(program).toContain("http://localhost:4001/db");
  return program.replace("http://localhost:4001/db", api);
}

/** Changes prices while the cache's node is gone, and compares what the cache shows. */
async function expectFresh(node: MemberProcess, shown: () => Promise<string | undefined>): Promise<void> {
  const shows = (...prices: readonly (readonly [number, number])[]): Promise<void> =>
    eventually(async () => expect(await shown()).toBe(JSON.stringify(prices)));
  await shows([1, 1.5], [2, 7]);
  await write(node, "UPDATE items SET price = 2 WHERE id = 1");
  await shows([1, 2], [2, 7]);
  await node.kill();
  await node.start();
  await write(node, "REPLACE INTO items VALUES(3, 9)", "DELETE FROM items WHERE id = 2");
  await shows([1, 2], [3, 9]);
  await write(node, "DROP TABLE items");
  await write(node, "CREATE TABLE items(id INTEGER PRIMARY KEY, price REAL)", "INSERT INTO items VALUES(4, 3)");
  await shows([4, 3]);
}

/** Starts one node with the table of the manual's cache. */
async function startShop(): Promise<MemberProcess> {
  const node = await (await startCluster([anyRuntime])).leader();
  await write(
    node,
    "CREATE TABLE items(id INTEGER PRIMARY KEY, price REAL)",
    "INSERT INTO items VALUES(1, 1.5), (2, 7)",
  );
  return node;
}

test("the cache example in docs/changes.md stays current, even across a crash of its node", async () => {
  const node = await startShop();
  const path = join(workspace(), "cache.mjs");
  const shown = "setInterval(() => console.log(JSON.stringify([...prices].sort())), 20);\n";
  writeFileSync(path, cacheProgram(`${node.url}/db`) + shown);
  const [program = "", ...args] = commandFor("deno", path, "/");
  const cache = spawn(program, [...args], { stdio: ["ignore", "pipe", "inherit"] });
  onTestFinished(() => {
    cache.kill("SIGKILL");
  });
  let output = "";
  cache.stdout.on("data", (bytes: Buffer) => {
    output += bytes.toString();
  });
  await expectFresh(node, async () => output.trimEnd().split("\n").at(-1));
});

test.skipIf(!hasChromium)(
  "the cache example in docs/changes.md stays current in a browser, even across a crash of its node",
  async () => {
    const node = await startShop();
    const browser = await launchChromium();
    onTestFinished(() => browser.close());
    const page = await browser.newPage();
    await page.goto(`${node.url}/readyz`);
    await page.addScriptTag({ content: cacheProgram("/db") });
    await expectFresh(node, async () => String(await page.evaluate("JSON.stringify([...prices].sort())")));
  },
);
