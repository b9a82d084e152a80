/** Compiles the distances of vectors. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import startWabt from "wabt";

const dir = join(import.meta.dirname, "../../src/core/sql/vectors");
const source = "distances.wat";

export const vectorWasmPath = join(dir, "distances-wasm.ts");

/** Returns the content of `vectorWasmPath`. */
export async function vectorWasm(): Promise<string> {
  const wabt = await startWabt();
  const module = wabt.parseWat(source, readFileSync(join(dir, source), "utf8"));
  const base64 = Buffer.from(module.toBinary({}).buffer).toString("base64");
  module.destroy();
  return `/** \`${source}\` as base64, compiled by \`npm run build\`. */\nexport const distancesWasm =\n  "${base64}";\n`;
}
