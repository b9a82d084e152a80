import { equalBytes } from "../../base/mod.ts";
import { sizeFieldOffsets } from "../files/mod.ts";
import type { StoredSchema } from "./stored-schema.ts";
import type { ReadablePages } from "./table-records.ts";

/** The page that is being compared. */
let scratch = new Uint8Array(0);

/** A copy of the pages that a schema was read from. Comparing them is cheaper than reading the schema's rows again. */
export class SchemaPages {
  readonly schema: StoredSchema;
  /** The pages besides the first, by their numbers. The statistics and the latest objects come first, because they differ most often. */
  readonly pages = new Map<number, Uint8Array>();
  readonly #firstPage: Uint8Array;

  constructor(store: ReadablePages, schema: StoredSchema) {
    this.schema = schema;
    this.#firstPage = store.firstPage.slice();
    for (const pgno of schema.pgnos.slice(1).reverse()) {
      const page = new Uint8Array(this.#firstPage.length);
      store.readPage(pgno, page);
      this.pages.set(pgno, page);
    }
  }

  /** Returns whether the store has the same pages. */
  areIn(store: Pick<ReadablePages, "firstPage" | "readPage">): boolean {
    const { firstPage } = store;
    if (firstPage.length !== this.#firstPage.length) return false;
    for (const at of sizeFieldOffsets) this.#firstPage[at] = firstPage[at] ?? 0;
    if (!equalBytes(firstPage, this.#firstPage)) return false;
    if (scratch.length !== firstPage.length) scratch = new Uint8Array(firstPage.length);
    // Equal pages have equal child pointers, so comparing the same page numbers is enough.
    for (const [pgno, page] of this.pages) {
      store.readPage(pgno, scratch);
      if (!equalBytes(page, scratch)) return false;
    }
    return true;
  }
}
