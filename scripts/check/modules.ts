/**
 * Checks the import rules of the architecture, and prints the module graph. `node scripts/check/modules.ts`
 *
 * A module is a directory with a `mod.ts`, at most two levels below `src/core`, such as `base` or `storage/log`. It may
 * import only the modules that `module-table.ts` lists for it, and only through their `mod.ts`. There are no cycles
 * between files, modules or top-level directories, counting type imports and dynamic imports. Runtimes never import
 * each other.
 */
import { dirname, join } from "node:path/posix";
import { type Module, table } from "./module-table.ts";
import { type Finding, importsOf, lineAt, readSources, report, type SourceFile } from "./source-text.ts";

/** A module with more files probably has more than one purpose. */
const filesMax = 40;

/** `web` has only the client, for browsers and edge functions. */
const runtimes = ["node", "bun", "deno", "web"];

/** The modules outside `src/core`: the adapter that all runtimes share, which may import `node:` modules. */
const shared = ["runtime/shared", "runtime/http"];

/** The console runs in a browser and knows a node only through its HTTP API. */
const browser = "src/console/";

const dirOf = (module: string): string => (shared.includes(module) ? `src/${module}` : `src/core/${module}`);

/** The top-level directory of a module. */
const topOf = (module: string): string => module.split("/")[0] ?? module;

type Place =
  | { readonly kind: "module"; readonly name: string }
  | { readonly kind: "runtime"; readonly name: string }
  | { readonly kind: "elsewhere" };

function placeOf(path: string): Place {
  const [top, kind, ...dirs] = path.split("/").slice(0, -1);
  if (top !== "src" || dirs.length === 0) return { kind: "elsewhere" };
  const name = dirs.join("/");
  if (kind === "core") return { kind: "module", name };
  if (kind !== "runtime") return { kind: "elsewhere" };
  const module = `runtime/${name}`;
  return shared.includes(module) ? { kind: "module", name: module } : { kind: "runtime", name: dirs[0] ?? "" };
}

const packageOf = (specifier: string): string =>
  specifier
    .split("/")
    .slice(0, specifier.startsWith("@") ? 2 : 1)
    .join("/");

const isRuntimeModule = (specifier: string): boolean => /^(?:node|bun|npm|jsr|https?):|^bun$/.test(specifier);

/** Returns the rule that an import violates, or null. */
function judge(path: string, specifier: string, typeOnly: boolean): string | null {
  const target = join(dirname(path), specifier);
  if (path.startsWith(browser))
    return (target.startsWith(browser) ||
      /^src\/core\/(?:tabular\/\w+|sql\/words|client\/protocol)\/mod\.ts$/.test(target)) &&
      !isRuntimeModule(specifier)
      ? null
      : "the console may import only its own files, packages, and the modules tabular/*, sql/words and client/protocol";
  if (path === "src/core/api/console/files.ts" && target === "dist/console/files.js") return null;
  const from = placeOf(path);
  if (from.kind === "elsewhere")
    return `${path} lies outside the modules; put it in a module of src/core or in src/runtime/<runtime>`;
  if (!specifier.startsWith(".")) {
    if (from.kind === "runtime") return null;
    if (shared.includes(from.name) && specifier.startsWith("node:")) return null;
    if (isRuntimeModule(specifier)) return `core is neutral: use "${specifier}" through a port of src/core/ports`;
    const allowed = table[from.name]?.packages ?? [];
    return allowed.includes(packageOf(specifier))
      ? null
      : `module ${from.name} may not import the package "${specifier}"`;
  }
  if (!/\.(?:ts|json|wasm)$/.test(specifier)) return `add the file extension: "${specifier}.ts"`;
  // The version number is kept only there.
  if (target === "package.json") return null;
  const to = placeOf(target);
  if (from.kind === "runtime") {
    // Not exported by `mod.ts`, because the bundle of every worker would then contain the SSH and HTTP clients.
    if (target === "src/runtime/shared/ports.ts") return null;
    if (to.kind === "runtime") {
      return to.name === from.name
        ? null
        : `a runtime never imports another: move what both need to src/runtime/shared`;
    }
    if (to.kind === "module") return target.endsWith("/mod.ts") ? null : `import module ${to.name} through its mod.ts`;
    return "a runtime imports modules, its own files and packages only";
  }
  if (to.kind === "module" && to.name === from.name) {
    return target.endsWith("/mod.ts") ? "inside a module import the file itself, not the module's entry" : null;
  }
  if (to.kind !== "module" || (shared.includes(to.name) && !shared.includes(from.name)))
    return `core imports core only; pass "${specifier}" in through a port`;
  if (!target.endsWith("/mod.ts")) return `import module ${to.name} through its mod.ts`;
  const module = table[from.name];
  if (module?.modules.includes(to.name) || (typeOnly && module?.types?.includes(to.name))) return null;
  if (module?.types?.includes(to.name))
    return `module ${from.name} may import only types of ${to.name}: write "import type"`;
  return `module ${from.name} may not import module ${to.name} (the allowed imports are in scripts/check/module-table.ts)`;
}

