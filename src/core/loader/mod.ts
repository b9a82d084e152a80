/** loader: reads the files of extensions, and starts those in C, compiled as position-independent WASM, in SQLite's WASM build. */

export { ExtensionHost } from "./extension-host.ts";
export { readExtensions } from "./extension-paths.ts";
export { compileExtension } from "./side-module.ts";
