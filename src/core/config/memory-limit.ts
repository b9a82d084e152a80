import { cgroupMemoryLimit } from "../base/mod.ts";
import { FileError, type Files, readLenientText } from "../ports/mod.ts";

/** Returns the text of a file in which the system describes itself. Empty if it is missing or hidden from this process. */
export function systemText(files: Pick<Files, "exists" | "open">, path: string): string {
  try {
    return readLenientText(files, path) ?? "";
  } catch (error) {
    if (error instanceof FileError) return "";
    throw error;
  }
}

/**
 * Returns the memory that this process may use: the machine's, or less if a container or a service manager limits it.
 * `root` is the directory that stands for `/`.
 */
export function memoryLimit(files: Pick<Files, "exists" | "open">, machineBytes: number, root = ""): number {
  const limitBytes = cgroupMemoryLimit((path) => systemText(files, root + path));
  return Math.min(machineBytes, limitBytes);
}

/** Like `memoryLimit`, but ignores `memory.high`, above which the process is only slowed down. */
export function hardMemoryLimit(files: Pick<Files, "exists" | "open">, machineBytes: number): number {
  const limitBytes = cgroupMemoryLimit((path) => (path.endsWith("/memory.high") ? "" : systemText(files, path)));
  return Math.min(machineBytes, limitBytes);
}
