import { dataPaths } from "../../base/mod.ts";
import type { DiskSpace, RuntimePorts } from "../../ports/mod.ts";
import { reservedSpaceBytes } from "../../storage/log/mod.ts";
import type { DiskWatch } from "../../storage/work/mod.ts";

/** A disk access that takes this long makes a node unready, and may cost it the leadership. */
export const diskStallMs = 5_000;
const asSize = (bytes: number): number => Math.min(Math.max(0, Math.floor(bytes)), Number.MAX_SAFE_INTEGER);

/** The data on the disk, and the engine that writes it. */
interface DiskContents {
  readonly dir: string;
  readonly segmentBytes: number;
  readonly engineCalls: DiskWatch;
  logBytes(): number;
  /** The size of `db.sqlite`, as of the latest checkpoint. */
  fileBytes(): number;
  /** The size of the database, including the pages that are only in the log. */
  databaseBytes(): number;
  limitEngine(databaseBytesMax: number): void;
}

/** Knows how far the database may grow on this node's disk and on those of the other voters, and whether the disk works. */
export class NodeDisk {
  readonly #ports: Pick<RuntimePorts, "files" | "clock">;
  readonly #contents: DiskContents;
  /** The largest database that the disks of a majority of the voters can hold. */
  #majorityBytesMax = Number.POSITIVE_INFINITY;

  constructor(ports: Pick<RuntimePorts, "files" | "clock">, contents: DiskContents) {
    this.#ports = ports;
    this.#contents = contents;
  }

  /**
   * A safe estimate of how much the database can grow on this disk, or 0 if unknown. It subtracts the log's size, which a checkpoint may
   * need again, and twice the reserve, so that a nearly full disk reports none.
   */
  get roomBytes(): number {
    const space = this.measure();
    return space === null ? 0 : asSize(space.freeBytes - this.#contents.logBytes() - 2 * this.#keptBytes(space));
  }

  /** The database size at which a leader with this disk would refuse to grow. */
  get databaseBytesMax(): number {
    const fileBytes = this.#contents.fileBytes();
    const space = this.measure();
    return asSize(space === null ? Number.POSITIVE_INFINITY : fileBytes + space.freeBytes - this.#keptBytes(space));
  }

  /** Bytes by which the database can grow on this node and on most voters. */
  get growthBytesMax(): number {
    return Math.min(this.roomBytes, this.#majorityBytesMax - this.#contents.databaseBytes());
  }

  /** Refuses writes that would grow the database beyond what most voters can hold. */
  limitGrowth(databaseBytesMax: number): void {
    this.#majorityBytesMax = databaseBytesMax;
    this.#contents.limitEngine(databaseBytesMax);
  }

  /** Time that the engine has been waiting for one disk access, as far as this getter has observed it. */
  get waitMs(): number {
    return this.#contents.engineCalls.poll(this.#ports.clock);
  }

  /** Returns why the disk is unusable, or null. */
  fault(): string | null {
    const { waitMs } = this;
    if (waitMs >= diskStallMs) return `disk stalled: an access has not finished for ${Math.floor(waitMs / 1000)}s`;
    const isPresent = this.#ports.files.exists(`${this.#contents.dir}/${dataPaths.hardStateFile}`);
    return isPresent ? null : "data directory is missing";
  }

  /** Returns null if the file system does not tell. */
  measure(): DiskSpace | null {
    try {
      return this.#ports.files.space(this.#contents.dir);
    } catch {
      return null;
    }
  }

  #keptBytes({ totalBytes }: DiskSpace): number {
    return reservedSpaceBytes(this.#contents.segmentBytes, totalBytes);
  }
}
