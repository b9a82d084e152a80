/** What a guest says about its own writes: reads with `outboxVisible`, the warnings of `add`, and writes that its hub has lost. */
import { existsSync, readdirSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { expect, test, vi } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import {
  administer,
  allRows,
  EmbeddedFleet,
  freeAddress,
  reports,
  rowsOf,
  shows,
} from "../../support/embedded-fleet.ts";
import { askOutbox, outboxJson } from "../../support/outbox.ts";

vi.setConfig({ testTimeout: 60_000 });

const shopSchema = `
  CREATE TABLE products(sku TEXT PRIMARY KEY, stock CHECK(stock >= 0));
  CREATE TABLE sales(uid TEXT PRIMARY KEY, sku REFERENCES products, note);
  CREATE TABLE refunds(sale TEXT PRIMARY KEY REFERENCES sales DEFERRABLE INITIALLY DEFERRED);
  CREATE VIRTUAL TABLE notes USING fts5(note);
  CREATE TRIGGER sold AFTER INSERT ON sales BEGIN
    UPDATE products SET stock = stock - 1 WHERE sku = new.sku;
    INSERT INTO notes VALUES(new.note);
  END;
  INSERT INTO products VALUES('tea', 1000), ('cake', 1)`;
const sale = (uid: string, sku = "tea", note = "") => [["INSERT INTO sales VALUES(?, ?, ?)", uid, sku, note]] as const;
const soldSql = "SELECT group_concat(uid, ' ' ORDER BY uid) FROM sales";
const firstValue = async (db: Database, sql: string): Promise<unknown> =>
  Object.values((await db.query(sql))[0] ?? {})[0];
const problemOf = async (db: Database): Promise<string | null> => (await db.outbox.status()).problem;

/** Returns a till of one shop whose token has been withdrawn, and a function that lets it connect again. */
async function offlineTill(options: object) {
  const { fleet, hub } = await EmbeddedFleet.start();
  const shop = await hub.databases.create("shop");
  await shop.exec(shopSchema);
  const connect = () => fleet.token(hub, "shop-till", { db: "shop" });
  const hubToken = await connect();
  const httpAddr = await freeAddress();
  const openTill = () => fleet.guest("till", { hubToken, httpAddr, ...options });
  const till = await openTill();
  await hub.tokens.drop("shop-till");
  await reports(till, "withdrawn");
  return { fleet, shop, till, openTill, connect, port: { url: `http://${httpAddr}` } };
}

test("reads and live queries see pending writes, through a restart, until the hub's verdicts replace them", async () => {
  const { fleet, shop, till, openTill, connect, port } = await offlineTill({ outboxVisible: true });
  const live = till.live(soldSql)[Symbol.asyncIterator]();
  await live.next();
  expect(await till.outbox.add(sale("a", "tea", "green jasmine"))).toEqual({ id: expect.any(String) });
  expect(Object.values((await live.next()).value[0])).toEqual(["a"]);
  await live.return?.();
  await outboxJson(port, "POST /outbox", sale("b", "cake"));
  expect(await firstValue(till, "SELECT group_concat(stock ORDER BY sku) FROM products")).toBe("0,999");
  expect(await firstValue(till, "SELECT count(*) FROM notes('jasmine')")).toBe(1);

  const refund = (uid: string) => till.outbox.add([["INSERT INTO refunds VALUES(?)", uid]]);
  expect((await refund("a")).warning).toBeUndefined();
  expect((await refund("a")).warning).toBe("UNIQUE constraint failed: refunds.sale");
  expect((await refund("nothing")).warning).toBe("FOREIGN KEY constraint failed");
  expect(await outboxJson(port, "POST /outbox", sale("c", "scone"))).toMatchObject({
    warning: "FOREIGN KEY constraint failed",
  });
  await till.close();

  const again = await openTill();
  expect(await outboxJson(port, `GET /db/query?level=auto&q=${encodeURIComponent(soldSql)}`)).toMatchObject({
    results: [{ values: [["a b"]] }],
  });
  await shop.batch([...sale("other", "cake"), "INSERT INTO products VALUES('scone', 5)"]);
  await connect();
  expect(await again.outbox.flush()).toMatchObject({ pending: 0, rejectedCount: 3 });
  expect(await firstValue(again, soldSql)).toBe("a c other");
  await again.close();
  expect(readdirSync(fleet.path("till/outbox")).join()).not.toContain(".pending");
  expect(readdirSync(fleet.path("till")).join()).not.toContain("overlay");
});

test("a streamed result keeps its state while writes are added, and an endless write is left out", async () => {
  const { till, port } = await offlineTill({ outboxVisible: true });
  const filled = await till.outbox.add([
    "CREATE TABLE wide(text)",
    "WITH RECURSIVE n(i) AS (VALUES(1) UNION ALL SELECT i + 1 FROM n LIMIT 200) INSERT INTO wide SELECT printf('%.4000c', 'a') FROM n",
  ]);
  expect(filled.warning).toBeUndefined();
  const everyRow = encodeURIComponent(
    "SELECT text FROM (VALUES(1), (2), (3), (4), (5), (6), (7), (8), (9)) CROSS JOIN wide",
  );
  const response = await fetch(`${port.url}/db/query?level=none&q=${everyRow}`);
  for (const letter of "bcd") await till.outbox.add([["UPDATE wide SET text = printf('%.4000c', ?)", letter]]);
  const { results } = JSON.parse(await response.text());
  expect([results[0].values.length, ...new Set(results[0].values.flat())]).toEqual([1800, "a".repeat(4000)]);

  const endless = "WITH RECURSIVE n(i) AS (VALUES(1) UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
  expect((await till.outbox.add(["DELETE FROM wide", endless])).warning).toMatch(/timeout|interrupt/);
  expect(await firstValue(till, "SELECT count(*) FROM wide WHERE text LIKE 'd%'")).toBe(200);
});

test("while writes wait, a guest of all databases follows its hub, and refuses writes that it couldn't show", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  await hub.databases.create("shop");
  const hubToken = await fleet.token(hub, "reader", { perms: ["replicate", "query"] });
  const httpAddr = await freeAddress();
  const guest = await fleet.guest("till", { hubToken, httpAddr, outboxVisible: true });
  await guest.outbox.add(["INSERT INTO t VALUES('pending')"]);
  await hub.execute("INSERT INTO t VALUES('direct')");
  const rowsAt = async (level: string) =>
    (await outboxJson({ url: `http://${httpAddr}` }, `GET /db/query?level=${level}&q=${encodeURIComponent(allRows)}`))
      .results[0].values[0][0];
  expect([await rowsAt("linearizable"), await rowsAt("weak")]).toEqual(["old direct pending", "old direct"]);
  await expect(guest.database("shop").outbox.add(["SELECT 1"])).rejects.toMatchObject({ code: "UNSUPPORTED" });
  await expect(fleet.node("single", { outboxVisible: true })).rejects.toThrow("needs");
});

