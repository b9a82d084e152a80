/**
 * Runs a cluster of real processes under clients and faults, and checks the history with the simulator's checks
 * (docs/contributing/testing.md). `npm run stress -- nemesis --minutes 5 --runtime mixed`
 *
 *   --minutes M            duration of the faults (2)
 *   --runtime R            node, bun, deno, compiled, or mixed for one of each (node)
 *   --nodes N              nodes of the cluster (3); one more joins and leaves
 *   --seed S               selects faults and requests, but not their exact timing (from the clock)
 *   --only a,b,…           faults by name
 *   --clients C            (5)
 *   --thinkers T           further clients, which pause between the statements of their transactions (1)
 *   --pause MS             mean pause of a client between two operations (40)
 *   --dir DIR              directory for data, logs and the history (a temporary one, deleted after a good run)
 *   --judge FILE           checks a recorded history again and starts nothing
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { readHistory } from "../../test/stress/nemesis/history.ts";
import { judgeHistory } from "../../test/stress/nemesis/judge.ts";
import { allFaults, runNemesis } from "../../test/stress/nemesis/run.ts";
import { type RuntimeName, runtimeNamed } from "../../test/support/server-process.ts";

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "2" },
    runtime: { type: "string", default: "node" },
    nodes: { type: "string", default: "3" },
    seed: { type: "string" },
    only: { type: "string" },
    clients: { type: "string", default: "5" },
    thinkers: { type: "string", default: "1" },
    pause: { type: "string", default: "40" },
    dir: { type: "string" },
    judge: { type: "string" },
  },
});

const ownTempDir = values.judge === undefined && values.dir === undefined;
const tempDir = values.dir ?? (ownTempDir ? mkdtempSync(join(tmpdir(), "quolite-nemesis-")) : "");
const isRight = judged(values.judge ?? (await run()));
if (isRight && ownTempDir) rmSync(tempDir, { recursive: true, force: true });
process.exitCode = isRight ? 0 : 1;

async function run(): Promise<string> {
  const residents = Number(values.nodes);
  const seed = Number(values.seed ?? Date.now() % 1_000_000);
  const names = values.only?.split(",");
  const faults = allFaults.filter(({ name }) => names === undefined || names.includes(name));
  if (faults.length < (names?.length ?? 1))
    throw new Error(`faults are: ${allFaults.map(({ name }) => name).join(", ")}`);
  console.log(`seed ${seed}, ${values.minutes} minutes on ${values.runtime}, in ${tempDir}`);
  const options = {
    tempDir,
    runtimes: Array.from({ length: residents + 1 }, (_, at) => runtimeOf(values.runtime, at)),
    residents,
    durationMs: Number(values.minutes) * 60_000,
    seed,
    faults,
    clients: Number(values.clients),
    thinkers: Number(values.thinkers),
    pauseMs: Number(values.pause),
  };
  return runNemesis(options, console.log);
}

function runtimeOf(name: string, at: number): RuntimeName {
  if (name !== "mixed") return runtimeNamed(name);
  const mixed = ["node", "compiled", "deno", "bun"] as const;
  return mixed[at % mixed.length] ?? "node";
}

function judged(path: string): boolean {
  const { violations, operations, outcomes, faults, undocumented } = judgeHistory(readHistory(path));
  const { done, refused, unknown } = outcomes;
  console.log([...faults].map(([name, count]) => `${String(count).padStart(6)}  ${name}`).join("\n"));
  console.log(`${operations} operations: ${done} done, ${refused} refused, ${unknown} of unknown outcome`);
  for (const text of undocumented) console.log(`not in the list of refusals: ${text}`);
  for (const violation of violations) console.log(`VIOLATION ${violation}`);
  console.log(`${violations.length === 0 ? "ok" : "FAILED"}: ${path}`);
  return violations.length === 0;
}
