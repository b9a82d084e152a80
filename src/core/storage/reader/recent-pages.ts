import { type LogIndex, present } from "../../base/mod.ts";
import { type PageVersions, SnapshotPages } from "../files/mod.ts";

const slotCount = 128;
/** Larger pages are not cached, which limits a thread's cache to 512 KiB. */
const pageBytesMax = 4096;

/** One version of a page. Its location identifies it only until versions are dropped, and only above the same base file. */
interface Slot {
  readonly pgno: number;
  readonly location: number;
  readonly drops: number;
  readonly baseFile: string;
  readonly page: Uint8Array;
}

/** The slots are shared by a thread's sessions, and page `n` can only be in the slot `n % slotCount`. */
const caches = new WeakMap<PageVersions, Slot[]>();

/**
 * A session's snapshot, with a cache of the pages that were read last. Each transaction starts with SQLite's cache empty, so that all
 * its reads are seen, and would otherwise read page 1 and the upper levels of its B-trees from the files again. This saves a
 * small transaction 5 % of the main thread's time.
 */
export class RecentPages extends SnapshotPages {
  readonly #versions: PageVersions;
  readonly #slots: Slot[];
  #baseFile = "";

  constructor(versions: PageVersions) {
    super(versions);
    this.#versions = versions;
    this.#slots = caches.get(versions) ?? new Array(slotCount);
    caches.set(versions, this.#slots);
  }

  override pin(): void {
    super.pin();
    this.#baseFile = this.#versions.index.shape(this.#at).base.file;
  }

  get #at(): LogIndex {
    return present(this.pinned, "a snapshot is read while it is pinned");
  }

  override readPage(pgno: number, into: Uint8Array): void {
    const { index, drops } = this.#versions;
    const [location, baseFile, slot] = [index.find(pgno, this.#at), this.#baseFile, this.#slots[pgno % slotCount]];
    if (slot?.pgno === pgno && slot.location === location && slot.drops === drops && slot.baseFile === baseFile) {
      into.set(slot.page);
      return;
    }
    super.readPage(pgno, into);
    if (into.length > pageBytesMax) return;
    const page = slot?.page.length === into.length ? slot.page : new Uint8Array(into.length);
    page.set(into);
    this.#slots[pgno % slotCount] = { pgno, location, drops, baseFile, page };
  }
}
