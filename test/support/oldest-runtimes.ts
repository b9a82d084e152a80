/** The oldest versions of Node, Bun and Deno that `package.json` promises. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { cachedDir, run } from "./package-cache.ts";

/** Installs them from npm, and returns the directory that has their `node_modules`. */
export function installOldestRuntimes(): Promise<string> {
  const versions = Object.entries(manifest.engines).map(([name, range]) => [name, `${range.slice(2)}.0`]);
  return cachedDir(versions.flat().join("-"), async (dir) => {
    const { allowScripts } = manifest;
    writeFileSync(
      join(dir, "package.json"),
      JSON.stringify({ dependencies: Object.fromEntries(versions), allowScripts }),
    );
    await run(["npm", "install", "--no-audit", "--no-fund"], {}, dir);
  });
}
