/** sql/extensions: functions beyond SQLite's own: packs that a flag turns on, and files of users. */
export { type ModuleDescription, ModuleThread } from "./module-thread.ts";
export {
  addedFunctions,
  describeModule,
  type ExtensionFile,
  type ExtensionPack,
  type Extensions,
  extensionFunctions,
  type FunctionCalls,
  runScripts,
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
export type { ScriptThreadData } from "./script-program.ts";
export { endChannel } from "./thread-channel.ts";
