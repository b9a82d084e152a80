/** Tests how leases behave when a load replaces their database. */
import { describe, expect, onTestFinished, test } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import { open } from "../../support/this-runtime.ts";

const workersSql = "CREATE TABLE workers(lease REFERENCES quolite_leases ON DELETE CASCADE)";
const guardSql =
  "INSERT INTO quolite_leases(ttl_ms) SELECT NULL WHERE NOT EXISTS (SELECT 1 FROM quolite_leases WHERE id = ?)";

async function started(): Promise<Database> {
  const node = await open({ memory: true });
  onTestFinished(() => node.close());
  return node;
}

const askFor = (db: Database, name: string | null, ttl = "1h"): Promise<Response> =>
  db.fetch("/db/leases", { method: "POST", body: JSON.stringify({ ttl, name, holder: "it's, me" }) });

async function grant(db: Database, name: string | null, ttl?: string): Promise<number> {
  const response = await askFor(db, name, ttl);
  expect(response.status).toBe(201);
  return JSON.parse(await response.text()).id;
}

const renew = async (db: Database, id: number) => (await db.fetch(`/db/leases/${id}`, { method: "POST" })).status;
const release = (db: Database, id: number) => db.fetch(`/db/leases/${id}`, { method: "DELETE" });
const backup = async (db: Database, query = "") => (await db.fetch(`/db/backup${query}`)).blob();
const column = async (db: Database, sql: string) => (await db.query(sql)).flatMap((row) => Object.values(row));

async function load(db: Database, body: Blob | string, path = "/db/load"): Promise<void> {
  const response = await db.fetch(path, { method: "POST", body });
  expect(`${response.status} ${await response.text()}`).toMatch(/^200 (?!.*"error")/s);
}

async function expectGone(db: Database, id: number): Promise<void> {
  await expect(db.execute(guardSql, id)).rejects.toMatchObject({ code: "LEASE_LOST" });
  expect(await renew(db, id)).toBe(404);
}

/** Takes a backup, and returns the function that loads it. */
type Rollback = (db: Database, node: Database) => Promise<() => Promise<void>>;
const byFile =
  (isWhole: boolean, path?: string): Rollback =>
  async (db, node) => {
    const source = isWhole ? node : db;
    const file = await backup(source);
    return () => load(source, file, path);
  };
const byDump =
  (tables: readonly string[]): Rollback =>
  async (db) => {
    const dump = await (await backup(db, "?fmt=sql")).text();
    const drops = tables.map((table) => `DROP TABLE IF EXISTS ${table};`).join("");
    return () => load(db, `PRAGMA foreign_keys=OFF;${drops}${dump}`);
  };

