/** A paired run: all contestants are up at the same time and take turns, so that other work on the machine affects them alike. */
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { ClusterProcess } from "../../test/support/cluster-process.ts";
import type { RuntimeName } from "../../test/support/server-process.ts";
import { cells, type Result, type Unit } from "./report.ts";
import { fill, type Row, type Subject } from "./rows.ts";

/** A server with rqlite's flags and HTTP API. */
export interface Contestant {
  readonly name: string;
  readonly runtime: RuntimeName;
  /** The executable, for the runtime `compiled`. */
  readonly binary?: string;
  /** `tempDir` is a directory that lasts as long as the contest. */
  readonly flags?: (tempDir: string) => readonly string[];
  /** Creates data that only this contestant has. */
  readonly prepare?: ((url: string) => Promise<void>) | undefined;
}

/** The plan for a table. Contests with the same title share one. */
export interface Contest {
  readonly title: string;
  /** Size of each contestant's cluster. */
  readonly nodes: number;
  /** The others are compared with the last one. */
  readonly contestants: readonly Contestant[];
  readonly rows: readonly Row[];
  /** Limits the turns, to keep the run short. */
  readonly turnsMax?: number;
  /** Creates the data of every contestant, instead of the usual tables. */
  readonly fill?: (subject: Subject) => Promise<void>;
}

export interface Settings extends Pick<Subject, "tableRows" | "turnSeconds"> {
  readonly dir: string;
  readonly turns: number;
}

/** Creates a directory that is removed when this process ends. */
export function dataDir(parent: string): string {
  const dir = mkdtempSync(join(parent, "quolite-bench-"));
  // Nodes end with this process, but may still write for a moment.
  process.once("exit", () => rmSync(dir, { recursive: true, force: true, maxRetries: 5 }));
  process.once("SIGINT", () => process.exit(130));
  process.once("SIGTERM", () => process.exit(143));
  return dir;
}

const quietMs = 100;
const quietWaitMsMax = 1000;

/** Waits until no node writes to disk, so that a turn does not pay for the checkpoint that the turn before it caused. */
async function quiet(subjects: readonly Subject[]): Promise<void> {
  const nodes = subjects.flatMap(({ cluster }) => cluster.up);
  const writtenBytes = (): number => nodes.reduce((sum, { server }) => sum + server.usage().writtenBytes, 0);
  for (let waitedMs = 0; waitedMs < quietWaitMsMax; waitedMs += quietMs) {
    const before = writtenBytes();
    await pause(quietMs);
    if (writtenBytes() === before) return;
  }
}

/** A row is steady once two warm-up turns in a row have not beaten the earlier ones by more than this factor. */
const steadyFactor = 1.05;
const warmUpTurnsMax = 12;

/** Whether the last two of a contestant's figures show that it has stopped getting faster. */
export function isSteady(figures: readonly number[], unit: Unit): boolean {
  const speeds = figures.map((figure) => (unit === "/s" ? figure : 1 / figure));
  return speeds.length > 2 && Math.max(...speeds.slice(-2)) <= steadyFactor * Math.max(...speeds.slice(0, -2));
}

async function takeTurns(row: Row, subjects: readonly Subject[], turns: number): Promise<readonly Result[]> {
  const take = async (subject: Subject): Promise<readonly number[]> => {
    await quiet(subjects);
    const measure = subject === subjects.at(-1) ? (row.measurePlain ?? row.measure) : row.measure;
    const value = await measure(subject).catch((cause: unknown) => {
      throw new Error(`"${row.name}" failed on ${subject.name}:\n${subject.cluster.output.slice(-2000)}`, { cause });
    });
    return [value].flat();
  };
  await row.prepare?.();
  for (const subject of row.isCold === true ? [] : subjects) {
    const figures: number[] = [];
    while (figures.length < warmUpTurnsMax && !isSteady(figures, row.unit))
      figures.push(...(await take(subject)).slice(0, 1));
    if (!isSteady(figures, row.unit)) console.error(`"${row.name}" was still getting faster on ${subject.name}`);
  }
  const sides = subjects.map((subject) => ({ subject, values: [] as (readonly number[])[] }));
  // The order alternates, so that a drift in the machine's speed favours nobody.
  for (let turn = 0; turn < turns; turn++)
    for (const { subject, values } of turn % 2 === 0 ? sides : sides.toReversed()) values.push(await take(subject));
  return [row, ...(row.details ?? [])].map(({ name, unit }, place) => ({
    name,
    unit,
    turns: sides.map(({ values }) => values.map((figures) => figures[place] ?? Number.NaN)),
  }));
}

/** Starts a cluster for each contestant, and ends them all after `work`. */
export async function withSubjects<T>(
  contestants: readonly (Contestant & Pick<Contest, "nodes">)[],
  { dir, tableRows, turnSeconds }: Settings,
  work: (subjects: readonly Subject[]) => Promise<T>,
): Promise<T> {
  const subjects: Subject[] = [];
  try {
    for (const { name, runtime, binary, flags, prepare, nodes } of contestants) {
      const runtimes = Array.from({ length: nodes }, () => runtime);
      const tempDir = mkdtempSync(join(dir, "data-"));
      const cluster = await ClusterProcess.form({ runtimes, binary, flags: flags?.(tempDir) ?? [], tempDir });
      subjects.push({ name, cluster, tableRows, turnSeconds });
      await prepare?.(cluster.node(1).url);
    }
    return await work(subjects);
  } finally {
    for (const { cluster } of subjects) {
      await cluster.end();
      rmSync(cluster.tempDir, { recursive: true, force: true });
    }
  }
}

/** Measures each row on contestants with equal data. Progress goes to stderr. */
export function runContest(contest: Contest, settings: Settings): Promise<readonly Result[]> {
  const contestants = contest.contestants.map((contestant) => ({ ...contestant, nodes: contest.nodes }));
  return withSubjects(contestants, settings, async (subjects) => {
    for (const subject of subjects) await (contest.fill ?? fill)(subject);
    const results: Result[] = [];
    for (const row of contest.rows) {
      const measured = await takeTurns(row, subjects, Math.min(settings.turns, contest.turnsMax ?? settings.turns));
      for (const result of measured) console.error(`${contest.title}: ${cells(result).join(" | ")}`);
      results.push(...measured);
    }
    return results;
  });
}
