/** Compiles the modules that are written in WASM's text format. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import startWabt from "wabt";

const folders = {
  distances: "sql/vectors",
  libc: "sql/wasm",
  "page-check": "storage/pages",
  "text-length": "sql/wasm",
} as const;

/** Returns the path and the content of the TypeScript file that holds a compiled module. */
export async function compileWat(
  name: keyof typeof folders,
): Promise<{ readonly path: string; readonly content: string }> {
  const dir = join(import.meta.dirname, "../../src/core", folders[name]);
  const source = `${name}.wat`;
  const wabt = await startWabt();
  const module = wabt.parseWat(source, readFileSync(join(dir, source), "utf8"));
  const base64 = Buffer.from(module.toBinary({}).buffer).toString("base64");
  module.destroy();
  const identifier = name.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase());
  return {
    path: join(dir, `${name}-wasm.ts`),
    content: `/** \`${source}\` as base64, compiled by \`npm run build\`. */\nexport const ${identifier}Wasm =\n  "${base64}";\n`,
  };
}
