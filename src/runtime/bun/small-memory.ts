import process from "node:process";
import { isCompiled } from "./compiled.ts";

const smallBytes = 256 * 1024 * 1024;
const leanBytes = 192 * 1024 * 1024;
const tinyBytes = 128 * 1024 * 1024;
/**
 * JavaScriptCore counts the pages of the program's file as used memory: 60 MB. In a small group it therefore always sees
 * more than 80 % in use. Then every collection looks at all objects. 1 turns that off. The second setting makes each thread
 * collect after so many bytes, because its heap would otherwise grow by a share of SQLite's memory.
 */
const settings = { BUN_JSC_criticalGCMemoryThreshold: "1", BUN_JSC_gcMaxHeapSize: String(6 * 1024 * 1024) };
/**
 * Less compiled code and earlier collections save 8 MB during a large import. Optimizing SQLite's largest functions would take
 * 25 MB for a moment, at a time that nobody can foresee. The allocator would keep up to 18 MB of freed buffers for a while.
 */
const leanSettings = {
  ...settings,
  BUN_JSC_gcMaxHeapSize: String(4 * 1024 * 1024),
  BUN_JSC_useFTLJIT: "0",
  BUN_JSC_maximumInliningDepth: "1",
  BUN_JSC_maximumOMGCandidateCost: "8000",
  MIMALLOC_PURGE_DELAY: "0",
  // A collection that runs beside the program lets garbage pile up meanwhile.
  BUN_JSC_numberOfGCMarkers: "1",
  BUN_JSC_useConcurrentGC: "0",
  // Compiling only the functions that stay hot saves 10 MB, and slows down the first few thousand requests.
  BUN_JSC_thresholdForJITSoon: "1000",
  BUN_JSC_thresholdForJITAfterWarmUp: "3000",
  BUN_JSC_thresholdForOptimizeSoon: "20000",
  BUN_JSC_thresholdForOptimizeAfterWarmUp: "20000",
  BUN_JSC_thresholdForOptimizeAfterLongWarmUp: "20000",
};
/** The optimizing compiler for JavaScript takes 5 to 10 MB. SQLite's code, which is WASM, has one of its own. */
const tinySettings = { ...leanSettings, BUN_JSC_useDFGJIT: "0" };

/**
 * Starts the compiled program again with these settings, which are only read from the environment. The process stays the
 * same. Returns if there is enough memory or the environment has settings already.
 */
export function restartIfSmall(): void {
  const { argv, argv0, env, execPath } = process;
  const isSet = Object.keys(tinySettings).some((name) => name.startsWith("BUN_") && env[name] !== undefined);
  const memoryBytes = process.constrainedMemory();
  if (!isCompiled || isSet || memoryBytes >= smallBytes) return;
  const fitting = memoryBytes < tinyBytes ? tinySettings : memoryBytes < leanBytes ? leanSettings : settings;
  try {
    process.execve?.(execPath, [argv0, ...argv.slice(2)], { ...env, ...fitting });
  } catch {
    // The program is only slower without.
  }
}
