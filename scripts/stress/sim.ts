/**
 * The simulator: whole clusters in one process, generated from seeds (docs/contributing/testing.md).
 * `npm run sim -- --seed 42 --trace`
 *
 *   --seed S               one seed
 *   --seeds N [--from S]   N seeds (100), beginning with S (1)
 *   --minutes M            as many seeds as fit into the time
 *   --voters V             number of voters in each cluster; --replicas R: number of read replicas
 *   --sql                  compares generated SQL with plain SQLite instead. With --seed, it shrinks a failure to a short script
 *   --fault-points WORDS   fails the nth operation of short writes instead, for every n. Each seed is one scenario with one fault, and all
 *                          whose names have these words run: "" for all. --points P tries only about P values of n in each
 *   --slow-links           runs clusters on slow links with NATs and absent members, instead of the usual workloads and faults
 *   --guests               runs hubs with honest, slow and lying guests instead
 *   --tenant-guests        runs hubs whose guests hold one database each instead
 *   --outbox               runs hubs whose guests write through their outboxes instead
 *   --replace-often        replaces a member every few seconds, often with an empty disk
 *   --open-often           lets all clients keep most of their transactions open
 *   --interactive          gives every seed the workloads for optimistic transactions
 *   --keys                 gives every seed the clients that retry writes with idempotency keys
 *   --leases               gives every seed the clients that compete for locks
 *   --cancellations        gives every seed an administrator who ends writes as they commit or fail over
 *   --migrations           gives every seed the runners that migrate all tenants
 *   --long-writes          gives every seed named databases, whose writes all run beside the writer and commit in pieces
 *   --suspension           lets every seed ship its log, and suspends a sole voter; use it with --voters 1
 *   --rewrites             gives every seed one named database, which is rewritten faster than the sweeps can follow
 *   --disaster NAME        ends every run with this disaster: recovery, restore, load, "lost receipts", "second node" or "lost disk".
 *                          Can be repeated
 *   --favor ACTION         lets clients choose this action much more often than others
 *   --targeted-fault NAME  injects this fault from test/simulation/targeted-faults.ts
 *   --http-threads N       number of serving threads of every node
 *   --jobs J               number of processes (1)
 *   --trace, --trace-all   prints the timeline; `all` includes every message and every disk access
 *   --check-determinism    runs each seed twice and compares digests of all events
 *   --mutants [a,b,…]      builds the simulator with each known bug, or those named. It must find each within the bug's
 *                          number of seeds, or within --seeds, beginning with the seed that found it last, or with --from.
 *                          --minutes limits the search for each bug
 *   --remember             with --mutants: saves the seeds that found the bugs in last-catches.json
 */
