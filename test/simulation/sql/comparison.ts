/**
 * Compares quolite with plain SQLite. quolite serves its clients from many connections, which must behave like one database. So a seed
 * draws a history of statements, sends each down a random path of a simulated cluster, and also runs it on a fresh connection of plain
 * SQLite. The answers must be equal, except for what `differences.ts` lists.
 */
import { present } from "../../../src/core/base/mod.ts";
import { Rng } from "../../support/rng.ts";
import { Simulation, Violation } from "../harness/simulation.ts";
import { Trace } from "../harness/trace.ts";
import { reportOf, type SeedReport } from "../run-seed.ts";
import { flagsFor } from "./cluster.ts";
import { drawHistory, type History, paths } from "./history.ts";
import { putFile } from "./plain-sqlite.ts";
import { sendFailingRival } from "./rqlite-paths.ts";
import { shrink } from "./shrink.ts";
import { defaultDatabase, type Step } from "./step.ts";
import { World } from "./world.ts";

const runMsMax = 1_800_000;

class ComparisonRun {
  readonly world: World;
  readonly entries = 0;
  /** Number of steps that have begun. */
  stepCount = 0;
  readonly #steps: readonly Step[];

  constructor(sim: Simulation, { features, steps }: History) {
    this.world = new World(sim, features);
    this.#steps = steps;
    sim.forbidsThreadFailures = true;
  }

  get operations(): number {
    return this.world.statementCount;
  }

  async live(): Promise<void> {
    if (!(await this.world.sim.play(() => this.#play(), runMsMax)))
      throw new Violation("every step ends", `not after ${runMsMax} ms`);
  }

  close(): void {
    this.world.close();
  }

  async #play(): Promise<void> {
    const { sim, cluster, databases } = this.world;
    for (const node of cluster.nodes) await cluster.start(node);
    for (const database of databases) {
      putFile(database);
      if (database !== defaultDatabase) await cluster.fetch(sim.rng("setup"), `/databases/${database}`);
    }
    for (const step of this.#steps) {
      this.stepCount++;
      await this.#take(step);
    }
  }

  async #take(step: Step): Promise<void> {
    const { world } = this;
    const { needs, rival, draw, run } = present(paths[step.path], "the path exists");
    // Shrinking may have removed what the step needs.
    if (!world.databases.includes(step.database) || (needs && !world.has(needs)) || (draw && step.sqls.length === 0))
      return;
    world.sim.coverage.hit(`path: ${step.path}`);
    if (step.database === defaultDatabase && world.has("named databases")) await world.cluster.quiet();
    await Promise.all([
      rival === "failing" && step.rivalSqls.length > 0 && sendFailingRival(world, step, new Rng(step.seed, "rival")),
      run(world, step, new Rng(step.seed, "step")),
    ]);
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
