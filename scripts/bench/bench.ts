/**
 * Measures a node, or a cluster beside a node. Each number stands beside the limits of the same disk and HTTP stack in
 * the same run. `npm run bench -- --help` prints the options.
 */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { cpus, release, tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { runtimeNamed } from "../../test/support/server-process.ts";
import { BesideBench } from "./beside.ts";
import { ClusterBench } from "./cluster.ts";
import { clusterRows, loadRows } from "./cluster-rows.ts";
import { hasWrk } from "./load.ts";
import { Bench, type Result } from "./node.ts";
import { memoryFolder, withSyncsOf } from "./own-disk.ts";
import { judge, short, table, verdictLines } from "./report.ts";
import { rows } from "./rows.ts";
import { rqliteWith } from "./targets.ts";
import { ThreadsBench, threadRows } from "./threads.ts";
import type { Row } from "./yardsticks.ts";

const usage = `npm run bench -- [OPTIONS]
  --nodes N         a cluster beside one node (1)
  --runtime NAME    node, bun, deno or compiled (node)
  --only ROWS       rows of the table, or how their names begin: insert,read-weak
  --seconds N       for each row (5)
  --beside PROGRAM  as many nodes of another server with the same API, such as rqlited, in turns
  --threads 0,1,3   one node for each number of serving threads, in turns
  --pin             with --threads: the load has the last core, and the nodes the others; needs taskset
  --sync-ms N       each node has a disk of its own, whose sync takes so long; needs strace
  --folder FOLDER   on the disk to measure
  --flags "-a -b=c" for every node of ours
  --url URL         drives a server that is running, and starts none
  --json FILE       the numbers again, for programs
`;

/** Print only the message of a usage error, without a stack trace. */
process.setUncaughtExceptionCaptureCallback((error) => {
  console.error(error.message);
  process.exit(2);
});
const { values } = parseArgs({
  options: {
    nodes: { type: "string", default: "1" },
    runtime: { type: "string", default: "node" },
    url: { type: "string" },
    only: { type: "string" },
    seconds: { type: "string", default: "5" },
    json: { type: "string" },
    folder: { type: "string" },
    flags: { type: "string", default: "" },
    threads: { type: "string" },
    pin: { type: "boolean", default: false },
    beside: { type: "string" },
    "sync-ms": { type: "string" },
    help: { type: "boolean", default: false },
  },
});
if (values.help) {
  process.stdout.write(usage);
  process.exit(0);
}
const seconds = Number(values.seconds);
if (!(seconds >= 1)) throw new Error("--seconds must be a number from 1");
const nodes = Number(values.nodes);
if (!(Number.isInteger(nodes) && nodes >= 1)) throw new Error("--nodes must be a whole number from 1");
if (nodes > 1 && values.url !== undefined) throw new Error("--url is one node: leave --nodes away");

const runtime = runtimeNamed(values.runtime);
const { beside } = values;
if (beside !== undefined && (values.url ?? values.threads) !== undefined)
  throw new Error("--beside starts both servers: leave --url and --threads away");
if (beside?.includes("/") && !existsSync(beside)) throw new Error(`--beside: there is no ${beside}`);

const syncMs = Number(values["sync-ms"] ?? 0);
if (!(syncMs >= 0)) throw new Error("--sync-ms must be a number from 0");
if (syncMs > 0 && values.url !== undefined)
  throw new Error("--sync-ms is for nodes that are started here: leave --url away");
const under = syncMs > 0 ? withSyncsOf(syncMs) : [];

const threads = values.threads?.split(",").map((count) => (/^\d+$/.test(count) ? Number(count) : Number.NaN));
if (threads?.some(Number.isNaN)) throw new Error("--threads must be whole numbers with commas between them");
if (threads !== undefined && (nodes > 1 || values.url !== undefined))
  throw new Error("--threads starts single nodes: leave --nodes and --url away");
if (values.pin && (threads === undefined || syncMs > 0 || cpus().length < 2))
  throw new Error("--pin needs --threads and two cores, and does not go with --sync-ms");

const wanted = values.only?.split(",");
const isPart = (name: string, part: string): boolean => name === part || name.startsWith(`${part}-`);
const isWanted = (name: string): boolean => wanted === undefined || wanted.some((part) => isPart(name, part));
const singleRows = threads === undefined ? rows : threadRows;
const names = (beside !== undefined ? loadRows(nodes) : nodes === 1 ? singleRows : clusterRows).map(({ name }) => name);
const unknown = wanted?.filter((part) => !names.some((name) => isPart(name, part))) ?? [];
if (unknown.length > 0) throw new Error(`--only: there is no ${unknown.join(", ")} among ${names.join(", ")}`);

process.setUncaughtExceptionCaptureCallback(null);

/** A row and its subject. */
interface Step {
  readonly name: string;
  readonly needs: "url" | "process";
  run(): Promise<readonly Result[]>;
}

interface Plan {
  readonly steps: readonly Step[];
  end(): Promise<void>;
}

function plan<Target extends { end(): Promise<void> }>(target: Target, rows: readonly Row<Target>[]): Plan {
  const steps = rows.map(({ name, needs, run }) => ({ name, needs, run: () => run(target) }));
  return { steps, end: () => target.end() };
}

const folder = mkdtempSync(join(values.folder ?? (syncMs > 0 ? memoryFolder : tmpdir()), "quolite-bench-"));
const flags = values.flags.split(" ").filter((flag) => flag !== "");
const context = { runtime, url: values.url?.replace(/\/$/, "") ?? null, folder, seconds, flags, under };
const bench =
  beside !== undefined
    ? plan<BesideBench>(new BesideBench(context, nodes, beside), loadRows(nodes))
    : threads !== undefined
      ? plan(new ThreadsBench(context, threads, values.pin), threadRows)
      : nodes === 1
        ? plan(new Bench(context), rows)
        : plan(new ClusterBench(context, nodes), clusterRows);
const results: Result[] = [];
const failures: string[] = [];

async function close(): Promise<void> {
  await bench.end();
  rmSync(folder, { recursive: true, force: true });
}
process.once("SIGINT", () => close().then(() => process.exit(130)));
process.once("SIGTERM", () => close().then(() => process.exit(143)));

try {
  for (const row of bench.steps.filter(({ name }) => isWanted(name))) {
    if (row.needs === "process" && context.url !== null) {
      console.error(`${row.name}: left out, it starts and stops nodes and --url is only driven`);
      continue;
    }
    if (row.name === "sync" && syncMs > 0) {
      console.error("sync: left out, it would measure memory");
      continue;
    }
    try {
      for (const result of await row.run()) {
        results.push(result);
        console.error(`${result.name}: ${short(result.value)} ${result.unit}`);
      }
    } catch (error) {
      failures.push(row.name);
      console.error(`${row.name}: ${error instanceof Error ? error.message : String(error)}`);
    }
  }
} finally {
  await close();
}

const machine = { cpus: cpus().length, model: cpus()[0]?.model ?? "", system: `${process.platform} ${release()}` };
const load = hasWrk ? "wrk" : "scripts/bench/client.ts";
// The known numbers of rqlite are for a disk at its real speed.
const known = syncMs > 0 ? {} : rqliteWith(nodes);
const verdicts = judge(results, nodes, known);
const disks = syncMs > 0 ? `, syncs of ${syncMs} ms` : "";
const subject = `${values.url ?? runtime}${nodes === 1 ? "" : `, ${nodes} nodes`}${disks}${values.pin ? ", pinned" : ""}`;
console.log(`\n${subject}, ${machine.cpus} x ${machine.model}, load by ${load}, ${seconds} s a row\n`);
console.log(table(results, known));
console.log(`\n${verdictLines(verdicts)}`);
if (failures.length > 0) console.log(`failed: ${failures.join(", ")}`);
if (values.json !== undefined) {
  const report = {
    at: new Date().toISOString(),
    nodes,
    syncMs,
    runtime,
    url: values.url ?? null,
    machine,
    load,
    seconds,
    results,
    verdicts,
    failures,
  };
  writeFileSync(values.json, `${JSON.stringify(report, null, 2)}\n`);
}
process.exitCode = failures.length === 0 ? 0 : 1;
