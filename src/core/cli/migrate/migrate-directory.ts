import { messageOf } from "../../base/mod.ts";
import type { Database, DatabaseError, MigrationProgress, RunnerOptions } from "../../client/mod.ts";
import type { RuntimePorts } from "../../ports/mod.ts";
import { optimizedBytesMin, refreshStatistics } from "../../sql/request/mod.ts";
import { DryRunReport } from "./dry-run.ts";
import type { DirectoryStep } from "./step-files.ts";

type Ports = Pick<RuntimePorts, "process" | "clock">;

/** The databases to migrate. An empty name selects the default one. */
export type MigrationJob = { readonly options: RunnerOptions } & (
  | { readonly type: "one"; readonly name: string }
  | { readonly type: "many" }
);

const progressMs = { terminal: 100, log: 5_000 };
const clearLine = "\r\u001b[K";
/** A dry run names this many of the databases that have the same conflict. */
const examplesMax = 5;

/** Runs a migration and reports on it. Returns the exit code. */
export async function migrateDirectory(
  ports: Ports,
  db: Database,
  steps: readonly DirectoryStep[],
  job: MigrationJob,
): Promise<0 | 1> {
  const { process: system } = ports;
  const { dryRun, prefix = "", template } = job.options;
  const lineStart = system.hasErrorTerminal() ? clearLine : "";
  const onWarning = (text: string): void => system.writeError(`${lineStart}warning: ${text}\n`);
  const report = new DryRunReport(steps.map(({ name }) => name));
  let visited = 0;
  let pending = 0;
  const options: RunnerOptions = {
    ...job.options,
    onWarning,
    onPlan: (plan) => {
      visited++;
      if (plan.type === "run") pending += plan.pending.length;
      if (dryRun) report.add(plan);
    },
  };
  const finish = (): void => {
    system.writeError(lineStart);
    system.writeOut(report.text(job.type === "many"));
  };
  if (job.type === "one") {
    const { from, to } = await (job.name === "" ? db : db.database(job.name)).migrate(steps, options).finally(finish);
    if (pending > 0 && !dryRun && job.name !== "") await optimize(db, job.name, new Set([job.name]));
    system.writeOut(`${summaryOfOne(from, to, pending, options)}\n`);
    return 0;
  }
  // A new deployment has no tenants yet, which is no mistake.
  if (!(await hasTenant(db, prefix)) && (await hasTenant(db, "", template)))
    throw new Error(`there are named databases, but none whose name begins with "${prefix}"`);
  const changed = new Set<string>();
  const printProgress = progressPrinter(ports);
  const onProgress = (progress: MigrationProgress): void => {
    if (dryRun) return;
    changed.add(progress.name);
    printProgress(progress);
  };
  const { migrated, failed } = await db.databases.migrate(steps, { ...options, onProgress }).finally(finish);
  for (const name of failed.keys()) changed.delete(name);
  if (changed.size > 0) await optimize(db, prefix, changed);
  const failures = [...failed.keys()].sort().map((name): Failure => [name, errorText(failed.get(name))]);
  for (const [names, text] of dryRun ? grouped(failures) : failures) system.writeError(`${names}: ${text}\n`);
  const current = Math.max(0, visited - migrated - failed.size);
  if (dryRun)
    system.writeOut(
      `${migrated} to migrate to version ${steps.length}, ${current} up to date, ${failed.size} in conflict\n`,
    );
  else if (migrated === 0 && current > 0) system.writeOut(`${current} already up to date, ${failed.size} failed\n`);
  else system.writeOut(`${migrated} migrated to version ${steps.length}, ${failed.size} failed\n`);
  return failed.size === 0 ? 0 : 1;
}

/** Gives the planner statistics for the new indexes of those named databases that are large. */
async function optimize(db: Database, prefix: string, names: ReadonlySet<string>): Promise<void> {
  try {
    for await (const { name, bytes } of db.databases.list({ prefix }))
      if (names.has(name) && bytes >= optimizedBytesMin) await optimizeOne(db.database(name));
  } catch {
    // The migration has succeeded, and the leader's next periodic pass makes up for this.
  }
}

function optimizeOne(db: Pick<Database, "query" | "batch">): Promise<number> {
  return refreshStatistics({
    query: async (sql) => (await db.query(sql)).map(Object.values),
    execute: async (statements) => (await db.batch(statements)).flatMap(({ rows }) => rows.map(Object.values)),
  });
}

function summaryOfOne(from: number, to: number, pending: number, { dryRun, repair }: RunnerOptions): string {
  if (repair !== undefined)
    return `${dryRun ? "would be" : "now"} at version ${to}: ${to - pending} recorded as applied, ${pending} newly run`;
  if (from === to) return `already at version ${to}`;
  return `${dryRun ? "would migrate" : "migrated"} from version ${from} to ${to}`;
}

function progressPrinter({ process: system, clock }: Ports): (progress: MigrationProgress) => void {
  const isTerminal = system.hasErrorTerminal();
  let dueMs = 0;
  return ({ migrated, failed, remaining }) => {
    if (clock.monotonicMs() < dueMs) return;
    dueMs = clock.monotonicMs() + (isTerminal ? progressMs.terminal : progressMs.log);
    const line = `${migrated} migrated, ${failed} failed, ${remaining} remaining`;
    system.writeError(isTerminal ? `${clearLine}${line}` : `${line}\n`);
  };
}

type Failure = readonly [databases: string, text: string];

function grouped(failures: readonly Failure[]): readonly Failure[] {
  return [...Map.groupBy(failures, ([, text]) => text)].map(([text, group]) => {
    const examples = group.slice(0, examplesMax).map(([name]) => name);
    const others = group.length - examples.length;
    return [`${examples.join(", ")}${others > 0 ? ` and ${others} more` : ""}`, text];
  });
}

async function hasTenant(db: Database, prefix: string, template?: string): Promise<boolean> {
  for await (const { name } of db.databases.list({ prefix })) if (name !== template) return true;
  return false;
}

/** Returns an error's message, after its file and line if it has them. */
export function errorText(error: unknown): string {
  const { stepName, stepLine: line }: Partial<DatabaseError> = Object(error);
  if (stepName === undefined) return messageOf(error);
  return `${stepName}${line === undefined ? "" : `:${line}`}: ${messageOf(error)}`;
}
