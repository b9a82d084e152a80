/** Application directories with the packed quolite package and other packages from npm. */
import { createHash } from "node:crypto";
import { cpSync, mkdtempSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { installed, packageFolder } from "../../support/installed-package.ts";
import { cachedFolder } from "../../support/package-cache.ts";
import { npmInstall } from "./packages.ts";

/**
 * Returns a new directory, which the caller deletes. It has quolite, and these packages from the cache. Bundlers need copies, because they
 * follow no links out of a project.
 */
export async function application(packages: readonly string[], how: "links" | "copies"): Promise<string> {
  const digest = createHash("sha256").update(packages.join()).digest("hex").slice(0, 8);
  const install = (folder: string) => npmInstall(folder, packages, "2026-12-25", how === "links" ? 240_000 : 900_000);
  const cached = join(await cachedFolder(`${packages[0]}-${digest}`, install), "node_modules");
  if (how === "copies") {
    const home = installed(packageFolder);
    cpSync(cached, join(home, "node_modules"), { recursive: true, verbatimSymlinks: true });
    return home;
  }
  const home = mkdtempSync(join(tmpdir(), "quolite-application-"));
  cpSync(packageFolder, join(home, "node_modules/quolite"), { recursive: true });
  writeFileSync(join(home, "package.json"), '{"type":"module"}');
  for (const name of readdirSync(cached)) symlinkSync(join(cached, name), join(home, "node_modules", name));
  return home;
}
