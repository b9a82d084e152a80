/** The table "what features cost": a node that uses a feature beside one that doesn't. Each feature gets new nodes. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { execute } from "../../test/support/http-calls.ts";
import type { Contest, Contestant } from "./contest.ts";
import { checkedRate, elapsedMs, leaderUrl, type Row, type Subject } from "./rows.ts";

type Measure = (subject: Subject) => Promise<number>;

const csvRows = 50_000;
const headers = { "content-type": "application/json" };
const createEvents = "CREATE TABLE events(id INTEGER PRIMARY KEY, name TEXT)";
const insertEvent = "INSERT INTO events(name) VALUES('fiona')";
const numbers = (count: number): string =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;

/** Returns the answer as text. Throws if it has any error. */
export async function post(url: string, body = ""): Promise<string> {
  const response = await fetch(url, { method: "POST", headers, body });
  const text = await response.text();
  if (!response.ok || text.includes(`"error"`)) throw new Error(`${url}: ${response.status} ${text.slice(0, 300)}`);
  return text;
}

const insertLoad = { path: "/db/execute", body: JSON.stringify([insertEvent]), clients: 64 };
const inserts: Measure = (subject) => checkedRate(subject, insertLoad, `"rows_affected":1`);

function paired(name: string, measure: Measure, measurePlain: Measure): Row {
  return { name, unit: "/s", measure, measurePlain };
}

let copies = 0;

/** Measures the mean time of ten new databases. `change` runs before each, and is not timed. */
function newDatabase(name: string, parameters: string, change?: (url: string) => Promise<void>): Row {
  const count = 10;
  const measure = async (subject: Subject): Promise<number> => {
    const url = await leaderUrl(subject);
    let totalMs = 0;
    for (let made = 0; made < count; made++) {
      await change?.(url);
      totalMs += await elapsedMs(() => post(`${url}/databases/new${++copies}${parameters}`));
    }
    return totalMs / count;
  };
  return { name, unit: " ms", measure };
}

async function createLargeDatabase(url: string): Promise<void> {
  await post(`${url}/databases/large`);
  await execute(url, [`CREATE TABLE files AS ${numbers(50_000)} SELECT randomblob(1000) AS bytes FROM n`], "?db=large");
}

async function insertsWithStream(subject: Subject): Promise<number> {
  const { body, status } = await fetch(`${await leaderUrl(subject)}/db/changes`);
  if (status !== 200 || body === null) throw new Error(`expected a stream of changes, found the status ${status}`);
  const stop = new AbortController();
  let hasInserts = false;
  const reader = new WritableStream<Uint8Array>({
    write(bytes) {
      hasInserts ||= Buffer.from(bytes).includes(`"INSERT"`);
    },
  });
  const ended = body.pipeTo(reader, { signal: stop.signal }).catch(() => undefined);
  const rate = await Promise.race([inserts(subject), ended]);
  stop.abort();
  if (rate === undefined || !hasInserts) throw new Error("expected the stream to stay open and deliver the inserts");
  return rate;
}

const replicaIn = (tempDir: string): string => join(tempDir, "replica");
/** Longer than `-replicate-interval`, so that each turn includes shipping a whole interval's commits. */
const longInserts: Measure = (subject) => inserts({ ...subject, turnSeconds: Math.max(2, subject.turnSeconds) });

async function insertsWithReplica(subject: Subject): Promise<number> {
  const rate = await longInserts(subject);
  const files = readdirSync(replicaIn(subject.cluster.tempDir), { recursive: true, encoding: "utf8" });
  if (!files.some((file) => file.endsWith(".ltx"))) throw new Error("expected files in the replica, found none");
  return rate;
}

const transactionSql = [
  "SELECT name FROM events WHERE id = 1",
  "UPDATE events SET name = hex(randomblob(4)) WHERE id = 1",
  insertEvent,
];

async function interactiveTransaction(url: string): Promise<void> {
  const { tx } = JSON.parse(await post(`${url}/db/transaction?mode=immediate`));
  let seq = 0;
  for (const sql of transactionSql) await post(`${url}/db/request?tx=${tx}&seq=${++seq}`, JSON.stringify([sql]));
  await post(`${url}/db/transaction/commit?tx=${tx}&seq=${++seq}`);
}

/** Measures the rate of one client that repeats `work` for half a second. */
function repeated(work: (url: string) => Promise<unknown>): Measure {
  return async (subject) => {
    const url = await leaderUrl(subject);
    let [count, totalMs] = [0, 0];
    for (; totalMs < 500; count++) totalMs += await elapsedMs(() => work(url));
    return (count * 1000) / totalMs;
  };
}

async function importCsv(subject: Subject): Promise<number> {
  const url = await leaderUrl(subject);
  const line = (i: number): string =>
    `${i},Customer ${i},user${i}@example.com,${i % 97}.5,2024-05-17,"Main St, ${i}"\n`;
  const csv = `id,name,mail,balance,since,address\n${Array.from({ length: csvRows }, (_, i) => line(i + 1)).join("")}`;
  const tookMs = await elapsedMs(async () => {
    const answer = await (await fetch(`${url}/db/import?table=imported`, { method: "POST", body: csv })).text();
    if (!answer.includes(`"rows":${csvRows},`)) throw new Error(`expected ${csvRows} rows, found ${answer}`);
  });
  await execute(url, ["DROP TABLE imported"]);
  return (csvRows * 1000) / tookMs;
}

interface Feature extends Pick<Contestant, "flags" | "prepare"> {
  /** Either all of them have a baseline, or none has. */
  readonly rows: readonly Row[];
}

const features: readonly Feature[] = [
  {
    prepare: createLargeDatabase,
    rows: [
      newDatabase("creating a database", ""),
      newDatabase("copying a database of 50 MB", "?from=large", (url) =>
        execute(url, ["INSERT INTO files VALUES(1)"], "?db=large"),
      ),
    ],
  },
  { rows: [paired("inserts with a change stream, against none", insertsWithStream, inserts)] },
  {
    flags: (tempDir) => ["-replicate", `file://${replicaIn(tempDir)}`],
    rows: [paired("inserts with `-replicate` to a directory, against none", insertsWithReplica, longInserts)],
  },
  {
    rows: [
      paired(
        "interactive transactions of five requests, against one batch",
        repeated(interactiveTransaction),
        repeated((url) => post(`${url}/db/request?transaction`, JSON.stringify(transactionSql))),
      ),
    ],
  },
  { rows: [{ name: "rows of a CSV import", unit: "/s", measure: importCsv }] },
];

export function featureContests(program: Contestant): readonly Contest[] {
  return features.map(({ rows, ...setup }) => ({
    title: "what features cost",
    nodes: 1,
    contestants: [
      { ...program, ...setup },
      ...(rows.some((row) => row.measurePlain) ? [{ ...program, name: "baseline" }] : []),
    ],
    rows,
    turnsMax: 3,
    fill: async (subject) => execute(await leaderUrl(subject), [createEvents, insertEvent]),
  }));
}
