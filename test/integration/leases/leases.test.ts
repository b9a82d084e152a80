/** Leases on one node in memory. Each test has its own named database, so that all can wait for their expiries together. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, describe, expect, test, vi } from "vitest";
import type { Database, Lease } from "../../../src/core/client/mod.ts";
import { open } from "../../support/this-runtime.ts";

const page = readFileSync(join(import.meta.dirname, "../../../docs/coordination.md"), "utf8");
const blocks = (language: string): string[] =>
  Array.from(page.matchAll(new RegExp(`\`\`\`${language}\n(.*?)\`\`\``, "gs")), ([, code = ""]) => code);
const [tableSql = "", guardSql = ""] = blocks("sql");
const recipes = new Function(
  `${blocks("js").slice(1, 4).join("").replaceAll("15s", "3s")} return { campaign, leaders, registrySchema, register, workers, queueSchema, drain }`,
)();

const node = await open({ memory: true });
// Load the HTTP API and live queries now, because that blocks the thread on which leases are renewed.
await (await node.fetch("/db/watch?q=SELECT+1")).body?.cancel();
const clients: Database[] = [];
afterAll(async () => {
  await Promise.all(clients.map((client) => client.close()));
  await node.close();
});

/** Returns a remote client of a named database, and a function that cuts it off. No request leaves the process. */
async function remote(database: string): Promise<[Database, () => void]> {
  let isCut = false;
  const fetch = async (url: string, init: RequestInit) =>
    isCut ? new Response("cut", { status: 403 }) : node.fetch(url, init);
  const db = await open({ url: "http://localhost:4001", fetch, database });
  clients.push(db);
  return [
    db,
    () => {
      isCut = true;
    },
  ];
}

async function post(db: Database, path: string, body: unknown): Promise<string> {
  const response = await db.fetch(path, {
    method: "POST",
    body: JSON.stringify(body),
    headers: { "content-type": "application/json" },
  });
  return `${response.status} ${await response.text()}`;
}

/** Returns the ID of a lease that is never renewed. */
const abandoned = async (db: Database, ttl = "1s"): Promise<number> =>
  JSON.parse((await post(db, "/db/leases", { ttl })).slice(4)).id;
const until = (check: () => unknown) => vi.waitFor(check, { timeout: 60_000 });
const idsIn = async (db: Database) => (await db.query("SELECT id FROM quolite_leases")).map(({ id }) => id);
const expectLeft = (db: Database, ...ids: number[]) => until(async () => expect(await idsIn(db)).toEqual(ids));
const abortOf = (signal: AbortSignal) => until(() => expect(signal.aborted).toBe(true));
const expectCode = (call: Promise<unknown>, code: string) => expect(call).rejects.toMatchObject({ code });

async function expectResult(live: AsyncIterable<unknown>, wanted: unknown): Promise<void> {
  for await (const rows of live) if (JSON.stringify(rows) === JSON.stringify(wanted)) return;
  throw new Error("the live query has ended");
}

