import { isBuiltin } from "node:module";
import type { Plugin } from "esbuild";

/**
 * Adds `node:` where a bundled package imports a module of the runtime by its bare name, such as `crypto`. Deno 2.5 resolves bare
 * names only in files below `node_modules`.
 */
export const prefixedBuiltins: Plugin = {
  name: "prefixed modules of the runtime",
  setup(bundler) {
    bundler.onResolve({ filter: /^[a-z][\w/]*$/ }, ({ path, kind }) =>
      kind !== "require-call" && isBuiltin(path) ? { path: `node:${path}`, external: true, sideEffects: false } : null,
    );
  },
};
