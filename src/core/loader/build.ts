import type { Heap } from "../sql/sqlite/mod.ts";
import type { WasmFunction } from "./typed-functions.ts";

/** Functions of SQLite's build that only extensions need, by their C names. */
interface BuildFunctions {
  readonly __indirect_function_table: WebAssembly.Table;
  emscripten_builtin_memalign(alignment: number, bytes: number): number;
  malloc(bytes: number): number;
  free(pointer: number): void;
  realloc(pointer: number, bytes: number): number;
  sqlite3__wasm_vtab_config(database: number, option: number, value: number): number;
  sqlite3_bind_zeroblob(statement: number, index: number, length: number): number;
  sqlite3_create_collation_v2(
    database: number,
    name: number,
    encoding: number,
    data: number,
    compare: number,
    destroy: number,
  ): number;
  sqlite3_create_module_v2(database: number, name: number, module: number, data: number, destroy: number): number;
  sqlite3_prepare_v2(database: number, sql: number, length: number, statement: number, tail: number): number;
  sqlite3_realloc(pointer: number, bytes: number): number;
  sqlite3_result_null(context: number): void;
  sqlite3_result_subtype(context: number, subtype: number): void;
  sqlite3_result_zeroblob(context: number, length: number): void;
  sqlite3_set_errmsg(database: number, code: number, message: number): number;
  sqlite3_value_subtype(value: number): number;
}

export type BuildExports = BuildFunctions & Heap["exports"];

/** The package's types declare only some of the exported functions. */
export const buildOf = (heap: Heap): BuildExports => heap.exports as BuildExports;

/** Returns a function that an instance exports, or null. */
export function functionNamed(exports: object, name: string): WasmFunction | null {
  const found: unknown = Reflect.get(exports, name);
  return typeof found === "function" ? (found as WasmFunction) : null;
}

const encoder = new TextEncoder();

/** Returns a new C string that must be freed with `sqlite3_free`, or 0 if out of memory. */
export function newString(heap: Heap, text: string | Uint8Array): number {
  const bytes = typeof text === "string" ? encoder.encode(text) : text;
  const pointer = heap.allocate(bytes.length + 1);
  if (pointer === 0) return 0;
  heap.bytes.set(bytes, pointer);
  heap.bytes[pointer + bytes.length] = 0;
  return pointer;
}
