/** Measures the processor time of requests to an aged fleet of tenants, as ratios to new tenants and to another executable. */
import { createWriteStream, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import { parseArgs } from "node:util";
import { createFleet, fullFleetCount, insertEvent, templateSql } from "../../test/support/aged-fleet.ts";
import { ClusterProcess } from "../../test/support/cluster-process.ts";
import { download, execute, postFile, query } from "../../test/support/http-calls.ts";
import { randomMark } from "./load.ts";
import { median } from "./report.ts";
import { turn } from "./rows.ts";

const usage = `npm run bench -- tenants OPTIONS (defaults are in parentheses)
  --tenants N         size of the fleet, at least 50; the largest tenant has 20 kB for each (${fullFleetCount})
  --turns N           measured turns of one second for each figure (7)
  --single-file PATH  measure this executable of quolite, instead of the source on Node
  --baseline PATH     compare with another executable of quolite
`;
const activeCount = 50;
const warmUpTurns = 2;

const { values } = parseArgs({
  options: {
    tenants: { type: "string", default: String(fullFleetCount) },
    turns: { type: "string", default: "7" },
    "single-file": { type: "string" },
    baseline: { type: "string" },
    help: { type: "boolean", default: false },
  },
});
const [count, turns] = [Number(values.tenants), Number(values.turns)];
if (values.help || !(Number.isInteger(count) && count >= activeCount && Number.isInteger(turns) && turns > 0)) {
  console.error(usage);
  process.exit(values.help ? 0 : 2);
}

/** The first one is the reference for the others. */
const targets = [
  { name: `${activeCount} new tenants`, prefix: "new", randomMax: activeCount },
  { name: "the default database" },
  { name: `${activeCount} aged tenants`, prefix: "aged", randomMax: activeCount },
  { name: `${count} aged tenants, Zipf`, prefix: "aged", randomMax: count, isZipf: true },
  { name: `${count} aged tenants, uniform`, prefix: "aged", randomMax: count },
];
const workloads = [
  { name: "point reads", path: "/db/query", sql: "SELECT * FROM events WHERE id = 1", check: query },
  {
    name: "inserts",
    path: "/db/execute",
    sql: insertEvent,
    check: (url: string, sql: string, parameters: string) => execute(url, [sql], parameters),
  },
];

await using stack = new AsyncDisposableStack();
const dir = stack.adopt(mkdtempSync(join(tmpdir(), "quolite-bench-")), (made) => rmSync(made, { recursive: true }));

async function start(path: string | undefined) {
  const binary = path === undefined ? undefined : resolve(path);
  const tempDir = mkdtempSync(join(dir, "data-"));
  const cluster = await ClusterProcess.form({ runtimes: [binary ? "compiled" : "node"], binary, tempDir });
  stack.defer(() => cluster.end());
  return cluster.leader();
}

const ours = await start(values["single-file"]);
await execute(ours.url, [...templateSql, insertEvent]);
await createFleet(ours.url, count, activeCount);
const nodes = [ours];
if (values.baseline !== undefined) {
  const [other, backup] = [await start(values.baseline), join(dir, "fleet.sqlite")];
  await pipeline(await download(`${ours.url}/db/backup`), createWriteStream(backup));
  await postFile(`${other.url}/boot`, backup);
  rmSync(backup);
  nodes.push(other);
}
console.error("the fleet is ready");

/** Returns a node's microseconds of processor time per request. */
async function measure(
  { url, server }: typeof ours,
  { path, sql, check }: (typeof workloads)[number],
  { name: _, prefix, ...draw }: (typeof targets)[number],
): Promise<number> {
  const parameters = (number: string): string => (prefix === undefined ? "" : `?db=${prefix}${number}`);
  // An error of SQL has the status 200, so the load would count it as an answer.
  await check(url, sql, parameters("1"));
  const beforeMs = server.usage().cpuMs;
  const load = { ...draw, path: path + parameters(randomMark), body: JSON.stringify([sql]), clients: 16, seconds: 1 };
  const { requests } = await turn(url, load);
  return ((server.usage().cpuMs - beforeMs) * 1000) / requests;
}

function ratio(costs: readonly number[], references: readonly number[] = []): string {
  const ratios = costs.map((cost, at) => cost / (references[at] ?? Number.NaN));
  return `${median(ratios).toFixed(2)} (${Math.min(...ratios).toFixed(2)}–${Math.max(...ratios).toFixed(2)})`;
}

for (const workload of workloads) {
  const rows = targets.map((target) => ({ target, sides: nodes.map((node) => ({ node, costs: [] as number[] })) }));
  for (let at = -warmUpTurns; at < turns; at++)
    for (const { target, sides } of rows)
      for (const { node, costs } of at % 2 === 0 ? sides : sides.toReversed()) {
        const cost = await measure(node, workload, target);
        if (at >= 0) costs.push(cost);
      }
  console.log(`\n| ${workload.name} | µs | to new tenants | to the baseline |\n|---|---:|---:|---:|`);
  for (const { target, sides } of rows) {
    const [costs = [], other] = sides.map((side) => side.costs);
    const ratios = [ratio(costs, rows[0]?.sides[0]?.costs), other === undefined ? "" : ratio(costs, other)];
    console.log(`| ${target.name} | ${median(costs).toFixed(0)} | ${ratios.join(" | ")} |`);
  }
}
