/** Kills child processes if this process ends without doing so, even by SIGKILL. */
import { type ChildProcess, spawn } from "node:child_process";
import type { Writable } from "node:stream";

/** Each line of its input lists all leashed processes. The input ends when this process does. */
const script = `trap "" INT TERM HUP; while read -r line; do pids=$line; done; [ -z "$pids" ] || kill -9 $pids 2>/dev/null`;

const pids = new Set<number>();
let watcher: Writable | undefined;

/** One shell watches all children, because a fork of a large test process is expensive. */
function startWatcher(): Writable {
  const shell = spawn("sh", ["-c", script], { stdio: ["pipe", "ignore", "ignore"] });
  shell.on("error", () => undefined);
  shell.stdin.on("error", () => undefined);
  shell.unref();
  return shell.stdin;
}

function tellWatcher(): void {
  watcher ??= startWatcher();
  watcher.write(`${[...pids].join(" ")}\n`);
}

/** Ensures that the child does not outlive this process. */
export function leash(child: ChildProcess): void {
  const { pid } = child;
  // Windows has no `sh`, and needs none: libuv puts children into a job object that kills them when this process ends.
  if (pid === undefined || process.platform === "win32") return;
  pids.add(pid);
  tellWatcher();
  child.once("exit", () => {
    pids.delete(pid);
    tellWatcher();
  });
}
