import { wasmFunction } from "../sql/sqlite/mod.ts";

/** A function that C calls. Pointers and ints are numbers, 64-bit integers bigints. */
export type CalledFromC = (...values: never[]) => unknown;

/** A function of WASM, called from here. */
export type WasmFunction = (...values: readonly (number | bigint)[]) => unknown;

/** `types`: the result's letter, then the parameters': v nothing, i int, p pointer, j 64 bits, d double. */
export interface TypedFunction {
  readonly types: string;
  readonly call: CalledFromC;
}

/** Returns a JavaScript function as a function of WASM, which alone a table takes. */
export const typedFunction = ({ types, call }: TypedFunction): WasmFunction =>
  wasmFunction(types, call) as WasmFunction;
