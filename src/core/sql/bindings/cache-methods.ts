import { assert } from "../../base/mod.ts";
import { ResultCode } from "./codes.ts";
import type { Heap } from "./heap.ts";

/** `SQLITE_CONFIG_GETPCACHE2` and `SQLITE_CONFIG_PCACHE2`. */
const Config = { get: 19, set: 18 };
/** Offsets in `sqlite3_pcache_methods2`. */
const offsets = { cacheSize: 20, pageCount: 24, fetch: 28, unpin: 32, truncate: 40, destroy: 44 };
/** What a cache needs for each page, besides its content. */
export const pageHeaderBytes = 200;

type MethodName = keyof typeof offsets;
/** Its first argument is the `sqlite3_pcache`. */
export type CacheMethod = (...values: number[]) => number;

/** The methods of SQLite's page caches. They can only be read and replaced before SQLite is initialized. */
export class CacheMethods {
  readonly #heap: Heap;

  constructor(heap: Heap) {
    this.#heap = heap;
  }

  get(name: MethodName): CacheMethod {
    const heap = this.#heap;
    return heap.exports.__indirect_function_table.get(heap.word(this.#copy() + offsets[name])) as CacheMethod;
  }

  replace(name: MethodName, signature: string, method: (...values: number[]) => void): void {
    const heap = this.#heap;
    const methods = this.#copy();
    heap.setWord(methods + offsets[name], heap.install(signature, method));
    heap.exports.sqlite3__wasm_config_ii(Config.set, methods, 0);
  }

  /** Allocating would initialize SQLite, so the methods are copied to unused stack. */
  #copy(): number {
    const { exports } = this.#heap;
    const methods = exports.emscripten_stack_get_current() - 4096;
    assert(exports.sqlite3__wasm_config_ii(Config.get, methods, 0) === ResultCode.ok, "SQLite is not initialized yet");
    return methods;
  }
}
