import {
  assert,
  type LogIndex,
  logIndex,
  partitionPoint,
  type SegmentId,
  segmentId,
  type Term,
  term,
  widen,
} from "../../base/mod.ts";
import { segmentHeaderBytes } from "./segment-header.ts";

/** A position in the log: after the entry at `index`. Index 0 is before the first entry. */
export interface LogPoint {
  readonly index: LogIndex;
  readonly term: Term;
  /** Checksum of the entry, which the next one contains as `previousChecksum`. */
  readonly entryChecksum: bigint;
  /** The database's rolling checksum at this point. */
  readonly checksum: bigint;
  /** End of the entry. */
  readonly segment: SegmentId;
  readonly position: number;
}

/** What the table stores about an entry besides its `LogPoint`. */
interface EntrySize {
  /** False for a non-final part of a transaction, where no checkpoint may end. */
  readonly isWhole: boolean;
  /** Size with header and padding. Deltas count as whole pages, because memory, messages and checkpoints grow with the page count. */
  readonly entryBytes: number;
}

/** Terms of consecutive entries: those from index `firsts[i]` on have term `terms[i]`. Ascending. */
export interface TermRuns {
  readonly firsts: Float64Array<ArrayBuffer>;
  readonly terms: Float64Array<ArrayBuffer>;
}

/** Consecutive entries in columnar form, because thousands of objects would be slow to send to another thread. */
export interface EntryColumns {
  /** Index of the first entry. */
  readonly first: LogIndex;
  readonly terms: Float64Array<ArrayBuffer>;
  readonly entryChecksums: BigUint64Array<ArrayBuffer>;
  readonly checksums: BigUint64Array<ArrayBuffer>;
  readonly segments: Uint32Array<ArrayBuffer>;
  readonly positions: Float64Array<ArrayBuffer>;
  /** 1: see `EntrySize.isWhole`. */
  readonly wholes: Uint8Array<ArrayBuffer>;
  readonly entryBytes: Float64Array<ArrayBuffer>;
}

/** The metadata of all entries since a starting point, in columnar form. Raft and checkpoints look entries up here by index. */
export class EntryTable {
  #start: LogPoint;
  #length = 0;
  #terms = new Float64Array(64);
  #entryChecksums = new BigUint64Array(64);
  #checksums = new BigUint64Array(64);
  #segments = new Uint32Array(64);
  #positions = new Float64Array(64);
  #wholes = new Uint8Array(64);
  #bytesThrough = new Float64Array(64);

  constructor(start: LogPoint) {
    this.#start = start;
  }

  get start(): LogPoint {
    return this.#start;
  }

