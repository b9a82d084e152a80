import { partitionPoint, widen } from "../../base/mod.ts";

/** End of a chain. */
export const none = -1;

/** Consecutive page versions in columnar form, ascending by log index. */
export interface VersionColumns {
  readonly indexes: Float64Array<ArrayBuffer>;
  readonly pgnos: Uint32Array<ArrayBuffer>;
  readonly segments: Uint32Array<ArrayBuffer>;
  readonly positions: Float64Array<ArrayBuffer>;
}

/**
 * Page versions in columns, numbered in the order of their log indexes. The versions of a page form a chain from the
 * newest to the oldest. Jump pointers (Myers, "An applicative random-access stack", 1983) make searches logarithmic,
 * even for an old snapshot of a page with many versions.
 */
export class VersionChains {
  #indexes: Float64Array<ArrayBuffer>;
  #pgnos: Uint32Array<ArrayBuffer>;
  #segments: Uint32Array<ArrayBuffer>;
  #positions: Uint32Array<ArrayBuffer>;
  #older: Int32Array;
  #jumps: Int32Array;
  #depths: Uint32Array;
  #length = 0;

  constructor(capacity: number) {
    this.#indexes = new Float64Array(capacity);
    this.#pgnos = new Uint32Array(capacity);
    this.#segments = new Uint32Array(capacity);
    this.#positions = new Uint32Array(capacity);
    this.#older = new Int32Array(capacity);
    this.#jumps = new Int32Array(capacity);
    this.#depths = new Uint32Array(capacity);
  }

  get length(): number {
    return this.#length;
  }

  /** Adds a version and returns its number. `older` is the page's newest version until now, or `none`. */
  push(index: number, pgno: number, segment: number, position: number, older: number): number {
    if (this.#length === this.#indexes.length) this.reserve(1);
    const version = this.#length++;
    this.#indexes[version] = index;
    this.#pgnos[version] = pgno;
    this.#segments[version] = segment;
    this.#positions[version] = position;
    this.#older[version] = older;
    const jump = this.#jumpOf(older);
    const isEven = older !== none && this.#depthOf(older) - this.#depthOf(jump) === this.#jumpSpan(jump);
    this.#jumps[version] = isEven ? this.#jumpOf(jump) : older;
    this.#depths[version] = this.#depthOf(older) + 1;
    return version;
  }

  /** Returns the versions after log index `after`. */
  columnsAfter(after: number): VersionColumns {
    const end = this.#length;
    const first = this.#firstAfter(after);
    return {
      indexes: this.#indexes.slice(first, end),
      pgnos: this.#pgnos.slice(first, end),
      segments: this.#segments.slice(first, end),
      positions: new Float64Array(this.#positions.subarray(first, end)),
    };
  }

  pgnosAfter(after: number): Uint32Array<ArrayBuffer> {
    return this.#pgnos.slice(this.#firstAfter(after), this.#length);
  }

  #firstAfter(index: number): number {
    return partitionPoint(0, this.#length, (version) => this.index(version) <= index);
  }

  /** Removes the last version. */
  pop(): void {
    this.#length--;
  }

  /** Follows the chain from `version` to the newest version at or before the log index `at`. Returns `none` if there is none. */
  upTo(version: number, at: number): number {
    const indexes = this.#indexes;
    let found = version;
    while (found !== none && (indexes[found] ?? 0) > at) {
      const jump = this.#jumps[found] ?? none;
      found = jump !== none && (indexes[jump] ?? 0) > at ? jump : (this.#older[found] ?? none);
    }
    return found;
  }

  index(version: number): number {
    return this.#indexes[version] ?? 0;
  }

  pgno(version: number): number {
    return this.#pgnos[version] ?? 0;
  }

  segment(version: number): number {
    return this.#segments[version] ?? 0;
  }

  position(version: number): number {
    return this.#positions[version] ?? 0;
  }

  older(version: number): number {
    return this.#older[version] ?? none;
  }

  #jumpOf(version: number): number {
    return version === none ? none : (this.#jumps[version] ?? none);
  }

  #depthOf(version: number): number {
    return version === none ? 0 : (this.#depths[version] ?? 0);
  }

  #jumpSpan(version: number): number {
    return this.#depthOf(version) - this.#depthOf(this.#jumpOf(version));
  }

  /** Reserves capacity for `count` more versions. */
  reserve(count: number): void {
    if (this.#length + count <= this.#indexes.length) return;
    const capacity = this.#length + count + Math.max(1024, Math.floor(this.#length / 2));
    this.#indexes = widen(this.#indexes, new Float64Array(capacity));
    this.#pgnos = widen(this.#pgnos, new Uint32Array(capacity));
    this.#segments = widen(this.#segments, new Uint32Array(capacity));
    this.#positions = widen(this.#positions, new Uint32Array(capacity));
    this.#older = widen(this.#older, new Int32Array(capacity));
    this.#jumps = widen(this.#jumps, new Int32Array(capacity));
    this.#depths = widen(this.#depths, new Uint32Array(capacity));
  }
}
