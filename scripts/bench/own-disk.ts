/**
 * Simulates a disk for each node. Nodes on one machine share its disk and wait for each other's syncs, which nodes of a
 * real cluster do not. So the data is kept in memory, and `strace` delays every sync.
 */
import { spawnSync } from "node:child_process";

/** Linux's file system in memory. */
export const memoryFolder = "/dev/shm";

/** Returns the prefix of a server's command that makes each sync take `syncMs`. Throws if there is no `strace`. */
export function withSyncsOf(syncMs: number): readonly string[] {
  if (spawnSync("strace", ["-V"], { stdio: "ignore" }).status !== 0) throw new Error("--sync-ms needs strace");
  const calls = "fsync,fdatasync";
  const slowly = ["-e", `trace=${calls}`, "-e", `inject=${calls}:delay_exit=${Math.round(syncMs * 1000)}`];
  // `-D` keeps the server a child of this process. `--seccomp-bpf` traces only these calls.
  return ["strace", "-D", "-f", "-qq", "--seccomp-bpf", ...slowly, "-o", "/dev/null"];
}
