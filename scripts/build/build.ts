/**
 * Builds the npm package in `dist/npm`: a bundle with the program and the library for each runtime,
 * and the commands of `package.json`. Builds the console, too, which a node from source needs.
 * `node scripts/build/build.ts` npm runs it after `npm ci`, and when it installs quolite from a git repository.
 */
import { chmodSync, copyFileSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { npmPage } from "./npm-page.ts";
import { bundleClient, bundlePackage } from "./package-bundle.ts";
import { packageTypes } from "./package-types.ts";
import { licenceTexts, thirdParties } from "./third-party.ts";
import { type Engines, findFault, versionCheck } from "./version-check.ts";
import { compileWat } from "./wat-modules.ts";

const root = join(import.meta.dirname, "../..");
const oldest = z.string().regex(/^>=\d+\.\d+$/);
const Manifest = z.looseObject({
  version: z.string(),
  repository: z.looseObject({ url: z.string() }).optional(),
  engines: z.object({ node: oldest, bun: oldest, deno: oldest }),
  bin: z.record(z.string(), z.string()),
});

/** Returns the program that all commands start with. It loads the runtime's own adapter, because Node's lacks the others' workarounds. */
function startProgram(engines: Engines): string {
  const start = (runtime: keyof Engines, main: string): string => `{
${findFault(runtime, engines)}if (fault === null) import("${main}");
else refuse(fault);
}`;
  return `function refuse(fault) {
  console.error(fault);
  process.exitCode = 1;
}
if (process.versions.bun) ${start("bun", "./bun/main.js")}
else if (process.versions.deno) ${start("deno", "./deno/main.js")}
else ${start("node", "./main.js")}
// npx sends SIGTERM only to the shell between it and this process.
const shell = process.ppid;
if (/^\\W?(quolite|rqlited)\\b/.test(process.env.npm_lifecycle_script)) {
  const watch = setInterval(() => {
    if (process.ppid === shell) return;
    clearInterval(watch);
    process.kill(process.pid, "SIGTERM");
  }, 250);
  watch.unref();
}
`;
}

/** Builds the package in a new directory. */
export async function buildPackage(out: string): Promise<void> {
  // The package's root is `dist/npm`.
  const manifest = readFileSync(join(root, "package.json"), "utf8").replaceAll('"./dist/npm/', '"./');
  const {
    private: _,
    files,
    scripts,
    devDependencies,
    allowScripts,
    ...published
  } = Manifest.parse(JSON.parse(manifest));
  rmSync(out, { recursive: true, force: true });
  mkdirSync(out, { recursive: true });
  const bundles = await bundlePackage(out);
  await bundleClient(out);
  for (const [name, text] of Object.entries(packageTypes())) writeFileSync(join(out, `${name}.d.ts`), text);
  copyFileSync(join(root, "LICENSE"), join(out, "LICENSE"));
  const readme = readFileSync(join(root, "README.md"), "utf8");
  writeFileSync(join(out, "README.md"), npmPage(readme, published.version, published.repository?.url));
  writeFileSync(join(out, "third-party-licenses.txt"), licenceTexts(thirdParties(root, bundles)));
  writeFileSync(join(out, "package.json"), `${JSON.stringify(published, null, 2)}\n`);
  for (const [runtime, dir] of [
    ["node", out],
    ["bun", join(out, "bun")],
    ["deno", join(out, "deno")],
  ] as const)
    writeFileSync(join(dir, "version.js"), versionCheck(runtime, published.engines));
  writeFileSync(join(out, "start.js"), startProgram(published.engines));
  for (const file of Object.values(published.bin)) {
    writeFileSync(join(out, file), `#!/usr/bin/env node\nimport "./start.js";\n`);
    chmodSync(join(out, file), 0o755);
  }
  const bytes = Object.keys(bundles[0].outputs).reduce((sum, path) => sum + statSync(join(root, path)).size, 0);
  console.log(`${out}: ${(bytes / 1e6).toFixed(1)} MB of JavaScript`);
}

if (import.meta.main) {
  for (const { path, content } of await Promise.all(
    (["distances", "libc", "page-check", "text-length"] as const).map(compileWat),
  ))
    writeFileSync(path, content);
  await buildPackage(join(root, "dist/npm"));
}
