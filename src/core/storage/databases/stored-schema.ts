import { equalBytes } from "../../base/mod.ts";
import { sizeFieldOffsets } from "../files/mod.ts";
import { treePages } from "./btree-pages.ts";
import type { DatabasePages } from "./database-pages.ts";

/** A longer schema is equal to no other. */
const schemaBytesMax = 4 * 1024 * 1024;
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

  /** Reads the B-tree and its overflow pages. Returns false if there are too many, or if they are damaged. */
  #walk(store: DatabasePages): boolean {
    for (const found of treePages(store, [1])) {
      if (found === null || this.#pages.length * store.pageSize > schemaBytesMax) return false;
      if (found.pgno === 1) continue;
      this.#pages.push(found.page.slice());
      this.#pgnos.push(found.pgno);
    }
    return true;
  }
}

function contains(page: Uint8Array, text: Uint8Array): boolean {
  const [first = 0] = text;
  for (let at = page.indexOf(first); at >= 0; at = page.indexOf(first, at + 1))
    if (text.every((byte, offset) => page[at + offset] === byte)) return true;
  return false;
}
