/**
 * Installs the packages of the lock file if some are missing or outdated. npm runs it before the scripts that people run in a fresh
 * clone. It is JavaScript because the machine's own Node may be too old for TypeScript: Node 26 is one of these packages.
 */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));
const has = (path) => existsSync(join(root, path));
const read = (path) => JSON.parse(readFileSync(join(root, path), "utf8"));

/** Optional packages are those for other systems. */
const isInstalled = ([path, { version, optional }]) =>
  has(join(path, "package.json")) ? read(join(path, "package.json")).version === version : optional === true;

// An installation builds the console last, so an interrupted one lacks it.
if (!has("dist/console/files.js") || !Object.entries(read("package-lock.json").packages).every(isInstalled)) {
  console.error("Installing packages into node_modules. This happens once, and takes a minute or two.");
  // npm would warn of the machine's Node, on which nothing runs afterwards. The standard output stays free for `npm start -- sql`.
  // The options of `npm pack --dry-run` would be inherited.
  const command = "npm install --no-save --no-dry-run --include=dev --loglevel=error";
  // On Windows npm is a batch file, which needs a shell.
  const { status, error } = spawnSync(command, { shell: true, cwd: root, stdio: ["ignore", 2, 2] });
  if (error !== undefined) throw error;
  process.exitCode = status ?? 1;
}
