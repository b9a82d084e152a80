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
  const { url, server } = await cluster.leader();
  return { url, server, end: () => cluster.end() };
}

// Each measured node starts from a backup, so that none has the heap and the log that building the fleet leaves behind.
const backup = join(dir, "fleet.sqlite");
const builder = await start(values["single-file"]);
await execute(builder.url, [...templateSql, insertEvent]);
await createFleet(builder.url, count, activeCount);
await pipeline(await download(`${builder.url}/db/backup`), createWriteStream(backup));
await builder.end();
const nodes = [await start(values["single-file"])];
if (values.baseline !== undefined) nodes.push(await start(values.baseline));
for (const { url } of nodes) await postFile(`${url}/boot`, backup);
console.error("the fleet is ready");

/** Returns a node's microseconds of processor time per request. */
async function measure(
  { url, server }: typeof builder,
  { path, sql, check }: (typeof workloads)[number],
  { name: _, prefix, ...draw }: (typeof targets)[number],
): Promise<number> {
  const parameters = (number: string): string => (prefix === undefined ? "" : `?db=${prefix}${number}`);
  // These requests are checked, whereas the load would count an error of SQL as an answer. They also bring back the schemas that
  // the turn before has displaced.
  const checks = draw.randomMax === activeCount ? 3 * activeCount : 1;
  for (let at = 0; at < checks; at++) await check(url, sql, parameters(String(1 + (at % activeCount))));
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
