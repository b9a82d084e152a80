/**
 * A file of writes that wait for the hub. `done` in a record means that the hub has settled all writes up to that one. Only counters stay
 * in memory.
 *
 * A power cut can leave any part of an append, and none of its writes was confirmed. Damage destroys confirmed writes, and can look
 * exactly the same. So the number of confirmed writes is kept in a second file, the seal, which shares no block with them. The seal is
 * synced after the writes and before they are confirmed: a write that it counts is damaged if it can't be read, and any other is torn.
 * A seal appears atomically and is overwritten within one sector, so a power cut never makes it unreadable.
 */
import { joinBytes } from "../../base/mod.ts";
import { isDiskFull } from "../../ports/mod.ts";
import type { FileName, Source } from "./file-names.ts";
import { asNothingWritten, NothingWritten, type OutboxDisk } from "./outbox-disk.ts";
import { type Entry, headBytes, type Records } from "./records.ts";
import { type PendingNote, readNote, type StoredWrite, storedWrite } from "./write-note.ts";

/** The note of a seal, as JSON. */
interface SealNote {
  /** Makes up for a `done` that damage has taken. */
  readonly settledCount: number;
  /** How often the write at that position has run out of time or memory. */
  readonly tries: number;
}

/** A seal never changes its size, because that wouldn't be atomic. */
const sealNoteLength = 64;

export interface NewWrite {
  readonly note: PendingNote;
  readonly body: Uint8Array;
}

export interface PendingWrite extends StoredWrite, Pick<Entry, "offset" | "end" | "state"> {}

/** What the file of an earlier process holds. */
export interface LoadedFile {
  readonly pending: readonly PendingWrite[];
  /** The places of the rejected records that its writes replace. */
  readonly repeated: readonly string[];
  readonly isDamaged: boolean;
}

export class PendingFile {
  readonly source: Source;
  /** See `BatchDetails`. */
  readonly birthMs: number | null;
  count = 0;
  /** The number of writes that the hub has applied or rejected. */
  settledCount = 0;
  /** The number of writes whose outcome the copy is known to have. It matters only if reads see the others. */
  copiedCount = 0;
  /** How often the first pending write has run out of time or memory, also in earlier processes. A hub of 0.8.0 doesn't count that. */
  tries = 0;
  /** Where the records end. */
  sizeBytes = 0;
  readonly #disk: OutboxDisk;
  readonly #records: Records;
  readonly #name: FileName;
  readonly #sealPath: string;
  /** False only for a file of 0.8.0 on a disk that has no room for its seal. */
  #hasSeal = true;
  /** Where the first pending write begins. */
  #pendingOffset = 0;

  constructor(disk: OutboxDisk, source: Source, birthMs: number | null) {
    this.source = source;
    this.birthMs = birthMs;
    this.#disk = disk;
    this.#records = disk.recordsOf(source);
    this.#name = { type: "pending", source };
    this.#sealPath = disk.pathOf({ type: "seal", source, birthMs });
  }

  get pendingCount(): number {
    return this.count - this.settledCount;
  }

  get pendingBytes(): number {
    return this.sizeBytes - this.#pendingOffset;
  }

