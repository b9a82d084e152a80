import { dataPaths } from "../../base/mod.ts";
import type { DiskSpace, Files } from "../../ports/mod.ts";
import { reservedSpaceBytes } from "../../storage/log/mod.ts";

/** A disk access that takes this long makes a node unready, and may cost it the leadership. */
export const diskStallMs = 5_000;
const asSize = (bytes: number): number => Math.min(Math.max(0, Math.floor(bytes)), Number.MAX_SAFE_INTEGER);

/** Reports this node's free disk space to peers and metrics, and the disk's faults to readiness probes. */
export class NodeDisk {
  readonly #files: Pick<Files, "space" | "exists">;
  readonly #dir: string;
  readonly #segmentBytes: number;

  constructor(files: Pick<Files, "space" | "exists">, dir: string, segmentBytes: number) {
    this.#files = files;
    this.#dir = dir;
    this.#segmentBytes = segmentBytes;
  }

  /**
   * Returns a safe estimate of how much the database can grow, or 0 if unknown. It subtracts the log's size, which a checkpoint may need
   * again, and twice the reserve, so that a nearly full disk reports none.
   */
  spaceForGrowth(logBytes: number): number {
    const space = this.measure();
    return space === null ? 0 : asSize(space.freeBytes - logBytes - 2 * this.#keptBytes(space));
  }

  /** Returns the database size at which a leader with this disk would refuse to grow. `fileBytes` is the current file size. */
  databaseBytesMax(fileBytes: number): number {
    const space = this.measure();
    return asSize(space === null ? Number.POSITIVE_INFINITY : fileBytes + space.freeBytes - this.#keptBytes(space));
  }

  /** Returns why the disk is unusable, or null. `waitMs` is how long the engine has been waiting for it. */
  fault(waitMs: number): string | null {
    if (waitMs >= diskStallMs) return `disk stalled: an access has not finished for ${Math.floor(waitMs / 1000)}s`;
    return this.#files.exists(`${this.#dir}/${dataPaths.hardStateFile}`) ? null : "data directory is missing";
  }

  #keptBytes({ totalBytes }: DiskSpace): number {
    return reservedSpaceBytes(this.#segmentBytes, totalBytes);
  }

  /** Returns null if the file system does not tell. */
  measure(): DiskSpace | null {
    try {
      return this.#files.space(this.#dir);
    } catch {
      return null;
    }
  }
}
