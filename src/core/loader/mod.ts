/** loader: reads extension files, and links C extensions, compiled as position-independent WASM, into SQLite's WASM build. */

export { ExtensionHost } from "./extension-host.ts";
export { readExtensions, slowExtensionsWarning } from "./extension-paths.ts";
export { compileExtension } from "./side-module.ts";
