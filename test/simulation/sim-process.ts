import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { roomyHeap } from "../support/roomy-heap.ts";
import type { SeedRange, SeedResult } from "./seed-runner.ts";

/**
 * The simulator runs much code only briefly and makes many short-lived buffers. These settings of V8 and of glibc's allocator suit
 * that: buffers are freed on the thread that allocates the next ones, and freed memory is reused instead of being returned to the system.
 */
const v8Flags = [
  "--no-concurrent-array-buffer-sweeping",
  "--no-parallel-scavenge",
  "--no-lazy-feedback-allocation",
  "--max-valid-polymorphic-map-count=10",
  "--no-wasm-inlining",
];
/**
 * V8 counts the whole memory of each SQLite instance against twice this limit, although most of it is an untouched stack. A large cluster
 * has hundreds of instances, so with the default limit V8 would collect garbage without pause.
 */
const heapLimit = "--max-old-space-size=16384";
const mebibyte = 1024 * 1024;
const mallocTunables = Object.entries({
  hugetlb: 1,
  tcache_count: 10_000,
  mmap_threshold: 32 * mebibyte,
  top_pad: 16 * mebibyte,
  trim_threshold: 1024 * mebibyte,
}).map(([name, value]) => `glibc.malloc.${name}=${value}`);

/** A process grows by about 100 MB with each seed, outside of the heap that V8 collects, so a long run would exhaust the machine. */
const usualSeedsPerProcess = 20;
/** These clusters are small, and a new process runs at half its speed for the first seeds. */
const smallSeedsPerProcess = 100;

type Listener<Result = SeedResult> = (result: Result) => "go on" | "stop";

/** Runs seeds in separate processes, one after another. Other output of the processes is printed. */
export async function runInProcess(program: string, range: SeedRange, hear: Listener): Promise<void> {
  const startedMs = performance.now();
  const { comparison, faultPoints } = range.overrides;
  const seedsPerProcess = (comparison ?? faultPoints) ? smallSeedsPerProcess : usualSeedsPerProcess;
  for (let done = 0; done < range.count; done += seedsPerProcess) {
    const msMax = range.msMax - (performance.now() - startedMs);
    const part = {
      first: range.first + done * range.stride,
      count: Math.min(seedsPerProcess, range.count - done),
      msMax,
    };
    const args = [program, "--range", JSON.stringify({ ...range, ...part })];
    if (msMax <= 0) return;
    let reported = 0;
    const verdict = await runProgram(args, (result: SeedResult) => {
      reported++;
      return hear(result);
    });
    if (verdict === "stop") return;
    // A test that only collects violations must not pass because nothing has run.
    const isInTime = performance.now() - startedMs < range.msMax;
    if (isInTime && reported < part.count)
      throw new Error(`the simulator ended after ${reported} of ${part.count} seeds`);
  }
}

/** Runs a program of the simulator, which prints each result as `@` and a line of JSON. */
export function runProgram<Result>(args: readonly string[], hear: Listener<Result>): Promise<ReturnType<Listener>> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [...roomyHeap, heapLimit, "--expose-gc", ...v8Flags, ...args], {
      env: { GLIBC_TUNABLES: mallocTunables.join(":"), ...process.env },
      stdio: ["ignore", "pipe", "inherit"],
    });
    let isStopped = false;
    createInterface({ input: child.stdout }).on("line", (line) => {
      if (isStopped) return;
      if (!line.startsWith("@")) console.log(line);
      else if (hear(JSON.parse(line.slice(1)) as Result) === "stop") {
        isStopped = true;
        child.kill();
      }
    });
    child.on("error", reject);
    child.on("close", (code) => {
      if (code === 0 || isStopped) resolve(isStopped ? "stop" : "go on");
      else reject(new Error(`the simulator ended with code ${code}`));
    });
  });
}
