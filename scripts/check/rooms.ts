/**
 * Checks the imports of the architecture. A folder with a `mod.ts` is a room. `src/core` has two levels of them: `base`,
 * `storage/log`. A room imports other rooms only where `room-table.ts` allows it, and only their `mod.ts`. Neither the rooms
 * nor the top-level folders import each other in a cycle, types included. Runtimes never import each other.
 * Prints the graph. `node scripts/check/rooms.ts`
 */
import { dirname, join } from "node:path";
import { type Room, table } from "./room-table.ts";
import { type Finding, importsOf, lineAt, readSources, report, type SourceFile } from "./source-text.ts";

/** `web` has only the client, for browsers and edge functions. */
/** A larger room has more than one purpose. */
const filesMax = 40;

const runtimes = ["node", "bun", "deno", "web"];

/** The rooms outside `src/core`: code that the adapters of several runtimes share. */
const shared = ["runtime/shared", "runtime/http"];

/** The program of the console's page. It knows a node only by its HTTP API. */
const browser = "src/console/";

const folderOf = (room: string): string => (shared.includes(room) ? `src/${room}` : `src/core/${room}`);

/** The top-level folder of a room. */
const topOf = (room: string): string => room.split("/")[0] ?? room;

type Place =
  | { readonly kind: "room"; readonly name: string }
  | { readonly kind: "runtime"; readonly name: string }
  | { readonly kind: "elsewhere" };

function placeOf(path: string): Place {
  const [top, kind, ...folders] = path.split("/").slice(0, -1);
  if (top !== "src" || folders.length === 0) return { kind: "elsewhere" };
  const name = folders.join("/");
  if (kind === "core") return { kind: "room", name };
  if (kind !== "runtime") return { kind: "elsewhere" };
  const room = `runtime/${name}`;
  return shared.includes(room) ? { kind: "room", name: room } : { kind: "runtime", name: folders[0] ?? "" };
}

const packageOf = (specifier: string): string =>
  specifier
    .split("/")
    .slice(0, specifier.startsWith("@") ? 2 : 1)
    .join("/");

const isRuntimeModule = (specifier: string): boolean => /^(?:node|bun|npm|jsr|https?):|^bun$/.test(specifier);

