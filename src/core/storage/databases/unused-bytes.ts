/**
 * Zeroes the bytes of SQLite pages that hold no live data but may hold deleted data (sqlite.org/fileformat2.html §1.5 to
 * §1.8). Named databases run without `PRAGMA secure_delete`, which would make DROP TABLE rewrite the whole table. The
 * default database uses it for their rows, but SQLite still leaves copies of cells behind when it balances a B-tree.
 */
import type { WritablePageStore } from "../../sql/sqlite/mod.ts";
import type { PageSource } from "../pages/mod.ts";
import { forEachCell, isPointerMap, PageType, pointerEntryBytes, usableBytesIn } from "./btree-pages.ts";
import { fileHeaderBytes, uint16At, uint32At } from "./packed-page.ts";

const interiorTypes: readonly number[] = [PageType.indexInterior, PageType.tableInterior];
const leafTypes: readonly number[] = [PageType.indexLeaf, PageType.tableLeaf];
/** The highest type of an entry in a pointer map. */
const mapTypeMax = 5;
/** Even the smallest page has entries up to here. */
const mapBytesChecked = 480;
const freeblockHeadBytes = 4;
const fragmentBytesAt = 7;
const trunkHeadBytes = 8;
const firstTrunkAt = 32;

/** Like `clearTreeSlack`, for any page. It ignores one that may be of another kind. `pageCount` is the file's approximate size. */
export function clearSlack(pgno: number, page: Uint8Array, pageCount: number): void {
  if (pgno > 1 && interiorTypes.includes(page[0] ?? 0) && mayBePointerMap(page)) return;
  if (!mayBeLinked(pgno, page, pageCount)) clearTreeSlack(pgno, page);
}

/** Overflow and trunk pages begin with a page number, whose first byte looks like a type in files of over 16 million pages. */
const mayBeLinked = (pgno: number, page: Uint8Array, pageCount: number): boolean =>
  pgno > 1 && pageCount >= ((page[0] ?? 0) - 1) * 2 ** 24;

/** Zeroes the gap and the freeblocks of a page that has the type of a B-tree page. */
function clearTreeSlack(pgno: number, page: Uint8Array): void {
  const header = pgno === 1 ? fileHeaderBytes : 0;
  const type = page[header] ?? 0;
  const isInterior = interiorTypes.includes(type);
  if (!isInterior && !leafTypes.includes(type)) return;
  let used = header + (isInterior ? 12 : 8) + 2 * uint16At(page, header + 3);
  const cellsAt = uint16At(page, header + 5) || 65_536;
  if (used > cellsAt || cellsAt > page.length) return;
  page.fill(0, used, cellsAt);
  used = cellsAt;
  for (let at = uint16At(page, header + 1); at >= used; at = uint16At(page, at)) {
    used = at + uint16At(page, at + 2);
    if (used < at + freeblockHeadBytes || used > page.length) return;
    page.fill(0, at + freeblockHeadBytes, used);
  }
}

/**
 * Like `clearTreeSlack`, and also zeroes the fragments: up to 3 bytes that remain of a deleted cell when a shorter one takes its place.
 * Finding them means parsing every cell, so writes leave them in place, and only pages that leave the node or are scrubbed lose them.
 */
export function clearUnusedBytes(pgno: number, page: Uint8Array, usableBytes: number): void {
  clearTreeSlack(pgno, page);
  const header = pgno === 1 ? fileHeaderBytes : 0;
  const fragmentBytes = page[header + fragmentBytesAt] ?? 0;
  if (fragmentBytes === 0) return;
  const used: [start: number, end: number][] = [[usableBytes, usableBytes]];
  if (!forEachCell(pgno, page, usableBytes, (start, end) => used.push([start, end]))) return;
  for (let at = uint16At(page, header + 1), last = 0; at > last; last = at, at = uint16At(page, at))
    used.push([at, at + uint16At(page, at + 2)]);
  const gaps: typeof used = [];
  let covered = uint16At(page, header + 5) || 65_536;
  for (const [start, end] of used.sort(([one], [other]) => one - other)) {
    if (start < covered) return;
    if (start > covered) gaps.push([covered, start]);
    covered = end;
  }
  // A corrupt page stays as it is, because a repair may need its bytes.
  if (gaps.reduce((sum, [start, end]) => sum + end - start, 0) !== fragmentBytes) return;
  for (const [start, end] of gaps) page.fill(0, start, end);
}

