/** A guest's outbox from end to end, through its HTTP routes and the library. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { sql } from "../../../src/core/client/mod.ts";
import { administer, EmbeddedFleet, freeAddress, reports, rowsOf, shows } from "../../support/embedded-fleet.ts";
import { addWrite, askOutbox, flushOutbox, outboxJson, outboxReports, outboxStatus } from "../../support/outbox.ts";
import { open } from "../../support/this-runtime.ts";

vi.setConfig({ testTimeout: 60_000 });
const insert = (value: string) => [["INSERT INTO t VALUES(?)", value]];

/** Opens a guest with a port of its own, which these routes need. */
async function openDevice(fleet: EmbeddedFleet, dir: string, options = {}) {
  const httpAddr = await freeAddress();
  return Object.assign(await fleet.guest(dir, { httpAddr, ...options }), { url: `http://${httpAddr}` });
}

/** Returns a guest that has a copy and whose hub has stopped, and a function that starts the hub again. */
async function offlineGuest(schema = "", terms = {}) {
  const { fleet, hub } = await EmbeddedFleet.start();
  if (schema !== "") await hub.exec(schema);
  const hubToken = await fleet.token(hub, "shop-till", terms);
  const openGuest = (dir = "till") => openDevice(fleet, dir, { hubToken });
  const guest = await openGuest();
  await hub.close();
  await reports(guest, "no connection");
  return { fleet, guest, openGuest, startHub: () => fleet.hub("hub") };
}

test("writes that were added offline survive a restart, and are applied in order when the hub returns", async () => {
  const { fleet, guest, openGuest, startHub } = await offlineGuest();
  const ids = await Promise.all(["a", "b", "c"].map((value) => addWrite(guest, insert(value))));
  expect(new Set(ids).size).toBe(3);
  expect(await rowsOf(guest)).toBe("old");
  expect(await outboxStatus(guest)).toMatchObject({
    pending: 3,
    problem: expect.stringContaining("hub"),
    rejected: [],
  });
  expect(await askOutbox(guest, "POST /outbox/flush?timeout=50ms")).toMatchObject({ status: 503 });
  await guest.close();

  const again = await openGuest();
  await addWrite(again, insert("d"));
  const hub = await startHub();
  expect(await flushOutbox(again)).toMatchObject({ pending: 0, bytes: 0, problem: null, rejected_count: 0 });
  expect([await rowsOf(again), await rowsOf(hub)]).toEqual(["old a b c d", "old a b c d"]);
  await again.close();
  expect(readdirSync(fleet.path("till/outbox"))).toEqual(["hub-time"]);
});

test("a rejected write is rolled back and kept, blocks no other, and can be sent again or forgotten", async () => {
  const tables = { "*": ["read"], t: ["read", "insert"], stock: ["read", "update"] };
  const schema = "CREATE TABLE stock(n CHECK(n >= 0)); INSERT INTO stock VALUES(0)";
  const { guest, openGuest, startHub } = await offlineGuest(schema, { tables });
  const sale = [...insert("sold"), "UPDATE stock SET n = n - 1"];
  const soldOut = await addWrite(guest, sale);
  await addWrite(guest, insert("next"));
  const forbidden = await addWrite(guest, ["DELETE FROM t"]);
  const hub = await startHub();
  expect((await flushOutbox(guest)).rejected).toMatchObject([
    { id: soldOut, error: "CHECK constraint failed: n >= 0", code: "SQLITE_CONSTRAINT", body: JSON.stringify(sale) },
    { id: forbidden, error: expect.stringContaining("not authorized"), body: '["DELETE FROM t"]' },
  ]);
  expect(await rowsOf(hub)).toBe("old next");
  await guest.close();

  const again = await openGuest();
  expect(await outboxJson(again, "GET /outbox?limit=1")).toMatchObject({ rejected_count: 2, next: soldOut });
  await hub.execute("UPDATE stock SET n = 5");
  expect(await outboxJson(again, `POST /outbox/rejected/${soldOut}`)).toEqual({ count: 1 });
  expect(await askOutbox(again, `POST /outbox/rejected/${soldOut}`)).toMatchObject({ status: 404 });
  await flushOutbox(again);
  expect(await rowsOf(hub)).toBe("old next sold");
  const rest = await outboxJson(again, `GET /outbox?after=${soldOut}`);
  expect(rest).toMatchObject({ rejected: [{ id: forbidden }], next: null });
  expect(await outboxJson(again, "DELETE /outbox/rejected")).toEqual({ count: 1 });
  expect(await outboxStatus(again)).toMatchObject({ bytes: 0, rejected_count: 0, rejected: [] });
});

