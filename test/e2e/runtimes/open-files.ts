import { existsSync, readdirSync, readlinkSync } from "node:fs";
import { join } from "node:path";

/** Paths of the files that this process has open, other than the runtime's own. Empty if the system can't list them. */
function openFiles(tempDir: string): readonly string[] {
  const descriptors = "/proc/self/fd";
  if (!existsSync(descriptors)) return [];
  const paths = readdirSync(descriptors).map((name) => {
    try {
      return readlinkSync(join(descriptors, name));
    } catch {
      return "";
    }
  });
  // "/": spare descriptors (see `SpareDescriptors`).
  return paths.filter((path) => path === "/" || path.startsWith(tempDir)).sort();
}

/** Returns the open files once their number is the same for a while: Deno closes those of an ended thread a moment later. */
export async function remainingFiles(tempDir: string): Promise<readonly string[]> {
  let files = openFiles(tempDir);
  for (let equalLooks = 0; equalLooks < 5;) {
    await new Promise((resolve) => setTimeout(resolve, 100));
    const now = openFiles(tempDir);
    equalLooks = now.length === files.length ? equalLooks + 1 : 0;
    files = now;
  }
  return files;
}
