import { dataPaths, friendlySize } from "../../base/mod.ts";
import { type Disk, logDir, openUnlessGone, spareNumbersOf, sparePath } from "../files/mod.ts";

/** A download leaves this much of the disk free for the next chunk and the node's small files. */
export const marginBytes = 512 * 1024;

/** `friendlySize` rounds to two digits or more, so adding a twentieth keeps the figure from being too small. */
const roundedUp = (sizeBytes: number): string => friendlySize(Math.ceil(1.05 * sizeBytes));

/** Measures the room for a download. Throws FileError. */
export class FetchRoom {
  readonly #disk: Disk;

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** All that a download can have. */
  get totalBytes(): number {
    return this.freeBytes + this.draftBytes + this.spareBytes;
  }

  /** Negative if less than the margin is left. */
  get freeBytes(): number {
    return this.#disk.files.space(this.#disk.dir).freeBytes - marginBytes;
  }

  /** What this download or an earlier one has taken. */
  get draftBytes(): number {
    return this.#sizeOf([dataPaths.fetchFile, dataPaths.patchDraftFile].map((name) => `${this.#disk.dir}/${name}`));
  }

  /** The size of the log's spare segments, which only the engine thread may delete. */
  get spareBytes(): number {
    const { files, dir } = this.#disk;
    return this.#sizeOf(spareNumbersOf(files.list(logDir(dir))).map((number) => sparePath(dir, number)));
  }

  /** Tells the operator what a download needs. `refusal` is the error of a disk that takes less than it claims to. */
  describeNeed(neededBytes: number, imageBytes: number, refusal: string | null): string {
    const lackingBytes = neededBytes - this.totalBytes;
    const size = (bytes: number): string => `${roundedUp(bytes + marginBytes)} of disk space`;
    if (refusal !== null) return `${refusal}; catching up needs up to ${size(imageBytes)}`;
    return `catching up needs ${size(neededBytes)}, so free another ${roundedUp(Math.max(0, lackingBytes))}`;
  }

  #sizeOf(paths: readonly string[]): number {
    let sizeBytes = 0;
    for (const path of paths) {
      const handle = openUnlessGone(this.#disk.files, path);
      sizeBytes += handle?.sizeBytes() ?? 0;
      handle?.close();
    }
    return sizeBytes;
  }
}
