import type { Files, Process } from "../ports/mod.ts";
import { memoryLimit, systemText } from "./memory-limit.ts";

/** Limit below which large pieces of the program's file push each other out of memory. */
const smallMemoryBytes = 256 * 1024 * 1024;
/** Linux's own default is 128. */
const readAheadKbMax = 1024;

/**
 * Returns a warning if the disk with the program's file reads ahead so much that a node with little memory would do little
 * else. `root` is the directory that stands for `/`.
 */
export function readAheadWarning(
  files: Pick<Files, "exists" | "open">,
  { executable: program, machineMemoryBytes }: Pick<Process, "executable" | "machineMemoryBytes">,
  root = "",
): string | null {
  if (memoryLimit(files, machineMemoryBytes, root) >= smallMemoryBytes) return null;
  const device = deviceOf(program, systemText(files, `${root}/proc/self/mountinfo`));
  if (device === null) return null;
  // A partition has the settings of its disk.
  for (const disk of [device, `${device}/..`]) {
    const path = `/sys/dev/block/${disk}/queue/read_ahead_kb`;
    const readAheadKb = Number(systemText(files, root + path));
    if (readAheadKb > readAheadKbMax)
      return `the disk with ${program} reads ahead ${readAheadKb} KB, which is slow with little memory; write 128 into ${path}`;
  }
  return null;
}

/** Returns the numbers of the device that has a file, such as `8:1`. `mounts` is the text of `/proc/self/mountinfo`. */
function deviceOf(path: string, mounts: string): string | null {
  let device: string | null = null;
  let longest = 0;
  for (const line of mounts.split("\n")) {
    const [, , numbers = "", , escaped = ""] = line.split(" ");
    const point = escaped.replace(/\\(\d{3})/g, (_all, octal: string) =>
      String.fromCharCode(Number.parseInt(octal, 8)),
    );
    if (point.length < longest || !`${path}/`.startsWith(point.endsWith("/") ? point : `${point}/`)) continue;
    longest = point.length;
    device = numbers;
  }
  return device;
}
