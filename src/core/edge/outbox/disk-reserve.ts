/**
 * A file that holds disk space for draining the outbox.
 *
 * A rejected write is copied before its file is deleted, so draining needs room before it frees any. Space that is merely left free would
 * be taken by the guest's own copy, or by another program, and then neither the outbox nor the copy could move again.
 */
import { type Entropy, isDiskFull } from "../../ports/mod.ts";
import { NothingWritten, type OutboxDisk } from "./outbox-disk.ts";

const stepBytes = 64 * 1024;
/** The largest file of pending writes, all of which may be rejected before it is deleted. */
const copiedBytesMax = 2 * 1024 * 1024;
/** What a write grows by when it is rejected with a short error, with its share of a block. An applied write's key takes less. */
const verdictBytes = 256;
/** An error that is stored in the reserve's room is cut to this length. */
export const shortErrorBytes = 100;
/** Covers the rounding of a file to whole blocks, and its entry in the directory. */
const slackBytes = 16 * 1024;

export interface Backlog {
  readonly count: number;
  readonly bytes: number;
}

export class DiskReserve {
  readonly #disk: OutboxDisk;
  readonly #path: string;
  readonly #entropy: Entropy;
  /** Null until the file has been looked at. */
  #sizeBytes: number | null = null;

  constructor(disk: OutboxDisk, entropy: Entropy) {
    this.#disk = disk;
    this.#path = `${disk.dir}/reserve`;
    this.#entropy = entropy;
  }

  /** Gives the reserve the size that these pending writes need. If that fails, it keeps what it has got. */
  fit({ count, bytes }: Backlog): Promise<void> {
    const neededBytes = Math.min(bytes, copiedBytesMax) + count * verdictBytes + slackBytes;
    return this.#resize(Math.ceil(neededBytes / stepBytes) * stepBytes);
  }

  /** Runs a step that takes about this much room, and frees parts of the reserve for as long as it finds the disk full. */
  async spend(bytes: number, step: (isFull: boolean) => Promise<void>): Promise<void> {
    for (let isFull = false; ; isFull = true) {
      try {
        return await step(isFull);
      } catch (error) {
        if (!(error instanceof NothingWritten && isDiskFull(error.cause))) throw error;
        const sizeBytes = await this.#size();
        if (sizeBytes === 0) throw error;
        await this.#resize(Math.max(0, sizeBytes - bytes - slackBytes));
      }
    }
  }

  remove(): Promise<void> {
    this.#sizeBytes = null;
    return this.#disk.files.call("remove", this.#path);
  }

  async #size(): Promise<number> {
    const disk = this.#disk;
    this.#sizeBytes ??= (await disk.files.call("exists", this.#path))
      ? await disk.using(this.#path, "read", (file) => file.call("sizeBytes"))
      : 0;
    return this.#sizeBytes;
  }

  /** It needs no sync, because the next start makes up for what a power cut has taken. */
  async #resize(wantedBytes: number): Promise<void> {
    const sizeBytes = await this.#size();
    if (sizeBytes === wantedBytes) return;
    this.#sizeBytes = null;
    await this.#disk.using(this.#path, "create", async (file) => {
      if (wantedBytes < sizeBytes) return file.call("truncate", wantedBytes);
      // A file system that compresses would give zeros no room.
      const filler = new Uint8Array(stepBytes);
      this.#entropy.fill(filler);
      for (let offset = sizeBytes; offset < wantedBytes; offset += stepBytes)
        await file.call("writeAt", filler.slice(0, wantedBytes - offset), offset);
    });
    this.#sizeBytes = wantedBytes;
  }
}
