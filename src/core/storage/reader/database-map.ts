import type { Hasher } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import {
  capacityFor,
  cleanPage,
  LayeredPages,
  orUnusable,
  PageFinder,
  PageRoles,
  usableBytesIn,
} from "../databases/mod.ts";
import type { SnapshotPages } from "../files/mod.ts";
import { encodeLooseChanges, PreviousWords } from "../log/mod.ts";
import { encodePageChunk, pageHash } from "../pages/mod.ts";
import type { DatabaseView, LooseEntry, MappedShape, ViewRequest } from "../work/mod.ts";
import type { OuterChanges, OuterSnapshot } from "./outer-snapshot.ts";

/** Guests fetch a larger change as they do their first copy. */
const entryBytesMax = 2 * 1024 * 1024;
/** Estimates of memory: for a map's objects in both threads, for a page's hash and role, and for an entry of a `Map`. */
const memoryBytes = { map: 2048, page: 13, overflowPage: 40 } as const;

export interface MapPorts {
  readonly hasher: Hasher;
  readonly clock: Pick<Clock, "nowMs">;
}

/** The hash and the role of each page of one named database. With them, a change costs only as much as the pages that it has written. */
export class DatabaseMap {
  readonly layers: readonly number[];
  readonly #ports: MapPorts;
  readonly #roles: PageRoles;
  readonly #pageSize: number;
  #hashes = new BigUint64Array(0);
  #checksum = 0n;
  /** SQLite can overwrite a row's overflow pages without touching its leaf, so this says whose page each of them holds. */
  readonly #overflowOwners = new Map<number, number>();

  /** Creates an empty map, which the first update fills. Throws UnusableDatabase, as all methods that read pages do. */
  constructor(ports: MapPorts, snapshot: OuterSnapshot, layers: readonly number[]) {
    const { firstPage, pageSize } = new LayeredPages(snapshot.finder, layers);
    this.layers = layers;
    this.#ports = ports;
    this.#roles = new PageRoles(firstPage);
    this.#pageSize = pageSize;
  }

  get shape(): MappedShape {
    return { pageSize: this.#pageSize, pageCount: this.#roles.pageCount, checksum: this.#checksum };
  }

  get memoryBytes(): number {
    const overflowBytes = this.#overflowOwners.size * memoryBytes.overflowPage;
    return memoryBytes.map + this.#hashes.byteLength + this.#roles.memoryBytes + overflowBytes;
  }

  /** Returns the least memory that the map will take once the database has this many pages. */
  memoryBytesFor(pageCount: number): number {
    const addedPages = pageCount < this.#hashes.length ? 0 : capacityFor(pageCount) - this.#hashes.length;
    return this.memoryBytes + addedPages * memoryBytes.page;
  }

  viewIn({ root }: OuterSnapshot): DatabaseView {
    return { root, layers: this.layers, roles: this.#roles.copy() };
  }

  /** Adds to `written` the pages that these changes may have written. They must be part of the next update. */
  collectWritten({ pgnos, stored }: OuterChanges, written: number[]): void {
    for (const layer of this.layers) for (const pgno of stored.get(layer) ?? []) written.push(pgno);
    const owners = this.#overflowOwners;
    if (owners.size === 0) return;
    for (const overflowPgno of owners.size < pgnos.size ? owners.keys() : pgnos) {
      const owner = pgnos.has(overflowPgno) ? owners.get(overflowPgno) : undefined;
      if (owner === undefined) continue;
      // Reading the page notes it again, unless the row has moved.
      owners.delete(overflowPgno);
      written.push(owner);
    }
  }

  pagesIn({ finder }: OuterSnapshot): LayeredPages {
    return new LayeredPages(finder, this.layers, (overflowPgno, pgno) => this.#overflowOwners.set(overflowPgno, pgno));
  }

  /** False if a VACUUM has changed the layout of the pages, after which the database needs a new map. */
  fits({ firstPage }: LayeredPages): boolean {
    return this.#roles.fits(firstPage);
  }

  /**
   * Brings the map from the snapshot `before` to `pages`, and pauses after each page. Returns the entry that does the same for a guest,
   * or null if nothing has changed, too much has, or `before` is null.
   */
  *update(
    pages: LayeredPages,
    before: OuterSnapshot | null,
    written: readonly number[],
  ): Generator<void, LooseEntry | null> {
    const { checksum } = this.shape;
    let changed = before === null ? null : new Map<number, Uint8Array>();
    this.#resize(pages.pageCount);
    yield* this.#roles.update(pages, written, (pgno, page) => {
      const hash = pageHash(this.#ports.hasher, pgno, page);
      if (hash === this.#hashes[pgno]) return;
      this.#setHash(pgno, hash);
      changed?.set(pgno, page.slice());
      if ((changed?.size ?? 0) * page.length > entryBytesMax) changed = null;
    });
    const hasEntry = before !== null && checksum !== this.#checksum;
    const entry = hasEntry && changed !== null ? this.#entryOf(changed, before) : null;
    this.#roles.forgetFormerRoles();
    return entry;
  }

  #resize(pageCount: number): void {
    for (let pgno = pageCount + 1; pgno <= this.#roles.pageCount; pgno++) this.#setHash(pgno, 0n);
    if (pageCount < this.#hashes.length) return;
    const hashes = new BigUint64Array(capacityFor(pageCount));
    hashes.set(this.#hashes);
    this.#hashes = hashes;
  }

  #setHash(pgno: number, hash: bigint): void {
    this.#checksum ^= hash ^ (this.#hashes[pgno] ?? 0n);
    this.#hashes[pgno] = hash;
  }

  #entryOf(pages: ReadonlyMap<number, Uint8Array>, before: OuterSnapshot): LooseEntry {
    const { hasher, clock } = this.#ports;
    const former = new LayeredPages(before.finder, this.layers);
    const readPrevious = (pgno: number, into: Uint8Array): void => {
      if (pgno > former.pageCount) into.fill(0);
      else {
        former.readPages(pgno, into);
        cleanPage(pgno, into, this.#roles.formerRoleOf(pgno), this.#roles.usableBytes);
      }
    };
    const head = { ...this.shape, leaderTimeMs: clock.nowMs(), partCount: 0 };
    const previous = new PreviousWords({ pageSize: this.#pageSize, readPrevious });
    return encodeLooseChanges(head, pages, (pgno) => this.#hashes[pgno] ?? 0n, previous, hasher);
  }
}

/** Builds the reply to a guest's request for pages of its database. Returns null if they can't be read. */
export function encodeViewChunk(
  snapshot: SnapshotPages,
  ask: ViewRequest,
  hasher: Hasher,
): Uint8Array<ArrayBuffer> | null {
  const { root, layers, roles } = ask.view;
  const encode = (): Uint8Array<ArrayBuffer> => {
    const pages = new LayeredPages(new PageFinder(snapshot, root), layers);
    const { pageSize, pageCount } = pages;
    const usableBytes = usableBytesIn(pages.firstPage);
    const readPages = (first: number, into: Uint8Array): void => {
      pages.readPages(first, into);
      for (const [nth, role] of roles.entries())
        cleanPage(first + nth, into.subarray(nth * pageSize, (nth + 1) * pageSize), role, usableBytes);
    };
    return encodePageChunk({ pageSize, pageCount, readPages }, ask, hasher);
  };
  return orUnusable(encode, () => null);
}