describe.concurrent("leases", () => {
  test("the documented election recipe picks a new leader only after the old one has seen its lease lost", async () => {
    const db = await node.databases.create("election");
    await db.exec(tableSql);
    const [first, cut] = await remote("election");
    const { promise, resolve } = Promise.withResolvers<Lease>();
    const led = recipes.campaign(first, "a", (lock: Lease) => {
      resolve(lock);
      return abortOf(lock.signal);
    });
    const { id, signal, guard } = await promise;
    await expectResult(recipes.leaders(db), [{ holder: "a" }]);
    cut();
    await recipes.campaign(db, "b", async (lock: Lease) => {
      expect([signal.reason?.code, lock.id > id, lock.signal.aborted]).toEqual(["LEASE_LOST", true, false]);
      await expectCode(db.execute(guard), "LEASE_LOST");
      await expectResult(recipes.leaders(db), [{ holder: "b" }]);
    });
    await led;
  });

  test("the documented registry recipe removes a worker whose lease has expired", async () => {
    const db = await node.databases.create("registry");
    await db.exec(`${tableSql}; ${recipes.registrySchema}`);
    const [[living], [dying, cut]] = [await remote("registry"), await remote("registry")];
    await recipes.register(living, "a");
    await recipes.register(dying, "b");
    await expectResult(recipes.workers(db), [{ address: "a" }, { address: "b" }]);
    cut();
    await expectResult(recipes.workers(db), [{ address: "a" }]);
  });

  test("the documented queue recipe reassigns the job of a disconnected worker", async () => {
    const db = await node.databases.create("queue");
    await db.exec(`${tableSql}; ${recipes.queueSchema}; INSERT INTO jobs(task) VALUES('one'), ('two')`);
    const [dying, cut] = await remote("queue");
    await expectCode(recipes.drain(dying, cut), "UNAUTHORIZED");
    const handled: string[] = [];
    await until(async () => {
      await recipes.drain(db, (task: string) => handled.push(task));
      expect(await db.query("SELECT * FROM jobs")).toEqual([]);
    });
    expect(handled.sort()).toEqual(["one", "two"]);
  });

  test.each(["embedded", "remote"])(
    "a lock of the %s client excludes others, fences writes, and is released when the client closes",
    async (way) => {
      const other = await node.databases.create(way);
      const [db] = way === "remote" ? await remote(way) : [node.database(way)];
      const lock = await db.lock("a");
      await expectCode(db.lock("a", { wait: "10ms" }), "LOCK_TAKEN");
      await expect(db.lock("a", { signal: AbortSignal.timeout(10) })).rejects.toMatchObject({ name: "TimeoutError" });
      for (const options of [{ ttl: 5 }, { wait: "soon" }, { tll: "5s" }, { name: "a" }, "5s"])
        await expectCode(db.lock("b", options as never), "ARGS_INVALID");
      await expectCode(db.lock(undefined as never), "ARGS_INVALID");
      await expectCode(db.database("missing").lease(), "NO_SUCH_DATABASE");
      await db.batch([lock.guard, "CREATE TABLE t(x)"]);
      const waiting = expectCode(db.lock("a"), "CLOSED");
      await db.close();
      await waiting;
      expect([lock.signal.reason.code, await idsIn(other)]).toEqual(["CLOSED", []]);
      await expectCode(other.batch(["INSERT INTO t VALUES(1)", lock.guard]), "LEASE_LOST");
      await post(other, "/db/execute?transaction", [[guardSql, lock.id], "INSERT INTO t VALUES(1)"]);
      expect(await other.query("SELECT * FROM t")).toEqual([]);
    },
  );

  test.each(["deferred", "immediate", "concurrent", "parallel"] as const)(
    "a %s transaction commits nothing after its application has caught LEASE_LOST",
    async (mode) => {
      const local = await node.databases.create(`caught-${mode}`);
      await local.exec("CREATE TABLE t(x)");
      const lock = await local.lock("a");
      await lock.release();
      for (const db of [local, (await remote(`caught-${mode}`))[0]]) {
        const work = db.transaction(async (tx) => {
          await tx.execute("INSERT INTO t VALUES(1)");
          await expectCode(tx.execute(lock.guard), "LEASE_LOST");
          await expectCode(tx.execute("INSERT INTO t VALUES(2)"), "TRANSACTION_CLOSED");
        }, mode);
        await expect(work).rejects.toThrow("the lease of this guard has ended");
      }
      expect(await local.query("SELECT * FROM t")).toEqual([]);
    },
  );

  test.each(["deferred", "concurrent", "parallel"] as const)(
    "a lease guard protects the writes of a %s transaction until its commit",
    async (mode) => {
      const db = await node.databases.create(mode);
      await db.exec("CREATE TABLE t(x)");
      const lock = await db.lock("a");
      let released = Promise.resolve();
      const work = db.transaction(async (tx) => {
        await tx.execute(lock.guard);
        released = lock.release();
        // In the first mode, the guard has taken the write lock.
        if (mode !== "deferred") await released;
        await tx.execute("INSERT INTO t VALUES(1)");
      }, mode);
      await Promise.allSettled([work]);
      await released;
      expect(await db.query("SELECT * FROM t")).toHaveLength(mode === "deferred" ? 1 : 0);
    },
  );

  test("an invalid request to /db/leases gets an explanatory error, and creates no table", async () => {
    const db = await node.databases.create("bad");
    const cases = [
      ["", [], "expected a JSON object"],
      ["", { ttl: "999ms" }, "ttl must be a duration from 1s to 1h"],
      ["", { ttl: "61m" }, "ttl must be"],
      ["", { ttl: "1s", name: "" }, "name must be a string"],
      ["", { ttl: "1s", holder: "x".repeat(256) }, "holder must be a string"],
      ["", { ttl: "1s", nmae: "a" }, 'a lease has ttl, name and holder, but no "nmae"'],
      ["?wait=61s", { ttl: "1s" }, "wait must be a duration"],
      ["", { ttl: "1s", wait: "1s" }, "wait belongs in the URL"],
      ["?queue", { ttl: "1s" }, "tx and queue can't"],
      ["/9007199254740992", null, "expected the ID"],
    ] as const;
    for (const [path, body, message] of cases)
      expect(await post(db, `/db/leases${path}`, body)).toContain(`400 ${message}`);
    expect(await post(db, "/db/leases/1", null)).toContain("404 no such lease");
    expect(await db.query("SELECT name FROM sqlite_schema")).toEqual([]);
  });

  test("an expired lease that can't be deleted is not renewed, blocks no other expiry, and is deleted later", async () => {
    const db = await node.databases.create("stuck");
    await db.exec(`${tableSql}; INSERT INTO quolite_leases VALUES(1, NULL, NULL, 'nonsense');
      CREATE TABLE pins(lease REFERENCES quolite_leases); INSERT INTO pins VALUES(1)`);
    expect(await post(db, "/db/leases/1", null)).toBe('200 {"id":1,"ttl_ms":1000}');
    await abandoned(db);
    await expectLeft(db, 1);
    expect(await post(db, "/db/leases/1", null)).toContain("503 lease 1 has expired");
    expect(await (await node.fetch("/metrics")).text()).toMatch(/^quolite_lease_expiry_failures_total [1-9]/m);
    await db.exec("DELETE FROM pins");
    await expectLeft(db);
  });

  test("a lease TTL raised with SQL takes effect at the next renewal", async () => {
    const db = await node.databases.create("raised");
    const id = await abandoned(db, "2s");
    await db.exec("UPDATE quolite_leases SET ttl_ms = 60000");
    expect(await post(db, `/db/leases/${id}`, null)).toContain('"ttl_ms":60000');
    const other = await abandoned(db, "2.1s");
    await until(async () => expect(await idsIn(db)).not.toContain(other));
    expect(await idsIn(db)).toEqual([id]);
  });

  test("a lease renewal still counts after its database is renamed back to an earlier name", async () => {
    const db = await node.databases.create("here");
    const id = await abandoned(db, "4s");
    await node.databases.rename("here", "away");
    await abandoned(node.database("away"));
    await expectLeft(node.database("away"), id);
    const sentMs = performance.now();
    expect(await post(node.database("away"), `/db/leases/${id}`, null)).toMatch(/^200/);
    await node.databases.rename("away", "here");
    await expectLeft(db);
    expect(performance.now() - sentMs).toBeGreaterThanOrEqual(4_000);
  });

  test("leases expire in copied, renamed and restored databases, and lease IDs keep growing after a restore", async () => {
    const db = await node.databases.create("original");
    const { id } = await db.lease({ ttl: "2s" });
    const copies = [await node.databases.create("copy", { from: "original" }), node.database("renamed")];
    await node.databases.create("old-name", { from: "original" });
    await node.databases.rename("old-name", "renamed");
    for (const format of ["binary", "sql"]) {
      const loaded = await node.databases.create(format);
      await loaded.fetch("/db/load", {
        method: "POST",
        body: await (await db.fetch(`/db/backup?fmt=${format}`)).blob(),
      });
      copies.push(loaded);
    }
    const later = await abandoned(db);
    for (const copy of copies) await expectLeft(copy);
    expect(await abandoned(node.database("binary"))).toBeGreaterThan(Math.max(id, later));
    expect((await node.databases.get("copy"))?.limits).toEqual({});
  });

  test("the change stream reports a lease's grant and expiry, but not a rejected grant", async () => {
    const db = await node.databases.create("stream");
    const ops: string[] = [];
    let granted: Promise<unknown> | undefined;
    for await (const event of db.changes()) {
      const grant = () => post(db, "/db/leases", { ttl: "2s", name: "a" });
      granted ??= Promise.all([grant(), grant()]);
      if (event.type === "commit") ops.push(...event.events.map(({ op }) => op));
      if (ops.includes("DELETE")) break;
    }
    await granted;
    expect(ops).toEqual(["SCHEMA", "INSERT", "DELETE"]);
  });
});
