import { type CacheMethods, pageHeaderBytes } from "./cache-methods.ts";
import type { SnapshotStore } from "./stores.ts";

/** SQLite's default cache size, for which the memory limits already allow. */
const ordinaryBytes = 16 * 1024 * 1024;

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

  constructor(methods: CacheMethods, bytesMax: number) {
    const resize = methods.get("cacheSize");
    const truncate = methods.get("truncate");
    const find = methods.get("fetch");
    const unpin = methods.get("unpin");
    this.#pageCount = methods.get("pageCount");
    this.#resize = (store) => {
      const cache = this.caches.get(store);
      const bytes = this.#scanning.has(store) ? bytesMax : Math.min(bytesMax, ordinaryBytes);
      if (cache !== undefined) resize(cache, Math.floor(bytes / (store.pageSize + pageHeaderBytes)));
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
    methods.replace("truncate", "v(pi)", evict);
  }

  /** Lets a store's cache grow beyond the ordinary size, as far as `CacheGrowth` allows. */
  enlarge(store: SnapshotStore): void {
    this.#scanning.add(store);
    this.#resize(store);
  }

  /** Memory in use beyond that of ordinary caches. No statement or session is charged for it. */
  get extraBytes(): number {
    let bytes = 0;
    for (const [{ pageSize }, cache] of this.caches)
      bytes += Math.max(0, this.#pageCount(cache) * (pageSize + pageHeaderBytes) - ordinaryBytes);
    return bytes;
  }
}