import { parseArgs } from "node:util";
import { disasterNamed } from "../../test/simulation/disaster-names.ts";
import { seriesNamed } from "../../test/simulation/fault-points/series.ts";
import { Coverage } from "../../test/simulation/harness/coverage.ts";
import { buildSimulator } from "../../test/simulation/mutants/build-simulator.ts";
import { catchMutant, rememberCatch } from "../../test/simulation/mutants/catch-mutant.ts";
import { mutants } from "../../test/simulation/mutants/mutants.ts";
import type { SeedRange, SeedResult } from "../../test/simulation/seed-runner.ts";
import { runInProcess } from "../../test/simulation/sim-process.ts";
import { sometimes } from "../../test/simulation/sometimes.ts";
import { targetedFaultNamed } from "../../test/simulation/targeted-faults.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: "string" },
    seeds: { type: "string" },
    from: { type: "string" },
    minutes: { type: "string" },
    jobs: { type: "string" },
    voters: { type: "string" },
    replicas: { type: "string" },
    sql: { type: "boolean", default: false },
    "fault-points": { type: "string" },
    points: { type: "string" },
    guests: { type: "boolean", default: false },
    "tenant-guests": { type: "boolean", default: false },
    outbox: { type: "boolean", default: false },
    "slow-links": { type: "boolean", default: false },
    "replace-often": { type: "boolean", default: false },
    "http-threads": { type: "string" },
    favor: { type: "string", multiple: true, default: [] },
    "targeted-fault": { type: "string" },
    disaster: { type: "string", multiple: true },
    "open-often": { type: "boolean", default: false },
    interactive: { type: "boolean", default: false },
    keys: { type: "boolean", default: false },
    migrations: { type: "boolean", default: false },
    cancellations: { type: "boolean", default: false },
    "long-writes": { type: "boolean" },
    rewrites: { type: "boolean", default: false },
    leases: { type: "boolean", default: false },
    suspension: { type: "boolean", default: false },
    trace: { type: "boolean", default: false },
    "trace-all": { type: "boolean", default: false },
    "check-determinism": { type: "boolean", default: false },
    mutants: { type: "boolean", default: false },
    remember: { type: "boolean", default: false },
  },
});
const jobs = Number(values.jobs ?? 1);
const numberOrNull = (text: string | undefined): number | null => (text === undefined ? null : Number(text));
const words = values["fault-points"];
const faultPoints = words === undefined ? null : { words, pointsEach: numberOrNull(values.points) };
const overrides = {
  voters: numberOrNull(values.voters),
  replicas: numberOrNull(values.replicas),
  ...(values.sql && { comparison: { shrinks: values.seed !== undefined } }),
  ...(faultPoints && { faultPoints }),
  hasSlowLinks: values["slow-links"],
  hasGuests: values.guests,
  hasTenantGuests: values["tenant-guests"],
  hasOutboxes: values.outbox,
  replacesOften: values["replace-often"],
  httpThreads: values["http-threads"] === undefined ? null : Number(values["http-threads"]),
  opensOften: values["open-often"],
  favors: values.favor,
  ...(values["targeted-fault"] !== undefined && { targetedFault: targetedFaultNamed(values["targeted-fault"]) }),
  disasters: values.disaster?.map(disasterNamed),
  uses: [
    ...(values.cancellations ? (["cancellations"] as const) : []),
    ...(values.interactive ? (["interactive workloads"] as const) : []),
    ...(values.keys ? (["idempotency keys"] as const) : []),
    ...(values.migrations ? (["migrations"] as const) : []),
    ...(values["long-writes"] ? (["named databases", "long writes"] as const) : []),
    ...(values.suspension ? (["shipping", "suspension"] as const) : []),
    ...(values.rewrites ? (["rewrites"] as const) : []),
    ...(values.leases ? (["leases"] as const) : []),
  ],
};
const shows = values["trace-all"] ? "all" : values.trace ? "lines" : "nothing";

process.exitCode = (values.mutants ? await huntMutants() : await runRange()) ? 0 : 1;

async function runRange(): Promise<boolean> {
  const minutes = values.minutes === undefined ? Number.POSITIVE_INFINITY : Number(values.minutes);
  const usualCount = values.minutes === undefined ? 100 : Number.MAX_SAFE_INTEGER;
  const countDefault = faultPoints === null ? usualCount : seriesNamed(faultPoints.words).length;
  const first = Number(values.seed ?? values.from ?? 1);
  const count = values.seed === undefined ? Number(values.seeds ?? countDefault) : 1;
  const coverage = new Coverage();
  const startedMs = performance.now();
  let seeds = 0;
  let simulatedMs = 0;
  let cpuMs = 0;
  let operations = 0;
  let entries = 0;
  const failed: number[] = [];
  const hear = (result: SeedResult): "go on" => {
    seeds++;
    simulatedMs += result.simulatedMs;
    cpuMs += result.cpuMs;
    operations += result.operations;
    entries += result.entries;
    coverage.add(result.coverage);
    if (result.violation !== null) failed.push(result.seed);
    if (result.violation !== null || count <= 20) tell(result);
    return "go on";
  };
  const range = (job: number): SeedRange => ({
    first: first + job,
    count: Math.ceil((count - job) / jobs),
    stride: jobs,
    // JSON has no infinity.
    msMax: Math.min(minutes * 60_000, Number.MAX_SAFE_INTEGER),
    shows,
    checksDeterminism: values["check-determinism"],
    overrides,
  });
  // Nodes start faster from a single file.
  const program = await buildSimulator(null);
  await Promise.all(Array.from({ length: Math.min(jobs, count) }, (_, job) => runInProcess(program, range(job), hear)));
  const seconds = (performance.now() - startedMs) / 1000;
  const simulated = simulatedMs / 1000;
  console.log(
    coverage
      .entries()
      .map(([name, hits]) => `${String(hits).padStart(9)}  ${name}`)
      .join("\n"),
  );
  const missed = sometimes.filter((name) => coverage.count(name) === 0);
  const hasGuests = values.guests || values["tenant-guests"] || values.outbox;
  if (missed.length > 0 && !overrides.hasSlowLinks && !hasGuests && !values.sql && !faultPoints)
    console.log(`never reached: ${missed.join(", ")}`);
  console.log(
    `${seeds} seeds, ${operations} operations, ${entries} entries, ${simulated.toFixed(0)} simulated seconds in ${seconds.toFixed(0)} s ` +
      `(${(cpuMs / 1000).toFixed(0)} s of one core: ${(simulatedMs / cpuMs).toFixed(0)} times real time), ${failed.length} failed`,
  );
  if (failed[0] !== undefined) console.log(`failed: ${failed.slice(0, 20).join(" ")}; ${commandFor(failed[0])}`);
  return failed.length === 0;
}

