import { readFileSync, rmSync } from "node:fs";
import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { administer, EmbeddedFleet, freeAddress, reports, rowsOf, shows } from "../../support/embedded-fleet.ts";

test("only a device without a copy needs a readable token to start, and it connects once the file is mended", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  const token = readFileSync(fleet.path("till.token"), "utf8");
  await (await fleet.guest("till")).close();
  rmSync(fleet.path("till.token"));
  await expect(fleet.guest("new")).rejects.toThrow("failed to read hubToken");

  const till = await fleet.guest("till");
  await till.outbox.add(["INSERT INTO t VALUES('sale')"]);
  expect(await rowsOf(till)).toBe("old");
  await reports(till, "no such file");
  fleet.write("till.token", "token till exists");
  await reports(till, "expected one secret");
  fleet.write("till.token", token);
  await shows(hub, "old sale");
});

test("a guest skips a dead URL, asks its function again after a refusal, and gives a write the reason", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  const tokens = [readFileSync(fleet.path("till.token"), "utf8")];
  const hubToken = async (): Promise<string> => tokens.shift() ?? Promise.reject(new Error("the vault is sealed"));
  const urls = [`ws://${await freeAddress()}`, fleet.hubUrl, `ws://${await freeAddress()}`];
  const till = await fleet.guest("till", { hub: urls, hubToken });
  expect(await rowsOf(till)).toBe("old");

  await hub.tokens.drop("till");
  await reports(till, "may have been withdrawn; the function hubToken has failed: the vault is sealed");
  await expect(till.execute("INSERT INTO t VALUES('lost')")).rejects.toThrow("may have been withdrawn");
  await hub.execute("INSERT INTO t VALUES('new')");
  tokens.push((await hub.tokens.create("till", { perms: ["replicate"] })).secret);
  await shows(till, "old new");
});

test("the hub remembers an absent device through a restart and a load, until its token ends", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  const empty = await administer(hub, "/db/backup");
  await hub.tokens.update("till", { perms: ["replicate"], expires: "1h" });
  const seenAt = async (db: typeof hub) => (await Readable.from(db.tokens.list()).toArray())[0].seen;
  expect(await seenAt(hub)).toBeUndefined();
  const till = await fleet.guest("till");
  await till.outbox.add(["INSERT INTO t VALUES('sale')"]);
  await till.close();
  const absent = { at: expect.any(String), connected: false, outboxPending: 1, outboxRejected: 0 };
  await expect.poll(() => seenAt(hub)).toEqual(absent);
  await hub.close();

  const restarted = await fleet.hub("hub");
  await administer(restarted, "/db/load", empty);
  expect(await seenAt(restarted)).toEqual(absent);
  const metrics = await (await administer(restarted, "/metrics")).text();
  expect(metrics).toMatch(/^quolite_guest_last_seen_seconds\{token="till"\} \d{10}$/m);
  expect(metrics).toMatch(/^quolite_guest_outbox_pending\{token="till"\} 1$/m);
  expect(metrics).toMatch(/^quolite_token_expiry_seconds\{token="till"\} \d{10}/m);
  await restarted.tokens.drop("till");
  expect(await restarted.query("SELECT * FROM sqlite_seen")).toEqual([]);
});

test("a write that fails at a quota shows in the metrics", async () => {
  const { hub } = await EmbeddedFleet.start();
  const shop = await hub.databases.create("shop", { limits: { bytesMax: 20_000 } });
  await expect(shop.exec("CREATE TABLE t AS SELECT zeroblob(50000)")).rejects.toThrow();
  await expect
    .poll(async () => (await administer(hub, "/metrics")).text())
    .toMatch(/^quolite_quota_reached_seconds\{db="shop"\} \d{10}/m);
});
