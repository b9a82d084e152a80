/**
 * Builds and tests the executables of a release for this machine: archives in `dist/release`, made with Bun and Deno.
 * `node scripts/build/release-files.ts [--without-deno | --only-deno]` Deno's executable needs a download of its base binary.
 */
import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { zipSync } from "fflate";

const root = join(import.meta.dirname, "../..");
const out = join(root, "dist/release");
const { version }: { version: string } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
const { values } = parseArgs({ options: { "without-deno": { type: "boolean" }, "only-deno": { type: "boolean" } } });
const isWindows = process.platform === "win32";
const machine = `${isWindows ? "windows" : process.platform}-${process.arch}`;
const extension = isWindows ? ".exe" : "";
const licences = ["LICENSE", "third-party-licenses.txt"];

const run = (script: string, ...args: readonly string[]): void => {
  execFileSync(process.execPath, [join(root, "scripts", script), ...args], { stdio: "inherit" });
};

/** Packs an executable as `quolite`, with the licences: in a zip file for Windows, and otherwise in a tar file. */
function pack(binary: string, name: string): void {
  const dir = mkdtempSync(join(tmpdir(), "quolite-release-"));
  try {
    const program = `quolite${extension}`;
    copyFileSync(join(root, "dist", binary + extension), join(dir, program));
    for (const file of licences) copyFileSync(join(root, "dist/npm", file), join(dir, file));
    const archive = join(out, `quolite-v${version}-${name}.${isWindows ? "zip" : "tar.gz"}`);
    const files = [program, ...licences];
    if (isWindows)
      writeFileSync(archive, zipSync(Object.fromEntries(files.map((file) => [file, readFileSync(join(dir, file))]))));
    else execFileSync("tar", ["-czf", archive, "-C", dir, ...files]);
    console.log(archive.slice(root.length + 1));
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

mkdirSync(out, { recursive: true });
run("build/build.ts");
if (!values["only-deno"]) {
  run("build/compile.ts");
  run("check/smoke.ts", "--binary", join(root, `dist/quolite${extension}`));
  pack("quolite", machine);
  if (process.platform === "linux") {
    const jit = join(root, "dist/quolite-jit");
    run("build/compile.ts", "--jit", "--out", jit);
    run("check/smoke.ts", "--binary", jit);
    pack("quolite-jit", `${machine}-jit`);
    run("build/compile.ts", "--target", `${machine}-musl`);
    pack(`quolite-${machine}-musl`, `${machine}-musl`);
  }
}
if (!values["without-deno"]) {
  run("build/compile-deno.ts");
  run("check/smoke.ts", "--binary", join(root, `dist/quolite-deno${extension}`));
  pack("quolite-deno", `${machine}-deno`);
}
