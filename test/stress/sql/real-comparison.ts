/** Runs the histories of the comparison with plain SQLite against the executable, whose compiler the simulator never meets. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { messageOf } from "../../../src/core/base/mod.ts";
import { Violation } from "../../simulation/harness/simulation.ts";
import { drawHistory, meetsSweeps, takeStep } from "../../simulation/sql/history.ts";
import type { Feature } from "../../simulation/sql/step.ts";
import { World } from "../../simulation/sql/world.ts";
import { Rng } from "../../support/rng.ts";
import { RealCluster } from "./real-cluster.ts";

/** These need control over a node's clock, threads or sizes, or would wait for seconds of real time. */
const onlySimulated: readonly Feature[] = [
  "long writes",
  "change recording",
  "maintenance",
  "cancellation",
  "write lease",
];
const shownRequests = 12;

export interface RealReport {
  readonly statementCount: number;
  /** The first difference, with the requests before it and the nodes' logs. */
  readonly failure: string | null;
}

/** Runs one seed. Plain SQLite's files have fixed names, so a process runs only one seed at a time. */
export async function compareExecutable(seed: number, binary?: string): Promise<RealReport> {
  const { features, steps } = drawHistory(seed, onlySimulated);
  const tempDir = mkdtempSync(join(tmpdir(), "quolite-comparison-"));
  const cluster = await RealCluster.create(features, tempDir, binary);
  const world = new World(cluster, features);
  try {
    await world.start(new Rng(seed, "setup"));
    // Nothing tells a real client when the sweeps have ended.
    for (const step of steps) if (!meetsSweeps(world, step)) await takeStep(world, step);
    return { statementCount: world.statementCount, failure: null };
  } catch (error) {
    const lines = [
      `seed ${seed} (${features.join(", ")}): ${error instanceof Violation ? error.property : "an error"}`,
      ...cluster.script.slice(-shownRequests),
      messageOf(error),
      ...cluster.nodes.flatMap((node) => (node.isUp ? node.server.report : `${node.id} is down`)),
    ];
    return { statementCount: world.statementCount, failure: lines.join("\n") };
  } finally {
    world.abandonStreams();
    await cluster.close();
    rmSync(tempDir, { recursive: true, force: true });
  }
}
