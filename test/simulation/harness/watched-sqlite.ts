import type { WasmExports } from "../../../src/core/sql/bindings/wasm-exports.ts";
import { wasmFunction } from "../../../src/core/sql/sqlite/mod.ts";
import { allocatorOf, type Method } from "./freed-memory.ts";

/** Decides whether an allocation fails. `instance` is the same object for as long as one user has the instance. */
type Judge = (instance: object) => boolean;

let judge: Judge | null = null;

/** Asks `fails` about each allocation of the instances that are created from now on. Others keep their faster allocator. */
export function failAllocations(fails: Judge): void {
  judge = fails;
}

/** Returns the exports for an instance's users, or null unless allocations may fail. It must run before SQLite is initialized. */
export function withFailingAllocator(exports: WasmExports, memory: WebAssembly.Memory): WasmExports | null {
  const fails = judge;
  if (fails === null) return null;
  // Null until the first connection, because an instance starts with more memory than its setup needs.
  let instance: object | null = null;
  const table = exports.__indirect_function_table;
  const { mallocAt, reallocAt } = allocatorOf(exports, memory);
  const malloc = table.get(mallocAt) as Method;
  const realloc = table.get(reallocAt) as Method;
  const isRefused = () => instance !== null && fails(instance);
  const allocate = (size: number) => (isRefused() ? 0 : malloc(size));
  const move = (pointer: number, size: number) => (isRefused() ? 0 : realloc(pointer, size));
  table.set(mallocAt, wasmFunction("pi", allocate));
  table.set(reallocAt, wasmFunction("ppi", move));
  return {
    ...exports,
    __wasm_call_ctors: () => {
      instance = null;
      exports.__wasm_call_ctors();
    },
    sqlite3_open_v2: (...values) => {
      instance ??= {};
      return exports.sqlite3_open_v2(...values);
    },
  };
}
