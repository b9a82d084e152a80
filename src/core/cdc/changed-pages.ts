import { type LogIndex, logIndex, partitionPoint } from "../base/mod.ts";
import type { CommittedEntry } from "../service/mod.ts";

/** Beyond this number all pages count as changed. */
const pagesMax = 262_144;

/** The pages changed since `clear`, each with the index of the newest entry that changed it. */
export class ChangedPages {
  readonly #indexes = new Map<number, LogIndex>();
  /** All pages count as changed by this entry. */
  #allIndex = logIndex(0);
  #firstPageIndex = logIndex(0);

  /** The newest entry that changed page 1, which most commits don't touch. */
  get firstPageIndex(): LogIndex {
    return this.#firstPageIndex;
  }

  add({ index, pages }: CommittedEntry): void {
    if (pages === "all" || this.#indexes.size + pages.length > pagesMax) {
      this.addAll(index);
      return;
    }
    for (const page of pages) this.#indexes.set(page, index);
    if (pages[0] === 1) this.#firstPageIndex = index;
  }

  /** Marks all pages as changed by this entry. */
  addAll(index: LogIndex): void {
    this.#indexes.clear();
    this.#allIndex = index;
    this.#firstPageIndex = index;
  }

  /** Returns whether an entry after `index` has changed one of the pages. */
  includesAny(pages: Uint32Array | "all", index: LogIndex): boolean {
    if (this.#allIndex > index) return true;
    if (pages === "all") {
      for (const changedIndex of this.#indexes.values()) if (changedIndex > index) return true;
      return false;
    }
    if (pages.length <= this.#indexes.size) return pages.some((page) => (this.#indexes.get(page) ?? 0) > index);
    for (const [page, changedIndex] of this.#indexes) if (changedIndex > index && hasPage(pages, page)) return true;
    return false;
  }

  clear(): void {
    this.#indexes.clear();
  }
}

/** Searches a list that is sorted in ascending order. */
function hasPage(pages: Uint32Array, page: number): boolean {
  return pages[partitionPoint(0, pages.length, (place) => (pages[place] ?? 0) < page)] === page;
}
