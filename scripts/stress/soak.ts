/**
 * Sends a steady mix of work to three secured nodes with a guest, tenants and continuous backups, and prints their memory each minute.
 * Fails if a node needs 5 % more in the last third of the run than in the middle one, or more than `--memory` MB, or if the work fails.
 * `npm run stress -- soak [--minutes 60] [--runtime compiled] [--program dist/quolite] [--memory 200] [--without vacuums,backups,…]`
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { adminToken, clusterKey } from "../../test/support/cluster-key.ts";
import { ClusterProcess, MemberProcess } from "../../test/support/cluster-process.ts";
import { runtimeNamed } from "../../test/support/server-process.ts";
import { prepareWork, type Work } from "./soak-work.ts";

const growthMax = 1.05;
/** A few calls fail if the leader changes. */
const failedShareMax = 0.05;
const samplesPerMinute = 30;
/** Members are compared by their rank in size, so that a change of leader doesn't look like growth. */
const ranks = ["largest member", "second member", "smallest member", "guest"];

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "60" },
    runtime: { type: "string", default: "compiled" },
    program: { type: "string" },
    memory: { type: "string", default: "Infinity" },
    without: { type: "string", default: "" },
  },
});
const tempDir = mkdtempSync(join(tmpdir(), "quolite-soak-"));
const runtime = runtimeNamed(values.runtime);
const failures: string[] = [];
/** The resident megabytes of each rank, sample by sample. */
const samples: number[][] = [];
const isRunning = (): boolean => samples.length < Number(values.minutes) * samplesPerMinute;

function saved(name: string, text: string): string {
  const path = join(tempDir, name);
  writeFileSync(path, text, { mode: 0o600 });
  return path;
}

async function guestFlags(hub: MemberProcess): Promise<string[]> {
  const headers = { authorization: `Bearer ${adminToken}` };
  const body = JSON.stringify({ perms: ["replicate", "query"] });
  const response = await fetch(`${hub.url}/tokens/guest`, { method: "POST", headers, body });
  return ["-hub", hub.url, "-hub-token", saved("guest.token", JSON.parse(await response.text()).secret)];
}

async function repeat({ name, pauseMs, run }: Work): Promise<void> {
  const errors: unknown[] = [];
  let calls = 0;
  for (; isRunning(); calls++) {
    await run().catch((error) => errors.push(error));
    await pause(pauseMs);
  }
  if (errors.length > Math.max(1, failedShareMax * calls))
    failures.push(`${errors.length} of ${calls} ${name} failed, first with ${errors[0]}`);
}

const meanOf = (some: readonly number[][], rank: number): number =>
  some.reduce((sum, sample) => sum + (sample[rank] ?? 0), 0) / some.length;

async function measure(members: readonly MemberProcess[], guest: MemberProcess): Promise<void> {
  const megabytesOf = ({ server }: MemberProcess): number => server.usage().residentBytes / 2 ** 20;
  while (isRunning()) {
    await pause(60_000 / samplesPerMinute);
    const ended = [...members, guest].find(({ isUp }) => !isUp);
    if (ended !== undefined) throw new Error(`${ended.id} has ended:\n${ended.server.output}`);
    samples.push([...members.map(megabytesOf).sort((a, b) => b - a), megabytesOf(guest)]);
    if (samples.length % samplesPerMinute !== 0) continue;
    const minute = samples.slice(-samplesPerMinute);
    const figures = ranks.map((name, rank) => `${name} ${Math.round(meanOf(minute, rank))} MB`);
    console.log(`minute ${samples.length / samplesPerMinute}: ${figures.join(", ")}`);
  }
}

function compareThirds(): void {
  const third = Math.floor(samples.length / 3);
  for (const [rank, name] of ranks.entries()) {
    const middleMb = meanOf(samples.slice(-2 * third, -third), rank);
    const lastMb = meanOf(samples.slice(-third), rank);
    console.log(`${name}: ${Math.round(middleMb)} MB in the middle third, ${Math.round(lastMb)} MB in the last`);
    if (lastMb > growthMax * middleMb) failures.push(`the ${name} is still growing`);
    if (lastMb > Number(values.memory)) failures.push(`the ${name} needs more than ${values.memory} MB`);
  }
}

const binary = values.program;
const flags = ["-cluster-key", saved("cluster.key", clusterKey), "-replicate", `file://${tempDir}/replica`];
const cluster = await ClusterProcess.create({ runtimes: [runtime, runtime, runtime], tempDir, flags, binary });
const guest = await MemberProcess.create({ id: "guest", runtime, tempDir, binary });
try {
  await cluster.formUp();
  await guest.start(await guestFlags(cluster.node(2)));
  const work = await prepareWork(cluster.nodes.map(({ url }) => url));
  const chosen = work.filter(({ name }) => !values.without.split(",").includes(name));
  await Promise.all([measure(cluster.nodes, guest), ...chosen.map(repeat)]);
  compareThirds();
} catch (error) {
  failures.push(String(error));
} finally {
  await guest.kill();
  await cluster.end();
  rmSync(tempDir, { recursive: true, force: true });
}
for (const failure of failures) console.log(`failed: ${failure}`);
// The client is still open, and after an error some of its work is still waiting.
process.exit(failures.length > 0 ? 1 : 0);
