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
const viewText = encoder.encode("CREATE VIEW");
/** In the row that describes the statistics table, only the number of its root page stands between these texts. */
const beforeStatisticsRoot = encoder.encode("tablesqlite_stat1sqlite_stat1");
const afterStatisticsRoot = encoder.encode("CREATE TABLE sqlite_stat1");
/** Letters that are rare in a schema. Each of the texts above has one. */
const rareLetters = encoder.encode("Vq");
/** The page that is being compared. */
let scratch = new Uint8Array(0);

/**
 * A copy of a database's schema pages: page 1, the rest of `sqlite_schema`, and the statistics. SQLite only compares schema version
 * numbers, which different databases may share, and which ANALYZE doesn't change. The bytes are compared instead of a hash,
 * because a false match would corrupt data.
 */
export class StoredSchema {
  /** The pages besides the first, by their numbers. The statistics come first, because they differ most often. Empty unless `#isWhole`. */
  readonly pages: ReadonlyMap<number, Uint8Array>;
  readonly #isWhole: boolean;
  readonly #firstPage: Uint8Array;
  /** Whether it may have virtual tables or statistics, parts of whose content SQLite caches with the parsed schema. */
  readonly hasOwnState: boolean;
  readonly hasStatistics: boolean;
  readonly hasViews: boolean;

  constructor(store: DatabasePages, isOnSmallNode = false) {
    this.#firstPage = store.firstPage.slice();
    const bytesMax = isOnSmallNode ? schemaBytesMax.smallNode : schemaBytesMax.usual;
    const tree = copyOf(store, [1], bytesMax);
    const pages = [this.#firstPage, ...(tree?.values() ?? [])];
    const has = (text: Uint8Array): boolean => pages.some((page) => indexOf(page, text) >= 0);
    this.hasOwnState = ownStateTexts.some(has);
    this.hasViews = has(viewText);
    const roots = pages.flatMap(statisticsRoots);
    this.hasStatistics = roots.length > 0;
    const statistics = tree && (this.hasStatistics ? copyOf(store, roots, bytesMax - tree.size * store.pageSize) : []);
    this.#isWhole = statistics !== null;
    this.pages = new Map(tree && statistics && [...statistics, ...tree]);
  }

  /** The size of the copy, or infinity if it is incomplete. */
  get sizeBytes(): number {
    return this.#isWhole ? (this.pages.size + 1) * this.#firstPage.length : Number.POSITIVE_INFINITY;
  }

  /** Returns whether the store has the same schema. */
  isIn(store: Pick<DatabasePages, "firstPage" | "readPage">): boolean {
    const { firstPage } = store;
    if (!this.#isWhole || firstPage.length !== this.#firstPage.length) return false;
    for (const at of sizeFieldOffsets) this.#firstPage[at] = firstPage[at] ?? 0;
    if (!equalBytes(firstPage, this.#firstPage)) return false;
    if (scratch.length !== firstPage.length) scratch = new Uint8Array(firstPage.length);
    // Equal pages have equal child pointers, so comparing the same page numbers is enough.
    return [...this.pages].every(([pgno, page]) => {
      store.readPage(pgno, scratch);
      return equalBytes(page, scratch);
    });
  }

  /** Whether writes since the store's last `show` have changed this schema. */
  wasChangedIn(store: DatabasePages): boolean {
    for (const pgno of store.written) if (pgno === 1 || this.pages.has(pgno)) return !this.isIn(store);
    return false;
  }

  /** Whether a connection opened on this database can be switched to the store's. */
  hasLayoutOf({ firstPage }: DatabasePages): boolean {
    return layoutBytes.every((at) => firstPage[at] === this.#firstPage[at]);
  }
}

/** Copies B-trees with their overflow pages, except for page 1. Returns null if there are too many pages, or if they are damaged. */
function copyOf(store: DatabasePages, roots: readonly number[], bytesMax: number): Map<number, Uint8Array> | null {
  const pages = new Map<number, Uint8Array>();
  let count = 0;
  for (const found of treePages(store, roots)) {
    if (found === null || count++ * store.pageSize > bytesMax) return null;
    if (found.pgno !== 1) pages.set(found.pgno, found.page.slice());
  }
  return pages;
}

/** Returns the root page of `sqlite_stat1`, if this page of the schema has its row. */
function statisticsRoots(page: Uint8Array): readonly number[] {
  const at = indexOf(page, beforeStatisticsRoot);
  const rest = page.subarray(at + beforeStatisticsRoot.length);
  const length = at < 0 ? -1 : indexOf(rest, afterStatisticsRoot);
  return length >= 1 && length <= 4 ? [rest.subarray(0, length).reduce((root, byte) => root * 256 + byte, 0)] : [];
}

/** Lets the runtime search for the text's rare letter, which is several times as fast as a loop over the page. */
function indexOf(page: Uint8Array, text: Uint8Array): number {
  const offset = text.findIndex((letter) => rareLetters.includes(letter));
  const rare = text[offset] ?? 0;
  for (let at = page.indexOf(rare, offset); at >= 0; at = page.indexOf(rare, at + 1))
    if (text.every((letter, place) => page[at - offset + place] === letter)) return at - offset;
  return -1;
}
