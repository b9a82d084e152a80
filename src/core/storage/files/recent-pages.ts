interface Slot {
  pgno: number;
  version: number;
  readonly bytes: Uint8Array;
}

/**
 * A direct-mapped cache of the pages that the writer has last read or committed. A commit needs each changed page's previous version for
 * its hash and its delta, but SQLite has overwritten its own copy by then, and rebuilding one from the log takes up to nine reads.
 */
export class RecentPages {
  readonly #bytesMax: number;
  readonly #slots = new Map<number, Slot>();

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Copies a page to `into`, or returns false. `version` is any number that tells the versions of a page apart. */
  get(pgno: number, version: number, into: Uint8Array): boolean {
    const slot = this.#slots.get(this.#placeOf(pgno, into));
    if (slot?.pgno !== pgno || slot.version !== version) return false;
    into.set(slot.bytes);
    return true;
  }

  put(pgno: number, version: number, page: Uint8Array): void {
    const place = this.#placeOf(pgno, page);
    let slot = this.#slots.get(place);
    if (slot?.bytes.length !== page.length) {
      slot = { pgno, version, bytes: new Uint8Array(page.length) };
      this.#slots.set(place, slot);
    }
    slot.pgno = pgno;
    slot.version = version;
    slot.bytes.set(page);
  }

  /** Keeps the memory, which would only be allocated again. */
  clear(): void {
    for (const slot of this.#slots.values()) slot.pgno = 0;
  }

  #placeOf(pgno: number, { length }: Uint8Array): number {
    return pgno % Math.ceil(this.#bytesMax / length);
  }
}
