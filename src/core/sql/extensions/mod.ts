/** sql/extensions: functions beyond SQLite's own: packs that a flag turns on, and files of users. */
export { type ModuleDescription, ModuleThread } from "./module-thread.ts";
export {
  addedFunctions,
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

// Only the threads for users' modules load this program.
export const importScriptWorker = (): Promise<typeof import("./script-worker.ts")> => import("./script-worker.ts");
