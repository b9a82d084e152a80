/** Costs of streams: of live queries by the number of their clients, and of row changes. */
import { execute } from "../../test/support/http-calls.ts";
import { Writer } from "../../test/support/steady-writer.ts";
import { insertLoads } from "./loads.ts";
import { type Bench, elapsedMs, median, type Result } from "./node.ts";

const writePauseMs = 20;
const warmUpMs = 1_000;
/** Rows that are read from the beginning of a stream. */
const streamedRows = 200_000;
const rowsAtOnce = 10_000;

const pause = (delayMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delayMs));

/** Opens a stream and passes on its lines. Returns the function that ends it. */
async function follow(url: string, received: (line: string) => void): Promise<() => void> {
  const ending = new AbortController();
  const headers = { Accept: "application/x-ndjson" };
  const response = await fetch(url, { headers, signal: ending.signal });
  if (!response.ok || response.body === null) throw new Error(`${url}: ${response.status} ${await response.text()}`);
  const chunks = response.body.pipeThrough(new TextDecoderStream());
  const read = async (): Promise<void> => {
    let rest = "";
    for await (const text of chunks) {
      const lines = (rest + text).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) received(line);
    }
  };
  read().catch(() => undefined);
  return () => ending.abort();
}

/** Measures a node whose queries are watched while a client writes. `queryOf`: the query of the nth watcher. */
async function watched(bench: Bench, name: string, clients: number, queryOf: (n: number) => string): Promise<Result> {
  const url = await bench.prepare("watched", (url) =>
    execute(url, [
      "CREATE TABLE watched(id INTEGER PRIMARY KEY, n INTEGER)",
      "INSERT INTO watched WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < 1000) SELECT i, i FROM r",
    ]),
  );
  const server = await bench.server();
  let results = 0;
  const ends = await Promise.all(
    Array.from({ length: clients }, (_, nth) =>
      follow(`${url}/db/watch?interval=10ms&q=${encodeURIComponent(queryOf(nth))}`, () => results++),
    ),
  );
  const writer = new Writer({ url, sql: () => "UPDATE watched SET n = n + 1 WHERE id = 500", pauseMs: writePauseMs });
  const { seconds } = bench.context;
  await pause(warmUpMs);
  const before = { cpuMs: server?.usage().cpuMs ?? 0, writes: writer.writes.length, results };
  await pause(seconds * 1000);
  const cpuMs = (server?.usage().cpuMs ?? 0) - before.cpuMs;
  const writes = writer.writes.length - before.writes;
  await writer.stop();
  for (const end of ends) end();
  const note = `for each write; ${results - before.results} events for ${writes} writes`;
  return { name, value: cpuMs / (seconds * 10), unit: "% of a core", cpuMicros: (cpuMs * 1000) / writes, note };
}

/** Compares one client of a live query with a hundred, and those with a hundred queries. */
export async function watch(bench: Bench): Promise<readonly Result[]> {
  const sum = (): string => "SELECT sum(n) FROM watched";
  return [
    await watched(bench, "watch-0", 0, sum),
    await watched(bench, "watch-1", 1, sum),
    await watched(bench, "watch-100", 100, sum),
    await watched(bench, "watch-100-queries", 100, (n) => `SELECT sum(n) + ${n} FROM watched`),
  ];
}

/** Measures how fast a stream is read from an earlier place on, how late events are, and the cost for writers. */
export async function changes(bench: Bench): Promise<readonly Result[]> {
  const url = await bench.prepare("changes", (url) =>
    execute(url, ["CREATE TABLE changed(id INTEGER PRIMARY KEY, name TEXT)"]),
  );
  const arrivedMs: number[] = [];
  let place = 0;
  const end = await follow(`${url}/db/changes`, (line) => {
    const { type, index } = JSON.parse(line);
    if (type === "position") place ||= index;
    else arrivedMs.push(performance.now());
  });
  const writer = new Writer({ url, sql: (n) => `INSERT INTO changed VALUES(${n}, 'fiona')`, pauseMs: 10 });
  await pause(bench.context.seconds * 1000);
  await writer.stop();
  const lateMs = arrivedMs.map((ms, nth) => ms - (writer.writes[nth]?.sentMs ?? Number.NaN));
  const writeMs = median(writer.writes.map(({ sentMs, endedMs }) => endedMs - sentMs));
  for (let from = 0; from < streamedRows; from += rowsAtOnce)
    await execute(url, [
      `INSERT INTO changed(name) WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < ${rowsAtOnce}) SELECT 'name ' || i FROM r`,
    ]);
  let rows = 0;
  const tookMs = await elapsedMs(async () => {
    const all = Promise.withResolvers<void>();
    const endReading = await follow(`${url}/db/changes?since=${place}`, (line) => {
      rows += line.split('"op":').length - 1;
      if (rows >= streamedRows + writer.writes.length) all.resolve();
    });
    await all.promise;
    endReading();
  });
  const load = insertLoads.find(({ name }) => name === "insert-64");
  const inserts = load === undefined ? [] : [await load.run(bench, "changes-insert-64")];
  end();
  return [
    {
      name: "changes-late",
      value: median(lateMs),
      unit: "ms",
      note: `from the request on; its answer takes ${writeMs.toFixed(2)} ms`,
    },
    { name: "changes-rows", value: rows / (tookMs / 1000), unit: "per second", note: "read from an earlier place on" },
    ...inserts.map((result): Result => ({ ...result, note: "with one stream open; compare insert-64" })),
  ];
}
