import { sqliteWasm } from "../../../scripts/build/sqlite-wasm.ts";
import { Heap } from "../../../src/core/sql/bindings/heap.ts";
import { SqlitePool } from "./sqlite-pool.ts";

let compiled: WebAssembly.Module | null = null;
let pool: SqlitePool | null = null;

/** Returns SQLite's WASM, compiled once. */
export function sqliteModule(): WebAssembly.Module {
  compiled ??= new WebAssembly.Module(sqliteWasm());
  return compiled;
}

/** Returns SQLite's WASM for one user, who must release it. */
export const borrowSqlite = (): object => Object.create(sqliteModule()) as object;

/** Releases a module object whose user has ended. */
export function releaseSqlite(module: object): void {
  pool?.release(module);
}

/** Lets the garbage collector have the processes that have ended. Call this between two runs. */
export function forgetSqliteUsers(): void {
  pool?.forgetUsers();
}

/** Starts WASM modules synchronously. The runtimes do it on other threads, whose timing a seed can't control. */
export function startWasmAtOnce(): void {
  if (pool !== null) return;
  const sqlite = new SqlitePool(sqliteModule());
  pool = sqlite;
  const instantiate = async (what: WebAssembly.Module | Uint8Array, imports?: never): Promise<object> => {
    if (what instanceof WebAssembly.Module)
      return imports !== undefined && sqlite.knows(what)
        ? sqlite.take(what, imports)
        : new WebAssembly.Instance(what, imports);
    const module = new WebAssembly.Module(new Uint8Array(what));
    return { module, instance: new WebAssembly.Instance(module, imports) };
  };
  // Only SQLite imports its memory, and it makes that right before its instance.
  const Memory = new Proxy(WebAssembly.Memory, {
    construct: (Real, [limits]) => sqlite.nextMemory ?? new Real(limits),
  });
  Object.assign(WebAssembly, { instantiate, Memory });
  const { install } = Heap.prototype;
  Heap.prototype.install = function (signature, callback) {
    return sqlite.install(this.exports, signature, callback) ?? install.call(this, signature, callback);
  };
}