  /** Reads the file of an earlier process, and seals the writes that it has left unconfirmed, because a retry with a key confirms them. */
  async load(): Promise<LoadedFile> {
    const sealBytes = await this.#disk.readIfPresent(this.#sealPath);
    const seal = sealBytes === null ? null : this.#records.first(sealBytes);
    const noted: SealNote | null = seal === null ? null : JSON.parse(seal.note);
    const entries = this.#entriesIn(await this.#disk.read(this.#name), seal?.position ?? null);
    this.count = entries.length;
    this.sizeBytes = entries.at(-1)?.end ?? 0;
    this.settledCount = Math.max(noted?.settledCount ?? 0, entries.findLastIndex(({ state }) => state === "done") + 1);
    this.#pendingOffset = entries[this.settledCount - 1]?.end ?? 0;
    this.tries = noted?.settledCount === this.settledCount ? noted.tries : 0;
    this.#hasSeal = seal !== null;
    if (this.pendingCount > 0 && seal?.position !== this.count) await this.#sealAnew();
    return {
      pending: entries.slice(this.settledCount).map((entry) => this.#writeOf(entry)),
      repeated: entries.flatMap(({ note }) => readNote(note).repeats ?? []),
      isDamaged:
        (sealBytes !== null && seal === null) ||
        entries.slice(noted?.settledCount).some(({ state }) => state === "damaged"),
    };
  }

  /** Without a seal, an unreadable end may have held confirmed writes, so it counts as a damaged one. */
  #entriesIn(bytes: Uint8Array, sealedCount: number | null): readonly Entry[] {
    const entries = [...this.#records.read(bytes, 0, sealedCount ?? 0)];
    const isEndSound = sealedCount !== null || bytes.length - (entries.at(-1)?.end ?? 0) <= headBytes;
    return isEndSound ? entries : [...this.#records.read(bytes, 0, entries.length + 1)];
  }

  async #sealAnew(): Promise<void> {
    await this.sync();
    try {
      await this.#disk.replace(this.#sealPath, this.#seal());
      this.#hasSeal = true;
    } catch (error) {
      // The writes must go out all the same, because that frees the disk.
      if (!(error instanceof NothingWritten && isDiskFull(error.cause))) throw error;
    }
  }

  /** Resolves once the writes are on the disk. After a failure the file must get no more, because a clone may have the failed ones. */
  async append(writes: readonly NewWrite[]): Promise<readonly StoredWrite[]> {
    const disk = this.#disk;
    const first = this.count;
    const bytes = joinBytes(
      writes.map(({ note, body }, nth) =>
        this.#records.encode({ note: JSON.stringify(note), body }, first + nth, first),
      ),
    );
    if (first === 0) await this.#create().catch(asNothingWritten);
    await disk.using(disk.pathOf(this.#name), "write", async (file) => {
      try {
        await file.call("writeAt", bytes, this.sizeBytes);
        await file.call("dataSync");
      } catch (error) {
        await file.call("truncate", this.sizeBytes);
        await file.call("dataSync");
        throw new NothingWritten(error);
      }
    });
    // If this fails, the outcome is unknown, because the writes are on the disk.
    await this.#writeSeal("synced", first + writes.length);
    this.count += writes.length;
    this.sizeBytes += bytes.length;
    return writes.map(({ note, body }, nth) => storedWrite(this.source, first + nth, note, body));
  }

  async #create(): Promise<void> {
    const disk = this.#disk;
    await disk.replace(this.#sealPath, this.#seal());
    await disk.using(disk.pathOf(this.#name), "create", () => disk.syncDir());
  }

  /** Returns the pending writes, in order, for as long as `wants` accepts the next one. Offsets count from the first. */
  async read(wants: (next: Entry) => boolean): Promise<readonly PendingWrite[]> {
    return this.#read(this.settledCount, this.#pendingOffset, wants);
  }

  /** Returns all writes from one on, also settled ones. Offsets count from the start of the file. */
  async readFrom({ position, offset }: Pick<Entry, "position" | "offset">): Promise<readonly PendingWrite[]> {
    const writes = await this.#read(position, offset, () => true);
    return writes.map((write) => ({ ...write, offset: offset + write.offset, end: offset + write.end }));
  }

  async #read(first: number, offset: number, wants: (next: Entry) => boolean): Promise<readonly PendingWrite[]> {
    const writes: PendingWrite[] = [];
    for (const entry of this.#records.read(await this.#disk.read(this.#name, offset), first, this.count)) {
      if (entry.position === this.count || !wants(entry)) break;
      writes.push(this.#writeOf(entry));
    }
    return writes;
  }

  #writeOf({ position, note, body, offset, end, state }: Entry): PendingWrite {
    return { ...storedWrite(this.source, position, readNote(note), body), offset, end, state };
  }

  /** Takes the first pending writes, as `read` has returned them, out of the file. If that isn't synced, the hub's mark makes up for it. */
  async settle(writes: readonly PendingWrite[], durability: "synced" | "unsynced"): Promise<void> {
    const last = writes.at(-1);
    if (last === undefined) return;
    const lastSound = writes.findLast(({ state }) => state !== "damaged");
    if (lastSound !== undefined)
      await this.#disk.markDone(this.#name, [this.#pendingOffset + lastSound.offset], durability);
    this.settledCount += writes.length;
    this.#pendingOffset = Math.min(this.sizeBytes, this.#pendingOffset + last.end);
    this.tries = 0;
    if (last !== lastSound) await this.#writeSeal(durability);
  }

  countTry(): Promise<void> {
    this.tries++;
    return this.#writeSeal("unsynced");
  }

  async #writeSeal(durability: "synced" | "unsynced", count = this.count): Promise<void> {
    if (!this.#hasSeal) return;
    await this.#disk.using(this.#sealPath, "write", async (file) => {
      await file.call("writeAt", this.#seal(count), 0);
      if (durability === "synced") await file.call("dataSync");
    });
  }

  #seal(count = this.count): Uint8Array {
    const note: SealNote = { settledCount: this.settledCount, tries: this.tries };
    return this.#records.seal(count, JSON.stringify(note).padEnd(sealNoteLength));
  }

  sync(): Promise<void> {
    return this.#disk.markDone(this.#name, [], "synced");
  }

  /** The seal goes last, because the writes would lose their birth without it. It first has to say that all of them are settled. */
  async remove(): Promise<void> {
    if (this.count > 0) await this.#writeSeal("synced");
    await this.#disk.remove(this.#name);
    await this.#disk.files.call("remove", this.#sealPath);
  }
}
