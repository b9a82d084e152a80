/**
 * Builds and tests the executables of a release for this machine: archives in `dist/release`, made with Bun and Deno.
 * `node scripts/build/release-files.ts [--without-deno]` Deno's base binary must be downloadable otherwise.
 */
import { execFileSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";

const root = join(import.meta.dirname, "../..");
const out = join(root, "dist/release");
const { version }: { version: string } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
const { values } = parseArgs({ options: { "without-deno": { type: "boolean", default: false } } });
const machine = `${process.platform}-${process.arch}`;

const run = (script: string, ...args: readonly string[]): void => {
  execFileSync(process.execPath, [join(root, "scripts", script), ...args], { stdio: "inherit" });
};

/** Packs an executable as `quolite`, with the licences. */
function pack(binary: string, name: string): void {
  const folder = mkdtempSync(join(tmpdir(), "quolite-release-"));
  try {
    copyFileSync(join(root, "dist", binary), join(folder, "quolite"));
    for (const file of ["LICENSE", "third-party-licenses.txt"])
      copyFileSync(join(root, "dist/npm", file), join(folder, file));
    const archive = join(out, `quolite-v${version}-${name}.tar.gz`);
    execFileSync("tar", ["-czf", archive, "-C", folder, "quolite", "LICENSE", "third-party-licenses.txt"]);
    console.log(archive.slice(root.length + 1));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

mkdirSync(out, { recursive: true });
run("build/build.ts");
run("build/compile.ts");
run("check/smoke.ts");
pack("quolite", machine);
if (process.platform === "linux") {
  run("build/compile.ts", "--target", `${machine}-musl`);
  pack(`quolite-${machine}-musl`, `${machine}-musl`);
}
if (!values["without-deno"]) {
  run("build/compile-deno.ts");
  if (!existsSync(join(root, "dist/quolite-deno"))) throw new Error("Deno made no executable");
  run("check/smoke.ts", "--binary", join(root, "dist/quolite-deno"));
  pack("quolite-deno", `${machine}-deno`);
}