describe.each([
  ["a file, in the default database", false, byFile(false)],
  ["a file, in a named database", true, byFile(false)],
  ["a file of all databases", true, byFile(true)],
  ["through /boot, in the default database", false, byFile(true, "/boot")],
  ["through /boot, in a named database", true, byFile(true, "/boot")],
  ["a dump, in the default database", false, byDump(["workers", "pins", "quolite_leases"])],
  ["a dump, in a named database", true, byDump(["workers", "pins", "quolite_leases"])],
  ["a dump while the lease table exists", true, byDump(["workers", "pins"])],
])("restoring %s", (_, isNamed, prepare) => {
  async function site(): Promise<[Database, Database]> {
    const node = await started();
    return [isNamed ? await node.databases.create("acme") : node, node];
  }

  test("restoring an older backup revives no released lease, and ends no live lease", async () => {
    const [db, node] = await site();
    const [lasting, replaced, freed] = [await grant(db, "lasting"), await grant(db, "job"), await grant(db, "free")];
    const unnamed = await grant(db, null);
    await db.exec(`${workersSql}; INSERT INTO workers SELECT id FROM quolite_leases;
      CREATE TABLE pins(lease REFERENCES quolite_leases ON DELETE RESTRICT); INSERT INTO pins VALUES(${freed})`);
    const rollBack = await prepare(db, node);
    await db.exec("DELETE FROM pins");
    for (const id of [replaced, freed, unnamed]) await release(db, id);
    const holder = await grant(db, "job");
    for (const _round of [1, 2]) {
      await rollBack();
      expect(await column(db, "SELECT lease FROM workers")).toEqual([lasting]);
      for (const id of [replaced, freed, unnamed]) await expectGone(db, id);
      for (const id of [lasting, holder]) expect(await renew(db, id)).toBe(200);
      expect(await (await askFor(db, "job")).json()).toMatchObject({ holder: "it's, me" });
      await release(db, await grant(db, "free"));
    }
    expect(await column(db, "PRAGMA integrity_check")).toEqual(["ok"]);
  });

  test("restoring a backup without a lease table keeps live leases, and never reuses a lease ID", async () => {
    const [db, node] = await site();
    await db.exec("CREATE TABLE pins(lease)");
    const rollBack = await prepare(db, node);
    await grant(db, null);
    // This has the effect of a clock that was far ahead.
    await db.exec("UPDATE sqlite_sequence SET seq = seq * 2");
    const [holder, last] = [await grant(db, "job"), await grant(db, null)];
    await release(db, last);
    await rollBack();
    expect(await renew(db, holder)).toBe(200);
    expect(await grant(db, null)).toBe(last + 1);
  });

  test("restoring a backup runs the delete triggers of ended leases, and ends them even if a trigger fails", async () => {
    const [db, node] = await site();
    for (const [action, pins] of [
      ["INSERT INTO pins VALUES('ended')", ["ended"]],
      ["SELECT RAISE(ROLLBACK, 'no')", []],
      ["INSERT INTO quolite_leases VALUES(old.id, old.name, old.holder, old.ttl_ms)", []],
    ] as const) {
      const id = await grant(db, "job");
      await db.exec(`DROP TABLE IF EXISTS pins; CREATE TABLE pins(note);
        CREATE TRIGGER ending AFTER DELETE ON quolite_leases BEGIN ${action}; END`);
      const rollBack = await prepare(db, node);
      await db.exec("DROP TRIGGER ending");
      await release(db, id);
      await rollBack();
      await expectGone(db, id);
      expect(await column(db, "SELECT note FROM pins")).toEqual(pins);
      await db.exec("DROP TRIGGER ending");
    }
  });
});

test("a distributed lock restored from another cluster or database stays taken but can't be renewed, unlike one in a copy", async () => {
  const [source, target] = [await started(), await started()];
  const acme = await source.databases.create("acme");
  const ids = { main: await grant(source, "job"), acme: await grant(acme, "job") };
  const [file, dump] = [await backup(acme), await backup(acme, "?fmt=sql")];
  await load(target, await backup(source));
  await load(await target.databases.create("file"), file);
  await load(await target.databases.create("dump"), dump);
  for (const db of [target, ...["acme", "file", "dump"].map((name) => target.database(name))]) {
    await expectGone(db, db === target ? ids.main : ids.acme);
    expect((await askFor(db, "job")).status).toBe(409);
    expect(await column(db, "SELECT ttl_ms FROM quolite_leases")).toEqual([3_600_000]);
  }
  const copy = await source.databases.create("copy", { from: "acme" });
  expect([await renew(acme, ids.acme), await renew(copy, ids.acme)]).toEqual([200, 200]);
});

test("loading a file that fills a database's quota keeps the live leases", async () => {
  const db = await (await started()).databases.create("full", { limits: { bytesMax: 40_960 } });
  await db.exec("CREATE TABLE t AS SELECT zeroblob(33000)");
  const file = await backup(db);
  await db.exec("DROP TABLE t");
  const id = await grant(db, "job");
  await load(db, file);
  expect(await renew(db, id)).toBe(200);
});

