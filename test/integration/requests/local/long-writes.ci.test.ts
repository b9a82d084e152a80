/** Tests what happens beside a named database's long write, on a whole node in this process. */
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import type { Database } from "../../../../src/core/client/mod.ts";
import type { ActivityRow } from "../../../../src/core/service/mod.ts";
import { adminSecret, keyFile } from "../../../support/fixed-key.ts";
import { freePort } from "../../../support/free-port.ts";
import { workspace } from "../../../support/node-fixture.ts";
import { open } from "../../../support/this-runtime.ts";
import { firstInCi, variant } from "../../../support/variants.ts";

const series = (rows: number) => `WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < ${rows})`;
/** Outlasts the 250 ms after which the node notices that others wait. */
const slowUpdate = `UPDATE t SET n = n + 1 WHERE (${series(2e6)} SELECT count(*) FROM c)`;
const updated = (rows: number) => `{"results":[{"rows_affected":${rows}}]}`;
/** Enough for a commit in pieces. */
const manyRows = 6_000;

async function opened(options = {}): Promise<Database> {
  const db = await open({
    dir: join(workspace(), "data"),
    clusterKey: keyFile,
    txLockMax: "4m",
    txIdleMax: "4m",
    ...options,
  });
  onTestFinished(() => db.close());
  // The first `fetch` imports the HTTP API, so later calls of the library would overtake it.
  await (await ask(db, "GET", "/databases")).text();
  return db;
}

async function tenantOf(db: Database, rows: number): Promise<Database> {
  const acme = await db.databases.create("acme", { limits: { timeoutMs: 240_000 } });
  await acme.exec(`CREATE TABLE t(n, s); INSERT INTO t ${series(rows)} SELECT 0, hex(randomblob(480)) FROM c`);
  // A write that still waits for its database's share of the writer is not running, so sit out that pause first.
  await acme.execute("DELETE FROM t WHERE 0");
  return acme;
}

const ask = (db: Database, method: string, path: string, body: string | Uint8Array | null = null, headers = {}) =>
  db.fetch(path, { method, body, headers: { authorization: `Bearer ${adminSecret}`, ...headers } });
const execute = async (db: Database, sql: string, headers = {}) => {
  const json = { "content-type": "application/json", ...headers };
  return (await ask(db, "POST", "/db/execute?db=acme", JSON.stringify([sql]), json)).text();
};
const backupOf = async (db: Database, query = "") => (await ask(db, "GET", `/db/backup${query}`)).bytes();
const load = async (db: Database, file: Uint8Array, query = "") => {
  const response = await ask(db, "POST", `/db/load${query}`, file, { "content-type": "application/octet-stream" });
  expect([await response.text(), response.status]).toEqual([expect.not.stringContaining("error"), 200]);
};
const sumIn = async (db: Database) =>
  (await db.query("SELECT sum(n) AS n FROM t WHERE (SELECT * FROM pragma_integrity_check) = 'ok'"))[0]?.n;
const countOf = async (db: Pick<Database, "query">, from: string) =>
  (await db.query(`SELECT count(*) AS n FROM ${from}`))[0]?.n;

const fileExistsModule = `import { existsSync } from "node:fs";
export const register = (db) => db.function("file_exists", (path) => existsSync(path));`;

interface WatchedNode {
  readonly db: Database;
  /** A directory that is removed only after the node has closed. */
  readonly dir: string;
  /** Waits until `GET /activity` lists such a request. */
  shows(row: Partial<ActivityRow>): Promise<void>;
}

/** Opens a node with a port, which `/activity` needs, and with the SQL function of `heldWrite`. */
async function watched(): Promise<WatchedNode> {
  const httpAddr = `127.0.0.1:${await freePort()}`;
  const dir = workspace();
  const module = join(dir, "file-exists.mjs");
  writeFileSync(module, fileExistsModule);
  const db = await opened({ httpAddr, extensionsPath: module });
  const headers = { authorization: `Bearer ${adminSecret}` };
  const report = async () => (await fetch(`http://${httpAddr}/activity`, { headers })).json();
  const shows: WatchedNode["shows"] = async (row) => {
    await expect.poll(report).toMatchObject({ activity: expect.arrayContaining([expect.objectContaining(row)]) });
  };
  return { db, dir, shows };
}