/** Returns the mistake in one import of one file, or null. */
function judge(path: string, specifier: string, typeOnly: boolean): string | null {
  const target = join(dirname(path), specifier);
  if (path.startsWith(browser))
    return (target.startsWith(browser) || /^src\/core\/tabular\/\w+\/mod\.ts$/.test(target)) &&
      !isRuntimeModule(specifier)
      ? null
      : "the console imports its own files, the rooms of tabular, and packages only";
  if (path === "src/core/api/console/files.ts" && target === "dist/console/files.js") return null;
  const from = placeOf(path);
  if (from.kind === "elsewhere")
    return `${path} lies outside the rooms; put it in a room of src/core or in src/runtime/<runtime>`;
  if (!specifier.startsWith(".")) {
    if (from.kind === "runtime") return null;
    if (isRuntimeModule(specifier))
      return `core is neutral: take what "${specifier}" gives through a port of src/core/ports`;
    const allowed = table[from.name]?.packages ?? [];
    return allowed.includes(packageOf(specifier))
      ? null
      : `room ${from.name} may not import the package "${specifier}"`;
  }
  if (!/\.(?:ts|json|wasm)$/.test(specifier)) return `write the file's ending: "${specifier}.ts"`;
  // The version stands only there.
  if (target === "package.json") return null;
  const to = placeOf(target);
  if (from.kind === "runtime") {
    if (to.kind === "runtime") {
      return to.name === from.name
        ? null
        : `a runtime never imports another: move what both need to src/runtime/shared`;
    }
    if (to.kind === "room") return target.endsWith("/mod.ts") ? null : `enter room ${to.name} through its mod.ts`;
    return "a runtime imports rooms, its own files and packages only";
  }
  if (to.kind === "room" && to.name === from.name) {
    return target.endsWith("/mod.ts") ? "inside a room import the file itself, not the room's door" : null;
  }
  if (to.kind !== "room" || (shared.includes(to.name) && !shared.includes(from.name)))
    return `core imports core only; hand "${specifier}" in through a port`;
  if (!target.endsWith("/mod.ts")) return `enter room ${to.name} through its mod.ts`;
  const room = table[from.name];
  if (room?.rooms.includes(to.name) || (typeOnly && room?.types?.includes(to.name))) return null;
  if (room?.types?.includes(to.name))
    return `room ${from.name} may import only types of ${to.name}: write "import type"`;
  return `room ${from.name} may not import room ${to.name} (the arrows are in scripts/check/room-table.ts)`;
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

/** Returns the cycles among the rooms of a table, and among their top-level folders. Types count. */
export function tableCycles(rooms: Readonly<Record<string, Room>>): readonly (readonly string[])[] {
  const inner = new Map<string, readonly string[]>();
  const outer = new Map<string, readonly string[]>();
  for (const [name, { rooms: values, types = [] }] of Object.entries(rooms)) {
    const top = topOf(name);
    const imported = [...values, ...types];
    inner.set(name, imported);
    outer.set(top, [...(outer.get(top) ?? []), ...imported.map(topOf).filter((other) => other !== top)]);
  }
  return [...cycles(inner), ...cycles(outer)];
}

/** Checks the sources under `src/`. */
export function checkRooms(sources: readonly SourceFile[]): readonly Finding[] {
  const findings: Finding[] = [];
  const edges = new Map<string, string[]>();
  const seen = new Map<string, SourceFile | null>();
  for (const source of sources) {
    if (source.path.endsWith(".d.ts")) continue;
    const place = placeOf(source.path);
    if (place.kind === "room") {
      if (!seen.has(place.name)) seen.set(place.name, null);
      if (source.path === `${folderOf(place.name)}/mod.ts`) seen.set(place.name, source);
    }
    if (place.kind === "runtime" && !runtimes.includes(place.name)) {
      findings.push({ path: source.path, line: 1, message: `the runtimes are ${runtimes.join(", ")}` });
    }
    const files: string[] = [];
    for (const { specifier, typeOnly, line } of importsOf(source.text)) {
      const message = judge(source.path, specifier, typeOnly);
      if (message !== null) findings.push({ path: source.path, line, message });
      if (!typeOnly && specifier.startsWith(".")) files.push(join(dirname(source.path), specifier));
    }
    edges.set(source.path, files);
  }
  for (const [name, door] of seen) {
    const path = `${folderOf(name)}/mod.ts`;
    if (table[name] === undefined) {
      findings.push({
        path,
        line: 1,
        message: `room ${name} has no arrows yet: add it to the table in scripts/check/room-table.ts`,
      });
    }
    if (name.split("/").length > 2) findings.push({ path, line: 1, message: `rooms have two levels at most: ${name}` });
    const files = sources.filter((source) => dirname(source.path) === folderOf(name)).length;
    if (files > filesMax)
      findings.push({ path, line: 1, message: `room ${name} has ${files} files: find its two purposes` });
    if (door === null) findings.push({ path, line: 1, message: `room ${name} has no door: write its mod.ts` });
    else if (!door.text.startsWith(`/** ${name}: `) && !door.text.startsWith(`/**\n * ${name}: `)) {
      findings.push({ path, line: 1, message: `begin with the room's purpose: /** ${name}: one sentence. */` });
    }
  }
  for (const cycle of tableCycles(table)) {
    findings.push({
      path: "scripts/check/room-table.ts",
      line: 1,
      message: `the table has a cycle: ${cycle.join(" -> ")}`,
    });
  }
  for (const cycle of cycles(edges)) {
    findings.push({ path: cycle[0] ?? "", line: 1, message: `import cycle: ${cycle.join(" -> ")}` });
  }
  return findings;
}

/** Returns the rooms with their files, lines and actual imports. */
export function drawRooms(sources: readonly SourceFile[]): string {
  const names = Object.keys(table);
  const lines: string[] = [];
  for (const name of names) {
    const own = sources.filter(({ path }) => dirname(path) === folderOf(name));
    if (own.length === 0) continue;
    const used = new Set<string>();
    for (const source of own) {
      for (const { specifier } of importsOf(source.text)) {
        const to = specifier.startsWith(".") ? placeOf(join(dirname(source.path), specifier)) : null;
        if (to?.kind === "room" && to.name !== name) used.add(to.name);
      }
    }
    const size = own.reduce((sum, source) => sum + lineAt(source.text, source.text.length) - 1, 0);
    const arrows = names.filter((other) => used.has(other)).join(" ");
    lines.push(
      `${name.padEnd(20)}${String(own.length).padStart(3)} files ${String(size).padStart(6)} lines  -> ${arrows || "nothing"}`,
    );
  }
  return lines.join("\n");
}

if (import.meta.main) {
  const sources = readSources(join(import.meta.dirname, "../.."), ["src"]);
  console.log(drawRooms(sources));
  process.exitCode = report(checkRooms(sources), "rooms: every arrow points where it may");
}
