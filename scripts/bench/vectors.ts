/**
 * Measures a vector index in the embedded library, and in libSQL's engine if `--libsql` names the directory of the npm package `libsql`.
 * The file comes from `embed.py`, and its last vectors are the queries. `--clustered` pulls each vector towards one of 20 centres.
 * `npm run bench -- vectors --embeddings FILE [--rows N] [--clustered] [--libsql DIR]`
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { open } from "../../src/runtime/node/library.ts";
import { blobOf, clusteredVectors, nearest } from "../../test/support/sample-vectors.ts";
import { short } from "./report.ts";

type Values = readonly (number | Uint8Array)[];

interface Engine {
  readonly name: string;
  exec(sql: string): unknown;
  query(sql: string, values: Values): Promise<readonly Readonly<Record<string, unknown>>[]>;
  insert(rows: readonly Values[]): unknown;
  close(): unknown;
}

const { values } = parseArgs({
  options: {
    embeddings: { type: "string" },
    rows: { type: "string", default: "10000" },
    clustered: { type: "boolean", default: false },
    libsql: { type: "string" },
  },
});
const [dimensions, queryCount, scanCount, warmUpCount, batchRows, neighbours] = [384, 100, 20, 100, 200, 10];
const rowCount = Number(values.rows);
const numbers = new Float32Array(
  new Uint8Array(values.embeddings === undefined ? [] : readFileSync(values.embeddings)).buffer,
);
if (!(rowCount >= neighbours && numbers.length >= (rowCount + queryCount) * dimensions)) {
  console.error(
    `expected --embeddings FILE with ${queryCount} more vectors than --rows, found ${numbers.length / dimensions} and ${values.rows}`,
  );
  process.exit(2);
}

const centres = clusteredVectors(20, dimensions, 20, 0);
/** A centre is made twice as long as an embedding, so the cosines within a cluster are about 0.8. */
const vectorAt = (at: number): Float32Array =>
  numbers
    .subarray(at * dimensions, (at + 1) * dimensions)
    .map((one, place) =>
      values.clustered ? one + (2 * (centres[at % 20]?.[place] ?? 0)) / Math.sqrt(dimensions) : one,
    );
const vectors = Array.from({ length: rowCount }, (_, at) => vectorAt(at));
const queries = Array.from({ length: queryCount }, (_, at) => vectorAt(numbers.length / dimensions - 1 - at));
const truths = queries.map((query) => new Set(nearest("cosine", vectors, query, neighbours)));
const insertSql = "INSERT INTO t VALUES(?, ?)";
const dir = mkdtempSync(join(tmpdir(), "quolite-vectors-"));
process.once("exit", () => rmSync(dir, { recursive: true, force: true }));

async function quolite(): Promise<Engine> {
  const db = await open({ dir: join(dir, "quolite") });
  return {
    name: "quolite",
    exec: (sql) => db.exec(sql),
    query: (sql, bound) => db.query(sql, ...bound),
    insert: (rows) => db.batch(rows.map((row) => [insertSql, ...row])),
    close: () => db.close(),
  };
}

async function libsql(): Promise<Engine> {
  const db = new (createRequire(import.meta.url)(resolve(values.libsql ?? "")))(join(dir, "libsql.db"));
  const bind = (bound: Values) => bound.map((one) => (typeof one === "number" ? one : Buffer.from(one)));
  db.exec("PRAGMA journal_mode=WAL");
  return {
    name: "libSQL",
    exec: (sql) => db.exec(sql),
    query: async (sql, bound) => db.prepare(sql).all(bind(bound)),
    insert: db.transaction((rows: readonly Values[]) => rows.map((row) => db.prepare(insertSql).run(bind(row)))),
    close: () => db.close(),
  };
}

/** Returns the CPU time of all threads for each item. */
async function cpuMsOf<T>(items: readonly T[], work: (item: T, at: number) => unknown): Promise<number> {
  const before = process.cpuUsage();
  for (const [at, item] of items.entries()) await work(item, at);
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000 / items.length;
}

async function measure(engine: Engine): Promise<readonly string[]> {
  await engine.exec(
    `CREATE TABLE t(id INTEGER PRIMARY KEY, v F32_BLOB(${dimensions})); CREATE INDEX near ON t(libsql_vector_idx(v))`,
  );
  const batches = Object.values(
    Object.groupBy(
      vectors.map((vector, id) => [id, blobOf(vector)]),
      (_, id) => Math.floor(id / batchRows),
    ),
  );
  const insertMs = ((await cpuMsOf(batches, (rows) => engine.insert(rows ?? []))) * batches.length) / rowCount;
  const megabytes = async (sql: string): Promise<string> =>
    `${short(Number((await engine.query(sql, []))[0]?.bytes) / 1e6)} MB`;
  const sizes = [
    await megabytes("SELECT page_count * page_size AS bytes FROM pragma_page_count, pragma_page_size"),
    await megabytes("SELECT sum(pgsize) AS bytes FROM dbstat WHERE name LIKE 'near%'"),
  ];
  const search = (query: Float32Array) =>
    engine.query(`SELECT id FROM vector_top_k('near', ?, ${neighbours})`, [blobOf(query)]);
  const scan = (query: Float32Array) =>
    engine.query(`SELECT id FROM t ORDER BY vector_distance_cos(v, ?) LIMIT ${neighbours}`, [blobOf(query)]);
  await cpuMsOf(vectors.slice(0, warmUpCount), search);
  let hits = 0;
  const searchMs = await cpuMsOf(queries, async (query, at) => {
    hits += (await search(query)).filter(({ id }) => truths[at]?.has(Number(id))).length;
  });
  await cpuMsOf(vectors.slice(0, scanCount), scan);
  const scanMs = await cpuMsOf(queries.slice(0, scanCount), scan);
  await engine.close();
  return [
    engine.name,
    (hits / neighbours / queryCount).toFixed(3),
    `${short(insertMs * 1000)} µs`,
    ...sizes,
    `${short(searchMs)} ms`,
    `${short(scanMs)} ms`,
  ];
}

console.log(
  `| ${short(rowCount)} rows${values.clustered ? ", clustered" : ""} | recall | insert | database | index | search | full scan |\n|---|${"---:|".repeat(6)}`,
);
for (const start of values.libsql === undefined ? [quolite] : [quolite, libsql])
  console.log(`| ${(await measure(await start())).join(" | ")} |`);
