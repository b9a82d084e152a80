import type { WasmExports } from "../../../src/core/sql/bindings/wasm-exports.ts";
import { wasmFunction } from "../../../src/core/sql/sqlite/mod.ts";

/** `SQLITE_CONFIG_GETMALLOC` and `SQLITE_CONFIG_LOOKASIDE`. */
const Config = { getAllocator: 5, lookaside: 13 };
/** As a pointer, four of these bytes lie beyond any memory, so that following it traps. */
const poison = 0xdd;

export type Method = (...values: number[]) => number;

function requireAccepted(code: number): void {
  if (code !== 0) throw new Error(`expected an instance that is not initialized, found the code ${code}`);
}

/** Returns the places of the allocator's functions in the table of an instance that is not initialized yet. */
export function allocatorOf(exports: WasmExports, memory: WebAssembly.Memory) {
  const unusedStack = exports.emscripten_stack_get_current() - 4096;
  requireAccepted(exports.sqlite3__wasm_config_ii(Config.getAllocator, unusedStack, 0));
  const [mallocAt = 0, freeAt = 0, reallocAt = 0, sizeAt = 0] = new Int32Array(memory.buffer, unusedStack, 4);
  return { mallocAt, freeAt, reallocAt, sizeAt };
}

/** Makes all of a connection's memory pass through the allocator. It must run before SQLite is initialized. */
export function disableLookaside(exports: WasmExports): void {
  requireAccepted(exports.sqlite3__wasm_config_ii(Config.lookaside, 0, 0));
}

/**
 * Makes an instance overwrite whatever SQLite frees, so that a stale pointer shows at once and not only if the memory was reused.
 * It must run before SQLite is initialized.
 */
export function overwriteFreedMemory(exports: WasmExports, memory: WebAssembly.Memory): void {
  const table = exports.__indirect_function_table;
  const { mallocAt, freeAt, reallocAt, sizeAt } = allocatorOf(exports, memory);
  const malloc = table.get(mallocAt) as Method;
  const free = table.get(freeAt) as Method;
  const sizeOf = table.get(sizeAt) as Method;
  let view = new Uint8Array(memory.buffer);
  const bytes = (): Uint8Array => {
    if (view.length === 0) view = new Uint8Array(memory.buffer);
    return view;
  };
  const overwriteAndFree = (pointer: number): void => {
    bytes().fill(poison, pointer, pointer + sizeOf(pointer));
    free(pointer);
  };
  const move = (pointer: number, size: number): number => {
    const moved = malloc(size);
    if (moved === 0) return 0;
    bytes().copyWithin(moved, pointer, pointer + Math.min(size, sizeOf(pointer)));
    overwriteAndFree(pointer);
    return moved;
  };
  table.set(freeAt, wasmFunction("vp", overwriteAndFree));
  table.set(reallocAt, wasmFunction("ppi", move));
}
