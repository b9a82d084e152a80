/** sql/wasm: reads WASM's binary format, and adds checks to a module's loops so that any of its functions can be stopped. */
export { connectChecks, withExtensionChecks, withSqliteChecks } from "./loop-checks.ts";
export { WasmReader } from "./wasm-reader.ts";
