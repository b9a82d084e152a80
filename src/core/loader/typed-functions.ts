import { wasmFunction } from "../sql/sqlite/mod.ts";

/** A function that C calls. Pointers and ints are numbers, 64-bit integers bigints. */
export type CalledFromC = (...values: never[]) => unknown;

/** A WASM function that JavaScript calls. */
export type WasmFunction = (...values: readonly (number | bigint)[]) => unknown;

/** `types` has one letter for the result, then one per parameter: v void, i int, p pointer, j 64-bit integer, d double. */
export interface TypedFunction {
  readonly types: string;
  readonly call: CalledFromC;
}

/** Wraps a JavaScript function as a WASM function, because a table accepts only those. */
export const typedFunction = ({ types, call }: TypedFunction): WasmFunction =>
  wasmFunction(types, call) as WasmFunction;
