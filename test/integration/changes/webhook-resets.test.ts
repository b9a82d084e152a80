/** What a webhook's receiver hears of changes that have no rows. */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../support/free-port.ts";
import { open } from "../../support/this-runtime.ts";

interface Item {
  readonly reset?: readonly { readonly reason: string; readonly database?: string; readonly table?: string }[];
}

/** `hears` expects exactly these resets since its last call. */
async function receiver() {
  const heard: string[] = [];
  const server = createServer(async (request, response) => {
    const { payload }: { payload: readonly Item[] } = JSON.parse(await text(request));
    for (const { reason, database, table } of payload.flatMap(({ reset = [] }) => reset))
      heard.push([reason, database, table].filter(Boolean).join(" "));
    response.end();
  });
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const config = { endpoint: `http://127.0.0.1:${port}/`, max_batch_delay: "1ms", table_filter: "^Orders$" };
  const hears = async (...resets: readonly string[]): Promise<void> => {
    await expect.poll(() => heard).toEqual(resets);
    heard.length = 0;
  };
  return { cdcConfig: JSON.stringify(config), hears };
}

test("a webhook hears of loads, and of tables and databases that are dropped or renamed", async () => {
  const { cdcConfig, hears } = await receiver();
  const db = await open({ memory: true, cdcConfig });
  onTestFinished(() => db.close());
  const post = async (path: string, body: Blob | string): Promise<void> =>
    expect((await db.fetch(path, { method: "POST", body })).status).toBe(200);
  await db.exec("CREATE TABLE Orders(a); CREATE TABLE other(a)");
  const backup = await (await db.fetch("/db/backup")).blob();
  await db.exec("DROP TABLE other; ALTER TABLE ORDERS ADD b DEFAULT 1; DROP TABLE orders");
  await hears("altered Orders", "dropped Orders");
  for (const path of ["/db/load", "/boot"]) {
    await post(path, backup);
    await hears("load");
  }
  await post("/db/load", "BEGIN; DROP TABLE Orders; ALTER TABLE other RENAME TO Orders; COMMIT;");
  await hears("dropped Orders", "created Orders");
  await db.databases.create("a");
  await post("/db/load?db=a", backup);
  await db.database("a").exec("DROP TABLE Orders");
  await hears("created a", "load a", "dropped a Orders");
  await db.databases.rename("a", "b");
  await db.databases.drop("b");
  await hears("dropped a", "created b", "dropped b");
});

test("a webhook hears of a recovery and of data that precedes it, but not of a restart", async () => {
  const { cdcConfig, hears } = await receiver();
  const dir = mkdtempSync(join(tmpdir(), "quolite-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const options = { dir, nodeId: "n1", raftLogSegment: 1_048_576 };
  const plain = await open(options);
  await plain.exec("CREATE TABLE Orders(a)");
  await plain.close();
  const run = async (column: string, ...resets: readonly string[]): Promise<void> => {
    const db = await open({ ...options, cdcConfig });
    onTestFinished(() => db.close());
    await db.exec(`ALTER TABLE Orders ADD ${column}`);
    await hears(...resets, "altered Orders");
    await db.close();
  };
  await run("b", "cluster");
  await run("c");
  writeFileSync(join(dir, "raft/peers.json"), '[{"id": "n1", "address": "localhost:4002"}]');
  await run("d", "cluster");
  await run("e");
  // The first leader of this recovery has no webhook, so the reset is left to the next.
  writeFileSync(join(dir, "raft/peers.json"), '[{"id": "n1", "address": "localhost:4002"}]');
  await (await open(options)).close();
  await run("f", "cluster");
});
