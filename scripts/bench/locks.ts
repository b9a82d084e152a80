/**
 * Measures the time until a waiting client gets the lock of a killed holder, in quolite and in etcd, which must be on the PATH.
 * `npm run bench -- locks [--ttl 3 --turns 7 --runtime node|bun|deno|compiled]`. The TTL is in seconds.
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { present } from "../../src/core/base/mod.ts";
import { ClusterProcess } from "../../test/support/cluster-process.ts";
import { freePort } from "../../test/support/free-port.ts";
import { runtimeNamed } from "../../test/support/server-process.ts";
import { acquire, post } from "./lock-clients.ts";
import { median } from "./report.ts";

interface Member {
  readonly url: string;
  start(): unknown;
  kill(): unknown;
}

interface System {
  readonly name: keyof typeof acquire;
  readonly members: readonly Member[];
  leader(): Promise<Member>;
}

const { values } = parseArgs({
  options: {
    ttl: { type: "string", default: "3" },
    turns: { type: "string", default: "7" },
    runtime: { type: "string", default: "node" },
  },
});
/** In etcd a waiter needs a lease of its own, which must outlast the wait. */
const waiterTtlSeconds = 600;

async function startEtcd(tempDir: string): Promise<System> {
  const freeUrl = async (): Promise<string> => `http://127.0.0.1:${await freePort()}`;
  const nodes = await Promise.all(
    ["e1", "e2", "e3"].map(async (name) => ({ name, url: await freeUrl(), peer: await freeUrl() })),
  );
  const members = nodes.map(({ name, url, peer }): Member => {
    const flags = [
      `--name=${name}`,
      `--data-dir=${join(tempDir, name)}`,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=${nodes.map((node) => `${node.name}=${node.peer}`).join(",")}`,
    ];
    let child: ChildProcess | null = null;
    const start = (): void => {
      child = spawn("etcd", flags, { stdio: "ignore" });
    };
    start();
    return { url, start, kill: () => child?.kill("SIGKILL") };
  });
  const leads = async ({ url }: Member): Promise<boolean> => {
    // A linearizable read succeeds once this member knows the leader and has caught up.
    await post(`${url}/v3/kv/range`, { key: btoa("any") });
    const status = await post<{ leader: string; header: { member_id: string } }>(`${url}/v3/maintenance/status`, {});
    return status.leader === status.header.member_id;
  };
  const leader = async (): Promise<Member> =>
    present(members[(await Promise.all(members.map(leads))).indexOf(true)], "etcd has a leader");
  return { name: "etcd", members, leader };
}

/** Kills a holder right after a renewal. Returns the seconds until a waiter has its lock. */
async function takeOver(system: System, killsLeader: boolean): Promise<number> {
  const leader = await system.leader();
  const follower = system.members.find((member) => member !== leader);
  const { url } = present(follower, "a cluster has a follower");
  const name = randomUUID();
  // Keeps the turns out of step with the servers' periodic work.
  await pause(Math.random() * 1000);
  const program = [join(import.meta.dirname, "lock-clients.ts"), system.name, url, name, values.ttl];
  const holder = spawn(process.execPath, program, { stdio: ["ignore", "pipe", "inherit"] });
  const lines = createInterface(holder.stdout)[Symbol.asyncIterator]();
  const renewal = async (): Promise<void> => {
    if ((await lines.next()).done) throw new Error(`the holder of ${system.name}'s lock has failed`);
  };
  await renewal();
  const [takenMs, killedMs] = await Promise.all([
    acquire[system.name](url, name, waiterTtlSeconds).then(() => performance.now()),
    renewal().then(() => {
      holder.kill("SIGKILL");
      if (killsLeader) leader.kill();
      return performance.now();
    }),
  ]);
  if (killsLeader) await leader.start();
  return (takenMs - killedMs) / 1000;
}

const cell = (seconds: readonly number[]): string =>
  `${median(seconds).toFixed(2)} s (${Math.min(...seconds).toFixed(2)} to ${Math.max(...seconds).toFixed(2)})`;

const etcdVersion = /\d\S+/.exec(execFileSync("etcd", ["--version"], { encoding: "utf8" }))?.[0];
const runtime = runtimeNamed(values.runtime);
const tempDir = mkdtempSync(join(tmpdir(), "quolite-locks-"));
const cluster = await ClusterProcess.form({ runtimes: [runtime, runtime, runtime], tempDir });
const etcd = await startEtcd(tempDir);
try {
  const quolite: System = { name: "quolite", members: cluster.up, leader: () => cluster.leader() };
  console.log(`| Killed, with a TTL of ${values.ttl} s | quolite | etcd ${etcdVersion} |\n|---|---:|---:|`);
  for (const killsLeader of [false, true]) {
    const sides = [quolite, etcd].map((system) => ({ system, seconds: [] as number[] }));
    for (let turn = 0; turn < Number(values.turns); turn++)
      for (const { system, seconds } of turn % 2 === 0 ? sides : sides.toReversed())
        seconds.push(await takeOver(system, killsLeader));
    const killed = killsLeader ? "The holder and the leader" : "The holder";
    console.log(`| ${killed} | ${sides.map(({ seconds }) => cell(seconds)).join(" | ")} |`);
  }
} finally {
  for (const member of etcd.members) member.kill();
  await cluster.end();
  rmSync(tempDir, { recursive: true, force: true });
}