test("a restored device and a clone with another token repeat nothing, drop nothing, and learn of the rejections", async () => {
  const { fleet, guest, openGuest, startHub } = await offlineGuest();
  await addWrite(guest, insert("a"));
  const bad = await addWrite(guest, ["INSERT INTO missing VALUES(1)"]);
  fleet.copy("till", "restored");
  fleet.copy("till", "clone");
  await addWrite(guest, insert("b"));
  const hub = await startHub();
  await flushOutbox(guest);
  await addWrite(guest, insert("c"));
  await flushOutbox(guest);

  for (const [value, device] of Object.entries({
    d: await openGuest("restored"),
    e: await openDevice(fleet, "clone"),
  })) {
    await addWrite(device, insert(value));
    expect((await flushOutbox(device)).rejected).toMatchObject([{ id: bad, error: "no such table: missing" }]);
  }
  expect(await rowsOf(hub)).toBe("old a b c d e");
});

test("writes wait while the token is withdrawn or may not write, and arrive with a new one", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  const hubToken = await fleet.token(hub, "reader", { perms: ["replicate", "query"] });
  const guest = await openDevice(fleet, "till", { hubToken });
  await addWrite(guest, insert("a"));
  await outboxReports(guest, "lacks the permission execute");
  await hub.tokens.drop("reader");
  await outboxReports(guest, "withdrawn");
  await fleet.token(hub, "reader");
  expect(await flushOutbox(guest)).toMatchObject({ pending: 0, rejected: [] });
  expect(await rowsOf(hub)).toBe("old a");
});

test("a database that is full or gone holds only its own writes, and a renamed one still gets them", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  for (const name of ["full", "gone", "renamed"]) {
    await hub.databases.create(name);
    await hub.database(name).execute("CREATE TABLE t(x)");
  }
  await administer(hub, "/databases/full", '{"limits": {"bytes_max": 24576}}', "PATCH");
  const guest = await openDevice(fleet, "till");
  expect(await askOutbox(guest, "POST /outbox?db=typo", insert("a"))).toMatchObject({ status: 404 });
  await hub.tokens.drop("till");
  await reports(guest, "withdrawn");
  await addWrite(
    guest,
    ["INSERT INTO t VALUES(length(hex(zeroblob(10))))", "INSERT INTO t VALUES(zeroblob(99000))"],
    "?db=full",
  );
  await addWrite(guest, insert("for the old one"), "?db=gone");
  await addWrite(guest, insert("moved"), "?db=renamed");
  await addWrite(guest, insert("a"));
  await hub.databases.drop("gone");
  await administer(hub, "/databases/renamed", '{"name": "gone"}', "PATCH");
  await fleet.token(hub, "till");
  await shows(hub, "old a");
  await shows(hub.database("gone"), "moved");
  await outboxReports(guest, "full");
  await expect.poll(() => outboxJson(guest, "DELETE /outbox/held"), { timeout: 30_000 }).toEqual({ count: 1 });
  expect(await outboxStatus(guest)).toMatchObject({ pending: 1, rejected: [{ db: "gone" }] });

  await administer(hub, "/databases/full", '{"limits": {"bytes_max": null}}', "PATCH");
  expect(await flushOutbox(guest)).toMatchObject({ pending: 0, rejected_count: 1 });
  expect(await hub.database("full").query("SELECT length(x) AS n FROM t")).toEqual([{ n: 2 }, { n: 99_000 }]);
});

test("the outbox outlasts a copy that is replaced, and reports what a restored hub has lost", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  await hub.close();
  fleet.copy("hub", "backup");
  const first = await fleet.hub("hub");
  const guest = await openDevice(fleet, "till");
  const addLost = () => guest.outbox.add(["INSERT INTO t VALUES('lost')"], { key: "lost" });
  await addLost();
  await flushOutbox(guest);
  await first.close();
  await reports(guest, "no connection");
  await addWrite(guest, insert("kept"));
  const restored = await fleet.hub("backup");
  await shows(guest, "old kept");
  expect(await rowsOf(restored)).toBe("old kept");
  await expect.poll(async () => (await guest.outbox.status()).problem).toMatch(/may lack 1 write .*replaced\.sqlite/);
  await expect(addLost()).rejects.toMatchObject({
    code: "CONFLICT",
    message: expect.stringContaining("under a new key"),
  });
});

