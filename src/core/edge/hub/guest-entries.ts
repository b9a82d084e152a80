import { type LogIndex, logIndex, Turnover } from "../../base/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import { delay, type Timers } from "../../ports/mod.ts";
import { EntryMessage, messageBytesMax } from "./entry-message.ts";

/** Reads occupy the engine's thread, so they pause for long enough to leave it to writes most of the time. */
const readBytesPerMs = 20_000;
/** The memory that a cached entry takes beside its bytes. */
const entryBytes = 256;

interface CachedEntry {
  /** Null if the entry replaces the whole database, which a guest gets as a snapshot. */
  readonly bytes: Uint8Array<ArrayBuffer> | null;
  readonly logBytes: number;
}

const memoryOf = ({ bytes }: CachedEntry): number => entryBytes + (bytes?.length ?? 0);

/** Reads each committed entry from the disk once for all guests. Such entries never change, so the cache needs no invalidation. */
export class GuestEntries {
  readonly #host: Pick<NodeHost, "committedEntries" | "isOpen">;
  readonly #timers: Timers;
  readonly #cacheBytesMax: number;
  /** In the order in which they were read. */
  readonly #cache = new Map<number, CachedEntry>();
  readonly #turnover = new Turnover();
  #cacheBytes = 0;
  #lastRead: Promise<unknown> = Promise.resolve();

  constructor(host: Pick<NodeHost, "committedEntries" | "isOpen">, timers: Timers, cacheBytesMax: number) {
    this.#host = host;
    this.#timers = timers;
    this.#cacheBytesMax = cacheBytesMax;
  }

  /** Returns as many entries as fit into a message. There are none if only a snapshot can replace the first. */
  async between(first: LogIndex, last: LogIndex, bytesMax: number): Promise<EntryMessage> {
    const message = new EntryMessage(bytesMax);
    for (let index = first; index <= last; index = logIndex(index + 1)) {
      const entry = this.#cache.get(index) ?? (await this.#load(index, last));
      if (entry === undefined || entry.bytes === null || !message.add(entry.bytes, entry.logBytes)) break;
    }
    return message;
  }

  /** Evicts the entries that were read before the previous call. */
  expire(): void {
    this.#evictBeyond(this.#turnover.endInterval());
  }

  clear(): void {
    this.#evictBeyond(0);
  }

  /** One read runs at a time, and usually brings what the callers behind it want too. */
  async #load(first: LogIndex, last: LogIndex): Promise<CachedEntry | undefined> {
    const read = this.#lastRead.then(() => (this.#cache.has(first) ? 0 : this.#read(first, last)));
    this.#lastRead = read.then((bytes) =>
      bytes < readBytesPerMs ? undefined : delay(this.#timers, bytes / readBytesPerMs),
    );
    await read;
    return this.#cache.get(first);
  }

  /** Returns the number of bytes that it has read. */
  async #read(first: LogIndex, last: LogIndex): Promise<number> {
    const batch = this.#host.isOpen ? await this.#host.committedEntries.read(first, last, messageBytesMax.sent) : null;
    if (batch === null) return 0;
    this.#evictBeyond(this.#cacheBytesMax);
    let end = 0;
    for (const [nth, size] of batch.carriedSizes.entries()) {
      const index = batch.first + nth;
      end += size;
      if (this.#cache.has(index)) continue;
      const isImage = batch.images.some((image) => image.index === index);
      const entry = { bytes: isImage ? null : batch.bytes.slice(end - size, end), logBytes: batch.sizes[nth] ?? size };
      this.#cache.set(index, entry);
      this.#cacheBytes += memoryOf(entry);
      this.#turnover.added(memoryOf(entry));
    }
    return end;
  }

  #evictBeyond(keptBytes: number): void {
    for (const [index, entry] of this.#cache) {
      if (this.#cacheBytes <= keptBytes) return;
      this.#cache.delete(index);
      this.#cacheBytes -= memoryOf(entry);
    }
  }
}
