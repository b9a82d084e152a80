import { type LogIndex, logIndex, present } from "../../base/mod.ts";
import type { PageStore } from "../../sql/sqlite/mod.ts";
import { forEachStoredPage, PageFinder, uint32At } from "../databases/mod.ts";
import { type PageVersions, SnapshotPages } from "../files/mod.ts";

const schemaCookieAt = 40;

/** What has changed in the default database between two snapshots. */
export interface OuterChanges {
  readonly pgnos: ReadonlySet<number>;
  /** By layer, the pages of named databases whose rows lie in the changed leaves. Most of them were written, and some are only neighbors. */
  readonly stored: ReadonlyMap<number, readonly number[]>;
  readonly hasNewSchema: boolean;
}

/** A snapshot of the default database that is read without SQL, and may be kept between messages for as long as it stays pinned. */
export class OuterSnapshot implements PageStore {
  readonly index: LogIndex;
  /** The root page of `sqlite_pages`. Set it before using the finder. */
  root = 0;
  readonly #versions: PageVersions;
  readonly #pages: SnapshotPages;
  #finder: PageFinder | null = null;

  constructor(versions: PageVersions, index: LogIndex) {
    this.index = index;
    this.#versions = versions;
    this.#pages = new SnapshotPages(versions);
    this.#pages.target(index);
    this.#pages.pin();
  }

  get pageSize(): number {
    return this.#pages.pageSize;
  }

  get pageCount(): number {
    return this.#pages.pageCount;
  }

  get finder(): PageFinder {
    this.#finder ??= new PageFinder(this, this.root);
    return this.#finder;
  }

  readPage(pgno: number, into: Uint8Array): void {
    this.#pages.readPage(pgno, into);
  }

  /** Returns null if the whole database was replaced meanwhile. */
  changesSince(before: OuterSnapshot): OuterChanges | null {
    const { index } = this.#versions;
    if (index.nextImage(logIndex(before.index + 1)) !== null) return null;
    const pgnos = new Set(present(index.pagesAfter(before.index, index.versionCount), "all versions fit"));
    const stored = new Map<number, number[]>();
    const page = new Uint8Array(this.pageSize);
    for (const pgno of pgnos) {
      if (pgno === 1 || pgno > this.pageCount) continue;
      this.readPage(pgno, page);
      forEachStoredPage(page, (layer, storedPgno) => {
        if (stored.get(layer)?.push(storedPgno) === undefined) stored.set(layer, [storedPgno]);
      });
    }
    const hasNewSchema = pgnos.has(1) && this.#schemaCookie(page) !== before.#schemaCookie(page);
    return { pgnos, stored, hasNewSchema };
  }

  #schemaCookie(page: Uint8Array): number {
    if (this.pageCount === 0) return 0;
    this.readPage(1, page);
    return uint32At(page, schemaCookieAt);
  }
}