interface HeldWrite {
  readonly answer: Promise<string>;
  /** Lets the write go on to its end, and returns its answer. */
  finish(): Promise<string>;
}

/** Resolves once an update is seen running. However fast the machine is, the update lasts until `finish`. */
async function heldWrite({ db, dir, shows }: WatchedNode, update = slowUpdate): Promise<HeldWrite> {
  const gate = join(dir, crypto.randomUUID());
  const release = () => writeFileSync(gate, "");
  onTestFinished(release);
  const held = `WITH RECURSIVE held(i) AS (SELECT 1 UNION ALL SELECT i FROM held WHERE NOT file_exists('${gate}'))`;
  const answer = execute(db, update.replace("WHERE", `WHERE (${held} SELECT count(*) FROM held) AND`));
  await shows({ db: "acme", holds_lock: true });
  return {
    answer,
    finish: () => {
      release();
      return answer;
    },
  };
}

/** Calls `between` after the first piece of a commit. The next piece has to wait for the default database's transaction. */
async function betweenPieces(db: Database, write: Promise<unknown>, between: () => Promise<void>): Promise<void> {
  let answer: unknown = null;
  void Promise.allSettled([write]).then((end) => {
    answer = end;
  });
  for (let wasCalled = false; !wasCalled;) {
    expect(answer, "the write has ended without pieces").toBeNull();
    await db.exec("CREATE TABLE IF NOT EXISTS neighbour(n)");
    await db.transaction(async (tx) => {
      wasCalled = (await countOf(tx, "sqlite_sweeps WHERE id < 0")) === 1;
      await (wasCalled ? between() : sleep(5));
    });
  }
}

test("a rename waits for the database's long write, and sign-ups don't", async () => {
  const node = await watched();
  const { db } = node;
  await tenantOf(db, 1);
  const write = await heldWrite(node);
  const order: string[] = [];
  const renamed = db.databases.rename("acme", "renamed").then(() => order.push("rename"));
  await db.databases.create("copy", { from: "acme" }).then(() => order.push("sign-up"));
  expect(await write.finish()).toBe(updated(1));
  await renamed;
  const sums = [await sumIn(db.database("renamed")), await sumIn(db.database("copy"))];
  expect([order, sums]).toEqual([
    ["sign-up", "rename"],
    [1, 0],
  ]);
});

variant("a lower quota applies only after the running long write", async () => {
  const node = await watched();
  const { db } = node;
  await tenantOf(db, 100);
  const write = await heldWrite(node, slowUpdate.replace("n + 1", "1, s = s || s"));
  const lowered = db.databases.setLimits("acme", { bytesMax: 120_000 });
  expect(await write.finish()).toBe(updated(100));
  await lowered;
});

test.for(firstInCi(["?db=acme", ""]))(
  "a load replaces the result of the running long write (/db/load%s)",
  async (query) => {
    const node = await watched();
    const { db } = node;
    const acme = await tenantOf(db, 1);
    const file = await backupOf(db, query);
    const write = await heldWrite(node);
    const loaded = load(db, file, query);
    // A load keeps this state from the check of its file until it has had its turn.
    await node.shows({ state: "committing", holds_lock: false });
    await db.databases.create("neighbour");
    await node.shows({ db: "acme", state: "aside" });
    expect(await write.finish()).toBe(updated(1));
    await loaded;
    expect(await sumIn(acme)).toBe(0);
  },
);

test("a drop waits for a long write, but ends one that outlasts most of its timeout", async () => {
  const node = await watched();
  const { db } = node;
  await tenantOf(db, 1);
  const finishing = await heldWrite(node);
  const dropped = ask(db, "DELETE", "/databases/acme?timeout=4m");
  await db.databases.create("neighbour");
  expect(await finishing.finish()).toBe(updated(1));
  expect((await dropped).ok).toBe(true);

  await tenantOf(db, 1);
  const outlasting = await heldWrite(node);
  expect((await ask(db, "DELETE", "/databases/acme?timeout=600ms")).ok).toBe(true);
  expect(await outlasting.answer).toContain("no such database");
});

test("a rename waits for a transaction that commits in pieces", async () => {
  const db = await opened();
  const acme = await tenantOf(db, manyRows);
  const write = acme.transaction((tx) => tx.execute("UPDATE t SET n = 2"));
  let renamed: Promise<unknown> | undefined;
  await betweenPieces(db, write, async () => {
    renamed = db.databases.rename("acme", "renamed");
  });
  await Promise.all([write, renamed]);
  expect(await sumIn(db.database("renamed"))).toBe(2 * manyRows);
});