  get lastIndex(): LogIndex {
    return logIndex(this.#start.index + this.#length);
  }

  get last(): LogPoint {
    return this.at(this.lastIndex);
  }

  /** Total size of all entries in the table. */
  get bytes(): number {
    return this.#length === 0 ? 0 : (this.#bytesThrough[this.#length - 1] ?? 0);
  }

  push(point: LogPoint, size: EntrySize): void {
    assert(point.index === this.lastIndex + 1, () => `entry ${point.index} follows ${this.lastIndex}`);
    if (this.#length === this.#terms.length) this.#grow();
    const bytes = this.bytes + size.entryBytes;
    const row = this.#length++;
    this.#terms[row] = point.term;
    this.#entryChecksums[row] = point.entryChecksum;
    this.#checksums[row] = point.checksum;
    this.#segments[row] = point.segment;
    this.#positions[row] = point.position;
    this.#wholes[row] = size.isWhole ? 1 : 0;
    this.#bytesThrough[row] = bytes;
  }

  /** All entries after the start. */
  get columns(): EntryColumns {
    const end = this.#length;
    return {
      first: logIndex(this.#start.index + 1),
      terms: this.#terms.slice(0, end),
      entryChecksums: this.#entryChecksums.slice(0, end),
      checksums: this.#checksums.slice(0, end),
      segments: this.#segments.slice(0, end),
      positions: this.#positions.slice(0, end),
      wholes: this.#wholes.slice(0, end),
      entryBytes: this.allEntryBytes(),
    };
  }

  pushAll({ first, terms, entryChecksums, checksums, segments, positions, wholes, entryBytes }: EntryColumns): void {
    for (let row = 0; row < terms.length; row++) {
      const point: LogPoint = {
        index: logIndex(first + row),
        term: term(terms[row] ?? 0),
        entryChecksum: entryChecksums[row] ?? 0n,
        checksum: checksums[row] ?? 0n,
        segment: segmentId(segments[row] ?? 0),
        position: positions[row] ?? 0,
      };
      this.push(point, { isWhole: wholes[row] === 1, entryBytes: entryBytes[row] ?? 0 });
    }
  }

  /** Returns the point after entry `index`, which must be the start or in the table. */
  at(index: LogIndex): LogPoint {
    if (index === this.#start.index) return this.#start;
    const row = this.#rowOf(index);
    return {
      index,
      term: term(this.#terms[row] ?? 0),
      entryChecksum: this.#entryChecksums[row] ?? 0n,
      checksum: this.#checksums[row] ?? 0n,
      segment: segmentId(this.#segments[row] ?? 0),
      position: this.#positions[row] ?? 0,
    };
  }

  /** Returns the position in its segment at which entry `index` begins. The entry must be in the table. */
  beginOf(index: LogIndex): number {
    const before = this.at(logIndex(index - 1));
    return this.at(index).segment === before.segment ? before.position : segmentHeaderBytes;
  }

  /** Returns the size of entry `index`, as in `EntrySize`. The entry must be in the table. */
  entryBytes(index: LogIndex): number {
    const row = this.#rowOf(index);
    return (this.#bytesThrough[row] ?? 0) - (row === 0 ? 0 : (this.#bytesThrough[row - 1] ?? 0));
  }

  /** Returns the size of each entry in the table. */
  allEntryBytes(): Float64Array<ArrayBuffer> {
    return this.#bytesThrough
      .slice(0, this.#length)
      .map((through, row) => through - (row === 0 ? 0 : (this.#bytesThrough[row - 1] ?? 0)));
  }

  termRuns(): TermRuns {
    const firsts: number[] = [];
    const terms: number[] = [];
    for (let row = 0; row < this.#length; row++) {
      const term = this.#terms[row] ?? 0;
      if (terms.at(-1) === term) continue;
      firsts.push(this.#start.index + 1 + row);
      terms.push(term);
    }
    return { firsts: Float64Array.from(firsts), terms: Float64Array.from(terms) };
  }

  /** Returns the last index, up to `index`, that is not inside a transaction of several entries. */
  lastWholeIndex(index: LogIndex): LogIndex {
    let whole = index;
    while (whole > this.#start.index && this.#wholes[this.#rowOf(whole)] === 0) whole = logIndex(whole - 1);
    return whole;
  }

  /** Returns the lowest index, at least `after`, such that the entries from there to `through` total at most `bytesMax`. */
  keepWithin(after: LogIndex, through: LogIndex, bytesMax: number): LogIndex {
    const end = this.bytesThrough(through);
    return logIndex(partitionPoint(after, through, (index) => end - this.bytesThrough(logIndex(index)) > bytesMax));
  }

  /** Returns the total size of the entries up to `index`, which must be the start or in the table. */
  bytesThrough(index: LogIndex): number {
    return index === this.#start.index ? 0 : (this.#bytesThrough[this.#rowOf(index)] ?? 0);
  }

  truncateFrom(index: LogIndex): void {
    this.#length = this.#rowOf(index);
  }

  /** Removes all entries and starts again at `start`. */
  restart(start: LogPoint): void {
    this.#start = start;
    this.#length = 0;
  }

  /** Removes the entries up to `index`, which becomes the start. */
  dropThrough(index: LogIndex): void {
    if (index === this.#start.index) return;
    const start = this.at(index);
    const rows = this.#rowOf(index) + 1;
    const dropped = this.#bytesThrough[rows - 1] ?? 0;
    this.#terms.copyWithin(0, rows, this.#length);
    this.#entryChecksums.copyWithin(0, rows, this.#length);
    this.#checksums.copyWithin(0, rows, this.#length);
    this.#segments.copyWithin(0, rows, this.#length);
    this.#positions.copyWithin(0, rows, this.#length);
    this.#wholes.copyWithin(0, rows, this.#length);
    for (let row = rows; row < this.#length; row++) {
      this.#bytesThrough[row - rows] = (this.#bytesThrough[row] ?? 0) - dropped;
    }
    this.#length -= rows;
    this.#start = start;
  }

  #rowOf(index: LogIndex): number {
    const row = index - this.#start.index - 1;
    assert(row >= 0 && row < this.#length, () => `entry ${index} is in the log`);
    return row;
  }

  #grow(): void {
    const capacity = this.#terms.length * 2;
    this.#terms = widen(this.#terms, new Float64Array(capacity));
    this.#entryChecksums = widen(this.#entryChecksums, new BigUint64Array(capacity));
    this.#checksums = widen(this.#checksums, new BigUint64Array(capacity));
    this.#segments = widen(this.#segments, new Uint32Array(capacity));
    this.#positions = widen(this.#positions, new Float64Array(capacity));
    this.#wholes = widen(this.#wholes, new Uint8Array(capacity));
    this.#bytesThrough = widen(this.#bytesThrough, new Float64Array(capacity));
  }
}
