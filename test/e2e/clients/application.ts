/** Application directories with the packed quolite package and other packages from npm. */
import { createHash } from "node:crypto";
import { cpSync, mkdtempSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { installed, packageDir } from "../../support/installed-package.ts";
import { cachedDir } from "../../support/package-cache.ts";
import { npmInstall } from "./packages.ts";

/**
 * Returns a new directory, which the caller deletes. It has quolite, and these packages from the cache. Bundlers need copies, because they
 * follow no links out of a project.
 */
export async function application(packages: readonly string[], how: "links" | "copies"): Promise<string> {
  const digest = createHash("sha256").update(packages.join()).digest("hex").slice(0, 8);
  const install = (dir: string) => npmInstall(dir, packages, "2027-01-05", how === "links" ? 240_000 : 900_000);
  const cached = join(await cachedDir(`${packages[0]}-${digest}`, install), "node_modules");
  if (how === "copies") {
    const tempDir = installed(packageDir);
    cpSync(cached, join(tempDir, "node_modules"), { recursive: true, verbatimSymlinks: true });
    return tempDir;
  }
  const tempDir = mkdtempSync(join(tmpdir(), "quolite-application-"));
  cpSync(packageDir, join(tempDir, "node_modules/quolite"), { recursive: true });
  writeFileSync(join(tempDir, "package.json"), '{"type":"module"}');
  for (const name of readdirSync(cached)) symlinkSync(join(cached, name), join(tempDir, "node_modules", name));
  return tempDir;
}
