/**
 * Looks for performance cliffs: changes one thing at a time about a plain read and a plain write, and flags what then costs over three
 * times as much, or three times as much as in rqlite. To keep the run short, a case ends after one turn if it is far from that limit.
 * The others warm up for longer, and then alternate with their baselines, so that a change in the machine's speed affects both alike.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "../../src/core/base/mod.ts";
import { compileIfOld } from "../../test/support/compiled-program.ts";
import { runtimeNamed } from "../../test/support/server-process.ts";
import { commitAndMachine, versionOf } from "./conditions.ts";
import { dataDir } from "./contest.ts";
import { withFigures } from "./pages.ts";
import { type Case, cases } from "./sweep-cases.ts";
import { type Cost, type Site, takeTurn, type Workload } from "./sweep-load.ts";
import { type Finding, findingsTable, isFlagged, isSuspect } from "./sweep-report.ts";
import { type Program, setups, startSite } from "./sweep-sites.ts";

const usage = `npm run bench -- sweep OPTIONS (defaults are in parentheses)
  --rqlite PATH       also compare with this executable of rqlited
  --only PATTERN      measure only the cases whose name matches this regular expression, such as "write: .*token"
  --list              print the names of the cases
  --write             replace the table of flagged cases in docs/reference/benchmarks.md; needs --rqlite
  --turn-ms N         CPU time that the nodes spend in a turn (100)
  --runtime NAME      node, bun, deno or compiled (compiled)
  --single-file PATH  measure this executable of quolite, instead of compiling the checkout
  --dir DIR           keep the data on the disk of this directory (the temporary one)`;

process.setUncaughtExceptionCaptureCallback((error) => {
  console.error(`${messageOf(error)}\n\n${usage}`);
  process.exit(2);
});
const { values } = parseArgs({
  options: {
    only: { type: "string" },
    list: { type: "boolean" },
    rqlite: { type: "string" },
    "turn-ms": { type: "string", default: "100" },
    write: { type: "boolean" },
    runtime: { type: "string", default: "compiled" },
    "single-file": { type: "string" },
    dir: { type: "string", default: tmpdir() },
    help: { type: "boolean" },
  },
});
const chosen = cases.filter(({ name }) => new RegExp(values.only ?? "").test(name));
if (values.help || values.list) {
  console.log(values.help ? usage : chosen.map(({ name }) => name).join("\n"));
  process.exit(0);
}
const turnMs = Number(values["turn-ms"]);
const quolite: Program = {
  runtime: runtimeNamed(values.runtime),
  binary: values["single-file"] && resolve(values["single-file"]),
};
const rqlite = values.rqlite === undefined ? null : ({ runtime: "compiled", binary: resolve(values.rqlite) } as const);
if (process.platform !== "linux") throw new Error(`expected Linux, which reports CPU times, found ${process.platform}`);
if (chosen.length === 0) throw new Error(`--only: "${values.only}" matches none of the cases; see --list`);
if (!(turnMs >= 10 && turnMs <= 60_000))
  throw new Error(`--turn-ms: expected 10 to 60000, found "${values["turn-ms"]}"`);
const isCheckout = quolite.runtime === "compiled" && quolite.binary === undefined;
if (values.write && !(isCheckout && rqlite !== null && values.only === undefined))
  throw new Error(
    "--write publishes all cases of this checkout: give --rqlite, and leave out --only, --runtime and --single-file",
  );
const conditions = [
  ...commitAndMachine(values.dir),
  ...(rqlite === null ? [] : [`rqlite: ${versionOf(rqlite.binary)}`]),
];
process.setUncaughtExceptionCaptureCallback(null);

const suspectTurns = 3;
const warmUpMs = 15 * turnMs;
/** A case stays flagged only after this many warm-ups. A baseline gets them all, because a cold one would hide cliffs. */
const warmUpsMax = 3;
const baselineCosts = new Map<Site, Map<Workload, Cost[]>>();

/** Returns the list of a baseline's turns on a site, and warms the baseline up if it is new there. */
async function historyOf(site: Site, baseline: Workload): Promise<Cost[]> {
  const known = baselineCosts.get(site) ?? new Map<Workload, Cost[]>();
  if (!known.has(baseline)) await takeTurn(site, baseline, { cpuMs: warmUpsMax * warmUpMs });
  const history = known.get(baseline) ?? [];
  baselineCosts.set(site, known.set(baseline, history));
  return history;
}

/** Takes a turn to warm up, and returns a function that takes another. */
async function turnsOf(site: Site, workload: Workload, wallMs = 0): Promise<() => Promise<Cost>> {
  await takeTurn(site, workload, { cpuMs: turnMs, runs: workload.warmUpRuns });
  return () => takeTurn(site, workload, { cpuMs: turnMs, wallMs });
}

async function measure(
  { name, setup, baseline, ...entry }: Case,
  site: Site,
  plain: Site,
  rival: Site | null,
): Promise<Finding> {
  const workload = await entry.workload(site);
  const baseSite = workload.isAtFollower ? site : plain;
  const history = await historyOf(baseSite, baseline);
  const own = await turnsOf(site, workload, setup.intervalMs);
  const base = await turnsOf(baseSite, baseline);
  const theirs = rival && (await turnsOf(rival, await entry.workload(rival), setup.intervalMs));
  const findingAfter = async (count: number): Promise<Finding> => {
    const turns = [];
    while (turns.length < count)
      turns.push({ baseline: await base(), own: await own(), rqlite: theirs && (await theirs()) });
    history.push(...turns.map((turn) => turn.baseline));
    return { name, turns };
  };
  let finding = await findingAfter(1);
  let isInDoubt = isSuspect(finding, history);
  for (let warmUps = 0; isInDoubt && warmUps < warmUpsMax; warmUps++) {
    await takeTurn(site, workload, { cpuMs: warmUpMs });
    finding = await findingAfter(suspectTurns);
    isInDoubt = isFlagged(finding);
  }
  return finding;
}

async function sweep(dir: string): Promise<readonly Finding[]> {
  await using plainStack = new AsyncDisposableStack();
  const plain = await startSite(setups.plain, quolite, dir, plainStack);
  const findings: Finding[] = [];
  for (const [setup, group] of Map.groupBy(chosen, (entry) => entry.setup)) {
    await using stack = new AsyncDisposableStack();
    const site = setup === setups.plain ? plain : await startSite(setup, quolite, dir, stack);
    const rival =
      rqlite !== null && group.some(({ isInRqlite }) => isInRqlite) ? await startSite(setup, rqlite, dir, stack) : null;
    for (const entry of group) {
      try {
        findings.push(await measure(entry, site, plain, entry.isInRqlite ? rival : null));
        console.error(findingsTable(findings.slice(-1)).split("\n").at(-1));
      } catch (error) {
        console.error(`"${entry.name}" failed: ${error}`);
        process.exitCode = 1;
      }
    }
  }
  return findings;
}

if (isCheckout) compileIfOld();
const findings = await sweep(dataDir(values.dir));
const flagged = findings.filter(isFlagged);
const summary = `${findingsTable(flagged)}\n\n${[`Flagged: ${flagged.length} of ${findings.length} cases`, ...conditions].join(". ")}.`;
console.log(`${findingsTable(findings)}\n\n${summary}`);
if (findings.length < chosen.length) console.error(`${chosen.length - findings.length} cases failed`);
else if (values.write) {
  const page = join(import.meta.dirname, "../../docs/reference/benchmarks.md");
  writeFileSync(page, withFigures(readFileSync(page, "utf8"), summary, "the sweep"));
}
