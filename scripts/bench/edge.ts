/**
 * Measures what a read replica costs on a slow link: its join, an idle day, and small and large writes.
 * `npm run bench -- edge [--mbit 2 --idle 60 --runtime compiled --baseline PATH --rqlite PATH]`
 * `--idle`: seconds from which the day is extrapolated. `--baseline` and `--rqlite`: executables to compare with.
 * Bytes are TCP payload in both directions. Every contestant has its own link, so they all run at the same time.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { ClusterProcess } from "../../test/support/cluster-process.ts";
import { compileIfOld } from "../../test/support/compiled-program.ts";
import { execute, queryNumber } from "../../test/support/http-calls.ts";
import { runtimeNamed } from "../../test/support/server-process.ts";
import { linkOf, SlowLink } from "../../test/support/slow-link.ts";
import type { Contestant } from "./contest.ts";
import { createProducts, shows } from "./edge-data.ts";
import { markdown, short } from "./report.ts";

const { values } = parseArgs({
  options: {
    mbit: { type: "string", default: "2" },
    idle: { type: "string", default: "60" },
    runtime: { type: "string", default: "compiled" },
    baseline: { type: "string" },
    rqlite: { type: "string" },
  },
});
const shape = linkOf(Number(values.mbit) * 1e6, 50);
const idleSeconds = Number(values.idle);
/** Three times what the link needs for the whole database. */
const stallMs = 10_000 + (3 * 8000 * 10e6) / shape.downBitsPerSecond;

const stockOf = (id: number): string => `SELECT stock FROM products WHERE id = ${id}`;
const writes = [
  ...[1, 10_000, 100_000].map((rows) => ({
    name: `one small column in ${rows === 1 ? "one row" : `${short(rows)} rows`}`,
    sql: `UPDATE products SET stock = stock + 1 WHERE id <= ${rows}`,
    proof: stockOf(rows),
  })),
  {
    name: "`CREATE INDEX`",
    sql: "CREATE INDEX by_code ON products(code)",
    proof: "SELECT count(*) FROM sqlite_schema",
  },
];

const sizeText = (bytes: number): string => (bytes < 1e6 ? `${short(bytes / 1e3)} kB` : `${short(bytes / 1e6)} MB`);

/** Returns a contestant's column. */
async function measure(cluster: ClusterProcess, link: SlowLink): Promise<readonly string[]> {
  const hub = cluster.node(1);
  const device = cluster.node(2);
  const hubAddress = await link.addressOf(hub.ports.raft, "outside");
  const deviceAddress = await link.addressOf(device.ports.raft, "site");
  await hub.start(["-raft-adv-addr", hubAddress]);
  await createProducts(hub);
  // Booting from a file leaves no log from which rqlite could replay the statement instead of copying the database.
  const body = await (await fetch(`${hub.url}/db/backup`)).arrayBuffer();
  if (!(await fetch(`${hub.url}/boot`, { method: "POST", body })).ok) throw new Error("the hub has refused /boot");
  console.error(`the database has ${sizeText(body.byteLength)}`);

  const transfer = async (begin: () => Promise<unknown>, proof: string): Promise<string> => {
    link.shape = shape;
    link.bytes = 0;
    const startedMs = performance.now();
    await begin();
    const expected = await queryNumber(hub.url, proof);
    if (await shows(device, proof, expected, stallMs))
      return `${sizeText(link.bytes)}, ${((performance.now() - startedMs) / 1000).toFixed(1)} s`;
    link.shape = linkOf(Number.POSITIVE_INFINITY);
    if (!(await shows(device, proof, expected, stallMs))) throw new Error(`no data arrives:\n${cluster.output}`);
    return `not in ${stallMs / 1000} s`;
  };

  const joining = ["-raft-adv-addr", deviceAddress, "-raft-non-voter", "-join", hubAddress];
  const column = [await transfer(() => device.launch(joining), stockOf(1))];
  await pause(5_000);
  link.bytes = 0;
  await pause(idleSeconds * 1000);
  column.push(sizeText((link.bytes / idleSeconds) * 86_400));
  for (const { sql, proof } of writes) column.push(await transfer(() => execute(hub.url, [sql]), proof));
  return column;
}

async function run({ runtime, binary }: Contestant): Promise<readonly string[]> {
  const tempDir = mkdtempSync(join(tmpdir(), "quolite-edge-"));
  const cluster = await ClusterProcess.create({ runtimes: [runtime, runtime], binary, tempDir });
  const link = new SlowLink();
  try {
    return await measure(cluster, link);
  } finally {
    link.close();
    await cluster.end();
    rmSync(tempDir, { recursive: true, force: true });
  }
}

const runtime = runtimeNamed(values.runtime);
if (runtime === "compiled") compileIfOld();
const contestants: readonly Contestant[] = [
  { name: "quolite", runtime },
  ...(["baseline", "rqlite"] as const).flatMap((name): Contestant[] =>
    values[name] === undefined ? [] : [{ name, runtime: "compiled", binary: resolve(values[name]) }],
  ),
];
const columns = await Promise.all(contestants.map(run));
const names = ["the join", "an idle day", ...writes.map(({ name }) => name)];
const rows = names.map((name, place) => [name, ...columns.map((column) => column[place] ?? "")]);
console.log(markdown([`at ${values.mbit} Mbit/s`, ...contestants.map(({ name }) => name)], rows));
