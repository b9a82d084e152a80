import { spawnSync } from "node:child_process";
import { commandFor } from "../../support/server-process.ts";

interface Ended {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs `quolite restore`. */
export function restore(runtime: "node" | "bun" | "deno", ...args: readonly string[]): Ended {
  const [program = "", ...before] = commandFor(runtime, `src/runtime/${runtime}/main.ts`);
  return spawnSync(program, [...before, "restore", ...args], { encoding: "utf8" });
}
