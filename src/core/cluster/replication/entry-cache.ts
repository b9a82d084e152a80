import { freeIfLong, joinBytes, type LogIndex, logIndex, partitionPoint, type Term, Turnover } from "../../base/mod.ts";
import type { EntryRange } from "../../consensus/raft/mod.ts";
import type { EntryPayload } from "../../peers/transport/mod.ts";
import type { EntryBatch, ImageEntry } from "../../storage/files/mod.ts";

/** Consecutive entries of one term, encoded for other nodes. */
interface Run {
  readonly first: LogIndex;
  readonly last: LogIndex;
  readonly term: Term;
  /** End of each entry in `bytes`. */
  readonly ends: Uint32Array;
  readonly images: readonly ImageEntry[];
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** Size of the entries with full pages. Charged instead of the encoded size, which may be tiny although the entry still costs memory. */
  readonly logBytes: number;
}

/** Encoded entries up to `last`. */
export interface FoundEntries extends EntryPayload {
  readonly last: LogIndex;
}

/** Caches the leader's latest entries, so that replicating them needs no disk read. */
export class EntryCache {
  readonly #logBytesMax: number;
  readonly #turnover = new Turnover();
  #runs: Run[] = [];
  #logBytes = 0;
  /** Indexes of image entries. */
  #images: LogIndex[] = [];

  constructor(logBytesMax: number) {
    this.#logBytesMax = logBytesMax;
  }

  /** Adds entries that were appended to the log. Those beyond the end of `batch.bytes` are not cached. */
  add(batch: EntryBatch, term: Term): void {
    const count = batch.carriedSizes.length;
    if (count === 0) return;
    const ends = new Uint32Array(count);
    let end = 0;
    let logBytes = 0;
    for (const [nth, size] of batch.carriedSizes.entries()) {
      end += size;
      ends[nth] = end;
      logBytes += batch.sizes[nth] ?? 0;
    }
    const last = logIndex(batch.first + count - 1);
    const { first, images, bytes } = batch;
    this.#runs.push({ first, last, term, ends, images, bytes, logBytes });
    this.#logBytes += logBytes;
    this.#turnover.added(logBytes);
    for (const { index } of images) if (index <= last) this.#images.push(index);
    // Evicts a quarter at once, because removing from the front of the array shifts all the rest.
    if (this.#logBytes > this.#logBytesMax) this.#shrinkTo(this.#logBytesMax * 0.75);
  }

  /** Evicts the entries that were added before the previous call. */
  expire(): void {
    this.#shrinkTo(this.#turnover.endInterval());
  }

  clear(): void {
    for (const { bytes } of this.#runs.splice(0)) freeIfLong(bytes);
    this.#logBytes = 0;
    this.#images = [];
  }

  /** Returns the entries of the range, through the first image entry if any. Null if some are not cached or their terms differ. */
  find({ first, runs, bytes: sizes }: EntryRange): FoundEntries | null {
    const [term] = runs;
    const lastWanted = logIndex(first + sizes.length - 1);
    const last = this.#images.find((image) => image >= first && image <= lastWanted) ?? lastWanted;
    const from = this.#findRun(first);
    const to = this.#findRun(last);
    if (from < 0 || to < 0 || term === undefined || runs.length > 1) return null;
    const parts: Uint8Array<ArrayBuffer>[] = [];
    const images: ImageEntry[] = [];
    let next: number = first;
    for (let at = from; at <= to; at++) {
      const run = this.#runs[at];
      // There is a gap between runs if there was no follower at the time, or if entries did not fit into a batch.
      if (run === undefined || run.term !== term.term || run.first > next) return null;
      next = run.last + 1;
      const start = at === from ? first - run.first : 0;
      const end = at === to ? last - run.first : run.ends.length - 1;
      parts.push(run.bytes.subarray(start === 0 ? 0 : run.ends[start - 1], run.ends[end]));
      for (const image of run.images) if (image.index >= first && image.index <= last) images.push(image);
    }
    const [whole] = parts;
    return { last, bytes: parts.length === 1 && whole !== undefined ? whole : joinBytes(parts), images };
  }

  #shrinkTo(keptBytes: number): void {
    let count = 0;
    for (; this.#logBytes > keptBytes && count < this.#runs.length - 1; count++)
      this.#logBytes -= this.#runs[count]?.logBytes ?? 0;
    for (const { bytes } of this.#runs.splice(0, count)) freeIfLong(bytes);
    const oldest = this.#runs[0]?.first ?? 0;
    this.#images = this.#images.filter((image) => image >= oldest);
  }

  /** Returns the position in `#runs` of the run that holds this entry, or -1. */
  #findRun(index: LogIndex): number {
    const found = partitionPoint(0, this.#runs.length, (position) => (this.#runs[position]?.last ?? 0) < index);
    return index >= (this.#runs[found]?.first ?? Number.POSITIVE_INFINITY) ? found : -1;
  }
}
