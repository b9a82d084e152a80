import type { CFunction, SqlArgument, WasmImports } from "../sqlite/mod.ts";
import { distancesWasm } from "./distances-wasm.ts";

export type Metric = "cosine" | "l2";

/** Returns NaN for the cosine distance of a zero vector. `distances.wat` does the same for 32-bit floats, several times as fast. */
export function distanceOf(metric: Metric, a: ArrayLike<number>, b: ArrayLike<number>): number {
  if (a.length !== b.length) throw new Error(`the vectors have ${a.length} and ${b.length} numbers`);
  let [product, squaresA, squaresB, squares] = [0, 0, 0, 0];
  for (let at = 0; at < a.length; at++) {
    const x = a[at] ?? 0;
    const y = b[at] ?? 0;
    product += x * y;
    squaresA += x * x;
    squaresB += y * y;
    squares += (x - y) * (x - y);
  }
  return metric === "l2" ? Math.sqrt(squares) : Math.max(0, 1 - product / Math.sqrt(squaresA * squaresB));
}

let compiled: WebAssembly.Module | null | undefined;

/** Returns null without WASM's SIMD instructions, which Bun turns off on x64 processors that lack AVX. */
function compile(): WebAssembly.Module | null {
  try {
    return new WebAssembly.Module(Uint8Array.from(atob(distancesWasm), (byte) => byte.charCodeAt(0)));
  } catch (error) {
    if (error instanceof WebAssembly.CompileError) return null;
    throw error;
  }
}

/** Returns `SqlFunction.inWasm` for a function of `distances.wat`. `read` turns a text into 32-bit floats, or throws. */
export const inWasm =
  (name: Metric | "may_be_near", read?: (value: SqlArgument) => Uint8Array) =>
  ({ sqlite, call, converting }: WasmImports): CFunction | null => {
    if (compiled === undefined) compiled = compile();
    if (compiled === null) return null;
    const readOrNull = converting((value) => {
      try {
        return read?.(value) ?? null;
      } catch {
        // `call` reports the error.
        return null;
      }
    });
    const { exports } = new WebAssembly.Instance(compiled, { sqlite, vector: { read: readOrNull, call } });
    return Reflect.get(exports, name) as CFunction;
  };
