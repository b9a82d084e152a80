/**
 * Sends invalid input, generated from a seed, to the parsers in this process and to real nodes.
 * `npm run stress -- fuzz --minutes 10`
 *
 *   --minutes M        total time (1)
 *   --seed S           first seed; by default another one each time
 *   --runtime R        node, bun, deno or compiled; repeat it for several (all four)
 *   --memory MB        the nodes get only so much; needs Linux with cgroups, and root
 *   --only A,B         these targets: bodies, urls, frames, segments, slots, command-lines, credentials, data-folders,
 *                      database-files, statements; http, sql, peers
 *   --replay FILE      repeats a failure from the file that it left
 *
 * Exits with 1 if anything failed. Prints each failure with its seed, and writes its smallest input to a file.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { dataDirs } from "../../test/stress/fuzz/data-directories.ts";
import { databaseTargets } from "../../test/stress/fuzz/database-targets.ts";
import { type FuzzTarget, faultOf } from "../../test/stress/fuzz/fuzz-target.ts";
import { nodeTargets } from "../../test/stress/fuzz/node-targets.ts";
import { NodeUnderFire } from "../../test/stress/fuzz/node-under-fire.ts";
import { parserTargets } from "../../test/stress/fuzz/parser-targets.ts";
import { cutDown, type Failure, fuzz } from "../../test/stress/fuzz/run.ts";
import { MemoryGroup } from "../../test/support/memory-group.ts";
import { type RuntimeName, runtimeNamed } from "../../test/support/server-process.ts";

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "1" },
    seed: { type: "string", default: String(Math.floor(Math.random() * 2 ** 30)) },
    runtime: { type: "string", multiple: true, default: ["node", "bun", "deno", "compiled"] },
    memory: { type: "string" },
    only: { type: "string" },
    replay: { type: "string" },
  },
});
const only = values.only?.split(",");
/** Time for each target in turn. */
const turnMs = 5_000;
/** Distance between the first seeds of two turns: more than the inputs of one turn. */
const seedsPerTurn = 1_000_000;
let failures = 0;
const group = values.memory === undefined ? null : MemoryGroup.create(Number(values.memory) * 1024 * 1024);
if (values.memory !== undefined && group === null) throw new Error("this machine can't limit a group's memory");

/** The first line of a failure's file. The input's bytes follow. */
const heading = (target: string, runtime: string): string => `quolite fuzz ${target} ${runtime}\n`;

function report({ target, seed, fault, input }: Failure, runtime: string): void {
  failures++;
  const file = `fuzz-${target}-${runtime}-${seed}.bin`;
  writeFileSync(file, Buffer.concat([Buffer.from(heading(target, runtime)), input]));
  console.log(`FAILED ${target} on ${runtime}, seed ${seed}: ${fault}`);
  console.log(`  ${input.length} bytes: ${JSON.stringify(Buffer.from(input).toString("latin1").slice(0, 300))}`);
  console.log(`  npm run stress -- fuzz --replay ${file}`);
}

async function turn(target: FuzzTarget, seed: number, budgetMs: number, runtime: string, renew: () => Promise<void>) {
  const { inputs, failure } = await fuzz(target, seed, { inputs: seedsPerTurn, budgetMs });
  if (failure !== null) {
    console.log(`${target.name} on ${runtime}, seed ${failure.seed}: ${failure.fault.slice(0, 1000)}`);
    report(await cutDown(target, failure, renew), runtime);
  }
  return inputs;
}

const here = [...parserTargets, dataDirs, ...(await databaseTargets())];

async function replay(path: string): Promise<void> {
  const bytes = readFileSync(path);
  const [, name, runtime = ""] =
    /^quolite fuzz (\S+) (\S+)$/.exec(bytes.toString("latin1", 0, bytes.indexOf(10))) ?? [];
  const input = new Uint8Array(bytes.subarray(bytes.indexOf(10) + 1));
  const node = runtime === "here" ? null : await NodeUnderFire.start(runtimeNamed(runtime));
  const targets = node === null ? here : nodeTargets.map((make) => make(node));
  const target = targets.find((one) => one.name === name);
  if (target === undefined) throw new Error(`${path} is of no target that there is`);
  const fault = (await faultOf(target, input)) ?? (await node?.settled()) ?? null;
  const end = await node?.end();
  failures += fault === null && !end ? 0 : 1;
  console.log(fault ?? end ?? `${name}: nothing is wrong with it any more`);
}

/** Runs one runtime's targets in turns until the time is over. */
async function attack(runtime: RuntimeName, firstSeed: number, endMs: number): Promise<void> {
  const node = await NodeUnderFire.start(runtime, [], group?.under);
  const targets = nodeTargets.map((make) => make(node));
  const wanted = targets.filter(({ name }) => only === undefined || only.includes(name));
  const counts = new Map<string, number>();
  for (let seed = firstSeed; performance.now() < endMs && wanted.length > 0; seed += seedsPerTurn) {
    for (const target of wanted) {
      const budgetMs = Math.min(turnMs, endMs - performance.now());
      const inputs = await turn(target, seed, budgetMs, runtime, async () => {
        if (node.fault !== null) await node.renew();
      });
      counts.set(target.name, (counts.get(target.name) ?? 0) + inputs);
      const fault = await node.settled();
      if (fault === null) continue;
      report({ target: target.name, seed, fault, input: new Uint8Array(0) }, runtime);
      await node.renew();
    }
  }
  const fault = await node.end();
  if (fault !== null) report({ target: "stop", seed: firstSeed, fault, input: new Uint8Array(0) }, runtime);
  const tally = [...counts].map(([name, count]) => `${count} ${name}`).join(", ");
  console.log(
    `${runtime}: ${tally}; slowest honest answer ${node.slowestMs.toFixed(0)} ms, at most ${node.mostMb.toFixed(0)} MB`,
  );
}

async function run(): Promise<void> {
  const seed = Number(values.seed);
  const budgetMs = Number(values.minutes) * 60_000;
  console.log(`seed ${seed}`);
  const parsers = here.filter(({ name }) => only === undefined || only.includes(name));
  const runtimes = values.runtime.map(runtimeNamed);
  // The parsers need only a fifth of the time, because they take a thousand times as many inputs.
  const parserMs = parsers.length === 0 ? 0 : budgetMs / 5 / parsers.length;
  for (const target of parsers) {
    const inputs = await turn(target, seed, parserMs, "here", async () => undefined);
    console.log(`${target.name}: ${inputs} inputs`);
  }
  const areNodesWanted = only === undefined || only.some((name) => !here.some((target) => target.name === name));
  if (!areNodesWanted) return;
  const shareMs = (budgetMs - parserMs * parsers.length) / runtimes.length;
  for (const runtime of runtimes) await attack(runtime, seed, performance.now() + shareMs);
}

await (values.replay === undefined ? run() : replay(values.replay));
console.log(failures === 0 ? "nothing failed" : `${failures} failed`);
process.exitCode = failures === 0 ? 0 : 1;
group?.remove();
