import type { DiskSpace, Files } from "../../ports/mod.ts";
import { reservedSpaceBytes } from "../../storage/log/mod.ts";

const asSize = (bytes: number): number => Math.min(Math.max(0, Math.floor(bytes)), Number.MAX_SAFE_INTEGER);

/** Measures this node's free disk space, for reporting to peers. */
export class NodeDisk {
  readonly #files: Pick<Files, "space">;
  readonly #folder: string;
  readonly #segmentBytes: number;

  constructor(files: Pick<Files, "space">, folder: string, segmentBytes: number) {
    this.#files = files;
    this.#folder = folder;
    this.#segmentBytes = segmentBytes;
  }

  /**
   * Returns a safe estimate of how much the database can grow, or 0 if unknown. It subtracts the log's size, which a checkpoint may need
   * again, and twice the reserve, so that a nearly full disk reports none.
   */
  spaceForGrowth(logBytes: number): number {
    const space = this.#space();
    return space === null ? 0 : asSize(space.freeBytes - logBytes - 2 * this.#keptBytes(space));
  }

  /** Returns the database size at which a leader with this disk would refuse to grow. `fileBytes` is the current file size. */
  databaseBytesMax(fileBytes: number): number {
    const space = this.#space();
    return asSize(space === null ? Number.POSITIVE_INFINITY : fileBytes + space.freeBytes - this.#keptBytes(space));
  }

  #keptBytes({ totalBytes }: DiskSpace): number {
    return reservedSpaceBytes(this.#segmentBytes, totalBytes);
  }

  #space(): DiskSpace | null {
    try {
      return this.#files.space(this.#folder);
    } catch {
      return null;
    }
  }
}
