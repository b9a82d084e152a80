import type { DiskSpace, Files } from "../../ports/mod.ts";
import { reservedSpaceBytes } from "../../storage/log/mod.ts";

const asSize = (bytes: number): number => Math.min(Math.max(0, Math.floor(bytes)), Number.MAX_SAFE_INTEGER);

/** Tells other nodes how much room this node's disk has. */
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
   * Returns the bytes by which the database could surely grow, or 0 if the disk does not tell. A checkpoint may need as much as
   * the log has. The kept room counts twice, so that a disk that is nearly full has none.
   */
  roomForGrowth(logBytes: number): number {
    const space = this.#space();
    return space === null ? 0 : asSize(space.freeBytes - logBytes - 2 * this.#keptBytes(space));
  }

  /** Returns the size at which a leader with this disk would stop the database's growth. `fileBytes` is the size of its file now. */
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
