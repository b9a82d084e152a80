import { FileError, type Files, readText } from "../ports/mod.ts";

/** Returns the text of a file in which the system describes itself. Empty if it is missing or hidden from this process. */
export function systemText(files: Pick<Files, "exists" | "open">, path: string): string {
  try {
    return readText(files, path) ?? "";
  } catch (error) {
    if (error instanceof FileError) return "";
    throw error;
  }
}

/** Groups of processes that limit memory, in one version of Linux's cgroups. */
interface Hierarchy {
  /** Matches this process's line in `/proc/self/cgroup`, and captures the path of its group. */
  readonly group: RegExp;
  readonly dir: string;
  readonly file: string;
  /** Captures the limit in bytes. */
  readonly limit: RegExp;
}

const hierarchies: readonly Hierarchy[] = [
  // Includes the limits of the groups above.
  {
    group: /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(.*)$/m,
    dir: "/sys/fs/cgroup/memory",
    file: "memory.stat",
    limit: /^hierarchical_memory_limit (\d+)$/m,
  },
  { group: /^0::(.*)$/m, dir: "/sys/fs/cgroup", file: "memory.max", limit: /^(\d+)$/m },
];

/**
 * Returns the memory that this process may use: the machine's, or less if a container or a service manager limits it.
 * `root` is the directory that stands for `/`.
 */
export function memoryLimit(files: Pick<Files, "exists" | "open">, machineBytes: number, root = ""): number {
  let limitBytes = machineBytes;
  const read = (path: string): string => systemText(files, root + path);
  const groups = read("/proc/self/cgroup");
  for (const { group, dir, file, limit } of hierarchies) {
    const path = group.exec(groups)?.[1];
    if (path === undefined) continue;
    // Inside of a container the group's path may be the machine's, while the directory shows only the container's groups.
    for (let at = path.replace(/\/$/, ""); ; at = at.slice(0, at.lastIndexOf("/"))) {
      const found = limit.exec(read(`${dir}${at}/${file}`))?.[1];
      if (found !== undefined) limitBytes = Math.min(limitBytes, Number(found));
      if (!at.includes("/")) break;
    }
  }
  return limitBytes;
}
