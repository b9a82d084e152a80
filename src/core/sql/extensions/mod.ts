/** sql/extensions: SQL functions beyond SQLite's own: built-in packs that a flag enables, and users' extension files. */
export { type ModuleDescription, ModuleThread } from "./module-thread.ts";
export {
  addedFunctions,
  allPackFunctions,
  type ExtensionFile,
  type Extensions,
  extensionFunctions,
  type FunctionCalls,
  type ScriptPlace,
} from "./packs.ts";
export type {
  AggregateOptions,
  FunctionCall,
  FunctionOptions,
  FunctionRegistry,
  SqlInput,
  SqlValue,
} from "./registry.ts";
export type { ScriptThreadData } from "./script-worker.ts";
export { endChannel } from "./thread-channel.ts";

// Imported lazily, because only the threads that run users' modules need it.
export const importScriptWorker = (): Promise<typeof import("./script-worker.ts")> => import("./script-worker.ts");
