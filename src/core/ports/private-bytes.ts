import { FileError, type Files } from "./files.ts";
import { readText } from "./text-file.ts";

/** Returns the memory of this process that the system can't reclaim, or 0 if the system doesn't tell. */
export function privateBytes(files: Pick<Files, "exists" | "open">): number {
  try {
    const status = readText(files, "/proc/self/status") ?? "";
    return 1024 * Number(/^RssAnon:\s+(\d+) kB$/m.exec(status)?.[1] ?? 0);
  } catch (error) {
    if (error instanceof FileError) return 0;
    throw error;
  }
}
