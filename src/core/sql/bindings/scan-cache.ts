import { assert } from "../../base/mod.ts";
import { ResultCode } from "./codes.ts";
import type { Heap } from "./heap.ts";
import type { SnapshotStore } from "./stores.ts";

/** `SQLITE_CONFIG_GETPCACHE2` and `SQLITE_CONFIG_PCACHE2`, and the offsets in their `sqlite3_pcache_methods2`. */
const Config = { get: 19, set: 18 };
const Method = { cacheSize: 20, pageCount: 24, fetch: 28, unpin: 32, truncate: 40 };
/** SQLite's default cache size, for which the memory limits already allow. */
const ordinaryBytes = 16 * 1024 * 1024;
const headerBytes = 200;

/**
 * Large page caches that survive writes (`npm run bench -- scan`). SQLite clears a cache when the file has changed, so we intercept that
 * call and evict only the changed pages. The size is set here too, because `PRAGMA cache_size` would also enlarge every sort.
 */
export class ScanCaches {
  /** The `sqlite3_pcache` of each store's connection, until it closes. */
  readonly caches = new Map<SnapshotStore, number>();
  /** The store whose cache SQLite is about to clear, and the pages to evict. Null pages: all of them. */
  clearing: { readonly store: SnapshotStore; readonly pgnos: Iterable<number> | null } | null = null;
  readonly #pageCount: (cache: number) => number;
  readonly #resize: (store: SnapshotStore) => void;
  /** Stores that have served a scan. Short reads would fill a large cache too, but gain little from it. */
  readonly #scanning = new WeakSet<SnapshotStore>();

  /** Must run before SQLite is initialized. Allocating would initialize it, so the methods are copied to unused stack. */
  constructor(heap: Heap, bytesMax: number) {
    const { exports } = heap;
    const methods = exports.emscripten_stack_get_current() - 4096;
    assert(exports.sqlite3__wasm_config_ii(Config.get, methods, 0) === ResultCode.ok, "SQLite is not initialized yet");
    const method = (at: number) =>
      exports.__indirect_function_table.get(heap.word(methods + at)) as (...values: number[]) => number;
    const [resize, truncate] = [method(Method.cacheSize), method(Method.truncate)];
    const [find, unpin] = [method(Method.fetch), method(Method.unpin)];
    this.#pageCount = method(Method.pageCount);
    this.#resize = (store) => {
      const cache = this.caches.get(store);
      const bytes = this.#scanning.has(store) ? bytesMax : Math.min(bytesMax, ordinaryBytes);
      if (cache !== undefined) resize(cache, Math.floor(bytes / (store.pageSize + headerBytes)));
    };
    const evict = (cache: number, from: number): void => {
      const { clearing } = this;
      this.clearing = null;
      if (clearing === null || clearing.pgnos === null) truncate(cache, from);
      if (clearing === null) return;
      this.caches.set(clearing.store, cache);
      this.#resize(clearing.store);
      // Page 1 always changes, because it carries the snapshot's stamp.
      for (const pgno of [1, ...(clearing.pgnos ?? [])]) {
        const page = find(cache, pgno, 0);
        if (page !== 0) unpin(cache, page, 1);
      }
    };
    heap.setWord(methods + Method.truncate, heap.install("v(pi)", evict));
    exports.sqlite3__wasm_config_ii(Config.set, methods, 0);
  }

  /** Lets a store's cache grow beyond the ordinary size. */
  enlarge(store: SnapshotStore): void {
    this.#scanning.add(store);
    this.#resize(store);
  }

  /** Memory in use beyond that of ordinary caches. No statement or session is charged for it. */
  get extraBytes(): number {
    let bytes = 0;
    for (const [{ pageSize }, cache] of this.caches)
      bytes += Math.max(0, this.#pageCount(cache) * (pageSize + headerBytes) - ordinaryBytes);
    return bytes;
  }
}