test("a write that is damaged on the device is reported, and the others arrive even while the copy heals", async () => {
  const { fleet, guest, openGuest, startHub } = await offlineGuest();
  const ids = [];
  for (const value of ["first", "second", "third"]) ids.push(await addWrite(guest, insert(value)));
  await guest.close();
  const path = fleet.path(
    `till/outbox/${readdirSync(fleet.path("till/outbox")).find((name) => name.endsWith(".pending"))}`,
  );
  writeFileSync(path, readFileSync(path, "latin1").replace("second", "sekond"), "latin1");
  rmSync(fleet.path("till/db.sqlite"));
  const hub = await startHub();
  const again = await openGuest();
  expect((await flushOutbox(again)).rejected).toMatchObject([
    { id: ids[1], error: expect.stringContaining("damaged") },
  ]);
  expect(await rowsOf(hub)).toBe("old first third");
});

test("bad input gets a specific error at once, and changes nothing", async () => {
  const { fleet } = await EmbeddedFleet.start();
  const guest = await openDevice(fleet, "till");
  const refusals: [request: string, body: unknown, expected: string][] = [
    ["POST /outbox", "INSERT INTO t VALUES(1)", "400 invalid JSON"],
    ["POST /outbox", [], "400 no statements"],
    ["POST /outbox", ["BEGIN", ...insert("a"), "COMMIT"], "400 a write of the outbox is one transaction"],
    ["POST /outbox", ["INSERT INTO t VALUES(1); /* done */ END"], "400 a write of the outbox is one transaction"],
    ["POST /outbox", ["PRAGMA wal_checkpoint"], "400 disallowed pragma"],
    ["POST /outbox", insert("x".repeat(1024 * 1024)), "400 request body is larger than 1048576 bytes"],
    ["POST /outbox?wait", insert("a"), "400 tx, queue and wait"],
    ["GET /outbox?after=x", undefined, "400 expected the next"],
    ["GET /outbox?limit=0", undefined, "400 limit must be"],
    ["DELETE /outbox/rejected/1-0-00000000", undefined, "404 the outbox has no rejected write"],
    ["DELETE /outbox/rejected/", undefined, "404 "],
    ["DELETE /outbox/rejected?db=shop", undefined, "400 "],
  ];
  for (const [request, body, expected] of refusals) {
    const { status, text } = await askOutbox(guest, request, body);
    expect(`${status} ${text}`).toContain(expected);
  }
  expect(await outboxStatus(guest)).toMatchObject({ pending: 0, bytes: 0 });
  await addWrite(guest, [
    "CREATE TRIGGER noted AFTER DELETE ON t BEGIN SELECT 1; END",
    ...insert("x".repeat(1_000_000)),
  ]);
  expect(await flushOutbox(guest)).toMatchObject({ rejected: [] });
});

test("with -auth, adding needs execute, and only a user of all databases who may also query sees the writes", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  await hub.databases.create("shop");
  const users = [
    { username: "writer", perms: ["execute"] },
    { username: "reader", perms: ["query"] },
    { username: "tenant", perms: ["query", "execute"], db: "shop" },
    { username: "both", perms: ["query", "execute"] },
  ];
  const auth = fleet.write("users.json", JSON.stringify(users.map((user) => ({ ...user, password: "secret" }))));
  const guest = await openDevice(fleet, "till", { auth });
  const statuses = [];
  for (const { username } of users) {
    const headers = { Authorization: `Basic ${btoa(`${username}:secret`)}` };
    const added = await fetch(`${guest.url}/outbox`, { method: "POST", headers, body: '["DELETE FROM missing"]' });
    const listed = await fetch(`${guest.url}/outbox`, { headers });
    statuses.push(`${username} ${added.status} ${listed.status}`);
  }
  expect(statuses).toEqual(["writer 200 401", "reader 401 401", "tenant 200 401", "both 200 200"]);
  const { rejected } = await guest.outbox.flush();
  expect(rejected.map(({ db }) => db ?? "default").sort()).toEqual(["default", "default", "shop"]);
});

