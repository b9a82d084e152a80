/** Transactions of five round trips, what ordinary writers lose beside them, and the same work on SQLite in one process. */
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { execute } from "../../test/support/http-calls.ts";
import { type Driven, median, type Result } from "./node.ts";

const accounts = 1_000;
const accountsSql = [
  "CREATE TABLE bench_account(id INTEGER PRIMARY KEY, balance INTEGER)",
  `WITH RECURSIVE n(id) AS (SELECT 0 UNION ALL SELECT id + 1 FROM n WHERE id < ${accounts - 1})
     INSERT INTO bench_account SELECT id, 100 FROM n`,
];
const readSql = "SELECT balance FROM bench_account WHERE id = ?";
const changeSql = "UPDATE bench_account SET balance = balance + ? WHERE id = ?";
const headers = { "Content-Type": "application/json" };

/** Counts and durations of one kind of request. */
interface Tally {
  readonly tookMs: number[];
  failed: number;
}

async function post(url: string, statements: readonly unknown[] = []): Promise<string> {
  const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(statements) });
  const text = await response.text();
  if (!response.ok || text.includes('"error"')) throw new Error(text.trim());
  return text;
}

/** Begins, reads, writes twice and commits. */
async function transfer(url: string, nth: number): Promise<void> {
  const { tx } = JSON.parse(await post(`${url}/db/transaction?mode=immediate`));
  const [source, target] = [nth % accounts, (nth + 1) % accounts];
  await post(`${url}/db/query?tx=${tx}&seq=1`, [[readSql, source]]);
  await post(`${url}/db/execute?tx=${tx}&seq=2`, [[changeSql, -1, source]]);
  await post(`${url}/db/execute?tx=${tx}&seq=3`, [[changeSql, 1, target]]);
  await post(`${url}/db/transaction/commit?tx=${tx}&seq=4`);
}

/** Reads and writes in turn within one open transaction, one statement in each request. */
async function statements(url: string, seconds: number): Promise<Result> {
  const tally: Tally = { tookMs: [], failed: 0 };
  const { tx } = JSON.parse(await post(`${url}/db/transaction?mode=immediate`));
  // An open transaction has the lock for five seconds at most if others wait.
  await repeat(performance.now() + seconds * 1000, tally, (nth) =>
    nth % 2 === 0
      ? post(`${url}/db/query?tx=${tx}&seq=${nth + 1}`, [[readSql, nth % accounts]])
      : post(`${url}/db/execute?tx=${tx}&seq=${nth + 1}`, [[changeSql, 1, nth % accounts]]),
  );
  await post(`${url}/db/transaction/rollback?tx=${tx}&seq=${tally.tookMs.length + tally.failed + 1}`);
  return resultOf("statements-in-transaction", tally, seconds);
}

/** Does the same with SQLite in this process, on the same disk. */
async function plainSqlite(folder: string, seconds: number): Promise<readonly Result[]> {
  const database = new DatabaseSync(join(folder, "plain.db"));
  for (const sql of ["PRAGMA journal_mode=WAL", "PRAGMA synchronous=FULL", ...accountsSql]) database.exec(sql);
  const [read, change] = [database.prepare(readSql), database.prepare(changeSql)];
  const [transfers, single]: readonly [Tally, Tally] = [
    { tookMs: [], failed: 0 },
    { tookMs: [], failed: 0 },
  ];
  await repeat(performance.now() + seconds * 1000, transfers, async (nth) => {
    database.exec("BEGIN IMMEDIATE");
    read.get(nth % accounts);
    change.run(-1, nth % accounts);
    change.run(1, (nth + 1) % accounts);
    database.exec("COMMIT");
  });
  database.exec("BEGIN IMMEDIATE");
  await repeat(performance.now() + seconds * 1000, single, async (nth) => {
    if (nth % 2 === 0) read.get(nth % accounts);
    else change.run(1, nth % accounts);
  });
  database.exec("ROLLBACK");
  database.close();
  return [
    resultOf("plain-sqlite-transactions", transfers, seconds),
    resultOf("plain-sqlite-statements", single, seconds),
  ];
}

const insert = (url: string): Promise<string> =>
  post(`${url}/db/execute`, ["INSERT INTO bench_beside(name) VALUES('fiona')"]);

/** Repeats the work until the time is over. */
async function repeat(endMs: number, tally: Tally, work: (nth: number) => Promise<unknown>): Promise<void> {
  for (let nth = 0; performance.now() < endMs; nth++) {
    const startedMs = performance.now();
    try {
      await work(nth);
      tally.tookMs.push(performance.now() - startedMs);
    } catch {
      tally.failed++;
    }
  }
}

/** Measures transactions of 1 and 16 clients, each time beside one ordinary writer, and that writer alone. */
export async function transactions(bench: Driven): Promise<readonly Result[]> {
  const { seconds } = bench.context;
  const url = await bench.prepare("transactions", (at) =>
    execute(at, [...accountsSql, "CREATE TABLE bench_beside(id INTEGER PRIMARY KEY, name TEXT)"]),
  );
  const results: Result[] = [];
  for (const clients of [0, 1, 16]) {
    const [transfers, inserts]: Tally[] = [
      { tookMs: [], failed: 0 },
      { tookMs: [], failed: 0 },
    ];
    if (transfers === undefined || inserts === undefined) continue;
    const endMs = performance.now() + seconds * 1000;
    const offset = Math.floor(accounts / 16);
    await Promise.all([
      repeat(endMs, inserts, () => insert(url)),
      ...Array.from({ length: clients }, (_, at) =>
        repeat(endMs, transfers, (nth) => transfer(url, at * offset + nth)),
      ),
    ]);
    if (clients > 0) results.push(resultOf(`transactions-${clients}`, transfers, seconds));
    results.push(resultOf(clients === 0 ? "writer-alone" : `writer-beside-${clients}`, inserts, seconds));
  }
  return [...results, await statements(url, seconds), ...(await plainSqlite(bench.context.folder, seconds))];
}

function resultOf(name: string, { tookMs, failed }: Tally, seconds: number): Result {
  const sorted = tookMs.toSorted((a, b) => a - b);
  return {
    name,
    value: tookMs.length / seconds,
    unit: "per second",
    p50Ms: median(sorted),
    p99Ms: sorted[Math.floor(sorted.length * 0.99)] ?? Number.NaN,
    ...(failed > 0 && { note: `${failed} errors` }),
  };
}
