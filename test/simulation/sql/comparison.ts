/**
 * Compares quolite with plain SQLite. quolite serves its clients from many connections, which must behave like one database. So a seed
 * draws a history of statements, sends each down a random path of a simulated cluster, and also runs it on a fresh connection of plain
 * SQLite. The answers must be equal, except for what `differences.ts` lists.
 */
import { Simulation, Violation } from "../harness/simulation.ts";
import { Trace } from "../harness/trace.ts";
import { reportOf, type SeedReport } from "../run-seed.ts";
import { flagsFor } from "./cluster.ts";
import { drawHistory, type History, meetsSweeps, takeStep } from "./history.ts";
import { shrink } from "./shrink.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import type { Step } from "./step.ts";
import { World } from "./world.ts";

const runMsMax = 1_800_000;

class ComparisonRun {
  readonly world: World;
  readonly entries = 0;
  /** Number of steps that have begun. */
  stepCount = 0;
  readonly #cluster: SimulatedCluster;
  readonly #steps: readonly Step[];

  constructor(sim: Simulation, { features, steps }: History) {
    this.#cluster = new SimulatedCluster(sim, features);
    this.world = new World(this.#cluster, features);
    this.#steps = steps;
    sim.forbidsThreadFailures = true;
  }

  get operations(): number {
    return this.world.statementCount;
  }

  async live(): Promise<void> {
    if (!(await this.#cluster.sim.play(() => this.#play(), runMsMax)))
      throw new Violation("every step ends", `not after ${runMsMax} ms`);
  }

  close(): void {
    this.world.abandonStreams();
    this.#cluster.close();
  }

  async #play(): Promise<void> {
    const { world } = this;
    await world.start(this.#cluster.sim.rng("setup"));
    for (const step of this.#steps) {
      this.stepCount++;
      await takeStep(world, step, meetsSweeps(world, step) ? () => this.#cluster.quiet() : undefined);
    }
  }
}

async function play(seed: number, history: History, trace = new Trace()) {
  const sim = new Simulation(seed, trace);
  const run = new ComparisonRun(sim, history);
  return { report: await reportOf(sim, run), stepCount: run.stepCount, script: run.world.cluster.script };
}

/** Runs one seed. With `shrinks`, the message of a violation is a short script that provokes it. */
export async function compareSeed(seed: number, trace: Trace, shrinks: boolean): Promise<SeedReport> {
  const history = drawHistory(seed);
  const { report, stepCount } = await play(seed, history, trace);
  if (report.violation === null || !shrinks) return report;
  const { property } = report.violation;
  // A shorter history must fail at the same statement, or shrinking could drift to another difference.
  const symptomOf = ({ violation }: SeedReport) => `${violation?.property} ${violation?.message.split("\n")[0]}`;
  const fails = async (shorter: History) => symptomOf((await play(seed, shorter)).report) === symptomOf(report);
  const shrunk = await shrink({ ...history, steps: history.steps.slice(0, stepCount) }, fails);
  const { script, report: last } = await play(seed, shrunk);
  const setting = [
    `features: ${shrunk.features.join(", ") || "none"}`,
    `flags: ${flagsFor(shrunk.features).join(" ")}`,
  ];
  return {
    ...report,
    violation: { property, message: [...setting, ...script, "", last.violation?.message].join("\n") },
  };
}
