/**
 * Tracks what each page of a changing database is used for, so that its deleted data can be zeroed without reading the other pages.
 * The result equals that of `cleanedPages`, which has to walk the whole database.
 *
 * The freelist names the free pages, and pointer maps have fixed places. Any other page is a B-tree page if its first byte says so.
 * Only an overflow page doesn't show where its content ends, so it gets that from the page that links to it. A link changes only if its
 * page is written or gets another role, which is why following the links of those pages reaches every role that has changed.
 */
import type { PageSource } from "../pages/mod.ts";
import { addLinks, hasPointerMaps, isPointerMap, type Link, pgnoBytes, usableBytesIn } from "./btree-pages.ts";
import { unusable } from "./database-rows.ts";
import { uint32At } from "./packed-page.ts";
import { clearUnusedBytes, firstTrunkIn, forEachLeaf, trunkEnd } from "./unused-bytes.ts";

/** The role of an overflow page is the number of bytes in its chain from that page on, which lies between `tree` and the others. */
const Role = { tree: 0, pointerMap: 0xffff_fffd, trunk: 0xffff_fffe, free: 0xffff_ffff } as const;
const overflowBytesMax = 2 ** 31;
/** In a larger file, the link at the start of an overflow page can look like the type of a B-tree page. */
const pageCountMax = 2 ** 25 - 1;
/** An update of a sound database reads an overflow page once or twice. Chains with cycles would keep it busy for hours. */
const visitsPerPageMax = 4;

interface Trunk {
  readonly next: number;
  readonly leaves: Uint32Array;
}

/** Receives a page without its deleted data, valid only during the call. A later call for the same page supersedes it. */
type TakePage = (pgno: number, page: Uint8Array) => void;

/** Zeroes the bytes of a page that hold no live data. */
export function cleanPage(pgno: number, page: Uint8Array, role: number, usableBytes: number): void {
  if (role === Role.tree) clearUnusedBytes(pgno, page, usableBytes);
  else if (role === Role.free) page.fill(0);
  else if (role === Role.trunk) page.fill(0, trunkEnd(page));
  else if (pgnoBytes + role < usableBytes) page.fill(0, pgnoBytes + role);
}

/** Returns the length for an array that is indexed by page numbers. The spare room makes growth cheap. */
export const capacityFor = (pageCount: number): number => pageCount + 1 + (pageCount >>> 3);

export class PageRoles {
  readonly usableBytes: number;
  pageCount = 0;
  readonly #firstPage: Uint8Array;
  #roles = new Uint32Array(0);
  #trunks = new Map<number, Trunk>();
  /** 1 for a page that the running update has yet to pass on. */
  #isDue = new Uint8Array(0);
  /** The pages that have become due in the running update. */
  #marked: number[] = [];
  /** The former roles of the pages that the last update has given another one. New pages are left out. */
  #former = new Map<number, number>();
  #formerPageCount = 0;
  #visitsLeft = 0;

  constructor(firstPage: Uint8Array) {
    this.#firstPage = firstPage;
    this.usableBytes = usableBytesIn(firstPage);
  }

  /** Whether the page size, the reserved bytes and the use of pointer maps are still the same, as `update` requires. */
  fits(firstPage: Uint8Array): boolean {
    const own = this.#firstPage;
    const hasSameSizes = firstPage.length === own.length && usableBytesIn(firstPage) === this.usableBytes;
    return hasSameSizes && hasPointerMaps(firstPage) === hasPointerMaps(own);
  }

