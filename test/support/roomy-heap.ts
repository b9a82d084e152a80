/**
 * Flags of V8 for the processes that run tests or the simulator, never for a real node. By default V8 collects all garbage after
 * every 64 MB of new buffers. Simulated disks and instances of SQLite make so many that this took half of the simulator's time.
 */
export const roomyHeap: readonly string[] = [
  // Deno has a newer V8, which refuses the flag.
  ...("deno" in process.versions ? [] : ["--external-memory-accounted-in-global-limit"]),
  "--initial-old-space-size=256",
  "--min-semi-space-size=32",
];
