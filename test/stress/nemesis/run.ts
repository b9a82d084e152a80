import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { createHasher } from "../../../src/core/base/mod.ts";
import { Rng } from "../../support/rng.ts";
import type { RuntimeName } from "../../support/server-process.ts";
import { Client, Laboratory } from "./client.ts";
import { Cluster } from "./cluster.ts";
import { comeToRest, compare } from "./ending.ts";
import { clusterFaults } from "./faults/cluster-faults.ts";
import { damageFaults } from "./faults/damage.ts";
import { type Fault, Nemesis } from "./faults/fault.ts";
import { networkFaults } from "./faults/network-faults.ts";
import { processFaults } from "./faults/process-faults.ts";
import { HistoryFile } from "./history.ts";
import { setup } from "./statements.ts";

export const allFaults: readonly Fault[] = [...processFaults, ...networkFaults, ...clusterFaults, ...damageFaults];

/** Settings of a run. */
export interface RunOptions {
  /** Directory for data, logs and the history. */
  readonly tempDir: string;
  readonly runtimes: readonly RuntimeName[];
  /** Number of nodes that form the cluster. The others join and leave. */
  readonly residents: number;
  readonly durationMs: number;
  readonly seed: number;
  readonly faults: readonly Fault[];
  readonly clients: number;
  /** Further clients, whose transactions stay open between their statements. */
  readonly thinkers: number;
  /** Mean pause of a client between two operations. */
  readonly pauseMs: number;
}

/** Three runtimes start at once, on a machine that may be busy. */
const formLimitMs = 200_000;
/** Mean pauses between two faults of a lane. */
const lanePauses = { process: 5_000, network: 4_000, cluster: 6_000 } as const;

/**
 * Runs a cluster of real processes with clients and faults. Returns the path of the history. Leaves no process running.
 */
export async function runNemesis(options: RunOptions, say: (text: string) => void): Promise<string> {
  const { tempDir, runtimes, residents, seed } = options;
  mkdirSync(tempDir, { recursive: true });
  const history = new HistoryFile(join(tempDir, "history.jsonl"));
  const rng = (name: string): Rng => new Rng(seed, name);
  const cluster = await Cluster.make(tempDir, runtimes, residents, history, await createHasher(), rng("network"));
  if (cluster.disks.size === 0) say("this system gives nobody a small disk, so none gets full");
  const named = Object.fromEntries(cluster.members.map(({ id, runtime }) => [id, runtime]));
  history.add({ type: "run", format: 1, seed, runtimes: named });
  const abort = (): void => void cluster.close().then(() => process.exit(1));
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.once(signal, abort);
  try {
    await form(cluster);
    const laboratory = new Laboratory(cluster);
    const nemesis = new Nemesis(cluster, rng("nemesis"));
    const clients = Array.from({ length: options.clients + options.thinkers }, (_, at) => {
      const client = new Client(laboratory, `c${at + 1}`, rng(`client ${at}`), at >= options.clients);
      return client.run(options.pauseMs);
    });
    const lanes = (["process", "network", "cluster"] as const).map((lane) =>
      runLane(
        nemesis,
        lane,
        options.faults.filter((fault) => fault.lane === lane),
      ),
    );
    const reports = setInterval(() => say(progressLine(laboratory)), 30_000);
    await new Promise((resolve) => setTimeout(resolve, options.durationMs));
    nemesis.finish();
    await Promise.all(lanes);
    clearInterval(reports);
    await comeToRest(nemesis, laboratory, rng("ending"));
    await Promise.all(clients);
    await compare(nemesis, laboratory, rng("ending"));
  } finally {
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.off(signal, abort);
    await cluster.close();
    history.flush();
  }
  return history.path;
}

const progressLine = ({ cluster, operations }: Laboratory): string =>
  `${Math.round(cluster.history.elapsedMs / 1000)} s, ${operations} operations, up: ${cluster.up.map(({ id }) => id).join(" ")}`;

async function form(cluster: Cluster): Promise<void> {
  cluster.form();
  const endMs = performance.now() + formLimitMs;
  while (performance.now() < endMs) {
    const first = cluster.residents[0];
    if (first === undefined) break;
    const made = await cluster.ask(first, "POST", "/db/execute?transaction", JSON.stringify(setup), 5_000);
    if (made.status === 200 && !made.text.includes(`"error"`)) return;
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
  throw new Error("the cluster was not formed in time");
}

async function runLane(nemesis: Nemesis, lane: Fault["lane"], faults: readonly Fault[]): Promise<void> {
  const { rng, history } = nemesis;
  const total = faults.reduce((sum, { weight }) => sum + weight, 0);
  while (faults.length > 0 && !nemesis.isOver) {
    await nemesis.sleep(Math.min(20_000, rng.wait(lanePauses[lane])));
    if (nemesis.isOver) return;
    let rest = rng.random() * total;
    const fault = faults.find(({ weight }) => {
      rest -= weight;
      return rest <= 0;
    });
    if (fault === undefined) continue;
    let what: string | null = null;
    await fault.run(nemesis, (about) => {
      what = about;
      history.add({ type: "fault", fault: fault.name, phase: "begin", about });
    });
    if (what !== null) history.add({ type: "fault", fault: fault.name, phase: "end", about: what });
  }
}
