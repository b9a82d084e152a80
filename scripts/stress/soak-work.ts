/** The work of `soak.ts`: about 40 calls a second, on data that stays at 5 MB. */
import { randomInt } from "node:crypto";
import type { Database } from "../../src/core/client/mod.ts";
import { open } from "../../src/runtime/web/client.ts";
import { adminToken } from "../../test/support/cluster-key.ts";

export interface Work {
  readonly name: string;
  /** The time between two runs. */
  readonly pauseMs: number;
  run(): Promise<unknown>;
}

const tenantCount = 30;
const schema = `
  CREATE TABLE account(id INTEGER PRIMARY KEY, cents);
  CREATE TABLE event(id INTEGER PRIMARY KEY, name TEXT UNIQUE, body);
  CREATE VIRTUAL TABLE note USING fts5(text);
  WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2000)
    INSERT INTO event SELECT i, hex(randomblob(8)), randomblob(2000) FROM n;
  INSERT INTO account SELECT id, 1000 FROM event LIMIT 100`;
const backupKinds = ["", "compress", "fmt=sql&db=(default)", "vacuum"];

const anyWord = (): string => `word${randomInt(5_000)}`;

/** Downloads a response, and drops it. */
async function get(url: string, signal: AbortSignal | null = null): Promise<void> {
  const response = await fetch(url, { headers: { authorization: `Bearer ${adminToken}` }, signal });
  if (!response.ok) throw new Error(`${url}: ${response.status} ${await response.text()}`);
  await response.body?.pipeTo(new WritableStream());
}

/** Reads a stream for a while, and disconnects. */
async function visit(url: string, stayMs: number): Promise<void> {
  const signal = AbortSignal.timeout(stayMs);
  await get(url, signal).catch((error) => {
    if (!signal.aborted) throw error;
  });
}

function ownWork(db: Database): Work[] {
  const transfer = (): Promise<unknown> =>
    db.transaction(async (tx) => {
      await tx.execute("UPDATE account SET cents = cents - 7 WHERE id = ?", randomInt(1, 101));
      await tx.execute("UPDATE account SET cents = cents + 7 WHERE id = ?", randomInt(1, 101));
    }, "parallel");
  const write = (): Promise<unknown> =>
    db.batch([
      "INSERT INTO event(name, body) VALUES(hex(randomblob(8)), randomblob(2000))",
      ["INSERT INTO note VALUES(?)", `${anyWord()} ${anyWord()}`],
    ]);
  const expire = (): Promise<unknown> =>
    db.batch([
      "DELETE FROM event WHERE id < (SELECT max(id) FROM event) - 2000",
      "DELETE FROM note WHERE rowid < (SELECT max(rowid) FROM note) - 2000",
    ]);
  // Each search has its own SQL, which fills the caches of statements and their statistics.
  const search = (): Promise<unknown> =>
    db.query(`SELECT count(*) AS c${randomInt(1e6)} FROM note WHERE note MATCH '${anyWord()}'`);
  return [
    { name: "writes", pauseMs: 100, run: write },
    { name: "transactions", pauseMs: 200, run: transfer },
    { name: "deletes", pauseMs: 10_000, run: expire },
    { name: "searches", pauseMs: 50, run: search },
    { name: "reads", pauseMs: 500, run: () => db.query("SELECT * FROM event ORDER BY id DESC LIMIT 100") },
    { name: "vacuums", pauseMs: 60_000, run: () => db.execute("VACUUM") },
  ];
}

async function tenantWork(db: Database): Promise<Work[]> {
  await db.databases.create("template");
  await db.database("template").exec("CREATE TABLE orders(id INTEGER PRIMARY KEY, item UNIQUE)");
  let created = 0;
  const create = async (): Promise<void> => {
    await db.databases.create(`tenant-${created}`, { from: "template" });
    created++;
  };
  while (created < tenantCount) await create();
  const order = (): Promise<unknown> =>
    db
      .database(`tenant-${created - randomInt(1, tenantCount)}`)
      .execute("INSERT INTO orders(item) VALUES(hex(randomblob(8)))");
  const replace = async (): Promise<void> => {
    await create();
    await db.databases.drop(`tenant-${created - 1 - tenantCount}`);
  };
  return [
    { name: "orders", pauseMs: 100, run: order },
    { name: "tenants", pauseMs: 15_000, run: replace },
  ];
}

function httpWork(urls: readonly string[]): Work[] {
  const [first, second] = urls;
  let backups = 0;
  const backUp = (): Promise<void> => get(`${second}/db/backup?${backupKinds[backups++ % backupKinds.length]}`);
  return [
    { name: "backups", pauseMs: 30_000, run: backUp },
    { name: "changes", pauseMs: 100, run: () => visit(`${first}/db/changes`, 5_000) },
    { name: "watches", pauseMs: 100, run: () => visit(`${first}/db/watch?q=SELECT+max(id)+FROM+event`, 2_000) },
    { name: "metrics", pauseMs: 15_000, run: () => Promise.all(urls.map((url) => get(`${url}/metrics`))) },
  ];
}

/** Creates the tables and tenants in a secured cluster, and returns the kinds of work. */
export async function prepareWork(urls: readonly string[]): Promise<Work[]> {
  const db = await open({ url: [...urls], auth: adminToken });
  await db.exec(schema);
  return [...ownWork(db), ...(await tenantWork(db)), ...httpWork(urls)];
}
