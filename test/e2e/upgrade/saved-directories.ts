import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { gunzipSync } from "node:zlib";

/** Data directories of earlier releases, which `scripts/check/save-data-dirs.ts` made. */
export const savedDirs = join(import.meta.dirname, "../../fixtures/data-folders");

/** Writes the files of a saved data directory to `tempDir` unchanged, and returns its path. */
export function unpack(release: string, id: string, tempDir: string): string {
  const dir = join(savedDirs, release, id);
  for (const entry of readdirSync(dir, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const path = join(entry.parentPath, entry.name);
    const target = join(tempDir, id, path.slice(dir.length).replace(/\.gz$/, ""));
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(target, gunzipSync(readFileSync(path)));
  }
  return join(tempDir, id);
}
