/** Rows for named databases: what many of them cost, and what a loud one does to quiet ones. */
import { statSync } from "node:fs";
import { Agent, request } from "node:http";
import { join } from "node:path";
import { execute, queryNumber } from "../../test/support/http-calls.ts";
import { drive, randomMark } from "./load.ts";
import { type Bench, elapsedMs, median, type Result } from "./node.ts";
import type { Row } from "./yardsticks.ts";

const counts = [1_000, 10_000, 1_000_000] as const;
const spread = 1_000;
const quietDatabases = 100;
/** The quiet databases together get a write in each such interval, however long the answers take. */
const quietIntervalMs = 2;
const insert = JSON.stringify(["INSERT INTO note(text) VALUES('fiona')"]);
const numbers = (count: number): string =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;
/** A write that keeps the writer busy without filling the disk. */
const busyWrite = (steps: number): string =>
  JSON.stringify([`${numbers(steps)} UPDATE note SET text = (SELECT sum(i) FROM n) WHERE id = 1`]);
const loudLoads = [
  { name: "inserts", body: insert, share: null },
  { name: "long", body: busyWrite(30_000), share: null },
  { name: "long-0.5%", body: busyWrite(30_000), share: 0.005 },
] as const;
/** Many short turns spread the machine's own stalls over both sides. */
const loudTurns = 9;

const agent = new Agent({ keepAlive: true });
/** Has seven digits, as the random numbers of a load have. */
const nameOf = (number: number): string => `n${String(number).padStart(7, "0")}`;

function send(method: string, url: string, body = ""): Promise<void> {
  return new Promise((resolve, reject) => {
    const sent = request(url, { method, agent, headers: { "content-type": "application/json" } }, (answer) => {
      const { statusCode = 0 } = answer;
      answer.resume().on("end", () => (statusCode < 300 ? resolve() : reject(new Error(`${url}: ${statusCode}`))));
    });
    sent.on("error", reject).end(body);
  });
}

/** Creates databases with one table and one row, as copies of a template, with 64 clients. */
async function create(url: string, from: number, to: number): Promise<void> {
  if (from === 1) {
    await send("POST", `${url}/databases/template`);
    await execute(url, ["CREATE TABLE note(id INTEGER PRIMARY KEY, text TEXT)"], "?db=template");
  }
  let next = from;
  const client = async (): Promise<void> => {
    while (next <= to) {
      const name = nameOf(next++);
      await send("POST", `${url}/databases/${name}?from=template`);
      await send("POST", `${url}/db/execute?db=${name}`, insert);
    }
  };
  await Promise.all(Array.from({ length: 64 }, client));
}

/** Measures memory, start and disk as the number of databases grows. */
async function many(bench: Bench): Promise<readonly Result[]> {
  const folder = join(bench.context.folder, "databases");
  const results: Result[] = [];
  let server = await bench.start(folder);
  try {
    for (const [at, count] of counts.entries()) {
      const from = (counts[at - 1] ?? 0) + 1;
      const tookMs = await elapsedMs(() => create(server.url, from, count));
      const busyMb = server.usage().residentBytes / 1e6;
      await server.end("SIGKILL");
      server = await bench.start(folder);
      if ((await queryNumber(server.url, "SELECT count(*) FROM note", `?db=${nameOf(count)}`)) !== 1)
        throw new Error(`database ${count} has lost its row`);
      const name = `databases-${count}`;
      const memoryMb = server.usage().residentBytes / 1e6;
      await send("POST", `${server.url}/snapshot`);
      results.push(
        {
          name: `${name}-create`,
          value: ((count - from + 1) * 1000) / tookMs,
          unit: "per second",
          note: "a copy and an insert",
        },
        { name: `${name}-start`, value: server.readyMs, unit: "ms", note: "after SIGKILL" },
        { name: `${name}-memory`, value: memoryMb, unit: "MB", note: `${Math.round(busyMb)} MB before the restart` },
        { name: `${name}-disk`, value: statSync(join(folder, "db.sqlite")).size / 1e6, unit: "MB", note: "db.sqlite" },
      );
    }
    return results;
  } finally {
    await server.end("SIGKILL");
  }
}

const someDatabases = (bench: Bench): Promise<string> => bench.prepare("databases", (url) => create(url, 1, spread));

