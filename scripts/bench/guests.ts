/**
 * Measures a hub with a fleet of lightweight guests, all on its leader, beside real ones behind a TLS proxy.
 * `npm run bench -- guests [--guests 1000 --real 3 --voters 3 --seconds 30 --runtime compiled]`
 */
import { fork } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { clusterKey } from "../../test/support/cluster-key.ts";
import { ClusterProcess } from "../../test/support/cluster-process.ts";
import { compileIfOld } from "../../test/support/compiled-program.ts";
import { runtimeNamed } from "../../test/support/server-process.ts";
import { askAsAdmin, guestSecret, productsSql, shows } from "./edge-data.ts";
import type { FleetOrder, FleetReport } from "./light-guests.ts";
import { startMeteredProxy } from "./metered-proxy.ts";
import { markdown, median, short } from "./report.ts";

const { values } = parseArgs({
  options: {
    guests: { type: "string", default: "1000" },
    real: { type: "string", default: "3" },
    voters: { type: "string", default: "3" },
    seconds: { type: "string", default: "30" },
    runtime: { type: "string", default: "compiled" },
  },
});
const guestCount = Number(values.guests);
const phaseMs = 1000 * Number(values.seconds);
const runtime = runtimeNamed(values.runtime);
if (runtime === "compiled") compileIfOld();

const tempDir = mkdtempSync(join(tmpdir(), "quolite-guests-"));
const keyFile = join(tempDir, "cluster.key");
writeFileSync(keyFile, clusterKey);
const runtimes = Array.from({ length: Number(values.voters) }, () => runtime);
const cluster = await ClusterProcess.form({ runtimes, tempDir, flags: ["-cluster-key", keyFile] });
const devices = await ClusterProcess.create({ runtimes: [], tempDir: join(tempDir, "devices") });
let hub = cluster.node(1);
const proxy = await startMeteredProxy(tempDir, () => hub.ports.http);
const fleet = fork(join(import.meta.dirname, "light-guests.ts"));
const reports: FleetReport[] = [];
fleet.on("message", (report: FleetReport) => reports.push(report));
const rows: string[][] = [];

function note(name: string, result: string): void {
  rows.push([name, result]);
  console.error(`${name}: ${result}`);
}

const currentTerm = (): Promise<number> => askAsAdmin(hub, "/status?key=store.raft.term");

let writeCount = 0;

async function write(...others: readonly string[]): Promise<{ index: number; unixMs: number; tookMs: number }> {
  const unixMs = Date.now();
  const startedMs = performance.now();
  const statements = [...others, `UPDATE counter SET writes = ${++writeCount}`];
  const { raft_index: index } = await askAsAdmin<{ raft_index: number }>(hub, "/db/execute?raft_index", statements);
  return { index, unixMs, tookMs: performance.now() - startedMs };
}

async function awaitRealGuests(): Promise<void> {
  for (const device of devices.nodes) {
    if (!(await shows(device, "SELECT writes FROM counter", writeCount, 300_000)))
      throw new Error(`a guest is behind:\n${device.server.output}`);
  }
}

/** Returns the Unix time at which the last lightweight guest had an entry. */
async function deliveryOf(index: number): Promise<number> {
  while (fleet.exitCode === null) {
    const report = reports.find((one) => one.index >= index);
    if (report !== undefined) return report.unixMs;
    await pause(50);
  }
  throw new Error("the lightweight guests have ended");
}

/** Writes ten times a second, at random moments so that the writes can't fall into step with the hub's answers. */
async function writeSteadily() {
  const { cpuMs } = hub.server.usage();
  const writes = [];
  for (const endMs = performance.now() + phaseMs; performance.now() < endMs;)
    writes.push((await Promise.all([write(), pause(50 + 100 * Math.random())]))[0]);
  const usage = hub.server.usage();
  const medianMs = median(writes.map(({ tookMs }) => tookMs));
  return { writes, medianMs, cpuPercent: (100 * (usage.cpuMs - cpuMs)) / phaseMs, bytes: usage.residentBytes };
}

async function trafficOf(work: () => Promise<unknown>): Promise<number> {
  const before = proxy.bytes();
  await work();
  await awaitRealGuests();
  await pause(200);
  return (proxy.bytes() - before) / devices.nodes.length;
}

async function measureFleet(): Promise<void> {
  const secrets: string[] = [];
  while (secrets.length < guestCount) secrets.push(await guestSecret(hub, `light-${secrets.length}`));
  await writeSteadily();
  const alone = await writeSteadily();
  for (let nth = 0; nth < Number(values.real); nth++) {
    const tokenFile = join(tempDir, `${nth}.token`);
    writeFileSync(tokenFile, await guestSecret(hub, `real-${nth}`));
    const device = await devices.add(runtime);
    await device.start(["-hub", proxy.url, "-hub-token", tokenFile, "-hub-ca-cert", proxy.caFile]);
  }
  const first = await write();
  fleet.send({ urls: cluster.nodes.map(({ url }) => url.replace("http", "ws")), secrets } satisfies FleetOrder);
  note("all first copies", `${short(((await deliveryOf(first.index)) - first.unixMs) / 1000)} s`);
  await writeSteadily();
  const { writes, medianMs, cpuPercent, bytes } = await writeSteadily();
  const delaysMs = await Promise.all(writes.map(async ({ index, unixMs }) => (await deliveryOf(index)) - unixMs));
  const slowMs = delaysMs.sort((left, right) => left - right)[Math.floor(0.99 * delaysMs.length)] ?? 0;
  note("99 % of the writes have reached all guests", `${short(slowMs / 1000)} s`);
  note("a write's median latency", `${short(medianMs)} ms, against ${short(alone.medianMs)} ms without guests`);
  note("the leader's share of one core", `${short(cpuPercent)} %, against ${short(alone.cpuPercent)} %`);
  note("the leader's memory for each guest", `${short((bytes - alone.bytes) / guestCount / 1e6)} MB`);
}

async function measureFailover(): Promise<void> {
  const before = await currentTerm();
  const killedMs = Date.now();
  await hub.kill();
  hub = cluster.node(2);
  await deliveryOf((await write()).index);
  await awaitRealGuests();
  const tookS = (Date.now() - killedMs) / 1000;
  note("all are current after the leader is killed", `${short(tookS)} s, elections: ${(await currentTerm()) - before}`);
}

async function measureTraffic(): Promise<void> {
  const idleBytes = await trafficOf(() => pause(60_000));
  note("a guest's idle day", `${short((idleBytes * 24 * 60) / 1e6)} MB`);
  await trafficOf(() => write(...productsSql));
  const smallBytes: number[] = [];
  while (smallBytes.length < 9) smallBytes.push(await trafficOf(write));
  note("a small write", `${short(median(smallBytes) / 1000)} kB`);
  const bulkBytes = await trafficOf(() => write("UPDATE products SET note = note || ', checked'"));
  note("an update that makes 100,000 rows grow", `${short(bulkBytes / 1e6)} MB`);
}

try {
  await write("CREATE TABLE counter AS SELECT 0 AS writes");
  const firstTerm = await currentTerm();
  await measureFleet();
  if ((await currentTerm()) !== firstTerm) throw new Error("there was an election, so these figures are void");
  if (cluster.nodes.length > 2) await measureFailover();
  fleet.kill();
  await measureTraffic();
  console.log(markdown([`with ${short(guestCount)} guests`, "result"], rows));
} finally {
  fleet.kill();
  await Promise.all([cluster.end(), devices.end()]);
  rmSync(tempDir, { recursive: true, force: true });
}
