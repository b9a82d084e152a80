import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

/** Folder with the npm package of this checkout. `test/support/node-program.ts` builds it before all tests. */
export const packageFolder = dirname(process.env.QUOLITE_NODE_PROGRAM ?? "");

/** Packs a folder as npm does, and installs the archive into a new one. Returns the new folder, which the caller deletes. */
export function installed(folder: string): string {
  const home = mkdtempSync(join(tmpdir(), "quolite-installed-"));
  execFileSync("npm", ["pack", "--ignore-scripts", "--pack-destination", home, folder], { stdio: "pipe" });
  const [archive = ""] = readdirSync(home);
  execFileSync("npm", ["install", "--offline", "--prefix", home, join(home, archive)], { stdio: "pipe" });
  return home;
}
