/** What applications and HTTP clients can ask of a guest. */
import { expect, onTestFinished, test, vi } from "vitest";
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
import { open } from "../../support/this-runtime.ts";

vi.setConfig({ testTimeout: 60_000 });
const insert = "INSERT INTO t VALUES('new')";
const inserts = JSON.stringify([insert]);

/** Returns the status and the body of the response to a request such as `GET /nodes`. */
async function ask(db: Database, request: string, body?: string | Blob, headers = {}): Promise<string> {
  const [method = "", path = ""] = request.split(" ");
  const response = await db.fetch(path, {
    method,
    headers: { "Content-Type": "application/json", ...headers },
    body: body ?? null,
  });
  return `${response.status} ${await response.text()}`;
}

async function clientOf(httpAddr: string, options: object = {}): Promise<Database> {
  const client = await open({ url: `http://${httpAddr}`, ...options });
  onTestFinished(() => client.close());
  return client;
}

/** Each of them adds one row. */
const writes: Record<string, (db: Database) => Promise<unknown>> = {
  execute: (db) => db.execute(insert),
  "a long result": (db) => db.query(`${insert} RETURNING hex(zeroblob(600000))`),
  batch: (db) => db.batch([insert]),
  transaction: (db) => db.transaction((tx) => tx.execute(insert)),
  "parallel transaction": (db) => db.transaction((tx) => tx.execute(insert), "parallel"),
  "idempotency key": async (db) => {
    const key = crypto.randomUUID();
    await db.batch([insert], { key });
    await db.batch([insert], { key });
  },
  queue: (db) => ask(db, "POST /db/execute?queue&wait", inserts),
  redirect: (db) => ask(db, "POST /db/execute?redirect", inserts),
  import: (db) => db.import("t", "x\nnew\n"),
  lock: async (db) => {
    const lock = await db.lock("job");
    await db.batch([lock.guard, insert]);
    await lock.release();
  },
};

test("a guest reads every kind of its own writes, and streams them", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  await hub.databases.create("shop");
  await hub.database("shop").execute("CREATE TABLE t(x)");
  const httpAddr = await freeAddress();
  const guest = await fleet.guest("till", { dir: undefined, memory: true, httpAddr, httpThreads: 1 });
  const live = guest.live(allRows)[Symbol.asyncIterator]();
  const changes = guest.changes()[Symbol.asyncIterator]();
  await Promise.all([live.next(), changes.next()]);
  await hub.execute(insert);
  expect((await live.next()).value).toEqual([{ xs: "old new" }]);
  expect(JSON.stringify((await changes.next()).value)).toContain("new");
  await guest.migrate(["CREATE TABLE migrated(x)"], { baseline: 0 });
  for (const db of [guest, guest.database("shop"), await clientOf(httpAddr, { level: "none" })])
    for (const [name, write] of Object.entries(writes)) {
      await db.execute("DELETE FROM t");
      await write(db);
      expect(await rowsOf(db), name).toBe("new");
    }
});

test("a guest keeps its clients to itself, and refuses what only the hub can do", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  const httpAddr = await freeAddress();
  const guest = await fleet.guest("till", { httpAddr, hubToken: await fleet.token(hub, "all", { perms: ["all"] }) });
  const backup = await administer(hub, "/db/backup");
  const refused: readonly (readonly [string, (string | Blob)?])[] = [
    ["POST /erase"],
    ["POST /databases/shop"],
    ["DELETE /databases/shop"],
    ["POST /v1/namespaces/shop/create", "{}"],
    ["GET /tokens"],
    ["POST /tokens/other", '{"perms": ["all"]}'],
    ["DELETE /tokens/till"],
    ["POST /db/load", insert],
    ["POST /db/load?redirect", backup],
    ["POST /boot", backup],
    ["GET /db/backup"],
    ["DELETE /remove", '{"id": "hub"}'],
    ["POST /leader"],
  ];
  const client = await clientOf(httpAddr);
  for (const [request, body] of refused) expect(await ask(client, request, body), request).toMatch(/^501 .*the hub/);
  await expect(guest.databases.create("shop")).rejects.toThrow("the hub");
  await expect(guest.tokens.drop("till")).rejects.toThrow("the hub");
  expect(await ask(guest, "GET /db/backup?noleader&fmt=sql")).toContain("'old'");

  const json = async (path: string) => JSON.parse(await (await client.fetch(path)).text());
  const id = await json("/status?key=store.node_id");
  const itself = { id, api_addr: `http://${httpAddr}`, reachable: true, leader: true };
  const expectAlone = async (): Promise<void> => {
    expect(await json("/nodes?ver=2")).toMatchObject({ nodes: [itself] });
    expect(await json("/leader")).toMatchObject(itself);
    expect(await json("/status?key=store")).toMatchObject({ leader: { node_id: id }, nodes: [{ id }] });
    expect(await json("/cluster")).toMatchObject({ nodes: [{ id, role: "replica" }] });
    expect(await json("/activity")).toMatchObject({ nodes: [{ id, status: "ok" }] });
  };
  expect(await ask(guest, "GET /readyz?sync")).toMatch(/^200/);
  // A question to the hub would now get no answer.
  fleet.link.goOffline();
  expect(await ask(guest, "GET /readyz?timeout=1s")).toMatch(/^200/);
  expect(await ask(guest, "GET /db/query?level=auto&q=SELECT+x+FROM+t")).toContain("old");
  await expectAlone();
  fleet.link.disconnect();
  await reports(client, "no connection to the hub");
  expect(await client.copyStatus()).toMatchObject({ hasLeader: false });
  expect(await ask(guest, "GET /readyz")).toMatch(/^503/);
  await expectAlone();
});

