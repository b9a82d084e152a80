/** Tests that `timeout` ends a request's wait behind other requests, on whole nodes in this process. */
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
const notEnqueued = "timed out enqueuing operation";
const schema = `CREATE TABLE t(v); INSERT INTO t ${numbers} SELECT zeroblob(1000) FROM n LIMIT 1000; CREATE TABLE w(a)`;

/** Opens a node on which only `timeout` ends a wait. */
async function opened(options = {}): Promise<Database> {
  const limits = { raftApplyTimeout: "4m", txLockMax: "4m", txIdleMax: "4m", txWaitMax: "5m" };
  const db = await open({
    dir: join(workspace(), "data"),
    memoryMax: 512 * 2 ** 20,
    readers: 1,
    ...limits,
    ...options,
  });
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

/** Opens a node with a port, which `/activity` needs. */
async function openedWithPort(options = {}) {
  const httpAddr = await freeAddress();
  const db = await opened({ schema, httpAddr, ...options });
  /** Starts an endless statement, and resolves once it is in `state`. Returns a function that ends it. */
  const occupy = async (sql: string, state: string): Promise<() => Promise<unknown>> => {
    const stopping = new AbortController();
    const ended = db.query(sql, { signal: stopping.signal }).catch(() => undefined);
    const stop = (): Promise<unknown> => {
      stopping.abort();
      return ended;
    };
    onTestFinished(async () => void (await stop()));
    const activity = async (): Promise<string> => (await fetch(`http://${httpAddr}/activity`)).text();
    await eventually(async () => expect(await activity()).toContain(`"state":"${state}"`));
    return stop;
  };
  return { db, occupy };
}

const endlessWrite = `INSERT INTO w ${numbers} SELECT count(*) FROM n`;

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

test("a read fails at its timeout while a long read has the only thread", async () => {
  const { db, occupy } = await openedWithPort({ memoryMax: 128 * 2 ** 20 });
  await occupy(`${numbers} SELECT count(*) FROM n`, "reading");
  expect(await ask(db, "/db/query?timeout=200ms", [large])).toMatch(noTurn);
});

test("requests that need the writer fail at their timeout while it is busy, and change nothing", async () => {
  const { db, occupy } = await openedWithPort();
  await (await db.databases.create("acme")).exec("CREATE TABLE w(a)");
  const file = await (await db.fetch("/db/backup?db=acme")).bytes();
  await db.database("acme").execute("INSERT INTO w VALUES(1)");
  await ask(db, "/db/leases", { ttl: "1h" });
  const stop = await occupy(endlessWrite, "writing");
  const answers = await Promise.all([
    ask(db, "/db/leases?timeout=200ms", { ttl: "1h" }),
    ask(db, "/databases/shop?timeout=200ms", {}),
    ask(db, "/db/execute?timeout=200ms", ["INSERT INTO w VALUES(1)"]),
    ask(db, "/db/execute?timeout=200ms&db=acme", ["INSERT INTO w VALUES(2)"]),
    ask(db, "/v2/pipeline?timeout=200ms", pipeline("INSERT INTO w VALUES(1)")),
    ask(db, "/db/import?timeout=200ms&table=w", Buffer.from("a\n1\n")),
    ask(db, "/db/load?timeout=200ms", Buffer.from("INSERT INTO w VALUES(1);")),
    ask(db, "/db/load?timeout=200ms", file),
    ask(db, "/db/load?timeout=200ms&db=acme", file),
    ask(db, "/db/load?timeout=200ms&db=acme", file),
  ]);
  expect(answers).toEqual(Array(10).fill(expect.stringContaining(notEnqueued)));
  expect(await ask(db, "/db/query?timeout=200ms&level=strong", ["SELECT 1"])).toMatch(noTurn);
  await stop();
  await db.execute("INSERT INTO w VALUES(3)");
  expect(await db.query("SELECT a FROM w")).toEqual([{ a: 3 }]);
  expect(await db.database("acme").query("SELECT a FROM w")).toEqual([{ a: 1 }]);
  expect(await ask(db, "/db/load?timeout=1m&db=acme", file)).toBe('200 {"results":[]}');
});

test("writes and transactions wait for an open transaction until their timeout, and without one until it ends", async () => {
  const db = await opened({ schema });
  const { tx } = JSON.parse((await ask(db, "/db/transaction?mode=immediate", new Uint8Array(0))).slice(4));
  const patient = ask(db, "/db/execute?timeout=0", ["INSERT INTO w VALUES(1)"]);
  expect(await ask(db, "/db/execute?timeout=200ms", ["INSERT INTO w VALUES(2)"])).toContain(notEnqueued);
  expect(await ask(db, "/db/transaction?mode=immediate&timeout=200ms", new Uint8Array(0))).toContain("locked");
  await ask(db, `/db/transaction/commit?tx=${tx}&seq=1`, new Uint8Array(0));
  expect(await patient).toContain('"rows_affected":1');
  expect(await db.query("SELECT a FROM w")).toEqual([{ a: 1 }]);
});

test("a COMMIT that waits for the writer is rolled back at its timeout", async () => {
  const { db, occupy } = await openedWithPort();
  await db.databases.create("acme");
  await db.database("acme").exec("CREATE TABLE w(a)");
  const { tx } = JSON.parse((await ask(db, "/db/transaction?db=acme&mode=immediate", new Uint8Array(0))).slice(4));
  await ask(db, `/db/execute?db=acme&tx=${tx}&seq=1`, ["INSERT INTO w VALUES(1)"]);
  const stop = await occupy(endlessWrite, "writing");
  const answer = await ask(db, `/db/transaction/commit?db=acme&tx=${tx}&seq=2&timeout=200ms`, new Uint8Array(0));
  expect(answer).toMatch(/^503 .*timed out enqueuing operation/);
  await stop();
  expect(await db.database("acme").query("SELECT a FROM w")).toEqual([]);
});

test("a request that doesn't have to wait runs for longer than its timeout", async () => {
  const db = await opened({ schema: "CREATE TABLE w(a)" });
  const slow = `SELECT count(*) FROM (${numbers} SELECT i FROM n LIMIT 3000000)`;
  expect(await ask(db, "/db/query?timeout=1ms", [slow])).toContain("[[3000000]]");
  expect(await ask(db, "/db/execute?timeout=1ms", [`INSERT INTO w ${slow}`])).toContain('"rows_affected":1');
});
