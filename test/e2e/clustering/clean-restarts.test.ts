/** A node keeps the end of its log across a clean stop, for the guests and followers that lag. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { expect, test } from "vitest";
import { eventually, numberOf, startCluster, threeNodes, write } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { guestToken, idleGuest } from "../../support/guests.ts";
import { asAdmin, clusterKeyFlags } from "../../support/secured-cluster.ts";
import { anyRuntime } from "../../support/tier.ts";

const fetchedSnapshot = /snapshot at index \d+ fetched/;
const sale = "INSERT INTO sales VALUES('tea')";
const expectSales = (node: MemberProcess, count: number) =>
  eventually(async () => expect(await numberOf(node, "SELECT count(*) FROM sales", "?level=none")).toBe(count));

function salesInFile({ dir }: MemberProcess): unknown {
  const database = new DatabaseSync(`file:${join(dir, "db.sqlite")}?immutable=1`, { readOnly: true });
  const count = database.prepare("SELECT count(*) AS count FROM sales").get()?.count;
  database.close();
  return count;
}

const hasText = ({ dir }: MemberProcess, text: string): boolean =>
  readdirSync(dir, { recursive: true, withFileTypes: true }).some(
    (entry) => entry.isFile() && readFileSync(join(entry.parentPath, entry.name)).includes(text),
  );

test("a guest that is away during two restarts of its hub gets only the writes that it has missed", async () => {
  const hub = (await startCluster([anyRuntime], clusterKeyFlags())).node(1);
  await asAdmin(hub, "/db/execute", ["CREATE TABLE sales(item)"]);
  const guest = await idleGuest("bun", hub.url, await guestToken(hub, "till"));
  await guest.start();
  await expectSales(guest, 0);
  await eventually(() => expect(guest.server.output).toMatch(fetchedSnapshot));
  await guest.stop();
  for (const sales of [1, 2]) {
    await asAdmin(hub, "/db/execute", [sale]);
    expect(await hub.stop()).toBe(0);
    expect(salesInFile(hub)).toBe(sales);
    await hub.start();
  }
  await guest.start();
  await expectSales(guest, 2);
  expect(guest.server.output).not.toMatch(fetchedSnapshot);
});

test("a follower that is away while the others restart gets only the writes that it has missed", async () => {
  const cluster = await startCluster(threeNodes);
  await write(await cluster.leader(), "CREATE TABLE sales(item)");
  const absent = await cluster.follower();
  await expectSales(absent, 0);
  await absent.stop();
  await write(await cluster.leader(), sale, sale);
  const others = cluster.up;
  for (const node of others) await expectSales(node, 2);
  await Promise.all(others.map((node) => node.stop()));
  await Promise.all(others.map((node) => node.start()));
  await absent.start();
  await expectSales(absent, 2);
  expect(absent.server.output).not.toMatch(fetchedSnapshot);
});

test.each(["before", "after"])("the kept log is erased of a database that is dropped %s the restart", async (when) => {
  const hub = (await startCluster([anyRuntime], clusterKeyFlags())).node(1);
  await (await idleGuest("bun", hub.url, await guestToken(hub, "till"))).start();
  await asAdmin(hub, "/databases/gone", {});
  await asAdmin(hub, "/db/execute?db=gone", ["CREATE TABLE t AS SELECT 'SECRET' AS v"]);
  const drop = () => asAdmin(hub, "/databases/gone", {}, "DELETE");
  if (when === "before") await drop();
  await hub.stop();
  expect(hasText(hub, "SECRET")).toBe(true);
  await hub.start();
  if (when === "after") await drop();
  expect(await asAdmin(hub, "/erase", {})).toEqual({ erased: true });
  await hub.stop();
  expect(hasText(hub, "SECRET")).toBe(false);
});
