import { spawn } from "node:child_process";
import { once } from "node:events";
import { leash } from "./leash.ts";

const syncs = "fdatasync,fsync";

/** Returns the command prefix of `strace` that delays the syncs of a process and of all its threads. */
export const delayingSyncs = (delayMs: number): readonly string[] => [
  "strace",
  "--follow-forks",
  "--output=/dev/null",
  `--trace=${syncs}`,
  `--inject=${syncs}:delay_enter=${delayMs}ms`,
];

/**
 * Makes the syncs of a running process hang, until the returned function is called. Returns null if the system lacks `strace`, or does
 * not let it attach.
 */
export async function hangSyncs(pid: number, delayMs = 600_000): Promise<(() => void) | null> {
  const [program = "", ...args] = delayingSyncs(delayMs);
  const tracer = spawn(program, [...args, `--attach=${pid}`], { stdio: ["ignore", "ignore", "pipe"] });
  leash(tracer);
  const failed = once(tracer, "error").then(() => "");
  const output = await Promise.race([once(tracer.stderr, "data").then(String), failed]);
  return output.includes("attached") ? () => void tracer.kill("SIGKILL") : null;
}
