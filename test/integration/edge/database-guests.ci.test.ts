/** What an application can do on a guest of one database, and what it is told otherwise. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { expect, test, vi } from "vitest";
import { administer, allRows, EmbeddedFleet, reports, rowsOf, shows } from "../../support/embedded-fleet.ts";

vi.setConfig({ testTimeout: 90_000 });
const ballastBytes = 500_000;

/** Starts a hub with the databases `shop` and `other`. The token `till` is for all databases. */
async function startShops() {
  const { fleet, hub } = await EmbeddedFleet.start();
  for (const name of ["shop", "other"]) {
    await hub.databases.create(name);
    await hub.database(name).exec(`CREATE TABLE t(x); INSERT INTO t VALUES('of-${name}')`);
  }
  const hubToken = await fleet.token(hub, "shop", { db: "shop" });
  return { fleet, hub, hubToken, shop: hub.database("shop") };
}

test("writes, transactions, live queries, locks and migrations work without naming the database", async () => {
  const { fleet, hub, hubToken, shop } = await startShops();
  const till = await fleet.guest("till", { hubToken });
  const live = till.live(allRows)[Symbol.asyncIterator]();
  expect((await live.next()).value).toEqual([{ xs: "of-shop" }]);
  await shop.execute("INSERT INTO t VALUES('hub')");
  expect((await live.next()).value).toEqual([{ xs: "of-shop hub" }]);
  await live.return?.();

  await till.execute("INSERT INTO t VALUES('own')");
  await till.transaction(async (tx) => {
    await tx.execute("INSERT INTO t SELECT count(*) FROM t");
  });
  for (let left = 2; left > 0; left--) await till.batch(["INSERT INTO t VALUES('once')"], { key: "sale-1" });
  expect(await rowsOf(till)).toBe("of-shop hub own 3 once");
  const lock = await till.lock("drawer");
  expect(await shop.query("SELECT name FROM quolite_leases")).toEqual([{ name: "drawer" }]);
  await till.batch([lock.guard, "SELECT 1"]);
  await lock.release();
  await till.import("imported", "x\n1\n2\n");
  expect(await till.query("SELECT count(*) AS n FROM imported")).toEqual([{ n: 2 }]);
  await till.migrate(["CREATE TABLE migrated(x)"], { baseline: 0 });
  expect(await till.query("SELECT * FROM migrated")).toEqual([]);
  expect(await rowsOf(hub)).toBe("old");

  await till.close();
  await hub.close();
  expect(await rowsOf(await fleet.guest("till", { hubToken }))).toBe("of-shop hub own 3 once");
});

test("a request for another database or for a change stream is refused with its reason", async () => {
  const { fleet, hubToken } = await startShops();
  const till = await fleet.guest("till", { hubToken });
  const headers = { "content-type": "application/json" };
  const post = (body: unknown) => ({ method: "POST", headers, body: JSON.stringify(body) });
  const requests = [
    ["/db/query?db=other&level=none", post(["SELECT 1"])],
    ["/db/query?db=shop", post(["SELECT 1"])],
    ["/db/execute?db=other", post(["DELETE FROM t"])],
    ["/db/execute?db=other&queue", post(["DELETE FROM t"])],
    ["/db/watch?db=other&q=SELECT+1", {}],
    ["/db/backup?db=other&noleader", {}],
    ["/db/leases?db=other", post({ name: "drawer", ttl: "10s" })],
  ] as const;
  for (const [path, init] of requests) {
    const response = await till.fetch(path, init);
    expect(`${response.status} ${await response.text()}`, path).toMatch(/^501 .*holds only one database/);
  }
  await expect(till.database("other").query("SELECT 1")).rejects.toThrow("holds only one database");
  await expect(till.changes()[Symbol.asyncIterator]().next()).rejects.toThrow("open the stream at the hub");
  await expect(till.exec("ATTACH 'other' AS other; DELETE FROM other.t")).rejects.toThrow("ATTACH is not allowed");
  expect(await till.databases.list()[Symbol.asyncIterator]().next()).toMatchObject({ done: true });
  expect((await till.fetch("/db/backup?noleader")).status).toBe(200);
});

test("other tenants' writes cause no traffic, and a rename costs no pages", async () => {
  const { fleet, hub, hubToken, shop } = await startShops();
  await shop.execute(`CREATE TABLE ballast AS SELECT randomblob(${ballastBytes})`);
  const till = await fleet.guest("till", { hubToken });
  await till.execute("INSERT INTO t VALUES('own')");
  fleet.link.bytes = 0;
  for (let left = 200; left > 0; left--) await hub.database("other").execute("INSERT INTO t VALUES(randomblob(1000))");
  await shop.execute("INSERT INTO t VALUES('hub')");
  await shows(till, "of-shop own hub");
  expect(fleet.link.bytes).toBeLessThan(2_000);

  await hub.databases.rename("shop", "moved");
  await hub.databases.rename("other", "shop");
  await till.execute("INSERT INTO t VALUES('moved')");
  expect(await rowsOf(hub.database("moved"))).toBe("of-shop own hub moved");
  await shows(till, "of-shop own hub moved");
  expect(fleet.link.bytes).toBeLessThan(ballastBytes / 20);
});

