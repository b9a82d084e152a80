/** The writes that a hub has rejected, from end to end, through its HTTP routes, the library and the remote client. */
import { randomBytes } from "node:crypto";
import { expect, test, vi } from "vitest";
import { open as connect } from "../../../src/runtime/web/client.ts";
import { administer, EmbeddedFleet } from "../../support/embedded-fleet.ts";
import { variant } from "../../support/variants.ts";

vi.setConfig({ testTimeout: 60_000 });

async function startShop(hubOptions = {}, terms = {}) {
  const { fleet, hub } = await EmbeddedFleet.start(hubOptions);
  await hub.databases.create("cafe");
  const cafe = hub.database("cafe");
  await cafe.exec("CREATE TABLE sales(item)");
  const hubToken = await fleet.token(hub, "cafe-till", { db: "cafe", ...terms });
  const openTill = () => fleet.guest("till", { hubToken });
  const ask = async (terms: object, method: string, path: string) => {
    const { secret } = await hub.tokens.create(`t${randomBytes(4).toString("hex")}`, { perms: ["query"], ...terms });
    const response = await fetch(fleet.hubUrl.replace("ws", "http") + path, {
      method,
      headers: { authorization: `Bearer ${secret}` },
    });
    return `${response.status} ${await response.text()}`;
  };
  return { fleet, hub, cafe, openTill, ask };
}

test("an operator settles the writes of a device that is away, and the device repeats none of them", async () => {
  const { fleet, hub, cafe, openTill } = await startShop();
  const till = await openTill();
  const refund = (cents: number) => [["INSERT INTO refunds VALUES(?, ?)", cents, "é".repeat(1000)] as const];
  const ids: string[] = [];
  for (const cents of [1, 2, 3]) ids.push((await till.outbox.add(refund(cents), { key: `r${cents}` })).id);
  const [retried = "", replaced = "", discarded = ""] = ids;
  await till.outbox.flush();
  await till.close();

  const { secret } = await cafe.tokens.create("manager", { perms: ["query", "execute"] });
  const manager = await connect({ url: fleet.hubUrl.replace("ws", "http"), auth: secret });
  const listed = await Array.fromAsync(manager.rejections.list());
  expect(listed.map(({ id }) => id)).toEqual(ids);
  expect(listed[0]).toMatchObject({ key: "r1", token: "cafe-till", statements: refund(1), retryable: true });
  expect(await Array.fromAsync(cafe.rejections.list())).toEqual(listed);
  await expect(manager.rejections.retry(retried)).rejects.toMatchObject({ code: listed[0]?.code });
  await expect(cafe.rejections.retry(retried, { statement: [] } as object)).rejects.toMatchObject({
    code: "ARGS_INVALID",
  });

  await cafe.exec("CREATE TABLE refunds(cents, note)");
  await manager.rejections.retry(retried);
  await cafe.rejections.retry(replaced, { statements: [["INSERT INTO refunds(cents) VALUES(?)", 20]] });
  await manager.rejections.discard(discarded);
  for (const id of ids) await expect(manager.rejections.retry(id)).rejects.toMatchObject({ code: "NO_SUCH_WRITE" });
  await manager.close();

  await hub.close();
  const returned = await openTill();
  expect(await returned.outbox.resendRejected()).toBe(3);
  const again = (await fleet.hub("hub")).database("cafe");
  await returned.outbox.flush();
  await expect.poll(async () => (await returned.outbox.status()).rejectedCount, { timeout: 30_000 }).toBe(0);
  expect(await again.query("SELECT cents FROM refunds")).toEqual([{ cents: 1 }, { cents: 20 }]);
  expect(await Array.fromAsync(again.rejections.list())).toEqual([]);
});

