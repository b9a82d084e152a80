import { type LtxHeader, lockPage } from "../../storage/ltx/mod.ts";

/** Pages in one part of the set. A part takes 512 bytes and covers 16 MB of a database with 4 kB pages. */
const partPages = 4096;
const partBytes = partPages / 8;
/** Rough cost of a part beyond its bits. */
const partOverheadBytes = 128;

/** A bitmap of page numbers. Takes at most 33 kB per GB of database with 4 kB pages. */
export class PageSet {
  readonly #parts = new Map<number, Uint32Array>();
  #isAll = false;

  /** Whether the set stands for all pages, however many there are. */
  get isAll(): boolean {
    return this.#isAll;
  }

  get isEmpty(): boolean {
    return !this.#isAll && this.#parts.size === 0;
  }

  get memoryBytes(): number {
    return this.#parts.size * (partBytes + partOverheadBytes);
  }

  add(pgnos: Uint32Array | "all"): void {
    if (pgnos === "all") {
      this.#isAll = true;
      this.#parts.clear();
    }
    if (this.#isAll || pgnos === "all") return;
    for (const pgno of pgnos) {
      const bit = pgno % partPages;
      const part = this.#part(Math.floor(pgno / partPages));
      part[bit >>> 5] = (part[bit >>> 5] ?? 0) | (1 << (bit & 31));
    }
  }

  addSet(other: PageSet): void {
    if (other.#isAll) this.add("all");
    if (this.#isAll) return;
    for (const [number, bits] of other.#parts) {
      const part = this.#part(number);
      for (const [word, value] of bits.entries()) part[word] = (part[word] ?? 0) | value;
    }
  }

  /** Yields the pages of the set that a file of this database can contain, ascending, in lists of up to `countMax`. */
  *lists(
    { pageSize, pageCount }: Pick<LtxHeader, "pageSize" | "pageCount">,
    countMax: number,
  ): Generator<Uint32Array<ArrayBuffer>, void> {
    const locked = lockPage(pageSize);
    let list = new Uint32Array(countMax);
    let length = 0;
    for (const pgno of this.#isAll ? everyPage(pageCount) : this.#pages(pageCount)) {
      if (pgno === locked) continue;
      list[length++] = pgno;
      if (length < countMax) continue;
      yield list;
      list = new Uint32Array(countMax);
      length = 0;
    }
    if (length > 0) yield list.slice(0, length);
  }

  *#pages(pageCount: number): Generator<number, void> {
    for (const number of [...this.#parts.keys()].sort((left, right) => left - right)) {
      for (const [word, value] of (this.#parts.get(number) ?? []).entries()) {
        for (let bits = value; bits !== 0; bits &= bits - 1) {
          const pgno = number * partPages + word * 32 + 31 - Math.clz32(bits & -bits);
          if (pgno > pageCount) return;
          yield pgno;
        }
      }
    }
  }

  #part(number: number): Uint32Array {
    let part = this.#parts.get(number);
    if (part === undefined) {
      part = new Uint32Array(partPages / 32);
      this.#parts.set(number, part);
    }
    return part;
  }
}

function* everyPage(pageCount: number): Generator<number, void> {
  for (let pgno = 1; pgno <= pageCount; pgno++) yield pgno;
}

/** Returns a set that has every page. */
export function allPages(): PageSet {
  const pages = new PageSet();
  pages.add("all");
  return pages;
}
