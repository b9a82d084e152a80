/** The loads for nodes and clusters, and the tables that they need. */
import { execute, query, queryNumber } from "../../test/support/http-calls.ts";
import { randomMark } from "./load.ts";
import type { Driven, Result } from "./node.ts";

export const pointRows = 1_000_000;
export const clientCounts = [1, 8, 64, 256] as const;
export const levels = ["none", "weak", "linearizable", "strong"] as const;
export const insertSql = `INSERT INTO bench_insert(name) VALUES("fiona")`;

const randomMax = pointRows;
const queued = "?queue";

/** Creates the table for random reads and updates, and returns the URL. */
export const pointTable = (driven: Driven): Promise<string> =>
  driven.prepare("point", (url) =>
    execute(url, [
      "DROP TABLE IF EXISTS bench_point",
      "CREATE TABLE bench_point(id INTEGER PRIMARY KEY, name TEXT, n INTEGER)",
      `INSERT INTO bench_point WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < ${pointRows}) SELECT i, 'name ' || i, i * 7 FROM r`,
    ]),
  );

const insertTable = (driven: Driven): Promise<string> =>
  driven.prepare("insert", (url) =>
    execute(url, ["DROP TABLE IF EXISTS bench_insert", "CREATE TABLE bench_insert(id INTEGER PRIMARY KEY, name TEXT)"]),
  );

/** One load of the table. `name` is the name of its row. */
export interface NamedLoad {
  readonly name: string;
  run(driven: Driven, name: string): Promise<Result>;
}

/** Checks afterwards that each acknowledged insert is a row. */
function inserts(clients: number, perRequest: number, parameters: string): NamedLoad["run"] {
  return async (driven, name) => {
    const url = await insertTable(driven);
    const before = await queryNumber(url, "SELECT count(*) FROM bench_insert");
    const body = JSON.stringify(Array.from({ length: perRequest }, () => insertSql));
    const result = await driven.load(name, { path: `/db/execute${parameters}`, body, clients }, perRequest);
    // Wait until the queue is written.
    if (parameters === queued) await execute(url, [], `${queued}&wait`);
    const rows = (await queryNumber(url, "SELECT count(*) FROM bench_insert")) - before;
    const claimed = Math.round(result.value * driven.context.seconds);
    if (rows < claimed * 0.9) throw new Error(`${name}: ${claimed} inserts were acknowledged, ${rows} rows are there`);
    return result;
  };
}

export const warmUpLoad: NamedLoad = { name: "warm-up", run: inserts(64, 1, "") };

export const insertLoads: readonly NamedLoad[] = [
  ...clientCounts.map((clients) => ({ name: `insert-${clients}`, run: inserts(clients, 1, "") })),
  ...[1, 64].map((clients) => ({ name: `queued-${clients}`, run: inserts(clients, 1, queued) })),
  { name: "insert-100", run: inserts(4, 100, "?transaction") },
];

export const updateLoad: NamedLoad = {
  name: "update-random",
  async run(driven, name) {
    await pointTable(driven);
    const body = JSON.stringify([`UPDATE bench_point SET n = n + 1 WHERE id = ${randomMark}`]);
    return driven.load(name, { path: "/db/execute", body, randomMax, clients: 64 });
  },
};

const readBody = JSON.stringify([`SELECT * FROM bench_point WHERE id = ${randomMark}`]);

export const readLoads: readonly NamedLoad[] = levels.flatMap((level) =>
  [1, 64].map((clients) => ({
    name: `read-${level}-${clients}`,
    async run(driven: Driven, name: string) {
      const url = await pointTable(driven);
      const parameters = `?level=${level}`;
      const id = await queryNumber(url, `SELECT id FROM bench_point WHERE id = ${pointRows}`, parameters);
      if (id !== pointRows) throw new Error(`${name}: the last row's id is ${id}`);
      return driven.load(name, { path: `/db/query${parameters}`, body: readBody, randomMax, clients });
    },
  })),
);

/** Measures one answer of 10,000 rows. */
export const scanLoad: NamedLoad = {
  name: "select-10000",
  async run(driven, name) {
    const url = await pointTable(driven);
    const sql = "SELECT * FROM bench_point LIMIT 10000";
    const bytes = (await query(url, sql)).length;
    const load = { path: "/db/query", body: JSON.stringify([sql]), clients: 1 };
    const { p50Ms = Number.NaN, p99Ms = Number.NaN } = await driven.load(name, load);
    return { name, value: p50Ms, unit: "ms", p99Ms, note: `median; ${Math.round(bytes / 1000)} kB` };
  },
};