test("a node that is no guest refuses the routes, and an application that mounts its API keeps their paths", async () => {
  const { fleet } = await EmbeddedFleet.start();
  const httpAddr = await freeAddress();
  const single = await fleet.node("single", { httpAddr });
  const refusal = await askOutbox({ url: `http://${httpAddr}` }, "POST /outbox", insert("a"));
  expect(refusal).toMatchObject({ status: 501, text: expect.stringContaining("only a guest has an outbox") });
  expect((await single.fetch("/outbox")).status).toBe(404);
  const remote = await open({ url: `http://${httpAddr}` });
  const volatile = await fleet.guest("till", { dir: undefined, memory: true });
  for (const db of [single, remote, volatile])
    await expect(db.outbox.add(["DELETE FROM t"])).rejects.toMatchObject({ code: "UNSUPPORTED" });
  await remote.close();
});

test("the library's writes have the effects and errors that batch has, and come back with their values", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  const schema = "CREATE TABLE items(id INTEGER PRIMARY KEY); CREATE TABLE v(x, item REFERENCES items)";
  for (const name of ["direct", "queued"]) {
    await hub.databases.create(name);
    await hub.database(name).exec(schema);
  }
  const guest = await openDevice(fleet, "till");
  const values = [
    "x'ab'",
    "a\0b é",
    "",
    2n ** 63n - 1n,
    2 ** 60,
    -0.5,
    true,
    null,
    new Uint8Array([0, 255]),
    new Uint8Array(),
  ];
  const writes: Parameters<typeof guest.batch>[0][] = [
    values.map((value) => ["INSERT INTO v(x) VALUES(?)", value]),
    [sql`INSERT INTO v(x) VALUES(${"template"})`, ["INSERT INTO v(x) VALUES(:a || @b)", { a: 1, "@b": 2 }]],
    ["INSERT INTO items DEFAULT VALUES RETURNING id", "INSERT INTO v VALUES('child', last_insert_rowid())"],
    [["INSERT INTO v VALUES(?, ?)", new Uint8Array([7]), 2n ** 62n]],
    [["INSERT INTO v VALUES(?, ?)", "one of two"]],
    [["INSERT INTO v VALUES(:x, :item)", { x: "one of two" }]],
    [["INSERT INTO v(x) VALUES(1); INSERT INTO v(x) VALUES(2)"]],
  ];
  const failures = [];
  for (const write of writes) {
    const { id } = await guest.database("queued").outbox.add(write);
    const error = await hub
      .database("direct")
      .batch(write)
      .then(
        () => null,
        ({ message }) => message,
      );
    if (error !== null) failures.push({ id, db: "queued", error, statements: write });
  }
  const { rejected, rejectedCount } = await guest.outbox.flush();
  expect([rejectedCount, rejected]).toMatchObject([4, failures]);
  const rows = (name: string) => guest.database(name).query("SELECT x, typeof(x), item FROM v");
  expect(await rows("queued")).toHaveLength(13);
  await expect.poll(() => rows("direct")).toEqual(await rows("queued"));

  const counts = async () => JSON.parse(await (await administer(hub, "/nodes?guests")).text()).hub.guests;
  await expect.poll(counts).toMatchObject([{ outbox_pending: 0, outbox_rejected: 4 }]);
  await expect(guest.outbox.forgetRejected(undefined as never)).rejects.toMatchObject({ code: "ARGS_INVALID" });
  await expect(guest.outbox.add([])).rejects.toMatchObject({ code: "ARGS_INVALID" });
  await expect(guest.outbox.add([["SELECT ?", Number.NaN]])).rejects.toMatchObject({ code: "ARGS_INVALID" });
  await hub.database("queued").execute("INSERT INTO items VALUES(?)", 2n ** 62n);
  expect(await guest.outbox.resendRejected()).toBe(4);
  expect(await guest.outbox.flush()).toMatchObject({ rejectedCount: 3 });
  expect(await guest.outbox.forgetRejected()).toBe(3);
  await expect.poll(counts).toMatchObject([{ outbox_rejected: 0 }]);

  const last = guest.outbox.add(["INSERT INTO t VALUES('just before close')"]);
  await guest.close();
  await last;
  await expect(guest.outbox.status()).rejects.toMatchObject({ code: "CLOSED" });
  await shows(await fleet.guest("till"), "old just before close");
});

test("a write of the library runs with the PRAGMAs that were kept when it was added", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  await hub.exec("INSERT INTO t VALUES('ab'), ('AB'), ('cd'), ('CD')");
  const guest = await fleet.guest("till");
  const failing = [["INSERT INTO missing VALUES(?)", 1]] as const;
  await guest.execute("PRAGMA case_sensitive_like = ON");
  await guest.outbox.add(["DELETE FROM t WHERE x LIKE 'a%'"]);
  await guest.outbox.add(failing);
  await expect(guest.outbox.add([])).rejects.toMatchObject({ code: "ARGS_INVALID" });
  await guest.execute("PRAGMA case_sensitive_like = OFF");
  await guest.outbox.add(["DELETE FROM t WHERE x LIKE 'c%'"]);
  expect((await guest.outbox.flush()).rejected).toMatchObject([{ statements: failing }]);
  expect(await rowsOf(hub)).toBe("old AB");
});