async function inserts(bench: Bench): Promise<readonly Result[]> {
  const url = await someDatabases(bench);
  await execute(url, ["CREATE TABLE IF NOT EXISTS note(id INTEGER PRIMARY KEY, text TEXT)"]);
  const load = (name: string, query: string): Promise<Result> =>
    bench.load(`databases-insert-${name}`, {
      path: `/db/execute${query}`,
      body: insert,
      randomMax: spread,
      clients: 64,
    });
  await load("warm-up", `?db=n${randomMark}`);
  const [first, one, all] = [
    await load("first", ""),
    await load("one", `?db=${nameOf(spread)}`),
    await load(`${spread}`, `?db=n${randomMark}`),
  ];
  return [first, one, { ...all, note: `${(all.value / one.value).toFixed(2)} of one named database` }];
}

async function copy(bench: Bench): Promise<readonly Result[]> {
  const url = await bench.url();
  await send("POST", `${url}/databases/large`);
  await execute(url, [`CREATE TABLE note AS ${numbers(50_000)} SELECT randomblob(1000) AS text FROM n`], "?db=large");
  const tookMs: number[] = [];
  for (let round = 0; round < 21; round++) {
    await execute(url, ["INSERT INTO note VALUES(1)"], "?db=large");
    tookMs.push(await elapsedMs(() => send("POST", `${url}/databases/large${round}?from=large`)));
  }
  return [{ name: "databases-copy", value: median(tookMs), unit: "ms", note: "50 MB, changed before each copy" }];
}

/** Returns the times of writes to the quiet databases. */
async function quietMs(url: string, seconds: number): Promise<readonly number[]> {
  const answers: Promise<number>[] = [];
  const timer = setInterval(() => {
    const target = `${url}/db/execute?db=${nameOf((answers.length % quietDatabases) + 1)}`;
    answers.push(elapsedMs(() => send("POST", target, insert)));
  }, quietIntervalMs);
  await new Promise((resolve) => setTimeout(resolve, seconds * 1000));
  clearInterval(timer);
  return Promise.all(answers);
}

const percentile = (turns: readonly (readonly number[])[], percent: number): number => {
  const sorted = turns.flat().sort((one, other) => one - other);
  return sorted[Math.floor((sorted.length * percent) / 100)] ?? Number.NaN;
};

/** Measures a hundred quiet databases beside one with 64 clients, and without it, in turns. */
async function loud(bench: Bench): Promise<readonly Result[]> {
  const url = await someDatabases(bench);
  const { seconds } = bench.context;
  const name = nameOf(spread - 1);
  const results: Result[] = [];
  await quietMs(url, 2);
  for (const { name: kind, body, share } of loudLoads) {
    await send("PATCH", `${url}/databases/${name}`, JSON.stringify({ limits: { writer_share: share } }));
    const path = `/db/execute?db=${name}`;
    const [without, beside]: [(readonly number[])[], (readonly number[])[]] = [[], []];
    const rates: number[] = [];
    for (let turn = 0; turn < loudTurns; turn++) {
      without.push(await quietMs(url, seconds));
      // This process stands still while it starts and ends the load, so the quiet clients begin later and end earlier.
      const [tookMs, load] = await Promise.all([
        quietMs(url, 1).then(() => quietMs(url, seconds)),
        drive(url, { path, body, clients: 64, seconds: seconds + 2 }),
      ]);
      beside.push(tookMs);
      rates.push(load.requests / load.seconds);
      // The node notices only after a moment that the loud clients have gone.
      await send("POST", `${url}${path}`, insert);
    }
    const pairs = [50, 90, 99].map((percent) => {
      const [before, after] = [without, beside].map((turns) => percentile(turns, percent).toFixed(1));
      return `p${percent} ${before} to ${after} ms`;
    });
    const note = `${pairs.join(", ")}; the loud one makes ${median(rates).toFixed(1)} writes a second`;
    const value = percentile(beside, 99) / percentile(without, 99);
    results.push({ name: `databases-loud-${kind}`, value, unit: "times", note });
  }
  return results;
}

export const databaseRows: readonly Row<Bench>[] = [
  { name: "databases-insert", needs: "url", run: inserts },
  { name: "databases-copy", needs: "url", run: copy },
  { name: "databases-loud", needs: "url", run: loud },
  { name: "databases-many", needs: "process", run: many },
];
