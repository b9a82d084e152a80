import { enableCompileCache, flushCompileCache } from "node:module";
import process from "node:process";
import { fileURLToPath } from "node:url";

const directory = fileURLToPath(new URL("../../../node_modules/.cache/quolite", import.meta.url));
/** The cache is written once the node has started, since a killed process would never write it. */
const flushAfterMs = 2_000;

/**
 * Caches compiled modules, since compiling TypeScript dominates a start from source. Import this file first, because only later
 * dynamic imports use the cache. Threads find it through the environment. The published bundle is JavaScript, and needs none.
 */
if (import.meta.url.endsWith(".ts")) {
  enableCompileCache(directory);
  process.env.NODE_COMPILE_CACHE ??= directory;
  setTimeout(flushCompileCache, flushAfterMs).unref();
}
