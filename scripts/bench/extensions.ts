/** Costs of SQL functions beyond SQLite's own: a search in vectors, and a filter by a regular expression. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { execute } from "../../test/support/http-calls.ts";
import type { ServerProcess } from "../../test/support/server-process.ts";
import { type Bench, elapsedMs, type Result } from "./node.ts";

const vectors = 100_000;
const dimensions = 384;
const vectorsAtOnce = 500;
const filteredRows = 1_000_000;
const rounds = 10;
const headers = { "content-type": "application/json" };

/** Random numbers from which all vectors are cut. */
const numbers = Array.from({ length: vectors }, () => (Math.random() - 0.5).toFixed(7));
const vector = (at: number): string => {
  const from = (at * 7) % (numbers.length - dimensions);
  return `[${numbers.slice(from, from + dimensions).join()}]`;
};

async function post(url: string, body: unknown): Promise<void> {
  const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
  const text = await response.text();
  if (!response.ok || text.includes('"error"')) throw new Error(text.slice(0, 300));
}

/** Measures some work, which is done `times` times. */
async function measured(
  server: ServerProcess,
  name: string,
  times: number,
  work: () => Promise<void>,
): Promise<Result> {
  const before = server.usage().cpuMs;
  const tookMs = await elapsedMs(work);
  const cpuMicros = ((server.usage().cpuMs - before) * 1000) / times;
  return { name, value: tookMs / times, unit: "ms", cpuMicros };
}

/** Measures one query, after a first run of it. */
async function repeated(server: ServerProcess, name: string, query: readonly unknown[]): Promise<Result> {
  const url = `${server.url}/db/query`;
  await post(url, [query]);
  return measured(server, name, rounds, async () => {
    for (let round = 0; round < rounds; round++) await post(url, [query]);
  });
}

/** Inserts vectors as JSON, and searches those nearest to another. */
export async function searchVectors(bench: Bench): Promise<readonly Result[]> {
  const server = await bench.start(undefined, ["-extensions", "vector"]);
  try {
    await execute(server.url, ["CREATE TABLE v(id INTEGER PRIMARY KEY, vector BLOB)"]);
    const insert = await measured(server, "vectors-insert", vectors, async () => {
      for (let from = 0; from < vectors; from += vectorsAtOnce) {
        const rows = Array.from({ length: vectorsAtOnce }, (_, at) => vector(from + at));
        await post(
          `${server.url}/db/execute?transaction`,
          rows.map((row) => ["INSERT INTO v(vector) VALUES(vec_f32(?))", row]),
        );
      }
    });
    const nearest = (name: string): Promise<Result> =>
      repeated(server, `vectors-${name}`, [
        `SELECT id FROM v ORDER BY vec_distance_${name}(vector, ?) LIMIT 10`,
        vector(1),
      ]);
    return [insert, await nearest("L2"), await nearest("cosine")];
  } finally {
    await server.end("SIGKILL");
  }
}

const ownModule = `export const register = (db) =>
  db.function("ours", { deterministic: true }, (text) => (text.includes("mail42.") ? text : null));`;

/** Filters rows by patterns with and without a fixed part, and by a function of the user's. */
export async function filterByPattern(bench: Bench): Promise<readonly Result[]> {
  const path = join(bench.context.folder, "ours.mjs");
  writeFileSync(path, ownModule);
  const server = await bench.start(undefined, ["-extensions", "regexp", "-extensions-path", path]);
  try {
    await execute(server.url, [
      "CREATE TABLE t(id INTEGER PRIMARY KEY, mail TEXT)",
      `WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < ${filteredRows})
         INSERT INTO t SELECT i, 'user' || (i * 7919 % 1000003) || '@mail' || (i % 100) || '.example.com' FROM r`,
    ]);
    const filter = (name: string, condition: string): Promise<Result> =>
      repeated(server, `regexp-${name}`, [`SELECT count(*) FROM t WHERE mail ${condition}`]);
    return [
      await filter("like", "LIKE '%mail42.%'"),
      await filter("word", "REGEXP 'mail42[.]'"),
      await filter("classes", "REGEXP '^[a-z]+[0-9]{5}@mail[0-9]7'"),
      await filter("own-function", "= ours(mail)"),
    ];
  } finally {
    await server.end("SIGKILL");
  }
}
