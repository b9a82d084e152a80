import { equalBytes } from "../../base/mod.ts";
import { sizeFieldOffsets } from "../files/mod.ts";
import type { DatabasePages } from "./database-pages.ts";
import { fileHeaderBytes, uint16At, uint32At } from "./packed-page.ts";

/** A longer schema is equal to no other. It may also be a damaged one with a ring of pages. */
const schemaBytesMax = 4 * 1024 * 1024;
const interiorPage = 0x05;
/** Parts of the header that SQLite keeps in an open connection: page size, reserved bytes, and automatic vacuum. */
const layoutBytes = [16, 17, 20, 52, 53, 54, 55, 67];
const ownStateTexts = ["CREATE VIRTUAL TABLE", "sqlite_stat1"].map((text) => new TextEncoder().encode(text));

/**
 * The bytes of a database's schema: page 1 and all other pages of `sqlite_schema`. SQLite itself compares only the schema's version,
 * which different databases may have in common. A schema that is wrongly taken as equal would damage data, so there is no hash.
 */
export class StoredSchema {
  readonly #pages: Uint8Array[] = [];
  readonly #isWhole: boolean;
  readonly #firstPage: Uint8Array;
  readonly #pgnos: number[] = [];
  readonly #page: Uint8Array;
  /** Whether it may have virtual tables or statistics. SQLite keeps parts of their content with the parsed schema. */
  readonly hasOwnState: boolean;

  constructor(store: DatabasePages) {
    this.#firstPage = store.firstPage.slice();
    this.#page = new Uint8Array(store.pageSize);
    this.#isWhole = this.#walk(store);
    const pages = [this.#firstPage, ...this.#pages];
    this.hasOwnState = ownStateTexts.some((text) => pages.some((page) => contains(page, text)));
  }

  /** Returns whether the store has the same schema. */
  isIn(store: DatabasePages): boolean {
    const { firstPage } = store;
    if (!this.#isWhole || firstPage.length !== this.#firstPage.length) return false;
    for (const at of sizeFieldOffsets) this.#firstPage[at] = firstPage[at] ?? 0;
    if (!equalBytes(firstPage, this.#firstPage)) return false;
    // Equal pages point to the same further ones.
    return this.#pages.every((page, at) => {
      store.readPage(this.#pgnos[at] ?? 1, this.#page);
      return equalBytes(page, this.#page);
    });
  }

  /** Returns whether writes have changed it in the store that had it at its last `show`. */
  wasChangedIn(store: DatabasePages): boolean {
    const { written } = store;
    return (written.has(1) || this.#pgnos.some((pgno) => written.has(pgno))) && !this.isIn(store);
  }

  /** Returns whether a connection to this database can show the store's. */
  hasLayoutOf({ firstPage }: DatabasePages): boolean {
    return layoutBytes.every((at) => firstPage[at] === this.#firstPage[at]);
  }

  /** Reads the B-tree and its overflow pages (sqlite.org/fileformat2.html §1.6). Returns false if there are too many. */
  #walk(store: DatabasePages): boolean {
    const usableBytes = store.pageSize - (this.#firstPage[20] ?? 0);
    const waiting: { readonly pgno: number; readonly isOverflow: boolean }[] = [];
    const follow = (page: Uint8Array, at: number, isOverflow: boolean): void => {
      const pgno = uint32At(page, at);
      if (pgno !== 0) waiting.push({ pgno, isOverflow });
    };
    const followCells = (page: Uint8Array, header: number): void => {
      const isInterior = page[header] === interiorPage;
      if (isInterior) follow(page, header + 8, false);
      for (let cell = uint16At(page, header + 3) - 1; cell >= 0; cell--) {
        const start = uint16At(page, header + (isInterior ? 12 : 8) + 2 * cell);
        const at = isInterior ? start : overflowAt(page, start, usableBytes);
        if (at !== null) follow(page, at, !isInterior);
      }
    };
    followCells(this.#firstPage, fileHeaderBytes);
    for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
      if ((this.#pages.length + waiting.length) * store.pageSize > schemaBytesMax || next.pgno > store.pageCount)
        return false;
      const page = new Uint8Array(store.pageSize);
      store.readPage(next.pgno, page);
      this.#pages.push(page);
      this.#pgnos.push(next.pgno);
      if (next.isOverflow) follow(page, 0, true);
      else followCells(page, 0);
    }
    return true;
  }
}

/** Returns the offset at which a leaf's cell names its first overflow page, or null if it has none. */
function overflowAt(page: Uint8Array, start: number, usableBytes: number): number | null {
  let at = start;
  const varint = (): number => {
    let value = 0;
    for (let length = 1; ; length++) {
      const byte = page[at++] ?? 0;
      value = value * 128 + (byte & 0x7f);
      if (byte < 0x80 || length === 9) return value;
    }
  };
  const payloadBytes = varint();
  // The row's ID.
  varint();
  const localMax = usableBytes - 35;
  if (payloadBytes <= localMax) return null;
  const localMin = Math.floor(((usableBytes - 12) * 32) / 255) - 23;
  const local = localMin + ((payloadBytes - localMin) % (usableBytes - 4));
  return at + (local <= localMax ? local : localMin);
}

function contains(page: Uint8Array, text: Uint8Array): boolean {
  const [first = 0] = text;
  for (let at = page.indexOf(first); at >= 0; at = page.indexOf(first, at + 1))
    if (text.every((byte, offset) => page[at + offset] === byte)) return true;
  return false;
}
