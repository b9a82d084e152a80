import process from "node:process";
import { type MemoryPlan, planMemory } from "../../core/base/mod.ts";
import { memoryLimitBytes } from "../shared/mod.ts";
import { execKeepingDescriptors } from "./exec.ts";
import { isAheadOfTime, isCompiled } from "./executable.ts";

type SettingsBySize = Readonly<Record<MemoryPlan["jscSettings"], Readonly<Record<string, string>>>>;

const commonSettings = {
  // Each thread collects after a fixed number of bytes, because its heap would otherwise grow in proportion to SQLite's memory.
  BUN_JSC_gcMaxHeapSize: String(8 * 1024 * 1024),
  // A heap that may grow by the factor f gets a full collection when its old garbage reaches 2f - 3 times its size, which includes SQLite's
  // memory. With 1.6 that is a fifth, instead of up to three times. The first setting is f - 1, and applies from 16 GiB of RAM.
  BUN_JSC_heapGrowthMaxIncrease: "0.6",
  BUN_JSC_smallHeapGrowthFactor: "1.6",
  // By default only eight WASM memories do without bounds checks, and every thread has two or three.
  BUN_JSC_maxNumWasmFastMemories: "48",
};
/**
 * JavaScriptCore counts the executable's 60 MB as used memory, so in a small cgroup it always sees more than 80 % in use and makes
 * every collection a full one. A threshold of 1 turns that off.
 */
const smallSettings = {
  ...commonSettings,
  BUN_JSC_criticalGCMemoryThreshold: "1",
  BUN_JSC_gcMaxHeapSize: String(6 * 1024 * 1024),
};
const leanSettings = {
  ...smallSettings,
  BUN_JSC_gcMaxHeapSize: String(4 * 1024 * 1024),
  // The allocator would hold on to 18 MB of freed buffers.
  MIMALLOC_PURGE_DELAY: "0",
  // Garbage piles up during a concurrent collection.
  BUN_JSC_numberOfGCMarkers: "1",
  BUN_JSC_useConcurrentGC: "0",
};
const collectorSettings: SettingsBySize = {
  tiny: leanSettings,
  lean: leanSettings,
  small: smallSettings,
  ample: commonSettings,
};

/**
 * By default, a node with a few requests a second stays in the interpreters for minutes, and Bun discards its compiled code after
 * each pause. Compiling earlier costs about 10 MB. With still lower thresholds, the compilers delay the first requests.
 */
const eagerCompilers = {
  BUN_IDLE_GC_SECONDS: "0",
  BUN_JSC_thresholdForJITSoon: "10",
  BUN_JSC_thresholdForJITAfterWarmUp: "50",
  BUN_JSC_thresholdForOptimizeSoon: "250",
  BUN_JSC_thresholdForOptimizeAfterWarmUp: "250",
  BUN_JSC_thresholdForOptimizeAfterLongWarmUp: "250",
  BUN_JSC_thresholdForBBQOptimizeSoon: "5",
  BUN_JSC_thresholdForBBQOptimizeAfterWarmUp: "10",
  // See `endStartupLater`.
  BUN_JSC_startupJITDeferralScale: "10",
};
/** Less compiled code saves memory during a large import. */
const leanCompilers = {
  BUN_JSC_useFTLJIT: "0",
  BUN_JSC_maximumInliningDepth: "1",
  // Optimizing SQLite's largest functions would briefly take 25 MB at an unpredictable time.
  BUN_JSC_maximumOMGCandidateCost: "8000",
  // Compiling only the functions that stay hot saves 10 MB, and slows down the first few thousand requests.
  BUN_JSC_thresholdForJITSoon: "1000",
  BUN_JSC_thresholdForJITAfterWarmUp: "3000",
  BUN_JSC_thresholdForOptimizeSoon: "20000",
  BUN_JSC_thresholdForOptimizeAfterWarmUp: "20000",
  BUN_JSC_thresholdForOptimizeAfterLongWarmUp: "20000",
};
/** Only for an executable with JIT compilers. */
const compilerSettings: SettingsBySize = {
  // The optimizing JavaScript compiler takes 5 to 10 MB. SQLite is WASM, which has its own compiler.
  tiny: { ...leanCompilers, BUN_JSC_useDFGJIT: "0" },
  lean: leanCompilers,
  small: {},
  ample: eagerCompilers,
};

/**
 * By default, the allocator sweeps the heap of each waiting thread every 100 ms, which causes a third of an idle node's wake-ups. Freed
 * buffers stay in memory until a sweep, so rarer sweeps are only for nodes with room to spare. With 10 s instead of 500 ms, a leader
 * needs about 20 MiB more while it replicates a large load, and exceeds the figure in docs/reference/limits.md.
 */
const rareSweeps = { MIMALLOC_PURGE_HOLES_MIN_INTERVAL: "500" };
const rareSweepsBytesMin = 1024 * 1024 * 1024;

/**
 * Restarts the compiled executable in the same process with settings that are only read from the environment. Returns if the user
 * has set one of those for small nodes.
 */
export function restartWithLeanJsc(): void {
  const { argv, argv0, env, execPath } = process;
  const names = Object.keys({ ...collectorSettings.tiny, ...compilerSettings.tiny });
  const isSet = names.some((name) => name.startsWith("BUN_") && env[name] !== undefined);
  if (!isCompiled || isSet || process.platform !== "linux") return;
  const limitBytes = memoryLimitBytes();
  const { jscSettings } = planMemory(limitBytes);
  const fitting = { ...collectorSettings[jscSettings], ...(!isAheadOfTime && compilerSettings[jscSettings]) };
  const sweeps = limitBytes >= rareSweepsBytesMin ? rareSweeps : {};
  try {
    execKeepingDescriptors(execPath, [argv0, ...argv.slice(2)], { ...fitting, ...sweeps, ...env });
  } catch {
    // Without the restart, the node is only slower or needs more memory.
  }
}
