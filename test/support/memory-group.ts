/**
 * Groups of processes with a limit of memory, like a container's. They need Linux with cgroups, and root. In cgroup v2, only the root and
 * groups without processes can limit their children, so set `MEMORY_CGROUP` to the path of such a group, for example `/`.
 */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export class MemoryGroup {
  readonly #folder: string;

  private constructor(folder: string) {
    this.#folder = folder;
  }

  /** Returns null if this machine can't make such groups. */
  static create(limitBytes: number, root = "", parentV2 = process.env.MEMORY_CGROUP): MemoryGroup | null {
    const groups = readFileSync(`${root}/proc/self/cgroup`, "utf8");
    const v1 = groups.match(/^\d+:memory:(.*)$/m)?.[1];
    const path = v1 === undefined ? (parentV2 ?? groups.match(/^0::(.*)$/m)?.[1]) : `memory${v1}`;
    if (path === undefined) return null;
    const parent = join(`${root}/sys/fs/cgroup`, path);
    const folder = join(parent, `quolite-${process.pid}`);
    try {
      const canLimit =
        v1 === undefined
          ? readFileSync(`${parent}/cgroup.subtree_control`, "utf8").includes("memory")
          : existsSync(`${parent}/memory.limit_in_bytes`);
      if (!canLimit) return null;
      mkdirSync(folder);
      writeFileSync(`${folder}/memory.${v1 === undefined ? "max" : "limit_in_bytes"}`, String(limitBytes));
      // With swap, a process would survive above its limit.
      if (existsSync(`${folder}/memory.swap.max`)) writeFileSync(`${folder}/memory.swap.max`, "0");
    } catch {
      return null;
    }
    return new MemoryGroup(folder);
  }

  /** Prefix of a command that runs in this group: see `ServerOptions.under`. */
  get under(): readonly string[] {
    return ["sh", "-c", `echo $$ > ${this.#folder}/cgroup.procs && exec "$0" "$@"`];
  }

  /** Memory that the system can't take back: without the pages of files. */
  get privateBytes(): number {
    const stat = readFileSync(`${this.#folder}/memory.stat`, "utf8");
    return Number(stat.match(/^(?:total_rss|anon) (\d+)$/m)?.[1] ?? 0);
  }

  /** Its processes must have ended. The system may hold the folder for a moment longer, and then it stays. */
  remove(): void {
    try {
      rmdirSync(this.#folder);
    } catch (error) {
      console.log(`${this.#folder} stays: ${error instanceof Error ? error.message : error}`);
    }
  }
}
