/**
 * Writes the commit of a release into the source, its repository into `package.json`, and its part of the changelog into
 * `dist/release-notes.md`. Changes the checkout.
 * `node scripts/build/release-stamp.ts v1.2.3` The tag must be that of the version.
 */
import { execFileSync, execSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "../../src/core/base/mod.ts";

const root = join(import.meta.dirname, "../..");
const source = join(root, "src/core/base/build-info.ts");
const [tag = ""] = process.argv.slice(2);
const git = (...args: readonly string[]): string => execFileSync("git", args, { cwd: root, encoding: "utf8" }).trim();

if (tag !== build.version) throw new Error(`expected the tag ${build.version}, as in package.json, found "${tag}"`);
const section = readFileSync(join(root, "CHANGELOG.md"), "utf8")
  .split(/^## /m)
  .find((part) => part.startsWith(`${tag.slice(1)} `));
const [, notes] = /^\S+ \(\d{4}-\d\d-\d\d\)\n+(.+)/s.exec(section ?? "") ?? [];
if (notes === undefined) throw new Error(`expected a section "## ${tag.slice(1)} (YYYY-MM-DD)" in CHANGELOG.md`);
mkdirSync(join(root, "dist"), { recursive: true });
writeFileSync(join(root, "dist/release-notes.md"), notes);

let text = readFileSync(source, "utf8");
const values = { commit: git("rev-parse", "HEAD"), buildTime: git("show", "--no-patch", "--format=%cI") };
for (const [name, value] of Object.entries(values)) {
  const stamped = text.replace(`${name}: "unknown"`, `${name}: "${value}"`);
  if (stamped === text) throw new Error(`${source} has no unknown ${name}`);
  text = stamped;
}
writeFileSync(source, text);

const repository = process.env.GITHUB_REPOSITORY;
// On Windows npm is a batch file, which needs a shell.
if (repository !== undefined)
  execSync(`npm pkg set repository.type=git repository.url=git+https://github.com/${repository}.git`, {
    cwd: root,
    stdio: "inherit",
  });
console.log(`${tag}: commit ${values.commit} of ${values.buildTime}`);
