/** Tests that `timeout` ends a read's wait behind slow downloads, but not behind the node's own work, on whole nodes in this process. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Database } from "../../../../src/core/client/mod.ts";
import type { ActivityRow } from "../../../../src/core/service/mod.ts";
import { eventually } from "../../../support/cluster-fixture.ts";
import { freeAddress } from "../../../support/embedded-fleet.ts";
import { workspace } from "../../../support/node-fixture.ts";
import { open } from "../../../support/this-runtime.ts";

const numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";
const schema = `CREATE TABLE t(v); INSERT INTO t ${numbers} SELECT zeroblob(1000) FROM n LIMIT 1000`;
const large = "SELECT v FROM t";
const refused = /^500 .*too many large results are being streamed: try again later, or with a longer timeout/;

/** By default, the node has four slots for large responses, and too little memory to start a second reader thread. */
async function opened(options = {}): Promise<Database> {
  const db = await open({ dir: join(workspace(), "data"), memoryMax: 128 * 2 ** 20, readers: 1, ...options });
  onTestFinished(() => db.close());
  return db;
}

/** Reads the whole response, and returns its status and its beginning. */
async function ask(db: Database, path: string, body?: object): Promise<string> {
  const request = body === undefined ? {} : { method: "POST", body: Buffer.from(JSON.stringify(body)) };
  const response = await db.fetch(path, request);
  return `${response.status} ${(await response.text()).slice(0, 300)}`;
}

/** Occupies all slots with endless downloads whose clients read slowly but never stall. Returns a function that ends them. */
async function downloadSlowly(db: Database): Promise<() => Promise<void>> {
  const path = `/db/query?q=${encodeURIComponent(`${numbers} SELECT zeroblob(30000) FROM n`)}`;
  const responses = await Promise.all(Array.from({ length: 4 }, () => db.fetch(path)));
  const readers = responses.flatMap(({ body }) => body?.getReader() ?? []);
  const pace = setInterval(() => {
    for (const reader of readers) void reader.read();
  }, 200);
  const stop = async (): Promise<void> => {
    clearInterval(pace);
    await Promise.all(readers.map((reader) => reader.cancel()));
  };
  onTestFinished(stop);
  return stop;
}

/** Sends every kind of large read with this query string. */
function askAllKinds(db: Database, query: string): Promise<string[]> {
  const requests = [{ type: "execute", stmt: { sql: large } }, { type: "close" }];
  return Promise.all([
    ask(db, `/db/query?${query}`, [large]),
    ask(db, `/db/request?${query}`, [large]),
    ask(db, `/db/query?${query}&fmt=csv`, [large]),
    ask(db, `/db/backup?${query}`),
    ask(db, `/v2/pipeline?${query}&read_level=weak`, { requests }),
  ]);
}

test("behind slow downloads, a large read fails at its timeout, also through a follower, and one without a timeout waits", async () => {
  const raftAddr = await freeAddress();
  const leader = await opened({ schema, raftAddr, sqlMemoryMax: 96 * 2 ** 20 });
  const follower = await opened({ raftAddr: await freeAddress(), join: raftAddr, raftNonVoter: true });
  const stop = await downloadSlowly(leader);
  const patient = ask(leader, "/db/query", [large]);
  expect(await askAllKinds(leader, "timeout=200ms")).toEqual(Array(5).fill(expect.stringMatching(refused)));
  expect(await askAllKinds(follower, "timeout=2s&level=weak")).toEqual(Array(5).fill(expect.stringMatching(refused)));
  expect(await ask(leader, "/db/query?timeout=1ms", ["SELECT count(*) FROM t"])).toContain("[[1000]]");
  await stop();
  expect(await patient).toMatch(/^200 \{"results":\[\{"columns"/);
});

test.each([
  ["large", 200, "SELECT v FROM t LIMIT 300"],
  ["slow", 30, `SELECT count(*) FROM (${numbers} SELECT i FROM n LIMIT 200000)`],
])("a burst of %s reads is answered beyond their timeout", async (_, count, sql) => {
  const db = await opened({ schema, memoryMax: 512 * 2 ** 20 });
  const answers = await Promise.all(Array.from({ length: count }, () => ask(db, "/db/query?timeout=1ms", [sql])));
  expect(answers.filter((answer) => !answer.startsWith('200 {"results":[{"columns"'))).toEqual([]);
});

test("while a long read has the only thread, a read and a backup wait beyond their timeout", async () => {
  const httpAddr = await freeAddress();
  const db = await opened({ schema, httpAddr });
  const stopping = new AbortController();
  onTestFinished(() => stopping.abort());
  const activity = async (): Promise<readonly ActivityRow[]> =>
    JSON.parse(await (await fetch(`http://${httpAddr}/activity`)).text()).activity;
  db.query(`${numbers} SELECT count(*) FROM n`, { signal: stopping.signal }).catch(() => undefined);
  await eventually(async () => expect(await activity()).toMatchObject([{ state: "reading" }]));

  const statuses = ["/db/query?timeout=1ms&q=SELECT+v+FROM+t", "/db/backup?timeout=1ms"].map(async (path) => {
    const response = await db.fetch(path);
    await response.arrayBuffer();
    return response.status;
  });
  const hasWaited = eventually(async () =>
    expect((await activity()).filter((row) => row.age_ms >= 500)).toHaveLength(3),
  );
  await Promise.race([hasWaited, ...statuses]);
  stopping.abort();
  expect(await Promise.all(statuses)).toEqual([200, 200]);
});
