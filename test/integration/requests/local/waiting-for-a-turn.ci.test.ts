/** Tests that `timeout` ends a read's wait behind other reads, but not a write's, on whole nodes in this process. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Database } from "../../../../src/core/client/mod.ts";
import { eventually } from "../../../support/cluster-fixture.ts";
import { freeAddress } from "../../../support/embedded-fleet.ts";
import { workspace } from "../../../support/node-fixture.ts";
import { open } from "../../../support/this-runtime.ts";

const numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";
const large = "SELECT v FROM t";
const noTurn = /^503 .*timed out waiting for a turn to read/;
const schema = `CREATE TABLE t(v); INSERT INTO t ${numbers} SELECT zeroblob(1000) FROM n LIMIT 1000; CREATE TABLE w(a)`;

async function opened(options = {}): Promise<Database> {
  const db = await open({ dir: join(workspace(), "data"), memoryMax: 512 * 2 ** 20, readers: 1, ...options });
  onTestFinished(() => db.close());
  return db;
}

/** Returns the status and the beginning of the body. */
async function ask(db: Database, path: string, body?: object): Promise<string> {
  const sent = body instanceof Uint8Array ? body : Buffer.from(JSON.stringify(body ?? null));
  const response = await db.fetch(path, body === undefined ? {} : { method: "POST", body: sent });
  return `${response.status} ${(await response.text()).slice(0, 300)}`;
}

const pipeline = (sql: string): object => ({ requests: [{ type: "execute", stmt: { sql } }, { type: "close" }] });

/** Occupies all slots for large responses with downloads that make some progress at each call of `advance`. */
async function downloadSlowly(db: Database, query = "") {
  const path = `/db/query?${query}&timeout=200ms&q=${encodeURIComponent(`${numbers} SELECT zeroblob(300000) FROM n`)}`;
  const readers: ReadableStreamDefaultReader[] = [];
  const stop = (): Promise<unknown> => Promise.all(readers.splice(0).map((reader) => reader.cancel()));
  onTestFinished(async () => void (await stop()));
  let response = await db.fetch(path);
  for (; response.ok && response.body !== null; response = await db.fetch(path))
    readers.push(response.body.getReader());
  expect(`${response.status} ${await response.text()}`).toMatch(noTurn);
  expect(response.headers.get("retry-after")).toBe("1");
  return { stop, advance: () => Promise.all(readers.map((reader) => reader.read())) };
}

test("behind slow downloads, every kind of large read fails at its timeout, and one without a timeout gets its turn", async () => {
  const db = await opened({ schema });
  await (await db.databases.create("acme")).exec(schema);
  for (const query of ["db=acme", ""]) {
    const downloads = await downloadSlowly(db, query);
    const patient = ask(db, `/db/query?${query}&db_timeout=1m`, [large]);
    const answers = await Promise.all([
      ask(db, `/db/request?${query}&timeout=200ms`, [large]),
      ask(db, `/db/query?${query}&timeout=200ms&fmt=csv`, [large]),
      ask(db, `/db/backup?${query}&timeout=200ms`),
      ask(db, `/v2/pipeline?${query}&timeout=200ms`, pipeline(large)),
    ]);
    expect(answers).toEqual(Array(4).fill(expect.stringMatching(noTurn)));
    expect(await ask(db, `/db/query?${query}&timeout=1ms`, ["SELECT count(*) FROM t"])).toContain("[[1000]]");
    await downloads.stop();
    expect(await patient).toMatch(/^200 \{"results":\[\{"columns"/);
  }
});

test("a follower passes on the leader's refusal of a read that has waited until its timeout", async () => {
  const raftAddr = await freeAddress();
  const leader = await opened({ schema, raftAddr });
  const follower = await opened({ raftAddr: await freeAddress(), join: raftAddr, raftNonVoter: true });
  const downloads = await downloadSlowly(leader);
  await downloads.advance();
  const answers = await Promise.all([
    ask(follower, "/db/query?timeout=2s", [large]),
    ask(follower, "/db/request?timeout=2s", [large]),
    ask(follower, "/db/backup?timeout=2s"),
    ask(follower, "/v2/pipeline?timeout=2s&read_level=weak", pipeline(large)),
  ]);
  expect(answers).toEqual(Array(4).fill(expect.stringMatching(noTurn)));
});

test("while a long read has the only thread, a read fails at its timeout, and a write succeeds", async () => {
  const httpAddr = await freeAddress();
  const db = await opened({ schema, httpAddr, memoryMax: 128 * 2 ** 20 });
  const stopping = new AbortController();
  onTestFinished(() => stopping.abort());
  db.query(`${numbers} SELECT count(*) FROM n`, { signal: stopping.signal }).catch(() => undefined);
  const activity = async (): Promise<string> => (await fetch(`http://${httpAddr}/activity`)).text();
  await eventually(async () => expect(await activity()).toContain('"state":"reading"'));
  expect(await ask(db, "/db/query?timeout=200ms", [large])).toMatch(noTurn);
  expect(await ask(db, "/db/request?timeout=1ms", ["INSERT INTO w VALUES(1)"])).toContain('"rows_affected":1');
});

test("writes on the routes that also read wait for the write lock beyond their timeout", async () => {
  const db = await opened({ schema, txLockMax: "4m", txIdleMax: "4m", txWaitMax: "5m" });
  await downloadSlowly(db);
  const { tx } = JSON.parse((await ask(db, "/db/transaction?mode=immediate", new Uint8Array(0))).slice(4));
  const writes = [
    ask(db, "/db/request?timeout=1ms", ["INSERT INTO w VALUES(1)"]),
    ask(db, "/v2/pipeline?timeout=1ms", pipeline("INSERT INTO w VALUES(2)")),
  ];
  // The writes have waited at least as long as this read.
  expect(await ask(db, "/db/query?timeout=200ms", [large])).toMatch(noTurn);
  await ask(db, `/db/transaction/commit?tx=${tx}&seq=1`, new Uint8Array(0));
  await Promise.all(writes);
  expect(await db.query("SELECT a FROM w ORDER BY a")).toEqual([{ a: 1 }, { a: 2 }]);
});

test("a read that doesn't have to wait runs for longer than its timeout", async () => {
  const db = await opened();
  const slow = `SELECT count(*) FROM (${numbers} SELECT i FROM n LIMIT 3000000)`;
  expect(await ask(db, "/db/query?timeout=1ms", [slow])).toContain("[[3000000]]");
});
