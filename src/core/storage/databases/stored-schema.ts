import { equalBytes } from "../../base/mod.ts";
import { sizeFieldOffsets } from "../files/mod.ts";
import { treePages } from "./btree-pages.ts";
import type { DatabasePages } from "./database-pages.ts";

/** A larger schema is never considered equal to another. Every connection has its own copy, so a small node allows less. */
const schemaBytesMax = { usual: 4 * 1024 * 1024, smallNode: 1024 * 1024 } as const;
/** Parts of the header that SQLite keeps in an open connection: page size, reserved bytes, and automatic vacuum. */
const layoutBytes = [16, 17, 20, 52, 53, 54, 55, 67];
const ownStateTexts = ["CREATE VIRTUAL TABLE", "sqlite_stat1"].map((text) => new TextEncoder().encode(text));

/**
 * A copy of a database's schema pages: page 1 and the rest of `sqlite_schema`. SQLite only compares schema version numbers,
 * which different databases may share. The bytes are compared instead of a hash, because a false match would corrupt data.
 */
export class StoredSchema {
  /** Empty if the schema is too large to compare. */
  readonly #pages: readonly Uint8Array[];
  readonly #isWhole: boolean;
  readonly #firstPage: Uint8Array;
  readonly #pgnos: number[] = [];
  readonly #page: Uint8Array;
  /** Whether it may have virtual tables or statistics, parts of whose content SQLite caches with the parsed schema. */
  readonly hasOwnState: boolean;

  constructor(store: DatabasePages, isOnSmallNode = false) {
    this.#firstPage = store.firstPage.slice();
    this.#page = new Uint8Array(store.pageSize);
    this.#isWhole = this.#walk(store, isOnSmallNode ? schemaBytesMax.smallNode : schemaBytesMax.usual);
    this.#pages = (this.#isWhole ? this.#pgnos : []).map((pgno) => {
      store.readPage(pgno, this.#page);
      return this.#page.slice();
    });
    const pages = [this.#firstPage, ...this.#pages];
    this.hasOwnState = ownStateTexts.some((text) => pages.some((page) => contains(page, text)));
  }

  /** Returns whether the store has the same schema. */
  isIn(store: Pick<DatabasePages, "firstPage" | "readPage">): boolean {
    const { firstPage } = store;
    if (!this.#isWhole || firstPage.length !== this.#firstPage.length) return false;
    for (const at of sizeFieldOffsets) this.#firstPage[at] = firstPage[at] ?? 0;
    if (!equalBytes(firstPage, this.#firstPage)) return false;
    // Equal pages have equal child pointers, so comparing the same page numbers is enough.
    return this.#pages.every((page, at) => {
      store.readPage(this.#pgnos[at] ?? 1, this.#page);
      return equalBytes(page, this.#page);
    });
  }

  /** Whether writes since the store's last `show` have changed this schema. */
  wasChangedIn(store: DatabasePages): boolean {
    const { written } = store;
    return (written.has(1) || this.#pgnos.some((pgno) => written.has(pgno))) && !this.isIn(store);
  }

  /** Whether a connection opened on this database can be switched to the store's. */
  hasLayoutOf({ firstPage }: DatabasePages): boolean {
    return layoutBytes.every((at) => firstPage[at] === this.#firstPage[at]);
  }

  /** Lists the B-tree's pages and its overflow pages. Returns false if there are too many, or if they are damaged. */
  #walk(store: DatabasePages, bytesMax: number): boolean {
    for (const found of treePages(store, [1])) {
      if (found === null || this.#pgnos.length * store.pageSize > bytesMax) return false;
      if (found.pgno !== 1) this.#pgnos.push(found.pgno);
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
