/** Reads named databases straight from the default database's pages, for work that outlasts a connection's transaction. */
import type { PageSource } from "../pages/mod.ts";
import { PageType } from "./btree-pages.ts";
import { pgnoMax, unusable } from "./database-rows.ts";
import { pageCountIn, statedPageSize, uint16At } from "./packed-page.ts";
import type { PageFinder } from "./page-finder.ts";

const layerRows = pgnoMax + 1;
const largestPage = new Uint8Array(65_536);

/** Is told that an overflow page of the default database holds a part of the page `pgno`. */
export type OverflowSeen = (overflowPgno: number, pgno: number) => void;

/** The pages of the database with these layers, in the finder's snapshot. Throws UnusableDatabase. */
export class LayeredPages implements PageSource {
  readonly firstPage: Uint8Array;
  readonly pageSize: number;
  readonly pageCount: number;
  readonly #finder: PageFinder;
  readonly #layers: readonly number[];
  readonly #overflowSeen: OverflowSeen | undefined;

  constructor(finder: PageFinder, layers: readonly number[], overflowSeen?: OverflowSeen) {
    this.#finder = finder;
    this.#layers = layers;
    this.#overflowSeen = overflowSeen;
    this.#read(1, largestPage);
    const pageSize = statedPageSize(largestPage, 0);
    this.pageCount = pageCountIn(largestPage);
    if (pageSize === null || this.pageCount === 0) throw unusable("page 1 is damaged");
    this.pageSize = pageSize;
    this.firstPage = largestPage.slice(0, pageSize);
  }

  readPages(first: number, into: Uint8Array): void {
    const { pageSize } = this;
    for (let pgno = first, at = 0; at < into.length; pgno++, at += pageSize) {
      if (pgno === 1) into.set(this.firstPage);
      else this.#read(pgno, into.subarray(at, at + pageSize));
    }
  }

  /** A page that was never written is blank. */
  #read(pgno: number, into: Uint8Array): void {
    for (const [cursor, layer] of this.#layers.entries()) {
      const outcome = this.#finder.read(layer * layerRows + pgno, into, cursor);
      if (outcome === "unknown") throw unusable(`page ${pgno} is damaged`);
      if (outcome === "absent") continue;
      for (const overflowPgno of this.#finder.overflowPgnos) this.#overflowSeen?.(overflowPgno, pgno);
      return;
    }
    into.fill(0);
  }
}

/** Calls `take` for each row that a page of the default database holds if it is a leaf of `sqlite_pages`. Any other page is safe to pass. */
export function forEachStoredPage(leaf: Uint8Array, take: (layer: number, pgno: number) => void): void {
  if (leaf[0] !== PageType.tableLeaf) return;
  for (let cell = uint16At(leaf, 3) - 1; cell >= 0; cell--) {
    let at = uint16At(leaf, 8 + 2 * cell);
    // Skip the record's size.
    while ((leaf[at++] ?? 0) >= 0x80);
    let id = 0;
    do id = id * 128 + ((leaf[at] ?? 0) & 0x7f);
    while ((leaf[at++] ?? 0) >= 0x80);
    if (id > layerRows) take(Math.floor(id / layerRows), id % layerRows);
  }
}
