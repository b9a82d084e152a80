import { joinBytes } from "../../base/mod.ts";
import type { FileName, Source } from "./file-names.ts";
import { asNothingWritten, NothingWritten, type OutboxDisk } from "./outbox-disk.ts";
import type { Content, Entry } from "./records.ts";

/**
 * A file of writes that wait for the hub. `done` in a record means that the hub has settled all writes up to that one. The note of a write
 * is the ID of the rejected write that it repeats, or empty. Only counters stay in memory.
 */
export class PendingFile {
  readonly source: Source;
  count = 0;
  /** The number of writes that the hub has applied or rejected. */
  settledCount = 0;
  /** Where the records end, and the seal begins. */
  sizeBytes = 0;
  readonly #disk: OutboxDisk;
  readonly #name: FileName;
  /** Where the first pending write begins. */
  #pendingOffset = 0;

  constructor(disk: OutboxDisk, source: Source) {
    this.source = source;
    this.#disk = disk;
    this.#name = { type: "pending", source };
  }

  get pendingCount(): number {
    return this.count - this.settledCount;
  }

  get pendingBytes(): number {
    return this.sizeBytes - this.#pendingOffset;
  }

  /** Reads the file of an earlier process. Returns the IDs of the rejected writes that it repeats. */
  async load(): Promise<readonly string[]> {
    const repeated: string[] = [];
    for (const entry of this.#disk.recordsOf(this.source).read(await this.#disk.read(this.#name))) {
      this.count = entry.position + 1;
      this.sizeBytes = entry.end;
      if (entry.note !== "") repeated.push(entry.note);
      if (entry.state !== "done") continue;
      this.settledCount = this.count;
      this.#pendingOffset = entry.end;
    }
    return repeated;
  }

  /** Resolves once the writes are on the disk. After a failure the file must get no more, because a clone may have the failed ones. */
  async append(writes: readonly Content[]): Promise<void> {
    const disk = this.#disk;
    const records = disk.recordsOf(this.source);
    const bytes = joinBytes(writes.map((write, nth) => records.encode(write, this.count + nth, this.count)));
    const seal = records.seal(this.count + writes.length);
    const end = this.sizeBytes + bytes.length;
    if (this.count === 0) await this.#create().catch(asNothingWritten);
    await disk.using(disk.pathOf(this.#name), "write", async (file) => {
      try {
        // With its room reserved, the seal doesn't fail on a full disk.
        await file.call("writeAt", joinBytes([bytes, new Uint8Array(seal.length)]), this.sizeBytes);
        await file.call("dataSync");
        await file.call("writeAt", seal, end);
      } catch (error) {
        await file.call("truncate", this.sizeBytes);
        await file.call("writeAt", records.seal(this.count), this.sizeBytes).catch(() => undefined);
        await file.call("dataSync");
        throw new NothingWritten(error);
      }
    });
    this.count += writes.length;
    this.sizeBytes = end;
  }

  async #create(): Promise<void> {
    await this.#disk.using(this.#disk.pathOf(this.#name), "create", () => this.#disk.syncDir());
  }

  /** Returns the pending writes, in order, for as long as `wants` accepts the next one. Offsets count from the first. */
  async read(wants: (next: Entry) => boolean): Promise<readonly Entry[]> {
    const bytes = await this.#disk.read(this.#name, this.#pendingOffset);
    const entries: Entry[] = [];
    for (const entry of this.#disk.recordsOf(this.source).read(bytes, this.settledCount, this.count)) {
      if (entry.position === this.count || !wants(entry)) break;
      entries.push(entry);
    }
    return entries;
  }

  /** Takes the first pending writes, as `read` has returned them, out of the file. If that isn't synced, the hub's mark makes up for it. */
  async settle(entries: readonly Entry[], durability: "synced" | "unsynced"): Promise<void> {
    const lastSound = entries.findLast(({ state }) => state !== "damaged");
    if (lastSound !== undefined)
      await this.#disk.markDone(this.#name, [this.#pendingOffset + lastSound.offset], durability);
    this.settledCount += entries.length;
    this.#pendingOffset = Math.min(this.sizeBytes, this.#pendingOffset + (entries.at(-1)?.end ?? 0));
  }

  sync(): Promise<void> {
    return this.#disk.markDone(this.#name, [], "synced");
  }

  remove(): Promise<void> {
    return this.#disk.remove(this.#name);
  }
}