/** Returns the cycles of a graph, each once. */
function cycles(edges: ReadonlyMap<string, readonly string[]>): readonly (readonly string[])[] {
  const found: (readonly string[])[] = [];
  const state = new Map<string, "open" | "done">();
  const path: string[] = [];
  const visit = (file: string): void => {
    if (state.get(file) === "done") return;
    if (state.get(file) === "open") {
      found.push([...path.slice(path.indexOf(file)), file]);
      return;
    }
    state.set(file, "open");
    path.push(file);
    for (const next of edges.get(file) ?? []) visit(next);
    path.pop();
    state.set(file, "done");
  };
  for (const file of edges.keys()) visit(file);
  return found;
}

/** Returns the cycles among the modules of a table, and among their top-level directories. Type imports count. */
export function tableCycles(modules: Readonly<Record<string, Module>>): readonly (readonly string[])[] {
  const inner = new Map<string, readonly string[]>();
  const outer = new Map<string, readonly string[]>();
  for (const [name, { modules: values, types = [] }] of Object.entries(modules)) {
    const top = topOf(name);
    const imported = [...values, ...types];
    inner.set(name, imported);
    outer.set(top, [...(outer.get(top) ?? []), ...imported.map(topOf).filter((other) => other !== top)]);
  }
  return [...cycles(inner), ...cycles(outer)];
}

/** Checks the sources under `src/`. */
export function checkModules(sources: readonly SourceFile[]): readonly Finding[] {
  const findings: Finding[] = [];
  const edges = new Map<string, string[]>();
  const seen = new Map<string, SourceFile | null>();
  for (const source of sources) {
    if (source.path.endsWith(".d.ts")) continue;
    const place = placeOf(source.path);
    if (place.kind === "module") {
      if (!seen.has(place.name)) seen.set(place.name, null);
      if (source.path === `${dirOf(place.name)}/mod.ts`) seen.set(place.name, source);
    }
    if (place.kind === "runtime" && !runtimes.includes(place.name)) {
      findings.push({ path: source.path, line: 1, message: `the runtimes are ${runtimes.join(", ")}` });
    }
    const files: string[] = [];
    for (const { specifier, typeOnly, line } of importsOf(source.text)) {
      const message = judge(source.path, specifier, typeOnly);
      if (message !== null) findings.push({ path: source.path, line, message });
      if (specifier.startsWith(".")) files.push(join(dirname(source.path), specifier));
    }
    edges.set(source.path, files);
  }
  for (const [name, entry] of seen) {
    const path = `${dirOf(name)}/mod.ts`;
    if (table[name] === undefined) {
      findings.push({
        path,
        line: 1,
        message: `module ${name} is not listed yet: add it to the table in scripts/check/module-table.ts`,
      });
    }
    if (name.split("/").length > 2)
      findings.push({ path, line: 1, message: `modules have two levels at most: ${name}` });
    const files = sources.filter((source) => dirname(source.path) === dirOf(name)).length;
    if (files > filesMax)
      findings.push({ path, line: 1, message: `module ${name} has ${files} files: split it by purpose` });
    if (entry === null)
      findings.push({ path, line: 1, message: `module ${name} has no entry point: write its mod.ts` });
    else if (!entry.text.startsWith(`/** ${name}: `) && !entry.text.startsWith(`/**\n * ${name}: `)) {
      findings.push({ path, line: 1, message: `begin with the module's purpose: /** ${name}: one sentence. */` });
    }
  }
  for (const cycle of tableCycles(table)) {
    findings.push({
      path: "scripts/check/module-table.ts",
      line: 1,
      message: `the table has a cycle: ${cycle.join(" -> ")}`,
    });
  }
  for (const cycle of cycles(edges)) {
    findings.push({ path: cycle[0] ?? "", line: 1, message: `import cycle: ${cycle.join(" -> ")}` });
  }
  return findings;
}

/** Returns the modules with their files, lines and actual imports. */
export function drawModules(sources: readonly SourceFile[]): string {
  const names = Object.keys(table);
  const lines: string[] = [];
  for (const name of names) {
    const own = sources.filter(({ path }) => dirname(path) === dirOf(name));
    if (own.length === 0) continue;
    const used = new Set<string>();
    for (const source of own) {
      for (const { specifier } of importsOf(source.text)) {
        const to = specifier.startsWith(".") ? placeOf(join(dirname(source.path), specifier)) : null;
        if (to?.kind === "module" && to.name !== name) used.add(to.name);
      }
    }
    const size = own.reduce((sum, source) => sum + lineAt(source.text, source.text.length) - 1, 0);
    const imported = names.filter((other) => used.has(other)).join(" ");
    lines.push(
      `${name.padEnd(20)}${String(own.length).padStart(3)} files ${String(size).padStart(6)} lines  -> ${imported || "nothing"}`,
    );
  }
  return lines.join("\n");
}

if (import.meta.main) {
  const sources = readSources(`${import.meta.dirname}/../..`, ["src"]);
  if (process.argv.includes("--graph")) console.log(drawModules(sources));
  process.exitCode = report(checkModules(sources), "modules: all imports are allowed");
}
