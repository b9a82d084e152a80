/**
 * Writes the commit of a release into the source, and its repository into `package.json`. Changes the checkout.
 * `node scripts/build/release-stamp.ts v0.1.0` The tag must be that of the version.
 */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "../..");
const source = join(root, "src/core/base/build-info.ts");
const [tag = ""] = process.argv.slice(2);
const git = (...args: readonly string[]): string => execFileSync("git", args, { cwd: root, encoding: "utf8" }).trim();

let text = readFileSync(source, "utf8");
if (!text.includes(`version: "${tag}"`)) throw new Error(`the tag ${tag} is not the version in ${source}`);
const values = { commit: git("rev-parse", "HEAD"), buildTime: git("show", "--no-patch", "--format=%cI") };
for (const [name, value] of Object.entries(values)) {
  const stamped = text.replace(`${name}: "unknown"`, `${name}: "${value}"`);
  if (stamped === text) throw new Error(`${source} has no unknown ${name}`);
  text = stamped;
}
writeFileSync(source, text);

const repository = process.env.GITHUB_REPOSITORY;
if (repository !== undefined)
  execFileSync(
    "npm",
    ["pkg", "set", "repository.type=git", `repository.url=git+https://github.com/${repository}.git`],
    { cwd: root, stdio: "inherit" },
  );
console.log(`${tag}: commit ${values.commit} of ${values.buildTime}`);