test("a guest has the rights of its token at the hub, and always reads its copy", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  const schema = "CREATE TABLE IF NOT EXISTS t(x)";
  const httpAddr = await freeAddress();
  const steps = ["CREATE TABLE migrated(x)"];
  await hub.migrate(steps, { baseline: 0 });
  const tokens = {
    copier: { perms: ["replicate"] },
    reader: { perms: ["replicate", "query"] },
    limited: { tables: { "*": ["read"], t: ["read", "insert"] } },
  };
  for (const [name, terms] of Object.entries(tokens)) {
    const hubToken = await fleet.token(hub, name, terms);
    const guest = await fleet.guest("till", { hubToken, schema, httpAddr });
    const denial = name === "limited" ? "not authorized" : "the token of this guest";
    for (const db of [guest, await clientOf(httpAddr)]) {
      await expect(rowsOf(db), name).resolves.toBe("old");
      const inTransaction = await db.transaction((tx) => tx.query(allRows), "readonly").then(JSON.stringify, String);
      expect(inTransaction, name).toContain(name === "copier" ? denial : "old");
      await expect(db.query("SELECT * FROM typo"), name).rejects.toThrow("no such table");
      await expect(db.execute("DELETE FROM t"), name).rejects.toThrow(denial);
      await expect(
        db.transaction((tx) => tx.execute("DELETE FROM t")),
        name,
      ).rejects.toThrow(denial);
    }
    await expect(guest.migrate(steps), name).resolves.toEqual({ from: 1, to: 1 });
    const weakRead = await ask(guest, "POST /db/query", JSON.stringify([allRows]));
    expect(weakRead, name).toContain(name === "copier" ? denial : "old");
    expect(await ask(guest, "POST /db/execute?queue&wait", '["DELETE FROM t"]')).toContain("not authorized");
    await expect(guest.lock("job")).rejects.toThrow("not authorized");
    await guest.close();
    await expect(fleet.guest("till", { hubToken, schema: "CREATE TABLE other(x)" })).rejects.toThrow(denial);
  }
  expect(await rowsOf(hub)).toBe("old");
});

test("a guest's own users keep their limits, and its token's expiry cuts it off", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  await hub.databases.create("shop");
  await hub.database("shop").execute("CREATE TABLE t(x)");
  const users = [
    { username: "writer", password: "pw", perms: ["all"] },
    { username: "reader", password: "pw", perms: ["query"] },
    { username: "tenant", password: "pw", perms: ["execute"], db: "shop" },
  ];
  const guest = await fleet.guest("till", { auth: fleet.write("users.json", JSON.stringify(users)) });
  for (const request of ["POST /db/execute", "POST /db/execute?queue&wait"])
    for (const [user, status] of Object.entries({ writer: 200, reader: 401, tenant: 200, nobody: 401 }))
      expect(await ask(guest, request, inserts, { Authorization: `Basic ${btoa(`${user}:pw`)}` })).toMatch(
        `${status} `,
      );
  await shows(guest, "old new new");
  await shows(guest.database("shop"), "new new");
  const { secret } = await hub.tokens.create("brief", { perms: ["replicate"], expires: "2s" });
  fleet.write("till.token", secret);
  await reports(guest, "expired");
});