test("without the option, add warns of SQL that doesn't compile, and still stores the write", async () => {
  const { till, port } = await offlineTill({});
  const writes: [Parameters<typeof till.outbox.add>[0], string | undefined][] = [
    [["INSRT INTO sales VALUES(1)"], 'near "INSRT": syntax error'],
    [[...sale("a"), "INSERT INTO sales VALUES(1)"], "table sales has 3 columns but 1 values were supplied"],
    [['UPDATE products SET stock = 0 WHERE "code" = 1'], expect.stringContaining("no such column")],
    [[["DELETE FROM sales WHERE uid IN (?, ?)", "one"]], expect.stringMatching(/1 instead of 2|want 2 got 1/)],
    [["CREATE TABLE later(x)", "INSERT INTO later VALUES(1)"], undefined],
    [sale("b", "a product that only the hub knows"), undefined],
  ];
  for (const [write, warning] of writes) {
    expect((await till.outbox.add(write)).warning).toEqual(warning);
    expect((await outboxJson(port, "POST /outbox", write)).warning).toEqual(warning);
  }
  expect(await till.outbox.status()).toMatchObject({ pending: 12 });
  expect(await firstValue(till, soldSql)).toBe(null);
});

test.each([
  ["one database", { db: "shop" }],
  ["all databases", {}],
])(
  "after a rollback in place, a guest of %s saves its copy and reports the loss until it is cleared",
  async (_, terms) => {
    const { fleet, hub } = await EmbeddedFleet.start();
    await (await hub.databases.create("shop")).exec("CREATE TABLE t(x); INSERT INTO t VALUES('old')");
    const options = { hubToken: await fleet.token(hub, "shop-till", terms), httpAddr: await freeAddress() };
    const shopOn = (db: Database): Database => ("db" in terms ? db : db.database("shop"));
    const till = await fleet.guest("till", options);
    const backup = await administer(hub, "/db/backup?db=shop");
    for (const value of ["a", "b"]) await shopOn(till).outbox.add([["INSERT INTO t VALUES(?)", value]]);
    expect(await till.outbox.flush()).toMatchObject({ problem: null });
    await administer(hub, "/db/load?db=shop", backup);
    await shows(shopOn(till), "old");
    await expect.poll(() => problemOf(till)).toContain("may lack 2 writes");
    await shopOn(till).outbox.add(["INSERT INTO t VALUES('later')"]);
    await till.outbox.flush();
    await till.close();

    const again = await fleet.guest("till", options);
    const saved = fleet.path("till/replaced.sqlite");
    expect(await problemOf(again)).toMatch(new RegExp(`may lack 2 writes.*${saved}`));
    await reports(again, "may lack 2 writes");
    if ("db" in terms) {
      using file = new DatabaseSync(saved, { readOnly: true });
      expect(file.prepare(allRows).get()?.xs).toBe("old a b");
    }
    expect(existsSync(fleet.path("till/replaced-1.sqlite"))).toBe(false);
    const port = { url: `http://${options.httpAddr}` };
    expect(await askOutbox(port, "DELETE /outbox/lost")).toEqual({ status: 200, text: '{"count":2}' });
    expect(await again.outbox.forgetLost()).toBe(0);
    await again.close();
    const last = await fleet.guest("till", options);
    expect([await rowsOf(shopOn(last)), await problemOf(last)]).toEqual(["old later", null]);
  },
);