test("each write of a backlog starts with fresh counters, runs its statements to their end, and is strict", async () => {
  const { guest, startHub } = await offlineGuest(`
    CREATE TABLE stock(id INTEGER PRIMARY KEY, n); INSERT INTO stock VALUES(1, 5), (2, 0);
    CREATE TABLE lines(item REFERENCES stock ON DELETE CASCADE); INSERT INTO lines VALUES(1)`);
  const counted = ["INSERT INTO t VALUES(changes() || total_changes())"];
  const sale = ["UPDATE stock SET n = n - 1", "SELECT iif(n < 0, json('sold out'), n) FROM stock"];
  for (const write of [counted, counted, sale, [""]]) await guest.outbox.add(write);
  const others = [
    ["INSERT INTO t VALUES(last_insert_rowid())"],
    [`UPDATE stock SET n = 7 WHERE "gone" <> 1`],
    ["UPDATE stock SET n = ?"],
    ["INSERT INTO lines VALUES(99)"],
    ["DROP TABLE stock"],
  ];
  for (const write of [counted, counted, sale, [sale.join(";")], ...others]) await addWrite(guest, write);
  const hub = await startHub();
  const errors = [
    "malformed JSON",
    "no SQL statement",
    "malformed JSON",
    "malformed JSON",
    "last_insert_rowid",
    "no such column",
    "not enough args",
    "FOREIGN KEY",
    "dropping stock",
  ];
  expect((await guest.outbox.flush()).rejected).toMatchObject(
    errors.map((text) => ({ error: expect.stringContaining(text) })),
  );
  expect(await rowsOf(hub)).toBe("old 00 00 00 00");
  expect(await hub.query("SELECT n FROM stock")).toEqual([{ n: 5 }, { n: 0 }]);
});

test("a guest of one database writes to that one through a rename, and holds its writes from another tenant", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  for (const name of ["shop", "other"]) {
    await hub.databases.create(name);
    await hub.database(name).exec(`CREATE TABLE t(x); INSERT INTO t VALUES('${name}')`);
  }
  const hubToken = await fleet.token(hub, "shop-till", { db: "shop" });
  const till = await fleet.guest("till", { hubToken });
  const reassign = async (db: string): Promise<void> => {
    await hub.tokens.drop("shop-till");
    await fleet.token(hub, "shop-till", { db });
  };
  const addOffline = async (value: string): Promise<void> => {
    await hub.tokens.drop("shop-till");
    await reports(till, "withdrawn");
    await till.outbox.add([["INSERT INTO t VALUES(?)", value]]);
    await fleet.token(hub, "shop-till", { db: "other" });
    await expect.poll(async () => (await till.outbox.status()).problem).toContain("for another database");
  };
  await expect(till.database("other").outbox.add(["DELETE FROM t"])).rejects.toThrow("holds only one database");
  await till.outbox.add(["INSERT INTO t VALUES('first')"]);
  await administer(hub, "/databases/shop", '{"name": "renamed"}', "PATCH");
  await till.outbox.add(["INSERT INTO t VALUES('second')"]);
  await till.outbox.flush();
  expect(await rowsOf(till)).toBe("shop first second");

  await addOffline("kept");
  await reassign("renamed");
  await shows(hub.database("renamed"), "shop first second kept");
  await addOffline("given-up");
  expect(await till.outbox.rejectHeld()).toBe(1);
  expect(JSON.stringify((await till.outbox.status()).rejected)).toContain("given-up");
  expect([await rowsOf(hub), await rowsOf(hub.database("other"))]).toEqual(["old", "other"]);
});

test("a write can't attach another database, which the user who has added it may be denied", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  for (const name of ["shop", "other"]) await hub.databases.create(name);
  const { outbox } = (await fleet.guest("till")).database("shop");
  await outbox.add(["ATTACH 'other' AS other", "CREATE TABLE other.t(x)"]);
  expect((await outbox.flush()).rejected).toMatchObject([{ error: expect.stringContaining("ATTACH is not allowed") }]);
});
