/**
 * Groups of processes with a limit of memory, like a container's. They need Linux with cgroups, and root. In cgroup v2, only the root and
 * groups without processes can limit their children, so set `MEMORY_CGROUP` to the path of such a group, for example `/`.
 */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export class MemoryGroup {
  readonly #dir: string;

  private constructor(dir: string) {
    this.#dir = dir;
  }

  /** Returns null if this machine can't make such groups. */
  static create(limitBytes: number, root = "", parentV2 = process.env.MEMORY_CGROUP): MemoryGroup | null {
    const groups = readFileSync(`${root}/proc/self/cgroup`, "utf8");
    const v1 = groups.match(/^\d+:memory:(.*)$/m)?.[1];
    const path = v1 === undefined ? (parentV2 ?? groups.match(/^0::(.*)$/m)?.[1]) : `memory${v1}`;
    if (path === undefined) return null;
    const parent = join(`${root}/sys/fs/cgroup`, path);
    let dir = join(parent, `quolite-${process.pid}`);
    // A test may need two groups at a time.
    while (existsSync(dir)) dir += "+";
    try {
      const canLimit =
        v1 === undefined
          ? readFileSync(`${parent}/cgroup.subtree_control`, "utf8").includes("memory")
          : existsSync(`${parent}/memory.limit_in_bytes`);
      if (!canLimit) return null;
      mkdirSync(dir);
      writeFileSync(`${dir}/memory.${v1 === undefined ? "max" : "limit_in_bytes"}`, String(limitBytes));
      // With swap, a process would survive above its limit.
      if (existsSync(`${dir}/memory.swap.max`)) writeFileSync(`${dir}/memory.swap.max`, "0");
    } catch {
      return null;
    }
    return new MemoryGroup(dir);
  }

  /** Prefix of a command that runs in this group: see `ServerOptions.under`. */
  get under(): readonly string[] {
    return ["sh", "-c", `echo $$ > ${this.#dir}/cgroup.procs && exec "$0" "$@"`];
  }

  /** Memory that the system can't take back: without the pages of files. */
  get privateBytes(): number {
    const stat = readFileSync(`${this.#dir}/memory.stat`, "utf8");
    return Number(stat.match(/^(?:total_rss|anon) (\d+)$/m)?.[1] ?? 0);
  }

  /** Its processes must have ended. The system may hold the directory for a moment longer, and then it stays. */
  remove(): void {
    try {
      rmdirSync(this.#dir);
    } catch (error) {
      console.log(`${this.#dir} stays: ${error instanceof Error ? error.message : error}`);
    }
  }
}