variant("repeated commits in pieces and simultaneous loads keep the file within three times the data", async () => {
  const db = await opened();
  const acme = await tenantOf(db, manyRows);
  const pageCount = async () => Number((await db.query("PRAGMA page_count"))[0]?.page_count);
  const pagesMax = 3 * (await pageCount());
  for (let round = 0; round < 5; round++) {
    await db.exec("CREATE TABLE IF NOT EXISTS neighbour(n)");
    await acme.transaction((tx) => tx.execute("UPDATE t SET n = n + 1"));
  }
  expect(await pageCount()).toBeLessThan(pagesMax);
  const file = await backupOf(db, "?db=acme");
  await Promise.all(Array.from({ length: 5 }, () => load(db, file, "?db=acme")));
  expect(await pageCount()).toBeLessThan(pagesMax + 256);
  expect(await sumIn(acme)).toBe(5 * manyRows);
});

test("a write in pieces reaches streams once, answers its retry, and outlives its token", async () => {
  const { db, shows } = await watched();
  const acme = await tenantOf(db, manyRows);
  const { secret } = await acme.tokens.create("shop", { perms: ["execute"] });
  const live = acme.live("SELECT sum(n) AS n FROM t")[Symbol.asyncIterator]();
  const changes = acme.changes()[Symbol.asyncIterator]();
  expect([(await live.next()).value, (await changes.next()).value.type]).toEqual([[{ n: 0 }], "position"]);
  const send = () => execute(db, slowUpdate, { authorization: `Bearer ${secret}`, "idempotency-key": "one" });
  const writes = [send()];
  let withdrawn: Promise<void> | undefined;
  await betweenPieces(db, Promise.all(writes), async () => {
    writes.push(send());
    await shows({ user: "shop", state: "waiting" });
    withdrawn = acme.tokens.drop("shop");
  });
  await withdrawn;
  expect(await Promise.all(writes)).toEqual([updated(manyRows), updated(manyRows)]);
  expect(await send()).not.toContain("results");
  expect([(await live.next()).value, await sumIn(acme)]).toEqual([[{ n: manyRows }], manyRows]);
  await acme.execute("INSERT INTO t VALUES(-1, '')");
  const values: unknown[] = [];
  while (values.at(-1) !== -1) {
    const { value } = await changes.next();
    expect(value.type).not.toBe("reset");
    for (const { after } of value.events ?? []) values.push(after.n);
  }
  expect(values).toEqual([...Array(manyRows).fill(1), -1]);
  await Promise.all([live.return?.(), changes.return?.()]);
});

test("backups and a replica from between two pieces have the old rows, and their hidden copy is freed", async () => {
  const [replica, copied] = [join(workspace(), "replica"), join(workspace(), "replica")];
  const db = await opened({ replicate: `file://${replica}`, replicateInterval: "100ms" });
  const acme = await tenantOf(db, manyRows);
  const write = execute(db, slowUpdate);
  const files: Uint8Array[] = [];
  await betweenPieces(db, write, async () => {
    files.push(await backupOf(db), await backupOf(db, "?db=acme"));
    const replication = async () => (await ask(db, "GET", "/status?key=replication")).json();
    await expect.poll(replication).toMatchObject({ shipping: true });
    await expect.poll(replication).not.toHaveProperty("lacks_since");
    cpSync(replica, copied, { recursive: true, filter: (path) => !path.endsWith(".tmp") });
  });
  expect([await write, await sumIn(acme)]).toEqual([updated(manyRows), manyRows]);
  const restored = await opened({ restoreFrom: `file://${copied}` });
  const expectOldRows = async (): Promise<void> => {
    expect(await sumIn(restored.database("acme"))).toBe(0);
    await expect.poll(() => countOf(restored, "sqlite_databases")).toBe(1);
  };
  await expectOldRows();
  for (const [at, file] of files.entries()) {
    await restored.database("acme").execute("UPDATE t SET n = 5 WHERE rowid = 1");
    await load(restored, file, at === 0 ? "" : "?db=acme");
    await expectOldRows();
  }
});
