/**
 * Measures a leader's CPU time and memory with a fleet of read replicas, of which a fifth are away and a tenth have 1 Mbit/s.
 * `npm run bench -- fleet [--replicas 50 --seconds 30 --runtime compiled]`
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { ClusterProcess, type MemberProcess } from "../../test/support/cluster-process.ts";
import { compileIfOld } from "../../test/support/compiled-program.ts";
import { execute, queryNumber } from "../../test/support/http-calls.ts";
import { runtimeNamed } from "../../test/support/server-process.ts";
import { linkOf, SlowLink } from "../../test/support/slow-link.ts";
import { createProducts, shows } from "./edge-data.ts";
import { markdown, short } from "./report.ts";

const { values } = parseArgs({
  options: {
    replicas: { type: "string", default: "50" },
    seconds: { type: "string", default: "30" },
    runtime: { type: "string", default: "compiled" },
  },
});
const count = Number(values.replicas);
const phaseMs = 1000 * Number(values.seconds);
const runtime = runtimeNamed(values.runtime);
if (runtime === "compiled") compileIfOld();

const tempDir = mkdtempSync(join(tmpdir(), "quolite-fleet-"));
const cluster = await ClusterProcess.create({ runtimes: [runtime], tempDir });
const hub = cluster.node(1);
/** All replicas dial the hub's one address, so a replica's link is told apart by the connections that are made while it joins. */
let newestLink = new SlowLink();
const links = [newestLink];
const rows: string[][] = [];

async function awaitCopies(replicas: readonly MemberProcess[]): Promise<void> {
  const proof = "SELECT stock FROM products WHERE id = 1";
  const expected = await queryNumber(hub.url, proof);
  for (const replica of replicas) {
    if (!(await shows(replica, proof, expected, 300_000)))
      throw new Error(`${replica.id} is behind:\n${replica.server.output}`);
  }
}

async function measure(name: string, work: () => Promise<void>): Promise<void> {
  const before = hub.server.usage();
  const startedMs = performance.now();
  await work();
  await awaitCopies(cluster.up);
  const tookMs = performance.now() - startedMs;
  const { cpuMs, residentBytes, peakResidentBytes } = hub.server.usage();
  const sizes = [residentBytes, peakResidentBytes].map((bytes) => `${short(bytes / 1e6)} MB`);
  rows.push([
    name,
    `${((100 * (cpuMs - before.cpuMs)) / tookMs).toFixed(1)} % for ${(tookMs / 1000).toFixed(0)} s`,
    ...sizes,
  ]);
  console.error(rows.at(-1)?.join(" | "));
}

async function measurePhases(fleet: string): Promise<void> {
  await measure(`${fleet}, idle`, () => pause(phaseMs));
  await measure(`${fleet}, ten updates a second`, async () => {
    for (let left = phaseMs / 100; left > 0; left--)
      await Promise.all([pause(100), execute(hub.url, [`UPDATE products SET stock = stock + 1 WHERE id = ${left}`])]);
  });
}

try {
  const hubAddress = await newestLink.addressOf(hub.ports.raft, "outside", () => newestLink);
  await hub.start(["-raft-adv-addr", hubAddress]);
  await createProducts(hub);
  await measurePhases("no replicas");
  for (let nth = 0; nth < count; nth++) {
    const link = new SlowLink();
    links.push(link);
    newestLink = link;
    const replica = await cluster.add(runtime, ["-raft-non-voter", "-join", hubAddress]);
    await replica.start(["-raft-adv-addr", await link.addressOf(replica.ports.raft, "site")]);
    await awaitCopies([replica]);
    if (nth < count / 5) {
      link.goOffline();
      await replica.kill();
    } else if (nth < count / 5 + count / 10) link.shape = linkOf(1e6, 600);
  }
  await measurePhases(`${count} replicas`);
  await measure(`${count} replicas, one update of 100,000 rows`, () =>
    execute(hub.url, ["UPDATE products SET stock = stock + 1"]),
  );
  console.log(markdown(["the leader with", "share of one core", "resident memory", "peak so far"], rows));
} finally {
  for (const link of links) link.close();
  await cluster.end();
  rmSync(tempDir, { recursive: true, force: true });
}
