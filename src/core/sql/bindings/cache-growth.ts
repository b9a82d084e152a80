/**
 * A page cache only pays if pages are read again before they are evicted. Under random reads of a large table, or in a scan that is
 * not repeated, it merely duplicates the kernel's cache, and WASM memory never shrinks. So the caches of an instance share a limit that
 * starts small, and rises when misses show reuse. If a page was last missed n misses ago, a cache of n pages would still have had it.
 * The limit rises to a larger size once that would have saved enough of the recent misses. It never falls, because an idle node
 * replaces the instances that have grown. No cache exceeds the size that its connection has asked for.
 */
import { type CacheMethod, type CacheMethods, pageHeaderBytes } from "./cache-methods.ts";

const mebibyte = 1024 * 1024;
/** With half as much, random reads of 200 MB keep evicting interior pages, and miss 5 % more often. */
const firstBytes = 4 * mebibyte;
/** The further limits: for an ordinary cache, and for a scan cache. */
const stepsBytes = [16 * mebibyte, 64 * mebibyte];
/** The share of misses that a step has to save. Saving a fifth gains only about 5 % of a read's time, for 12 MB in each thread. */
const savedShareMin = 1 / 3;
/** A step is taken once it is this many misses ahead of that share. They take about a millisecond, and are too many for mere chance. */
const leadMissesMin = 256;
/**
 * Only one page in this many is followed, so that the table of misses stays in the processor's cache. It is a prime, because tables that
 * grow together take turns in the file.
 */
const pagesPerSample = 7;
/** About twice the followed pages of the last step, so that few of them collide. A collision hides a reuse. */
const slotCount = 4096;

interface LimitedCache {
  readonly pageBytes: number;
  readonly wantedPages: number;
}

interface Step {
  readonly bytes: number;
  /** The misses that it would have saved beyond its share, since it last fell behind. */
  leadMisses: number;
}

const stepsAbove = (limitBytes: number): readonly Step[] =>
  stepsBytes.filter((bytes) => bytes > limitBytes).map((bytes) => ({ bytes, leadMisses: 0 }));

/** Limits the page caches of one instance to the size that their misses justify. */
export class CacheGrowth {
  readonly #resize: CacheMethod;
  /** By `sqlite3_pcache`. */
  readonly #caches = new Map<number, LimitedCache>();
  /** The memory for one page of the connection that is being opened. Null at other times. */
  #openingPageBytes: number | null = null;
  #limitBytes = firstBytes;
  /** The largest size that any connection has asked for. A step saves no miss that would take more. */
  #wantedBytesMax = 0;
  #steps = stepsAbove(firstBytes);
  /** Counts modulo 2^32. */
  #misses = 0;
  /** For each slot, the page that was missed last, and `#misses` at that time. */
  readonly #missedPgnos = new Uint32Array(slotCount);
  readonly #missedAt = new Uint32Array(slotCount);

  /** Sizes are set beneath `PRAGMA cache_size`, because that also determines the memory of each sort. */
  constructor(methods: CacheMethods) {
    const destroy = methods.get("destroy");
    this.#resize = methods.get("cacheSize");
    methods.replace("cacheSize", "v(pi)", (cache, pages) => this.#setSize(cache, pages));
    methods.replace("destroy", "v(p)", (cache) => {
      this.#caches.delete(cache);
      destroy(cache);
    });
  }

  /** Limits the cache of the connection that `open` opens. Caches that it creates later, as for temporary tables, are not limited. */
  limiting<T>(pageSize: number, open: () => T): T {
    this.#openingPageBytes = pageSize + pageHeaderBytes;
    try {
      return open();
    } finally {
      this.#openingPageBytes = null;
    }
  }

  /** Records that a limited cache has missed a page. Growing frees nothing, so it is safe in the middle of a statement. */
  missed(pgno: number, pageSize: number): void {
    this.#misses = (this.#misses + 1) >>> 0;
    if (pgno % pagesPerSample === 0) this.#follow(pgno, pageSize);
  }

  #follow(pgno: number, pageSize: number): void {
    const slot = (pgno / pagesPerSample) % slotCount;
    const misses = this.#misses;
    const missesAgo = (misses - (this.#missedAt[slot] ?? 0)) >>> 0;
    const neededBytes = missesAgo * (pageSize + pageHeaderBytes);
    // A page that returns very soon was not evicted for lack of room. It has changed, or its cache was cleared.
    const wasEvicted = this.#missedPgnos[slot] === pgno && neededBytes >= this.#limitBytes / 2;
    this.#missedPgnos[slot] = pgno;
    this.#missedAt[slot] = misses;
    let limitBytes = this.#limitBytes;
    for (const step of this.#steps) {
      const savedMisses = wasEvicted && neededBytes <= Math.min(step.bytes, this.#wantedBytesMax) ? 1 : 0;
      step.leadMisses = Math.max(0, step.leadMisses + (savedMisses - savedShareMin) * pagesPerSample);
      if (step.leadMisses >= leadMissesMin) limitBytes = step.bytes;
    }
    if (limitBytes > this.#limitBytes) this.#growTo(limitBytes);
  }

  #growTo(limitBytes: number): void {
    this.#limitBytes = limitBytes;
    this.#steps = stepsAbove(limitBytes);
    for (const [cache, { wantedPages }] of this.#caches) this.#setSize(cache, wantedPages);
  }

  #setSize(cache: number, wantedPages: number): void {
    const pageBytes = this.#caches.get(cache)?.pageBytes ?? this.#openingPageBytes;
    if (pageBytes === null) {
      this.#resize(cache, wantedPages);
      return;
    }
    this.#caches.set(cache, { pageBytes, wantedPages });
    this.#wantedBytesMax = Math.max(this.#wantedBytesMax, wantedPages * pageBytes);
    this.#resize(cache, Math.min(wantedPages, Math.floor(this.#limitBytes / pageBytes)));
  }
}
