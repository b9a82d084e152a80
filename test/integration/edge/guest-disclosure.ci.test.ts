/** What docs/edge.md says about retiring and replacing a device. */
import { readFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { EmbeddedFleet, rowsOf } from "../../support/embedded-fleet.ts";

vi.setConfig({ testTimeout: 60_000 });

test("a first copy contains deleted rows, and the names and rights of tokens, but not their secrets", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  await hub.exec(`CREATE TABLE cards(number);
    WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2000) INSERT INTO cards SELECT 'CARD-' || i FROM n`);
  await hub.exec("DELETE FROM cards");
  const { secret } = await hub.tokens.create("accountant", { perms: ["backup"] });
  await (await fleet.guest("guest")).close();
  const copy = readFileSync(fleet.path("guest/db.sqlite"), "latin1");
  expect(copy.includes("CARD-1000")).toBe(true);
  expect(/accountant.{0,200}backup/s.test(copy)).toBe(true);
  expect(copy.includes(secret.slice(4))).toBe(false);
});

test("idempotency keys belong to the name of a guest's token, whatever its secret", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  const sell = async (dir: string, hubToken: string, item: string): Promise<void> => {
    const guest = await fleet.guest(dir, { hubToken });
    await guest.batch([["INSERT INTO t VALUES(?)", item]], { key: "sale-1" });
    await guest.close();
  };
  await sell("first", fleet.path("till.token"), "tea");
  await hub.tokens.drop("till");
  const renewed = await fleet.token(hub, "till");
  await sell("first", renewed, "tea");
  await expect(sell("second", renewed, "coffee")).rejects.toThrow(/key/);
  await hub.tokens.drop("till");
  const limited = await fleet.token(hub, "till", { tables: { "*": ["read", "insert"] } });
  await expect(sell("third", limited, "tea")).rejects.toMatchObject({ code: "IDEMPOTENCY_KEY_REUSED" });
  expect(await rowsOf(hub)).toBe("old tea");
  await sell("first", await fleet.token(hub, "till-2"), "tea");
  expect(await rowsOf(hub)).toBe("old tea tea");
});
