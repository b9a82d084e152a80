/** One process of the simulator, which `runCrashJob` starts. It prints a line of JSON for each trial. */
import { present } from "../../../src/core/base/mod.ts";
import { Inspector } from "../checks/inspector.ts";
import { formatLine, Trace } from "../harness/trace.ts";
import { startWasmAtOnce } from "../harness/wasm.ts";
import type { CrashJob, CrashRow } from "./crash-job.ts";
import { type Mark, marks, readDisks, saveDisks, shows } from "./marked-disks.ts";
import { type Procedure, procedureNames, procedures, subjectName } from "./procedures.ts";
import { type Disks, Site } from "./site.ts";
import { type Crash, Trial, type TrialResult } from "./trial.ts";

const job: CrashJob = JSON.parse(present(process.argv[2], "the job is the argument"));
const { task, seed } = job;

startWasmAtOnce();
const inspector = await Inspector.start();
const newTrace = (): Trace => new Trace(job.showsTrace ? (line) => console.log(formatLine(line)) : null);

const marksOf = ({ name }: Procedure): readonly Mark[] => marks.filter((mark) => mark.procedure === name);

async function prepare(procedure: Procedure): Promise<Disks> {
  const site = new Site(seed, newTrace());
  await site.play(() => procedure.prepare(site));
  return site.disks;
}

async function report(procedure: Procedure, point: string, disks: Disks, crash: Crash | null): Promise<TrialResult> {
  const result = await new Trial(procedure, disks, inspector, seed, newTrace()).run(crash);
  const { violations, crashed } = result;
  const row: CrashRow = { procedure: procedure.name, point, operation: crashed?.operation ?? null, violations };
  console.log(`@${JSON.stringify(row)}`);
  return result;
}

/** Counts up until the procedure runs through without reaching the crash. */
async function crashEverywhere(procedure: Procedure, first: number, stride: number): Promise<void> {
  const disks = await prepare(procedure);
  for (const kind of ["kill", "power cut"] as const)
    for (let point = first; ; point += stride) {
      const { crashed } = await report(procedure, `${kind} ${point}`, disks, { kind, strikes: (nth) => nth === point });
      if (crashed === null) break;
    }
}

async function saveMarks(procedure: Procedure, dir: string): Promise<void> {
  const disks = await prepare(procedure);
  for (const mark of marksOf(procedure)) {
    const { crashed } = await report(procedure, mark.name, disks, {
      kind: "kill",
      strikes: (_, paths) => shows(mark, paths()),
    });
    saveDisks(dir, mark, present(crashed, `the node gets to ${mark.name}`).disks);
  }
}

async function openMarks(procedure: Procedure, dir: string): Promise<void> {
  for (const mark of marksOf(procedure)) {
    const disks = readDisks(dir, mark);
    const paths = [...present(disks[subjectName], "the node has a disk").keys()];
    if (!shows(mark, paths)) throw new Error(`expected the mark ${mark.name}, found ${paths.join(", ")}`);
    await report(procedure, mark.name, disks, null);
  }
}

for (const name of job.procedures) {
  const procedure = procedures.find((one) => one.name === name);
  if (procedure === undefined) throw new Error(`expected one of ${procedureNames.join(", ")}, found ${name}`);
  switch (task.type) {
    case "crash":
      await crashEverywhere(procedure, task.first, task.stride);
      break;
    case "save":
      await saveMarks(procedure, task.dir);
      break;
    case "open":
      await openMarks(procedure, task.dir);
      break;
  }
}
