import { Inspector } from "./checks/inspector.ts";
import { installFaults } from "./fault-points/injection.ts";
import { runSeries } from "./fault-points/run-series.ts";
import { releaseCombinedSignals } from "./harness/combined-signals.ts";
import { formatLine, Trace } from "./harness/trace.ts";
import { forgetSqliteUsers, startWasmAtOnce } from "./harness/wasm.ts";
import { runSeed, type SeedReport } from "./run-seed.ts";
import { compareSeed } from "./sql/comparison.ts";
import type { Overrides } from "./swarm.ts";

/** The seeds to run, and options. */
export interface SeedRange {
  readonly first: number;
  readonly count: number;
  /** Distance between two seeds. */
  readonly stride: number;
  /** No seed begins after this much real time. */
  readonly msMax: number;
  /** `lines` prints the timeline during the run. `all` adds every message and every disk access. */
  readonly shows: "nothing" | "lines" | "all";
  /** Whether each seed runs twice. */
  readonly checksDeterminism: boolean;
  readonly overrides: Overrides;
}

/** The result of a seed in a form that can be sent between processes. */
export interface SeedResult extends Omit<SeedReport, "coverage"> {
  readonly coverage: readonly (readonly [string, number])[];
  /** CPU time of this process. */
  readonly cpuMs: number;
  /** The end of the timeline of a failed seed. */
  readonly timeline: readonly string[];
}

const timelineLines = 60;
const garbageBytesMax = 400 * 1024 * 1024;
/** Memory in use after the last collection. */
let keptBytes = 0;

/** Runs seeds one after the other. Calls `report` after each. */
export async function runSeeds(range: SeedRange, report: (result: SeedResult) => void): Promise<void> {
  if (range.overrides.faultPoints !== undefined) installFaults();
  startWasmAtOnce();
  const inspector = await Inspector.start();
  const startedMs = performance.now();
  for (let done = 0; done < range.count && performance.now() - startedMs < range.msMax; done++) {
    const seed = range.first + done * range.stride;
    report(await runOne(seed, range, inspector));
    forgetSqliteUsers();
    releaseCombinedSignals();
    collectIfGrown();
  }
}

/** Collects garbage once enough of it may have piled up. V8 would wait for gigabytes, because of its high limit in `runInProcess`. */
function collectIfGrown(): void {
  if (usedBytes() < keptBytes + garbageBytesMax) return;
  globalThis.gc?.();
  keptBytes = usedBytes();
}

function usedBytes(): number {
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

async function runOne(
  seed: number,
  { shows, checksDeterminism, overrides }: SeedRange,
  inspector: Inspector,
): Promise<SeedResult> {
  const show = shows === "nothing" ? null : (line: Parameters<typeof formatLine>[0]) => console.log(formatLine(line));
  const trace = new Trace(show, shows === "all");
  const { comparison, faultPoints } = overrides;
  const run = (into: Trace): Promise<SeedReport> => {
    if (comparison !== undefined) return compareSeed(seed, into, comparison.shrinks);
    if (faultPoints !== undefined) return runSeries(seed, into, faultPoints);
    return runSeed(seed, into, inspector, overrides);
  };
  const cpu = process.cpuUsage();
  const { coverage, ...result } = await run(trace);
  const cpuMs = process.cpuUsage(cpu).user / 1000;
  let { violation } = result;
  if (checksDeterminism) {
    const { digest } = await run(new Trace());
    const message = `the digests of two runs are ${result.digest} and ${digest}`;
    if (digest !== result.digest) violation ??= { property: "a seed decides everything", message };
  }
  const needsTimeline = violation !== null && shows === "nothing" && (comparison ?? faultPoints) === undefined;
  const timeline = needsTimeline ? trace.lines.slice(-timelineLines).map(formatLine) : [];
  return { ...result, violation, coverage: coverage.entries(), cpuMs, timeline };
}