test("loading another database's backup invalidates its leases even if their cascading delete would take too long", async () => {
  const node = await started();
  const [db, target] = [await node.databases.create("many"), await node.databases.create("target")];
  const id = await grant(db, "job");
  await db.exec(`WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1999)
    INSERT INTO quolite_leases(name, ttl_ms) SELECT i, 3600000 FROM n;
    ${workersSql}; INSERT INTO workers SELECT NULL FROM quolite_leases a, quolite_leases b LIMIT 300000`);
  await load(target, await backup(db));
  await expectGone(target, id);
  expect(await column(target, `SELECT count(*) FROM quolite_leases WHERE id > ${id} + 1999`)).toEqual([2_000]);
});

test("restoring a backup keeps the live leases even if a trigger on the lease table exceeds the database's timeout", async () => {
  const node = await started();
  const slow = await node.databases.create("slow", { limits: { timeoutMs: 200 } });
  const id = await grant(slow, "job");
  await slow.exec(`CREATE TRIGGER ending AFTER DELETE ON quolite_leases
    BEGIN SELECT instr(hex(zeroblob(4e6)), hex(zeroblob(2e6)) || 'x'); END`);
  const [own, whole] = [await backup(slow), await backup(node)];
  for (const [db, file] of [
    [slow, own],
    [node, whole],
  ] as const) {
    await slow.exec("DROP TRIGGER ending; DELETE FROM quolite_leases");
    const holder = await grant(slow, "job");
    await load(db, file);
    await expectGone(slow, id);
    expect(await renew(slow, holder)).toBe(200);
    expect(await column(slow, "PRAGMA integrity_check")).toEqual(["ok"]);
  }
});

test("delete triggers that fire when a restore ends leases can't grow a database beyond its quota", async () => {
  const node = await started();
  const source = await node.databases.create("source");
  await grant(source, "job");
  await source.exec(`CREATE TABLE t(a);
    CREATE TRIGGER ending AFTER DELETE ON quolite_leases BEGIN INSERT INTO t VALUES(randomblob(3e6)); END`);
  const small = await node.databases.create("small", { limits: { bytesMax: 1_000_000 } });
  await load(small, await backup(source));
  expect(await column(small, "SELECT count(*) FROM t")).toEqual([0]);
});

test.each([
  "CREATE TABLE quolite_leases AS SELECT 1 AS id, 'car' AS name, NULL AS holder, 5 AS ttl_ms",
  "CREATE VIEW quolite_leases AS WITH n(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n) SELECT id, 1 name, 1 holder, 1 ttl_ms FROM n",
])("a load doesn't touch a user's own object named quolite_leases: %s", async (sql) => {
  const node = await started();
  const [source, target] = [await node.databases.create("source"), await node.databases.create("target")];
  await source.exec(sql);
  await grant(target, "job");
  await load(target, await backup(source));
  const again = await target.fetch("/db/load", { method: "POST", body: "CREATE TABLE quolite_leases(a);" });
  expect(await again.text()).toContain("already exists");
  expect(await column(target, "SELECT id FROM quolite_leases LIMIT 1")).toEqual([1]);
});

test("a restore keeps the rows that reference a live lease whose holder has changed since the backup", async () => {
  const db = await started();
  const id = await grant(db, "job");
  await db.exec(`${workersSql}; INSERT INTO workers VALUES(${id})`);
  const file = await backup(db);
  await db.exec("UPDATE quolite_leases SET holder = 'new'");
  await load(db, file);
  expect(await column(db, "SELECT lease, holder FROM workers, quolite_leases")).toEqual([id, "new"]);
});

test("loading the same schema twice fails without deleting the rows that reference live leases", async () => {
  const db = await started();
  const id = await grant(db, "job");
  await db.exec(`${workersSql}; INSERT INTO workers VALUES(${id})`);
  const schema = await column(db, "SELECT sql || ';' FROM sqlite_schema WHERE name IN ('quolite_leases', 'workers')");
  const again = await db.fetch("/db/load", { method: "POST", body: schema.join("") });
  expect(await again.text()).toContain("already exists");
  expect([await column(db, "SELECT lease FROM workers"), await renew(db, id)]).toEqual([[id], 200]);
});