  get memoryBytes(): number {
    let bytes = this.#roles.byteLength + this.#isDue.byteLength + this.#firstPage.length;
    for (const { leaves } of this.#trunks.values()) bytes += leaves.byteLength;
    return bytes;
  }

  /** Returns the roles of all pages from the first on, for `cleanPage`. */
  copy(): Uint32Array<ArrayBuffer> {
    return this.#roles.slice(1, this.pageCount + 1);
  }

  /** Returns the role that a page had before the last update. */
  formerRoleOf(pgno: number): number {
    return this.#former.get(pgno) ?? this.#roleOf(pgno);
  }

  forgetFormerRoles(): void {
    this.#former.clear();
  }

  /**
   * Passes on every page whose live bytes may have changed, and pauses after each. `written` must include all pages that SQLite has
   * written since the last update, except new ones. Throws UnusableDatabase, after which the roles are undefined.
   */
  *update(pages: PageSource, written: Iterable<number>, take: TakePage): Generator<void, void> {
    const page = new Uint8Array(pages.pageSize);
    this.#resize(pages.pageCount);
    for (const pgno of written) this.#mark(pgno);
    yield* this.#updateFreelist(pages, page);
    // B-tree pages go first, because their links are certain. An overflow page's own role may still be outdated.
    for (const pgno of this.#marked) {
      if (this.#isDue[pgno] === 0) continue;
      const chains = this.#visit(pages, pgno, page, take);
      yield;
      for (const chain of chains) yield* this.#follow(pages, chain, page, take);
    }
    for (const pgno of this.#marked)
      if (this.#isDue[pgno] === 1) yield* this.#follow(pages, { pgno, overflowBytes: this.#roleOf(pgno) }, page, take);
    this.#marked = [];
  }

  #resize(pageCount: number): void {
    if (pageCount > pageCountMax) throw unusable(`it has more than ${pageCountMax} pages`);
    if (pageCount >= this.#roles.length) {
      const roles = new Uint32Array(capacityFor(pageCount));
      roles.set(this.#roles);
      this.#roles = roles;
      this.#isDue = new Uint8Array(roles.length);
    }
    this.#roles.fill(Role.tree, pageCount + 1, this.pageCount + 1);
    this.#formerPageCount = this.pageCount;
    this.pageCount = pageCount;
    this.#visitsLeft = visitsPerPageMax * pageCount;
    this.forgetFormerRoles();
    for (let pgno = this.#formerPageCount + 1; pgno <= pageCount; pgno++) this.#mark(pgno);
  }

  /** Reads only the trunks that were written or are new. */
  *#updateFreelist(pages: PageSource, page: Uint8Array): Generator<void, void> {
    const outdated = this.#trunks;
    const read: [pgno: number, trunk: Trunk][] = [];
    this.#trunks = new Map();
    pages.readPages(1, page);
    for (let pgno = firstTrunkIn(page); this.#isLinkable(pgno) && !this.#trunks.has(pgno);) {
      let trunk = this.#isDue[pgno] === 1 ? undefined : outdated.get(pgno);
      if (trunk === undefined) {
        pages.readPages(pgno, page);
        trunk = trunkOf(page);
        read.push([pgno, trunk]);
        yield;
      } else outdated.delete(pgno);
      this.#trunks.set(pgno, trunk);
      pgno = trunk.next;
    }
    const reused = new Set([...outdated].flatMap(([pgno, { leaves }]) => [pgno, ...leaves]));
    const keep = (pgno: number, role: number): void => {
      reused.delete(pgno);
      this.#assign(pgno, role);
    };
    for (const [pgno, { leaves }] of read) {
      keep(pgno, Role.trunk);
      for (const leaf of leaves) keep(leaf, Role.free);
    }
    for (const pgno of reused) this.#assign(pgno, Role.tree);
  }

  /** Passes a page on, unless it is an overflow page. Returns the overflow chains that begin on it. */
  #visit(pages: PageSource, pgno: number, page: Uint8Array, take: TakePage): readonly Link[] {
    const role = this.#roleOf(pgno);
    const links: Link[] = [];
    if (role !== Role.free) pages.readPages(pgno, page);
    if (role !== Role.free && role !== Role.trunk) {
      if (isPointerMap(pgno, this.#firstPage)) this.#assign(pgno, Role.pointerMap);
      else if (addLinks(pgno, page, this.usableBytes, links)) this.#assign(pgno, Role.tree);
      else return [];
    }
    this.#pass(pgno, page, take);
    return links.filter(({ overflowBytes }) => overflowBytes > 0);
  }

  /** Follows an overflow chain as far as its pages were written or get other roles. */
  *#follow(pages: PageSource, chain: Link, page: Uint8Array, take: TakePage): Generator<void, void> {
    let { pgno } = chain;
    let restBytes = Math.min(chain.overflowBytes, overflowBytesMax);
    do {
      if (this.#roleOf(pgno) > overflowBytesMax) throw unusable(`an overflow chain leads to the unused page ${pgno}`);
      this.#assign(pgno, restBytes);
      if (this.#isDue[pgno] !== 1) return;
      if (this.#visitsLeft-- === 0) throw unusable("its overflow chains overlap");
      pages.readPages(pgno, page);
      const next = uint32At(page, 0);
      this.#pass(pgno, page, take);
      yield;
      pgno = next;
      restBytes -= this.usableBytes - pgnoBytes;
    } while (restBytes > 0);
  }

  #pass(pgno: number, page: Uint8Array, take: TakePage): void {
    this.#isDue[pgno] = 0;
    cleanPage(pgno, page, this.#roleOf(pgno), this.usableBytes);
    take(pgno, page);
  }

  #assign(pgno: number, role: number): void {
    const former = this.#roleOf(pgno);
    if (role === former || !this.#isLinkable(pgno)) return;
    if (pgno <= this.#formerPageCount && !this.#former.has(pgno)) this.#former.set(pgno, former);
    this.#roles[pgno] = role;
    this.#mark(pgno);
  }

  #mark(pgno: number): void {
    if (pgno < 1 || pgno > this.pageCount || this.#isDue[pgno] === 1) return;
    this.#isDue[pgno] = 1;
    this.#marked.push(pgno);
  }

  #isLinkable(pgno: number): boolean {
    return pgno > 1 && pgno <= this.pageCount;
  }

  #roleOf(pgno: number): number {
    return this.#roles[pgno] ?? Role.tree;
  }
}

function trunkOf(page: Uint8Array): Trunk {
  const leaves: number[] = [];
  forEachLeaf(page, (leaf) => leaves.push(leaf));
  return { next: uint32At(page, 0), leaves: Uint32Array.from(leaves) };
}