/** Returns the command that repeats one seed of this run. Without the run's other flags, the seed would generate another history. */
function commandFor(seed: number): string {
  const { seed: _seed, seeds: _seeds, from: _from, minutes: _minutes, jobs: _jobs, ...kept } = values;
  const flags = Object.entries({ ...kept, trace: !values.sql && !faultPoints }).flatMap(([name, given]) =>
    [given].flat().flatMap((value) => {
      if (typeof value === "string") return [`--${name} ${JSON.stringify(value)}`];
      return value ? [`--${name}`] : [];
    }),
  );
  return `npm run sim -- --seed ${seed} ${flags.join(" ")}`;
}

function tell({ seed, violation, operations, simulatedMs, digest, timeline }: SeedResult): void {
  for (const line of timeline) console.log(line);
  const verdict = violation === null ? "ok" : `FAILED: ${violation.property}\n${violation.message}\n`;
  console.log(
    `seed ${seed}: ${operations} operations, ${(simulatedMs / 1000).toFixed(1)} simulated s, digest ${digest}: ${verdict}`,
  );
}

/** Checks that each mutant breaks a property within its number of seeds. */
async function huntMutants(): Promise<boolean> {
  const names = new Set(positionals.flatMap((text) => text.split(",")));
  const unknown = [...names].filter((name) => !mutants.some((mutant) => mutant.name === name));
  if (unknown.length > 0)
    throw new Error(`--mutants: expected names from test/simulation/mutants, found ${unknown.join(", ")}`);
  const chosen = mutants.filter(({ name }) => names.size === 0 || names.has(name));
  const changes: Partial<SeedRange> = {
    shows,
    ...(values.from === undefined ? {} : { first: Number(values.from) }),
    ...(values.seeds === undefined ? {} : { count: Number(values.seeds) }),
    ...(values.minutes === undefined ? {} : { msMax: Number(values.minutes) * 60_000 }),
  };
  const waiting = [...chosen];
  const escaped: string[] = [];
  const hunt = async (): Promise<void> => {
    for (let mutant = waiting.shift(); mutant !== undefined; mutant = waiting.shift()) {
      const { caught, seeds, cpuMs } = await catchMutant(mutant, changes);
      if (caught === null) escaped.push(mutant.name);
      else if (values.remember) rememberCatch(mutant, caught.seed);
      const effort = `${seeds} of ${changes.count ?? mutant.seedsMax} seeds, ${(cpuMs / 1000).toFixed(0)} s`;
      const verdict = caught === null ? "ESCAPED" : `seed ${caught.seed}: ${caught.violation?.property}`;
      console.log(`${mutant.name.padEnd(36)} ${effort.padEnd(24)} ${verdict}`);
    }
  };
  await Promise.all(Array.from({ length: jobs }, hunt));
  console.log(`${chosen.length} mutants, ${escaped.length} escaped ${escaped.join(",")}`.trimEnd());
  return escaped.length === 0;
}
