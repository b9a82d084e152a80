import { assert, freeBytes, type Hasher, hugeBodyBytes, type LogIndex, type Term } from "../../base/mod.ts";
import {
  changedBodyBytesMax,
  decodeImageBody,
  type EntryHeader,
  EntryKind,
  encodeWireChanges,
  encodeWireHeader,
  entryHeaderBytes,
  hasDifferences,
  isSplitEntry,
  type PreviousPages,
  PreviousWords,
  wireChangesBytesMax,
} from "../log/mod.ts";
import type { EntryBatch, ImageEntry } from "./shapes.ts";

/** Maximum size of the copies kept per group. Further entries are read back from the log when followers need them. */
const bytesMax = 8 * 1024 * 1024;

/** Collects copies of new entries in the wire format, so that they can be replicated without reading the log. */
export class EntryCollector {
  readonly #hasher: Hasher;
  readonly #previous: PreviousWords;
  readonly #bytesMax: number;
  #bytes = new Uint8Array(0);
  #used = 0;
  /** Size of the entries that came after the buffer was full. */
  #skippedBytes = 0;
  #first: LogIndex | null = null;
  #lastTerm: Term | null = null;
  #sizes: number[] = [];
  #carriedSizes: number[] = [];
  #images: ImageEntry[] = [];

  constructor(hasher: Hasher, past: PreviousPages, most: number = bytesMax) {
    this.#hasher = hasher;
    this.#previous = new PreviousWords(past);
    this.#bytesMax = most;
  }

  /** Adds the next entry. `entry` is its complete bytes as stored in the log. For `size`, see `EntrySize`. */
  add(header: EntryHeader, entry: Uint8Array, size: number): void {
    this.#first ??= header.index;
    this.#lastTerm = header.term;
    this.#sizes.push(size);
    const body = entry.subarray(entryHeaderBytes, entryHeaderBytes + header.bodyBytes);
    if (header.kind === EntryKind.image) this.#images.push(imageEntryOf(header.index, body));
    if (this.#skippedBytes > 0 || this.#used + entry.length > this.#bytesMax) {
      this.#skippedBytes += entry.length;
      // Most of such a group has to be read back anyway, and its beginning would only occupy the leader's cache meanwhile.
      if (this.#skippedBytes >= hugeBodyBytes && this.#used > 0) this.#dropCopies();
      return;
    }
    // A split transaction without stored deltas is mostly new pages, or has followers that need whole ones.
    const isDeltas = canSendAsChanges(header) && (hasDifferences(body) || !isSplitEntry(header.kind, body));
    const carriedSize = isDeltas ? this.#addChanges(header, body) : this.#addWhole(header, entry);
    this.#carriedSizes.push(carriedSize);
    this.#used += carriedSize;
  }

  /** Returns the entries since the last call, or null if there are none. */
  take(): EntryBatch | null {
    if (this.#first === null) return null;
    const batch = {
      first: this.#first,
      sizes: Uint32Array.from(this.#sizes),
      carriedSizes: Uint32Array.from(this.#carriedSizes),
      lastTerm: this.#lastTerm,
      images: this.#images,
      bytes: this.#bytes.slice(0, this.#used),
    };
    this.#first = null;
    this.#lastTerm = null;
    this.#sizes = [];
    this.#images = [];
    this.#dropCopies();
    this.#skippedBytes = 0;
    return batch;
  }

  #dropCopies(): void {
    this.#carriedSizes = [];
    this.#used = 0;
    // A group that fills the buffer is rare, and replicating it takes memory of its own.
    if (this.#skippedBytes > 0) this.#resize(0);
  }

  #addWhole(header: EntryHeader, entry: Uint8Array): number {
    this.#ensureCapacity(entry.length);
    this.#bytes.set(entry, this.#used);
    encodeWireHeader(this.#bytes, this.#used, header, this.#hasher);
    return entry.length;
  }

  #addChanges(header: EntryHeader, body: Uint8Array): number {
    this.#ensureCapacity(wireChangesBytesMax(body));
    return encodeWireChanges(this.#bytes, this.#used, header, body, this.#previous, this.#hasher);
  }

  #ensureCapacity(more: number): void {
    if (this.#used + more > this.#bytes.length) this.#resize(Math.max(this.#used + more, this.#bytes.length * 2));
  }

  #resize(sizeBytes: number): void {
    const resized = new Uint8Array(sizeBytes);
    resized.set(this.#bytes.subarray(0, this.#used));
    freeBytes(this.#bytes);
    this.#bytes = resized;
  }
}

/** Whether this entry can travel as deltas. Only such entries may be stored with deltas in the log. */
export const canSendAsChanges = ({ kind, bodyBytes }: Pick<EntryHeader, "kind" | "bodyBytes">): boolean =>
  (kind === EntryKind.pages || kind === EntryKind.part) && bodyBytes <= changedBodyBytesMax;

/** Decodes the body of an image entry that this node has verified or created. */
export function imageEntryOf(index: LogIndex, body: Uint8Array): ImageEntry {
  const image = decodeImageBody(body);
  assert(image.ok, "an image entry says what its image is");
  return { index, ...image.value };
}
