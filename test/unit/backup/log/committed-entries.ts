import { logIndex, term } from "../../../../src/core/base/mod.ts";
import type { CommittedEntry, DatabaseVersion } from "../../../../src/core/service/mod.ts";

/** A database version whose checksum is derived from its index. */
export const versionAt = (index: number, pageCount = 10): DatabaseVersion => ({
  index: logIndex(index),
  pageSize: 512,
  pageCount,
  checksum: BigInt(1000 + index),
});

/** An entry that changed these pages. */
export const entryAt = (index: number, pages: readonly number[] | "all", pageCount = 10): CommittedEntry => ({
  ...versionAt(index, pageCount),
  term: term(1),
  timeMs: index * 1000,
  pages: pages === "all" ? pages : Uint32Array.from(pages),
});
