import { equalBytes } from "../../base/mod.ts";
import { sizeFieldOffsets } from "../files/mod.ts";
import { treePages } from "./btree-pages.ts";
import type { DatabasePages } from "./database-pages.ts";

/** A larger schema is never considered equal to another. Every connection has its own copy, so a small node allows less. */
const schemaBytesMax = { usual: 4 * 1024 * 1024, smallNode: 1024 * 1024 } as const;
/** Parts of the header that SQLite keeps in an open connection: page size, reserved bytes, and automatic vacuum. */
const layoutBytes = [16, 17, 20, 52, 53, 54, 55, 67];
const encoder = new TextEncoder();
const ownStateTexts = ["CREATE VIRTUAL TABLE", "sqlite_stat1"].map((text) => encoder.encode(text));
/** In the row that describes the statistics table, only the number of its root page stands between these texts. */
const beforeStatisticsRoot = encoder.encode("tablesqlite_stat1sqlite_stat1");
const afterStatisticsRoot = encoder.encode("CREATE TABLE sqlite_stat1");

/**
 * A copy of a database's schema pages: page 1, the rest of `sqlite_schema`, and the statistics. SQLite only compares schema version
 * numbers, which different databases may share, and which ANALYZE doesn't change. The bytes are compared instead of a hash,
 * because a false match would corrupt data.
 */
export class StoredSchema {
  /** Incomplete unless `#isWhole`. */
  readonly #pages: Uint8Array[] = [];
  readonly #isWhole: boolean;
  readonly #firstPage: Uint8Array;
  readonly #pgnos: number[] = [];
  readonly #page: Uint8Array;
  /** Whether it may have virtual tables or statistics, parts of whose content SQLite caches with the parsed schema. */
  readonly hasOwnState: boolean;
  readonly hasStatistics: boolean;

  constructor(store: DatabasePages, isOnSmallNode = false) {
    this.#firstPage = store.firstPage.slice();
    this.#page = new Uint8Array(store.pageSize);
    const bytesMax = isOnSmallNode ? schemaBytesMax.smallNode : schemaBytesMax.usual;
    const isWhole = this.#copy(store, [1], bytesMax);
    const pages = [this.#firstPage, ...this.#pages];
    this.hasOwnState = ownStateTexts.some((text) => pages.some((page) => indexOf(page, text) >= 0));
    const roots = this.hasOwnState ? pages.flatMap(statisticsRoots) : [];
    this.hasStatistics = roots.length > 0;
    this.#isWhole = isWhole && (!this.hasStatistics || this.#copy(store, roots, bytesMax));
  }

  /** The size of the copy, or infinity if it is incomplete. */
  get sizeBytes(): number {
    return this.#isWhole ? (this.#pages.length + 2) * this.#page.length : Number.POSITIVE_INFINITY;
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

  /** Copies B-trees with their overflow pages. Returns false if there are too many pages, or if they are damaged. */
  #copy(store: DatabasePages, roots: readonly number[], bytesMax: number): boolean {
    for (const found of treePages(store, roots)) {
      if (found === null || this.#pgnos.length * store.pageSize > bytesMax) return false;
      if (found.pgno !== 1) this.#pgnos.push(found.pgno);
    }
    for (const pgno of this.#pgnos.slice(this.#pages.length)) {
      store.readPage(pgno, this.#page);
      this.#pages.push(this.#page.slice());
    }
    return true;
  }
}

/** Returns the root page of `sqlite_stat1`, if this page of the schema has its row. */
function statisticsRoots(page: Uint8Array): readonly number[] {
  const at = indexOf(page, beforeStatisticsRoot);
  const rest = page.subarray(at + beforeStatisticsRoot.length);
  const length = at < 0 ? -1 : indexOf(rest, afterStatisticsRoot);
  return length >= 1 && length <= 4 ? [rest.subarray(0, length).reduce((root, byte) => root * 256 + byte, 0)] : [];
}

function indexOf(page: Uint8Array, text: Uint8Array): number {
  const [first, second] = text;
  for (let at = 0; at + text.length <= page.length; at++)
    if (page[at] === first && page[at + 1] === second && equalBytes(page.subarray(at, at + text.length), text))
      return at;
  return -1;
}
