import type { ExtensionPack } from "../../config/mod.ts";
import type { AddedFunction } from "../sqlite/mod.ts";
import type { RunScript, ScriptModule } from "./script.ts";
import type { ScriptThreadData } from "./script-worker.ts";

/** An extension's file. `module`: compiled WASM for the loader, or a `ScriptModule`. */
export interface ExtensionFile {
  readonly name: string;
  readonly module: unknown;
}

/** The extensions of a node. */
export interface Extensions {
  readonly packs: readonly ExtensionPack[];
  readonly files: readonly ExtensionFile[];
}

/** Each pack is loaded on demand: a node without extensions needs none of this code. */
const packs: Readonly<Record<ExtensionPack, () => Promise<readonly AddedFunction[]>>> = {
  crypto: async () => (await import("./crypto.ts")).cryptoFunctions,
  regexp: async () => (await import("./regexp.ts")).regexpFunctions(),
  stats: async () => (await import("./stats.ts")).statsFunctions,
  text: async () => (await import("./text.ts")).textFunctions,
  uuid: async () => (await import("./uuid.ts")).uuidFunctions,
  vector: async () => (await import("./vector.ts")).vectorFunctions,
};

/** Returns the functions of every pack. */
export async function allPackFunctions(): Promise<readonly AddedFunction[]> {
  return (await Promise.all(Object.values(packs).map((load) => load()))).flat();
}

/** Returns the functions of some packs, for one thread. */
export async function extensionFunctions(names: readonly ExtensionPack[]): Promise<readonly AddedFunction[]> {
  return (await Promise.all(names.map((name) => packs[name]()))).flat();
}

/** Runs user-defined functions in SQLite's own thread, while another thread monitors them. */
export interface FunctionCalls {
  /** Whether the function at this index in the list of all functions may run in SQLite's thread. */
  mayRun(place: number): boolean;
  run<Result>(place: number, call: () => Result): Result;
}

/** The means to run functions in another thread. */
interface ScriptThreads {
  /** Starts a thread that calls `runScripts`, and ends the previous thread. */
  start(data: ScriptThreadData): void;
  /** Runs functions in SQLite's thread, which is ten times as fast. Null if that thread must never be terminated. */
  readonly calls: FunctionCalls | null;
}

/**
 * Where user-defined functions run. `here`: in SQLite's thread, which an endless loop would block forever. `nowhere`:
 * every call fails. Otherwise in another thread (`ScriptCaller`).
 */
export type ScriptPlace = "here" | "nowhere" | ScriptThreads;

const isScript = (module: unknown): module is ScriptModule =>
  typeof module === "object" && module !== null && "url" in module;

async function scriptFunctions(
  modules: readonly ScriptModule[],
  place: ScriptPlace,
): Promise<readonly AddedFunction[]> {
  if (modules.length === 0) return [];
  const { loadScripts, runnerFor, sqlFunctions } = await import("./script.ts");
  const urls = modules.map(({ url }) => url);
  if (place === "here") {
    const loaded = await loadScripts(urls);
    const run = runnerFor(loaded);
    return sqlFunctions(loaded, () => run);
  }
  const signatures = modules.flatMap(({ functions }) => functions);
  if (place === "nowhere") {
    return sqlFunctions(signatures, () => () => {
      throw new Error("it runs in another thread");
    });
  }
  const { ScriptCaller } = await import("./script-caller.ts");
  const { start, calls } = place;
  const caller = new ScriptCaller(urls, start);
  const runElsewhere: RunScript = (call, context) => caller.run(call, context);
  if (calls === null) return sqlFunctions(signatures, () => runElsewhere);
  let runHere: RunScript | null = null;
  // Startup does not wait for this import, because a module may be slow to load. The other thread reports errors.
  loadScripts(urls).then(
    (functions) => {
      runHere = runnerFor(functions);
    },
    () => undefined,
  );
  return sqlFunctions(signatures, (place) => {
    const run = runHere;
    if (run === null || !calls.mayRun(place)) return runElsewhere;
    return (call, context) => calls.run(place, () => run(call, context));
  });
}

/** Returns the functions of all packs and JavaScript modules, for one thread. */
export async function addedFunctions(
  { packs, files }: Extensions,
  place: ScriptPlace,
): Promise<readonly AddedFunction[]> {
  const scripts = files.map(({ module }) => module).filter(isScript);
  return [...(await extensionFunctions(packs)), ...(await scriptFunctions(scripts, place))];
}
