/** `databases.create(name, { from, at })` on real nodes, whose continuous backup is a directory. */
import { pathToFileURL } from "node:url";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { expect, test } from "vitest";
import { open as connect } from "../../../src/runtime/web/client.ts";
import { adminToken } from "../../support/cluster-key.ts";
import { administer, EmbeddedFleet, freeAddress, rowsOf } from "../../support/embedded-fleet.ts";

/** Restarts the hub with a backup that has the tenant `cafe` with the row `tea`, and returns a time of that state. */
async function withBackup<Options>(moreOptions: (fleet: EmbeddedFleet) => Promise<Options>) {
  const { fleet, hub: first } = await EmbeddedFleet.start();
  await (await first.databases.create("cafe", { limits: { bytesMax: 9e6 } })).exec(
    "CREATE TABLE t(x); INSERT INTO t VALUES('tea'); CREATE TABLE big AS SELECT randomblob(2500000) AS b",
  );
  await first.close();
  const options = { replicate: pathToFileURL(fleet.path("backup")).href, ...(await moreOptions(fleet)) };
  // A node ships its last changes before it closes.
  await (await fleet.hub("hub", options)).close();
  const at = new Date();
  return { fleet, options, at };
}

const failure = (code: string, text: string) => ({ code, message: expect.stringContaining(text) });

test("a follower copies a tenant as it was, through a rename, and never one that was dropped", async () => {
  const { fleet, options, at } = await withBackup(async () => ({ raftAddr: await freeAddress() }));
  const hub = await fleet.hub("hub", options);
  const httpAddr = await freeAddress();
  const member = { ...options, raftAddr: await freeAddress(), httpAddr, join: options.raftAddr };
  await fleet.node("follower", { ...member, clusterKey: fleet.path("key") });
  const client = await connect({ url: `http://${httpAddr}`, auth: adminToken, level: "none" });
  await hub.database("cafe").exec("DELETE FROM t; INSERT INTO t VALUES('cake')");
  await hub.databases.rename("cafe", "bar");

  const past = await client.databases.create("before", { from: "bar", at });
  expect(past.past?.at.getTime()).toBeLessThan(at.getTime());
  const bar = hub.database("bar");
  await bar.batch(["ATTACH 'before' AS past", "INSERT INTO main.t SELECT x FROM past.t"]);
  expect(await rowsOf(bar)).toBe("cake tea");
  const sameBlob = "SELECT (SELECT b FROM main.big) = (SELECT b FROM past.big) AS same";
  expect((await bar.batch(["ATTACH 'before' AS past", sameBlob]))[1]?.rows).toEqual([{ same: 1 }]);
  expect((await hub.databases.get("before"))?.limits).toEqual({ bytesMax: 9e6 });

  await hub.databases.drop("bar");
  await administer(hub, "/erase", "");
  await hub.databases.create("cafe");
  const cases = [
    ["again", { from: "bar", at }, failure("NO_SUCH_DATABASE", "bar")],
    ["again", { from: "cafe", at }, failure("ARGS_INVALID", "choose a time after its creation")],
    ["before", { from: "cafe", at }, failure("DATABASE_EXISTS", "before")],
    ["again", { at }, failure("ARGS_INVALID", "at needs from")],
    ["again", { from: "cafe", at: new Date(Number.NaN) }, failure("ARGS_INVALID", "must be a time")],
    ["again", { from: "cafe", at: "2020-01-08 13:55:00" }, failure("ARGS_INVALID", "time zone")],
    ["again", { from: "cafe", at: "2020-01-08 13:55:00 +01" }, failure("ARGS_INVALID", "the oldest state")],
    ["again", { from: "cafe", at: "2999-01-08T13:55:00Z" }, failure("ARGS_INVALID", "in the future")],
  ] as const;
  for (const db of [hub, client])
    for (const [name, given, error] of cases)
      await expect(db.databases.create(name, given)).rejects.toMatchObject(error);
  expect((await Array.fromAsync(hub.databases.list())).map(({ name }) => name)).toEqual(["before", "cafe"]);
  await client.close();
});

test("the past needs a backup, and the private key if that is encrypted", async () => {
  const secret = await generateX25519Identity();
  const { fleet, options, at } = await withBackup(async (fleet) => ({
    backupRecipients: fleet.write("recipients", await identityToRecipient(secret)),
  }));
  const attempt = async (nodeOptions: object) => {
    const hub = await fleet.hub("hub", nodeOptions);
    return hub.databases
      .create("before", { from: "cafe", at })
      .then(rowsOf)
      .finally(() => hub.close());
  };
  await expect(attempt({})).rejects.toThrow("start the nodes with -replicate");
  await expect(attempt(options)).rejects.toThrow("give this node -backup-identity");
  expect(await attempt({ ...options, backupIdentity: fleet.write("identity", secret) })).toBe("tea");
});
