import type { Rng } from "../../support/rng.ts";
import type { Statements } from "./statements.ts";
import type { World } from "./world.ts";

/** What a seed may use beside a single node with its default database. */
export const featureNames = [
  "followers",
  "named databases",
  "long writes",
  "change recording",
  "live queries",
  "parallel transactions",
  "foreign keys",
  "table rules",
  "idempotency keys",
  "maintenance",
  "loads",
  "cancellation",
  "restarts",
  "serving threads",
  "write lease",
  "little memory",
  "frequent checkpoints",
] as const;
export type Feature = (typeof featureNames)[number];

export const defaultDatabase = "default";
export const namedDatabases = ["ada", "bob"] as const;

/** One client's action. It is plain data, so that a history can be shrunk. */
export interface Step {
  readonly path: string;
  readonly database: string;
  readonly sqls: readonly string[];
  /** What another client sends meanwhile. */
  readonly rivalSqls: readonly string[];
  /** Seeds the remaining choices, such as the node and the request's parameters. */
  readonly seed: number;
}

/** A way to run a step in both quolite and plain SQLite, and to compare the two. */
export interface Path {
  readonly weight: number;
  readonly needs?: Feature;
  /** `failing`: the rival's request may arrive at any time, and is rolled back. `own`: the path sends the rival's statements itself. */
  readonly rival?: "failing" | "own";
  draw?(statements: Statements, rng: Rng): string[];
  run(world: World, step: Step, rng: Rng): Promise<void>;
}

export const several = (rng: Rng, countMax: number, draw: () => string | string[]): string[] =>
  Array.from({ length: rng.within(1, countMax) }, draw).flat();

/** Draws statements that neither begin nor end a transaction. */
export const mixed = (statements: Statements, rng: Rng): string[] => several(rng, 6, () => statements.any());

/** Like `mixed`, with the statements by which an application links and checks its writes. */
export const application = (statements: Statements, rng: Rng): string[] =>
  mixed(statements, rng).flatMap((sql) =>
    rng.chance(0.2) ? [sql, rng.pick([statements.reference(), statements.check()])] : sql,
  );

/** Draws the statements inside a transaction. */
export function withSavepoints(statements: Statements, rng: Rng): string[] {
  if (rng.chance(0.005)) return statements.large();
  if (rng.chance(0.3))
    return ["SAVEPOINT s", ...mixed(statements, rng), "ROLLBACK TO s", ...several(rng, 3, () => statements.any())];
  return several(rng, 6, () => (rng.chance(0.15) ? statements.savepoint() : statements.any()));
}

/** Draws statements inside and beside transactions. */
export function withTransactions(statements: Statements, rng: Rng): string[] {
  return several(rng, 6, () => {
    if (rng.chance(0.03)) return statements.setting();
    if (rng.chance(0.06)) return statements.counted();
    if (rng.chance(0.7)) return rng.chance(0.02) ? "VACUUM" : statements.any();
    const begin = rng.pick(["BEGIN", "BEGIN", "BEGIN IMMEDIATE", "BEGIN IMMEDIATE", "SAVEPOINT u"]);
    return [begin, ...withSavepoints(statements, rng), rng.pick(["COMMIT", "COMMIT", "ROLLBACK"])];
  });
}
