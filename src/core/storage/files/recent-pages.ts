import type { LogIndex } from "../../base/mod.ts";
import type { PageIndex } from "../pages/mod.ts";

interface Slot {
  pgno: number;
  version: number;
  readonly bytes: Uint8Array;
}

/**
 * A direct-mapped cache of page versions that SQLite's own cache can't supply. A session starts each transaction with that cache empty,
 * so that all its reads are seen. A commit needs the previous version of each changed page, which SQLite has overwritten by then.
 */
export class RecentPages {
  readonly #index: PageIndex;
  readonly #bytesMax: number;
  readonly #slots = new Map<number, Slot>();

  constructor(index: PageIndex, bytesMax = 512 * 1024) {
    this.#index = index;
    this.#bytesMax = bytesMax;
  }

  /** Copies a page of the snapshot `at` to `into`, or returns false. */
  get(pgno: number, at: LogIndex, into: Uint8Array): boolean {
    const slot = this.#slots.get(this.#placeOf(pgno, into));
    if (slot?.pgno !== pgno || slot.version !== this.#versionOf(pgno, at)) return false;
    into.set(slot.bytes);
    return true;
  }

  put(pgno: number, at: LogIndex, page: Uint8Array): void {
    const place = this.#placeOf(pgno, page);
    let slot = this.#slots.get(place);
    if (slot?.bytes.length !== page.length) {
      if (slot !== undefined) this.#slots.clear();
      slot = { pgno, version: 0, bytes: new Uint8Array(page.length) };
      this.#slots.set(place, slot);
    }
    slot.pgno = pgno;
    slot.version = this.#versionOf(pgno, at);
    slot.bytes.set(page);
  }

  /** Must be called when the index removes versions, because their locations are used again. Keeps the memory. */
  clear(): void {
    for (const slot of this.#slots.values()) slot.pgno = 0;
  }

  /** Returns the page's location in the log, or a negative number that identifies its base file. */
  #versionOf(pgno: number, at: LogIndex): number {
    const location = this.#index.find(pgno, at);
    return location === -1 ? -1 - this.#index.shape(at).base.index : location;
  }

  #placeOf(pgno: number, { length }: Uint8Array): number {
    return pgno % Math.ceil(this.#bytesMax / length);
  }
}
