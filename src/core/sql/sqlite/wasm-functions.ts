import { assert } from "../../base/mod.ts";

/** Types of WASM by their letters: int, pointer, 64 bits, double. */
const typeCodes: Readonly<Record<string, number>> = { i: 0x7f, p: 0x7f, j: 0x7e, d: 0x7c };
const functionType = 0x60;
const magicAndVersion = [0x00, 0x61, 0x73, 0x6d, 0x01, 0x00, 0x00, 0x00];
/** The module imports `e.f` as its only function, and exports it as `f`. */
const importAndExport = [2, 7, 1, 1, 0x65, 1, 0x66, 0, 0, 7, 5, 1, 1, 0x66, 0, 0];

/** Each instance of SQLite has dozens of callbacks with few signatures. Compiling takes most of the time that they need. */
const modules = new Map<string, WebAssembly.Module>();

/**
 * Returns a JavaScript function as a function of WASM, which alone a table takes. `types` has the letters of the result (`v`:
 * none) and of the parameters.
 */
export function wasmFunction(types: string, callback: (...values: never[]) => unknown): CallableFunction {
  let module = modules.get(types);
  if (module === undefined) {
    module = new WebAssembly.Module(moduleBytes(types));
    modules.set(types, module);
  }
  const { f } = new WebAssembly.Instance(module, { e: { f: callback } }).exports;
  assert(typeof f === "function", "the module exports a function");
  return f;
}

function moduleBytes(types: string): Uint8Array<ArrayBuffer> {
  const [result = "v", ...parameters] = types;
  const codes = (letters: readonly string[]): readonly number[] => letters.map((letter) => typeCodes[letter] ?? 0);
  const results = result === "v" ? [] : [result];
  const type = [1, functionType, parameters.length, ...codes(parameters), results.length, ...codes(results)];
  return new Uint8Array([...magicAndVersion, 1, type.length, ...type, ...importAndExport]);
}
