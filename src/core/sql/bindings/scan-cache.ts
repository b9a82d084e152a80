import { type CacheMethods, pageHeaderBytes } from "./cache-methods.ts";
import type { SnapshotStore } from "./stores.ts";

/** SQLite's default cache size, for which the memory limits already allow. */
const ordinaryBytes = 16 * 1024 * 1024;
/** The size of a named database's cache outside of scans. It is small, because the default database's cache has the same pages. */
export const nestedCacheBytes = 2 * 1024 * 1024;

/**
 * Large page caches that survive writes (`npm run bench -- scan`). SQLite clears a cache when the file has changed, so we intercept that
 * call and evict only the changed pages. The size is set here too, because `PRAGMA cache_size` would also enlarge every sort.
 *
 * The default database and the named ones share the memory: only the cache that has served the latest scan is large.
 */
export class ScanCaches {
  /** The `sqlite3_pcache` of each store's connection, until it closes. */
  readonly #caches = new Map<SnapshotStore, number>();
  /** The store whose cache SQLite is about to clear, and the pages to evict. Null pages: all of them. */
  clearing: { readonly store: SnapshotStore; readonly pgnos: Iterable<number> | null } | null = null;
  readonly #pageCount: (cache: number) => number;
  readonly #resize: (store: SnapshotStore) => void;
  /** The store that has served the latest scan. Short reads would fill a large cache too, but gain little from it. */
  #scanning: SnapshotStore | null = null;

  constructor(methods: CacheMethods, bytesMax: number) {
    const resize = methods.get("cacheSize");
    const truncate = methods.get("truncate");
    const find = methods.get("fetch");
    const unpin = methods.get("unpin");
    this.#pageCount = methods.get("pageCount");
    this.#resize = (store) => {
      const cache = this.#caches.get(store);
      const usualBytes = store.isNested === true ? nestedCacheBytes : ordinaryBytes;
      const bytes = store === this.#scanning ? bytesMax : Math.min(bytesMax, usualBytes);
      if (cache !== undefined) resize(cache, Math.floor(bytes / (store.pageSize + pageHeaderBytes)));
    };
    const evict = (cache: number, from: number): void => {
      const { clearing } = this;
      this.clearing = null;
      if (clearing === null || clearing.pgnos === null) truncate(cache, from);
      if (clearing === null) return;
      this.#caches.set(clearing.store, cache);
      this.#resize(clearing.store);
      // Page 1 always changes, because it carries the snapshot's stamp.
      for (const pgno of [1, ...(clearing.pgnos ?? [])]) {
        const page = find(cache, pgno, 0);
        if (page !== 0) unpin(cache, page, 1);
      }
    };
    methods.replace("truncate", "v(pi)", evict);
  }

  /** Lets a store's cache grow beyond the ordinary size, as far as `CacheGrowth` allows. */
  enlarge(store: SnapshotStore): void {
    const previous = this.#scanning;
    this.#scanning = store;
    if (previous !== null) this.#resize(previous);
    this.#resize(store);
  }

  /** Call when a store's connection closes. */
  remove(store: SnapshotStore): void {
    this.#caches.delete(store);
    if (this.#scanning === store) this.#scanning = null;
  }

  /** Memory in use beyond that of ordinary caches. No statement or session is charged for it. */
  get extraBytes(): number {
    let bytes = 0;
    for (const [{ pageSize }, cache] of this.#caches)
      bytes += Math.max(0, this.#pageCount(cache) * (pageSize + pageHeaderBytes) - ordinaryBytes);
    return bytes;
  }
}