test("a rejected write is hidden from table rules, other tenants and copies, and a retry has its token's rights", async () => {
  const { hub, cafe, openTill, ask } = await startShop({}, { tables: { "*": ["read"], sales: ["read", "insert"] } });
  const till = await openTill();
  const { id } = await till.outbox.add([["DELETE FROM sales WHERE item <> ?", "confidential"]]);
  await till.outbox.flush();
  await expect(till.rejections.discard(id)).rejects.toMatchObject({ code: "UNSUPPORTED" });

  await hub.databases.create("copy", { from: "cafe" });
  const ruled = { db: "cafe", perms: ["query", "execute"], tables: { "*": ["read", "insert"] } };
  const raw = "/db/query?q=SELECT+CAST(answer+AS+TEXT)+FROM+sqlite_requests";
  expect(await ask({ db: "cafe" }, "GET", "/rejections")).toContain("confidential");
  expect(await ask({ db: "cafe" }, "DELETE", `/rejections/${id}`)).toMatch(/^401/);
  for (const method of ["POST", "DELETE"]) expect(await ask(ruled, method, `/rejections/${id}`)).toMatch(/^401/);
  expect(await ask(ruled, "GET", "/rejections")).toMatch(/^401/);
  expect(await ask(ruled, "GET", raw)).toContain("not authorized");
  expect(await ask({ db: "copy" }, "GET", "/rejections?db=cafe")).toMatch(/^401/);
  expect(await ask({ db: "copy" }, "GET", "/rejections")).toBe('200 {"rejections":[],"next":null}');
  expect(await ask({ db: "copy" }, "GET", raw)).not.toMatch(/confidential|DELETE|cafe-till/);

  await expect(cafe.rejections.retry(id)).rejects.toMatchObject({ code: "SQLITE_AUTH" });
  await hub.tokens.drop("cafe-till");
  await expect(cafe.rejections.retry(id)).rejects.toThrow("can no longer write to this database");
  await cafe.tokens.create("cafe-till", { perms: ["execute"] });
  await cafe.rejections.retry(id);
});

variant(
  "writes above the hub's body limit or its quota hold up no others, and pages of large writes are short",
  async () => {
    const { hub, cafe, openTill, ask } = await startShop({ httpBodyMax: 100_000 });
    const till = await openTill();
    const large = randomBytes(600_000).toString("base64");
    for (let nth = 0; nth < 4; nth++) await till.outbox.add([["INSERT INTO missing VALUES(?)", large]]);
    await till.outbox.flush();
    const page = JSON.parse((await ask({}, "GET", "/rejections?db=cafe")).slice(4));
    expect([page.rejections.length, page.next]).toEqual([3, "3"]);
    for await (const { id, statements } of cafe.rejections.list()) {
      expect(statements).toEqual([["INSERT INTO missing VALUES(?)", large]]);
      await cafe.rejections.discard(id);
    }

    await administer(hub, "/databases/cafe", '{"limits": {"bytes_max": 200000}}', "PATCH");
    const { id } = await till.outbox.add(["INSERT INTO sales VALUES(zeroblob(9000000))"]);
    await till.outbox.add([["INSERT INTO sales VALUES(?)", "tea"]]);
    await till.outbox.flush();
    expect(await cafe.query("SELECT item FROM sales")).toEqual([{ item: "tea" }]);
    expect(await Array.fromAsync(cafe.rejections.list())).toMatchObject([{ id, code: "SQLITE_FULL" }]);
  },
);

test("a write that leaves no room for its mark under the quota is rejected", async () => {
  const { hub, cafe, openTill } = await startShop();
  await administer(hub, "/databases/cafe", '{"limits": {"bytes_max": 409600}}', "PATCH");
  const filling = "INSERT INTO sales VALUES(zeroblob(397148))";
  const till = await openTill();
  for (const write of [filling, "INSERT INTO sales VALUES('tea')"]) await till.outbox.add([write]);
  expect((await till.outbox.flush()).rejected).toMatchObject([{ code: "SQLITE_FULL" }]);
  expect(await cafe.query("SELECT item FROM sales")).toEqual([{ item: "tea" }]);
});