/** A pointer map of `auto_vacuum` may begin with the same byte as an interior page. */
function mayBePointerMap(page: Uint8Array): boolean {
  for (let at = 0; at < mapBytesChecked; at += pointerEntryBytes) if ((page[at] ?? 0) > mapTypeMax) return false;
  return true;
}

export const firstTrunkIn = (firstPage: Uint8Array): number => uint32At(firstPage, firstTrunkAt);

/** Yields the trunk pages of a file's freelist, the newest first. Each one is valid until the next is asked for. */
export function* trunksOf(pages: PageSource): Generator<readonly [pgno: number, trunk: Uint8Array], void> {
  const seen = new Set<number>();
  const trunk = new Uint8Array(pages.pageSize);
  pages.readPages(1, trunk);
  for (let pgno = firstTrunkIn(trunk); pgno > 1 && pgno <= pages.pageCount && !seen.has(pgno);) {
    seen.add(pgno);
    pages.readPages(pgno, trunk);
    yield [pgno, trunk];
    pgno = uint32At(trunk, 0);
  }
}

/** Returns the offset at which a trunk's list of leaves ends. The page's former content follows. */
export const trunkEnd = (trunk: Uint8Array): number => Math.min(trunk.length, trunkHeadBytes + 4 * uint32At(trunk, 4));

/** Calls `take` with the number of each free page that a trunk lists. SQLite never uses the content of such a page. */
export function forEachLeaf(trunk: Uint8Array, take: (pgno: number) => void): void {
  for (let at = trunkEnd(trunk) - 4; at >= trunkHeadBytes; at -= 4) take(uint32At(trunk, at));
}

/** Returns a function that zeroes the unused bytes of any page of a file, including free pages. The file must not change meanwhile. */
export function pageCleaner(pages: PageSource): (pgno: number, page: Uint8Array) => void {
  const { pageCount } = pages;
  const leaves = new Uint8Array((pageCount >> 3) + 1);
  const trunks = new Set<number>();
  const firstPage = new Uint8Array(pages.pageSize);
  pages.readPages(1, firstPage);
  for (const [pgno, trunk] of trunksOf(pages)) {
    trunks.add(pgno);
    forEachLeaf(trunk, (leaf) => {
      leaves[leaf >>> 3] = (leaves[leaf >>> 3] ?? 0) | (1 << (leaf & 7));
    });
  }
  return (pgno, page) => {
    if (trunks.has(pgno)) page.fill(0, trunkEnd(page));
    else if (((leaves[pgno >>> 3] ?? 0) >> (pgno & 7)) & 1) page.fill(0);
    else if (!isPointerMap(pgno, firstPage) && !mayBeLinked(pgno, page, pageCount))
      clearUnusedBytes(pgno, page, usableBytesIn(firstPage));
  };
}

/** Wraps the default database's page store. Once it holds named databases, zeroes deleted content in every page written. */
export class DefaultDatabasePages implements WritablePageStore {
  readonly #store: WritablePageStore;
  isClearing = false;

  constructor(store: WritablePageStore) {
    this.#store = store;
  }

  get pageSize(): number {
    return this.#store.pageSize;
  }

  get pageCount(): number {
    return this.#store.pageCount;
  }

  readPage(pgno: number, into: Uint8Array): void {
    this.#store.readPage(pgno, into);
  }

  viewPage(pgno: number): Uint8Array | null {
    return this.#store.viewPage?.(pgno) ?? null;
  }

  writePage(pgno: number, bytes: Uint8Array): boolean {
    if (this.isClearing) clearSlack(pgno, bytes, this.pageCount);
    return this.#store.writePage(pgno, bytes);
  }

  truncate(pageCount: number): void {
    this.#store.truncate(pageCount);
  }
}