test("a guest follows a long write as a whole, without a restart", async () => {
  const { fleet, hub, hubToken, shop } = await startShops();
  const series = (rows: number) => `WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < ${rows})`;
  await shop.exec(`CREATE TABLE big AS ${series(4_000)} SELECT 0 AS n, hex(randomblob(480)) FROM c`);
  const till = await fleet.guest("till", { hubToken });
  const sumOn = async (): Promise<unknown> => (await till.query("SELECT sum(n) AS n FROM big"))[0]?.n;
  const sums = new Set([await sumOn()]);
  let isRunning = true;
  // Only a write that others wait for steps aside, and commits in pieces.
  const written = shop.execute(`UPDATE big SET n = 1 WHERE (${series(3e6)} SELECT count(*) FROM c)`).finally(() => {
    isRunning = false;
  });
  let otherWrites = 0;
  for (; isRunning; otherWrites++) {
    await hub.database("other").execute("INSERT INTO t VALUES(1)");
    sums.add(await sumOn());
  }
  await written;
  expect(otherWrites).toBeGreaterThan(2);
  await expect.poll(async () => [...sums.add(await sumOn())]).toEqual([0, 4_000]);
  expect(fleet.lines.join()).not.toContain("starts again");
});

test("a guest follows a database that is empty, and then loaded with pages of another size", async () => {
  const { fleet, hub } = await startShops();
  await hub.databases.create("new");
  const till = await fleet.guest("till", { hubToken: await fleet.token(hub, "new", { db: "new" }) });
  expect(await till.query("SELECT name FROM sqlite_schema")).toEqual([]);
  await till.exec("CREATE TABLE t(x); INSERT INTO t VALUES('first')");
  expect(await rowsOf(till)).toBe("first");
  for (const pageBytes of [512, 65_536]) {
    const path = fleet.path(`${pageBytes}.sqlite`);
    const file = new DatabaseSync(path);
    file.exec(`PRAGMA page_size = ${pageBytes}; PRAGMA auto_vacuum = FULL; CREATE TABLE t AS SELECT ${pageBytes} AS x`);
    file.close();
    await administer(hub, "/db/load?db=new", new Blob([readFileSync(path)]));
    await shows(till, `${pageBytes}`);
    await till.execute("INSERT INTO t VALUES('own')");
    expect(await rowsOf(till)).toBe(`${pageBytes} own`);
  }
});

test("the hub counts a guest's lag in changes of its own database", async () => {
  const { fleet, hub, hubToken, shop } = await startShops();
  await fleet.guest("till", { hubToken });
  const listed = async (): Promise<unknown> =>
    JSON.parse(await (await administer(hub, "/nodes?guests&ver=2")).text()).nodes[0].guests;
  await expect.poll(listed).toMatchObject([{ db: "shop", lag_entries: 0, copying: false }]);
  fleet.link.goOffline();
  for (let left = 5; left > 0; left--) await hub.database("other").execute("INSERT INTO t VALUES(1)");
  expect(await listed()).toMatchObject([{ lag_entries: 0, lag_ms: 0 }]);
  await shop.execute("INSERT INTO t VALUES('hub')");
  await expect.poll(listed).toMatchObject([{ lag_entries: 1, lag_ms: expect.toSatisfy((ms: number) => ms > 0) }]);
  fleet.link.disconnect();
});

const misfit = "token is for another database";

test.for([
  ["one database, and then for another", { db: "shop" }, { db: "other" }, "of-shop", "of-other"],
  ["one database, and then for all", { db: "shop" }, {}, "of-shop", "old"],
  ["all databases, and then for one", {}, { db: "other" }, "old", "of-other"],
] as const)("a guest with a token for %s keeps its data and serves none", async ([, first, second, held, granted]) => {
  const { fleet, hub } = await startShops();
  const hubToken = fleet.path("device.token");
  const giveToken = async (name: string, terms: object): Promise<void> =>
    void fleet.write("device.token", readFileSync(await fleet.token(hub, name, terms), "utf8"));
  await giveToken("first", first);
  const running = await fleet.guest("till", { hubToken });
  await giveToken("second", second);
  await reports(running, misfit);
  await expect(rowsOf(running)).rejects.toThrow(misfit);
  await expect(running.outbox.add(["INSERT INTO t VALUES('astray')"])).rejects.toThrow(misfit);
  await expect(running.execute("INSERT INTO t VALUES('astray')")).rejects.toThrow();
  for (const path of ["/db/backup?noleader", "/db/watch?q=SELECT+1", "/db/query?level=auto&q=SELECT+1"])
    expect(await (await running.fetch(path)).text(), path).toContain(misfit);
  await running.close();

  await expect(fleet.guest("till", { hubToken })).rejects.toThrow(misfit);
  await giveToken("third", first);
  const restarted = await fleet.guest("till", { hubToken });
  expect(await rowsOf(restarted)).toBe(held);
  await restarted.close();

  rmSync(fleet.path("till"), { recursive: true });
  expect(await rowsOf(await fleet.guest("till", { hubToken: fleet.path("second.token") }))).toBe(granted);
});

test("a guest goes on with a new token for the same database", async () => {
  const { fleet, hub, hubToken, shop } = await startShops();
  const till = await fleet.guest("till", { hubToken });
  fleet.write("shop.token", readFileSync(await fleet.token(hub, "renewed", { db: "shop" }), "utf8"));
  await expect.poll(() => fleet.lines.join()).toContain("connected to the hub as renewed");
  await shop.execute("INSERT INTO t VALUES('later')");
  await shows(till, "of-shop later");
});

test("a guest of one database whose page is damaged copies it again", async () => {
  const { fleet, hubToken } = await startShops();
  await (await fleet.guest("till", { hubToken })).close();
  const path = fleet.path("till/db.sqlite");
  writeFileSync(path, readFileSync(path).fill(0xff, 4096));
  const till = await fleet.guest("till", { hubToken });
  await shows(till, "of-shop");
});
