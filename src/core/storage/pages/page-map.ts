/** Result of `get` for a page without a value. */
export const absent = -1;

/** Log2 of the minimum number of slots. */
const slotBits = 6;

const bitsFor = (keys: number): number => Math.max(slotBits, Math.ceil(Math.log2(Math.max(1, keys) * 2 + 1)));

/**
 * Map from page numbers to non-negative integers: open addressing in two typed arrays, at most half full. Single
 * keys can't be removed, but `absent` is a valid value.
 */
export class PageMap {
  #keys: Uint32Array;
  #values: Int32Array;
  #shift: number;
  #size = 0;

  constructor(keysExpected = 0) {
    const bits = bitsFor(keysExpected);
    this.#keys = new Uint32Array(2 ** bits);
    this.#values = new Int32Array(2 ** bits);
    this.#shift = 32 - bits;
  }

  /** Number of keys, including those with the value `absent`. */
  get size(): number {
    return this.#size;
  }

  get(pgno: number): number {
    const slot = this.#slotOf(pgno);
    return this.#keys[slot] === pgno ? (this.#values[slot] ?? absent) : absent;
  }

  set(pgno: number, value: number): void {
    let slot = this.#slotOf(pgno);
    if (this.#keys[slot] !== pgno) {
      if ((this.#size + 1) * 2 > this.#keys.length) {
        this.reserve(1);
        slot = this.#slotOf(pgno);
      }
      this.#keys[slot] = pgno;
      this.#size++;
    }
    this.#values[slot] = value;
  }

  /** Removes all keys. A small map keeps its memory. */
  clear(): void {
    if (this.#size === 0) return;
    this.#size = 0;
    if (this.#keys.length > 2 ** slotBits) {
      this.#keys = new Uint32Array(2 ** slotBits);
      this.#values = new Int32Array(2 ** slotBits);
      this.#shift = 32 - slotBits;
    } else this.#keys.fill(0);
  }

  /** Returns all keys with a value, ascending. */
  keys(): Uint32Array<ArrayBuffer> {
    const found = new Uint32Array(this.#size);
    let length = 0;
    for (let slot = 0; slot < this.#keys.length; slot++) {
      const key = this.#keys[slot] ?? 0;
      if (key !== 0 && this.#values[slot] !== absent) found[length++] = key;
    }
    return (length === found.length ? found : found.slice(0, length)).sort();
  }

  /** Returns the key's slot, or the empty slot where it belongs. Uses multiplicative hashing and linear probing. */
  #slotOf(pgno: number): number {
    const keys = this.#keys;
    const mask = keys.length - 1;
    let slot = Math.imul(pgno, 0x9e3779b1) >>> this.#shift;
    for (;;) {
      const key = keys[slot];
      if (key === pgno || key === 0) return slot;
      slot = (slot + 1) & mask;
    }
  }

  /** Reserves capacity for `count` more keys. */
  reserve(count: number): void {
    const bits = bitsFor(this.#size + count);
    if (2 ** bits <= this.#keys.length) return;
    const keys = this.#keys;
    const values = this.#values;
    this.#keys = new Uint32Array(2 ** bits);
    this.#values = new Int32Array(2 ** bits);
    this.#shift = 32 - bits;
    for (let from = 0; from < keys.length; from++) {
      const key = keys[from] ?? 0;
      if (key === 0) continue;
      const slot = this.#slotOf(key);
      this.#keys[slot] = key;
      this.#values[slot] = values[from] ?? absent;
    }
  }
}
