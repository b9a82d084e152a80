import { readFileSync, rmSync } from "node:fs";
import { expect, test } from "vitest";
import { EmbeddedFleet, freeAddress, reports, rowsOf, shows } from "../../support/embedded-fleet.ts";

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
