import { garbage, type Hasher, type LogIndex } from "../../base/mod.ts";
import type { Files } from "../../ports/mod.ts";
import { type BaseShape, isDifference, manyVersions, PageIndex } from "../pages/mod.ts";
import { BaseFile } from "./base-sums.ts";
import { openUnlessGone } from "./file-pages.ts";
import { type LogBuffer, LogPages } from "./log-pages.ts";
import { Patch, PatchedBase } from "./patch-file.ts";
import { RecentPages } from "./recent-pages.ts";

/** One thread's access to all page versions: its own page index, and its open segment and base files. */
export class PageVersions {
  readonly index: PageIndex;
  readonly recent: RecentPages;
  readonly #files: Files;
  readonly #dir: string;
  readonly #hasher: Hasher;
  readonly #log: LogPages;
  readonly #bases = new Map<string, BaseFile>();
  #drops = 0;

  /** A writer passes its memory for dirty pages as `transactionBytes`, and gets a 16th of that for `recent`. */
  constructor(files: Files, dir: string, hasher: Hasher, base: BaseShape, transactionBytes?: number) {
    this.#files = files;
    this.#dir = dir;
    this.#hasher = hasher;
    this.#log = new LogPages(files, dir, hasher);
    this.index = new PageIndex(base);
    this.recent = new RecentPages(this.index, transactionBytes && transactionBytes / 16);
  }

  /** Counts how often versions were dropped or truncated. After each time, a page may be in the base file instead of the log. */
  get drops(): number {
    return this.#drops;
  }

  /** Reads the page version at `location` (see `PageIndex.find`). `base` is the snapshot's base file. Throws FileError. */
  readVersion(
    pgno: number,
    location: number,
    base: BaseShape,
    into: Uint8Array,
    buffer: LogBuffer | null = null,
  ): void {
    const { index } = this;
    const position = index.positionOf(location);
    if (!isDifference(position)) {
      this.#log.read(index.segmentOf(location), position, into, buffer);
      return;
    }
    const chain = index
      .chainOf(location)
      .map((one) => ({ segment: index.segmentOf(one), position: index.positionOf(one) }));
    this.#log.restore(pgno, chain, this.baseFile(base), into, buffer);
  }

  /** Returns the open base file of a snapshot. It is valid until `drops` changes. Throws FileError. */
  baseFile(base: BaseShape): BaseFile {
    const open = this.#bases.get(base.file);
    if (open !== undefined) return open;
    const file = this.#openBase(base);
    this.#bases.set(base.file, file);
    return file;
  }

  #openBase({ file, beneath }: BaseShape): BaseFile {
    const disk = { files: this.#files, dir: this.#dir, hasher: this.#hasher };
    // A patch is deleted once a checkpoint has applied it, which this thread may not have heard yet.
    const patch = beneath === undefined ? null : openUnlessGone(this.#files, `${this.#dir}/${file}`);
    if (beneath !== undefined && patch !== null) return new PatchedBase(disk, beneath, new Patch(disk, file, patch));
    return new BaseFile(this.#files, this.#dir, this.#hasher, beneath ?? file);
  }

  /**
   * Drops the versions up to `through`, which the base file now contains, and closes unused files. Returns the names of
   * the superseded base files, which no snapshot uses any more.
   */
  dropThrough(through: LogIndex): readonly string[] {
    const { pageSize, pageCount, base } = this.index.shape(through);
    const { versionCount } = this.index;
    const bases = this.index.dropThrough({ index: through, file: base.beneath ?? base.file, pageSize, pageCount });
    // An idle thread would never collect the old index by itself.
    if (versionCount >= 4 * manyVersions) garbage.collect("all");
    this.#closeBases(bases);
    for (const file of this.#bases.values()) file.clearCache();
    this.recent.clear();
    this.#drops++;
    this.#log.close(this.index.segments());
    return bases;
  }

  /**
   * Removes the entries from `index` on, which conflict with the leader's log. Returns the names of their images, which
   * are closed.
   */
  truncateFrom(index: LogIndex): readonly string[] {
    const images = this.index.truncateFrom(index);
    this.#closeBases(images);
    this.#log.close(this.index.segments());
    this.recent.clear();
    this.#drops++;
    return images;
  }

  close(): void {
    this.#log.close();
    this.#closeBases([...this.#bases.keys()]);
  }

  #closeBases(files: readonly string[]): void {
    for (const file of files) {
      this.#bases.get(file)?.close();
      this.#bases.delete(file);
    }
  }
}
