/**
 * Stands between the core and SQLite's C interface, so that a test can see statements run and act in the middle of them without knowing
 * how the core is built. Its page caches are tiny and its progress handler is eager, so that a short write has many such moments.
 */
import type { WasmExports } from "../../../src/core/sql/bindings/wasm-exports.ts";
import { wasmFunction } from "../../../src/core/sql/sqlite/mod.ts";
import { allocatorOf, type Method } from "./freed-memory.ts";

export interface SqliteWatcher {
  /** `instance` is the same object for as long as one user has the instance. */
  allocationFails(instance: object): boolean;
  /** SQLite begins to compile or to run a statement that is not nested in another. */
  begins(sql: string): void;
  /**
   * SQLite is about to ask whether it should stop, or has ended a step. In the first case `checkLoop` makes the call with which one of its
   * long loops would let the watchdog abort the statement.
   */
  progresses(checkLoop: (() => void) | null): void;
}

/** Small enough that nearly every changed page is spilled before the commit. */
const cachePages = 4;
/** No statement has fewer steps, so SQLite checks its limit in each, and in each round of a loop. */
const stepsPerCheck = 3;
/** Enough to tell statements apart. */
const sqlBytesMax = 100;
/** `SQLITE_CONFIG_GETPCACHE2`, and the offset of `xCachesize` in its result. */
const getCacheMethods = 19;
const cacheSizeOffset = 20;

let watcher: SqliteWatcher | null = null;

/** Watches the instances that are created from now on. Others stay faster. */
export function watchSqlite(newWatcher: SqliteWatcher): void {
  watcher = newWatcher;
}

/** Returns the exports for an instance's users, or null unless SQLite is watched. It must run before SQLite is initialized. */
export function watchedExports(exports: WasmExports, memory: WebAssembly.Memory): WasmExports | null {
  if (watcher === null) return null;
  limitCaches(exports, memory);
  return {
    ...exports,
    ...watchAllocations(exports, memory, watcher),
    ...watchStatements(exports, memory, watcher),
    ...watchProgress(exports, watcher),
  };
}

function limitCaches(exports: WasmExports, memory: WebAssembly.Memory): void {
  const unusedStack = exports.emscripten_stack_get_current() - 4096;
  exports.sqlite3__wasm_config_ii(getCacheMethods, unusedStack, 0);
  const resizeAt = new DataView(memory.buffer).getInt32(unusedStack + cacheSizeOffset, true);
  const table = exports.__indirect_function_table;
  const resize = table.get(resizeAt) as Method;
  const keepSmall = (cache: number, pages: number) => resize(cache, Math.min(pages, cachePages));
  table.set(resizeAt, wasmFunction("vpi", keepSmall));
}

function watchAllocations(exports: WasmExports, memory: WebAssembly.Memory, watcher: SqliteWatcher) {
  // Null until the first connection, because an instance starts with more memory than its setup needs.
  let instance: object | null = null;
  const table = exports.__indirect_function_table;
  const { mallocAt, reallocAt } = allocatorOf(exports, memory);
  const malloc = table.get(mallocAt) as Method;
  const realloc = table.get(reallocAt) as Method;
  const isRefused = () => instance !== null && watcher.allocationFails(instance);
  const allocate = (size: number) => (isRefused() ? 0 : malloc(size));
  const move = (pointer: number, size: number) => (isRefused() ? 0 : realloc(pointer, size));
  table.set(mallocAt, wasmFunction("pi", allocate));
  table.set(reallocAt, wasmFunction("ppi", move));
  return {
    __wasm_call_ctors: () => {
      instance = null;
      exports.__wasm_call_ctors();
    },
    sqlite3_open_v2: (...values) => {
      instance ??= {};
      return exports.sqlite3_open_v2(...values);
    },
  } satisfies Partial<WasmExports>;
}

function watchStatements(exports: WasmExports, memory: WebAssembly.Memory, watcher: SqliteWatcher) {
  let depth = 0;
  const begin = (text: number): void => {
    if (depth > 0) return;
    const bytes = Buffer.from(memory.buffer).subarray(text, text + sqlBytesMax);
    const end = bytes.indexOf(0);
    watcher.begins(bytes.toString("latin1", 0, end < 0 ? sqlBytesMax : end));
  };
  const nested = (call: () => number): number => {
    depth++;
    try {
      return call();
    } finally {
      depth--;
    }
  };
  return {
    sqlite3_prepare_v3: (database, text, ...values) => {
      begin(text);
      return nested(() => exports.sqlite3_prepare_v3(database, text, ...values));
    },
    sqlite3_step: (statement) => {
      if (exports.sqlite3_stmt_busy(statement) === 0) begin(exports.sqlite3_sql(statement));
      const code = nested(() => exports.sqlite3_step(statement));
      if (depth === 0) watcher.progresses(null);
      return code;
    },
  } satisfies Partial<WasmExports>;
}

function watchProgress(exports: WasmExports, watcher: SqliteWatcher) {
  const table = exports.__indirect_function_table;
  const call = (place: number, ...values: number[]) => (table.get(place) as Method)(...values);
  const checkLoop = () => void call((Reflect.get(exports, "quolite_check") as WebAssembly.Global).value);
  // An instance has one handler for all its connections.
  let handlerAt = 0;
  const relay = (argument: number): number => {
    watcher.progresses(checkLoop);
    return call(handlerAt, argument);
  };
  const relayAt = table.grow(1);
  table.set(relayAt, wasmFunction("ip", relay));
  return {
    sqlite3_progress_handler: (database, _steps, handler, argument) => {
      if (handler !== 0) handlerAt = handler;
      exports.sqlite3_progress_handler(database, stepsPerCheck, handler === 0 ? 0 : relayAt, argument);
    },
  } satisfies Partial<WasmExports>;
}
