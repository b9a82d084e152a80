/** Groups of processes with a limit of memory, like a container's. They need Linux with cgroup v1, and root. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";

const controller = "/sys/fs/cgroup/memory";

export class MemoryGroup {
  readonly #folder: string;

  private constructor(folder: string) {
    this.#folder = folder;
  }

  /** Returns null if this machine can't make such groups. */
  static create(limitBytes: number): MemoryGroup | null {
    const own = readFileSync("/proc/self/cgroup", "utf8").match(/^\d+:memory:(.*)$/m)?.[1];
    if (own === undefined || !existsSync(`${controller}${own}/memory.limit_in_bytes`)) return null;
    const folder = `${controller}${own.replace(/\/$/, "")}/quolite-${process.pid}`;
    try {
      mkdirSync(folder);
      writeFileSync(`${folder}/memory.limit_in_bytes`, String(limitBytes));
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
    return Number(stat.match(/^total_rss (\d+)$/m)?.[1] ?? 0);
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
