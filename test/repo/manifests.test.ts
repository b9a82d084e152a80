import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { z } from "zod";

const root = join(import.meta.dirname, "../..");
const read = (path: string): string => readFileSync(join(root, path), "utf8");

const names = z.record(z.string(), z.string());
const npm = z
  .object({
    dependencies: names.optional(),
    version: z.string(),
    scripts: names,
    devDependencies: names,
    allowScripts: z.record(z.string(), z.boolean()),
  })
  .parse(JSON.parse(read("package.json")));
const deno = z.object({ nodeModulesDir: z.literal("manual"), tasks: names }).parse(JSON.parse(read("deno.json")));
const locked = z.object({
  version: z.string(),
  packages: z.record(
    z.string(),
    z.object({
      version: z.string().optional(),
      resolved: z.string().optional(),
      hasInstallScript: z.boolean().optional(),
    }),
  ),
});
const lock = locked.parse(JSON.parse(read("package-lock.json")));

test("every script file that package.json or deno.json names exists", () => {
  for (const command of [...Object.values(npm.scripts), ...Object.values(deno.tasks)]) {
    for (const [file] of command.matchAll(/\b(?:scripts|src)\/[\w/.-]+\.ts\b/g))
      expect(existsSync(join(root, file)), file).toBe(true);
  }
});

test("dependency versions are pinned exactly, and match package-lock.json", () => {
  for (const [name, wanted] of Object.entries(npm.devDependencies)) {
    // A package may have another name here.
    const version = wanted.replace(/^npm:.+@/, "");
    expect(version, name).toMatch(/^\d+\.\d+\.\d+(?:-[\w.]+)?$/);
    expect(lock.packages[`node_modules/${name}`]?.version, name).toBe(version);
  }
  expect(lock.version).toBe(npm.version);
});

test("the published package has no dependencies, because it is a bundle", () => {
  expect(npm.dependencies).toBeUndefined();
});

test("package-lock.json contains no registry URLs", () => {
  expect(Object.values(lock.packages).filter((entry) => entry.resolved !== undefined)).toEqual([]);
  expect(read("package-lock.json")).not.toMatch(/"resolved"/);
});

test("allowScripts allows or denies every package that has an install script", () => {
  const decided = new Set(Object.keys(npm.allowScripts));
  for (const [path, entry] of Object.entries(lock.packages)) {
    const name = path.replace(/^.*node_modules\//, "");
    if (entry.hasInstallScript === true && name !== "fsevents") expect(decided, name).toContain(name);
  }
});

test("each module of the core is type-checked either with the web's types or without them", () => {
  const project = z.object({ include: z.array(z.string()), exclude: z.array(z.string()).optional() });
  const [core, web] = ["tsconfig.plain.json", "tsconfig.json"].map((name) =>
    project.parse(JSON.parse(read(`src/core/${name}`))),
  );
  expect(core?.exclude).toEqual(web?.include);
  for (const dir of web?.include ?? []) expect(existsSync(join(root, "src/core", dir)), dir).toBe(true);
});
