import { present } from "../../../src/core/base/mod.ts";
import { Rng } from "../../support/rng.ts";
import { checks } from "./checks.ts";
import { events } from "./events.ts";
import { libraryPaths } from "./library-paths.ts";
import { libsqlPaths } from "./libsql-paths.ts";
import { outboxPaths } from "./outbox-paths.ts";
import { rqlitePaths, sendFailingRival } from "./rqlite-paths.ts";
import { Statements } from "./statements.ts";
import { defaultDatabase, type Feature, featureNames, namedDatabases, type Path, type Step, several } from "./step.ts";
import type { World } from "./world.ts";

export const paths: Readonly<Record<string, Path>> = {
  ...rqlitePaths,
  ...libsqlPaths,
  ...libraryPaths,
  ...events,
  ...checks,
  ...outboxPaths,
};

/** Everything that a run does. */
export interface History {
  readonly features: readonly Feature[];
  readonly steps: readonly Step[];
}

/** These are rarer than other features, because they turn off the paths on the main thread. */
const chances: Partial<Record<Feature, number>> = { followers: 0.25, "little memory": 0.1 };
const racingPaths = ["execute", "pipeline", "interactive transaction", "stream with temporary objects"] as const;
const stepsPerHistory = 400;

/** Draws a history with none of the features in `without`. */
export function drawHistory(seed: number, without: readonly Feature[] = []): History {
  const rng = new Rng(seed, "history");
  const features = featureNames.filter((name) => rng.chance(chances[name] ?? 0.45) && !without.includes(name));
  const statements = new Statements(rng, {
    hasVirtualTables: rng.chance(0.5),
    hasTriggers: rng.chance(0.6),
    hasStatistics: rng.chance(0.5) && !features.includes("maintenance"),
    dropsStatistics: seed % 2 === 0,
    optimizes: features.includes("maintenance"),
    isReplayed: features.includes("change recording"),
    leavesIdsToSqlite: !features.includes("parallel transactions"),
    schemaChangeShare: rng.pick([0.05, 0.25, 0.4, 0.6]),
  });
  const databases = [defaultDatabase, ...(features.includes("named databases") ? namedDatabases : [])] as const;
  // Each name occurs as often as its weight says. A seed does without some paths, and favors others.
  const lots = Object.entries(paths)
    .filter(([, { needs }]) => needs === undefined || features.includes(needs))
    .flatMap(([name, { weight }]) => Array<string>(weight * rng.pick([0, 1, 1, 1, 3])).fill(name));
  const stepOf = (path: string, database: string, sqls: readonly string[] = []): Step => ({
    path,
    database,
    sqls,
    rivalSqls: [],
    seed: rng.below(2 ** 30),
  });

  const beginning = statements.beginning();
  const steps = databases.map((database) => stepOf("pipeline", database, beginning));
  while (steps.length < stepsPerHistory) {
    if (rng.chance(0.04)) {
      // In longer steps, the next statement would usually refresh a connection before another one changes the schema.
      const database = rng.pick(databases);
      steps.push(...statements.race().map((sqls) => stepOf(rng.pick(racingPaths), database, sqls)));
    }
    const name = lots[rng.below(lots.length)] ?? "pipeline";
    const { draw, rival } = present(paths[name], "the path exists");
    const step = stepOf(name, rng.pick(databases), draw?.(statements, rng));
    const hasRival = rival === "own" || (rival === "failing" && rng.chance(0.2));
    const drawRival = () => (rival === "failing" && rng.chance(0.1) ? statements.columnChange() : statements.any());
    const rivalSqls = hasRival ? several(rng, 3, drawRival) : [];
    // Tenants that get the same statements keep sharing their schema.
    const targets = step.database !== defaultDatabase && rng.chance(0.3) ? namedDatabases : [step.database];
    for (const database of targets) steps.push({ ...step, database, rivalSqls });
  }
  for (const database of databases) for (const name of Object.keys(checks)) steps.push(stepOf(name, database));
  return { features, steps };
}

/** Runs a step on both sides. `prepare` runs first, unless the step is left out. */
export async function takeStep(world: World, step: Step, prepare?: () => Promise<void>): Promise<void> {
  const { needs, rival, draw, run } = present(paths[step.path], "the path exists");
  // Shrinking may have removed what the step needs.
  if (!world.databases.includes(step.database) || (needs && !world.has(needs)) || (draw && step.sqls.length === 0))
    return;
  world.cluster.coverage.hit(`path: ${step.path}`);
  if (prepare !== undefined) await prepare();
  await Promise.all([
    rival === "failing" && step.rivalSqls.length > 0 && sendFailingRival(world, step, new Rng(step.seed, "rival")),
    run(world, step, new Rng(step.seed, "step")),
  ]);
}

/** Whether a transaction of this step could conflict with the sweeps of named databases, which write to the default one. */
export const meetsSweeps = (world: World, { database }: Step): boolean =>
  database === defaultDatabase && world.has("named databases");
