import { assert, type LogIndex, logIndex, partitionPoint, type Term } from "../../base/mod.ts";
import {
  type Configuration,
  ConfigurationHistory,
  type IndexedConfiguration,
  noConfiguration,
} from "./configuration.ts";
import { type EntryId, type EntryRange, lastOf, rangeError, type TermRun } from "./entry-range.ts";

/** Body sizes of consecutive entries as prefix sums, so that the size of any range is one subtraction. */
class EntrySizes {
  /** Total through entry `#first + i`. Includes entries that were dropped since. */
  #totals: number[] = [];
  #first: number;
  /** Total before entry `#first`. */
  #before = 0;

  /** `first` is the index of the first entry that will be appended. */
  constructor(first: number) {
    this.#first = first;
  }

  append(bytes: ArrayLike<number>): void {
    let total = this.#totals.at(-1) ?? this.#before;
    for (let at = 0; at < bytes.length; at++) {
      total += bytes[at] ?? 0;
      this.#totals.push(total);
    }
  }

  truncateFrom(index: LogIndex): void {
    if (index - this.#first < this.#totals.length) this.#totals.length = index - this.#first;
  }

  dropThrough(index: LogIndex): void {
    const dropped = index + 1 - this.#first;
    if (dropped <= 0) return;
    this.#before = this.#throughIndex(index);
    this.#totals = this.#totals.slice(dropped);
    this.#first = index + 1;
  }

  /**
   * Returns the total size of the entries after `after`, up to and including `through`. Both must be in the log or
   * directly before it.
   */
  between(after: LogIndex, through: LogIndex): number {
    return this.#throughIndex(through) - this.#throughIndex(after);
  }

  /**
   * Returns the sizes of entries from `first` on: at most `entriesMax` entries and `bytesMax` bytes, but at least one
   * entry if there is one.
   */
  take(first: LogIndex, entriesMax: number, bytesMax: number): number[] {
    const sizes: number[] = [];
    let before = this.#throughIndex(first - 1);
    let room = bytesMax;
    for (let at = first - this.#first; at < this.#totals.length && sizes.length < entriesMax; at++) {
      const total = this.#totals[at] ?? before;
      const size = total - before;
      if (size > room && sizes.length > 0) break;
      sizes.push(size);
      room -= size;
      before = total;
    }
    return sizes;
  }

  #throughIndex(index: number): number {
    if (index === this.#first - 1) return this.#before;
    const total = this.#totals[index - this.#first];
    assert(total !== undefined, () => `entry ${index} has no known size`);
    return total;
  }
}

/**
 * The term of every entry, run-length encoded.
 *
 * Invariant: runs increase strictly in index and term, and none is empty. The first run begins directly after `base` and may have the same
 * term.
 */
export class TermHistory {
  #base: EntryId;
  #runs: TermRun[] = [];
  #lastIndex: LogIndex;

  constructor(base: EntryId) {
    this.#base = base;
    this.#lastIndex = base.index;
  }

  /** The entry before the first one. Its term is known even if the entry itself is gone. */
  get base(): EntryId {
    return this.#base;
  }

  get lastIndex(): LogIndex {
    return this.#lastIndex;
  }

  get lastTerm(): Term {
    return this.#runs.at(-1)?.term ?? this.#base.term;
  }

  /** Returns null before the base and after the last entry. */
  termAt(index: LogIndex): Term | null {
    if (index < this.#base.index || index > this.#lastIndex) return null;
    return this.#runs[this.#runAt(index)]?.term ?? this.#base.term;
  }

  /** Appends `count` entries, whose terms are in `runs`. */
  append(runs: readonly TermRun[], count: number): void {
    for (const run of runs) {
      const lastTerm = this.lastTerm;
      assert(run.term >= lastTerm && run.term > 0, () => `I4: term ${run.term} after ${lastTerm}`);
      const continues = this.#runs.at(-1)?.term === run.term;
      if (!continues) this.#runs.push(run);
    }
    this.#lastIndex = logIndex(this.#lastIndex + count);
  }

  truncateFrom(index: LogIndex): void {
    assert(index > this.#base.index, `cut at ${index}, which is not after the base ${this.#base.index}`);
    while ((this.#runs.at(-1)?.first ?? 0) >= index) this.#runs.pop();
    if (index <= this.#lastIndex) this.#lastIndex = logIndex(index - 1);
  }

  /** Makes the entry at `index` the base. Entries before it are dropped. */
  compactThrough(index: LogIndex): void {
    const term = this.termAt(index);
    assert(term !== null, `compact through ${index}, which is not in the log`);
    const at = this.#runAt(index);
    const end = this.#runs[at + 1]?.first ?? this.#lastIndex + 1;
    const kept = this.#runs.slice(at + 1);
    if (end > index + 1) kept.unshift({ first: logIndex(index + 1), term });
    this.#runs = kept;
    this.#base = { index, term };
  }

  /**
   * Returns the highest index, up to `index`, whose term is at most `term`. Returns an index below the base if there is
   * no such entry.
   */
  lastWithTermAtMost(index: LogIndex, term: Term): LogIndex {
    let at = index > this.#lastIndex ? this.#lastIndex : index;
    for (let run = this.#runAt(at); run >= 0; run--) {
      const found = this.#runs[run];
      if (found === undefined || found.term <= term) return at;
      at = logIndex(found.first - 1);
    }
    if (at < this.#base.index || this.#base.term <= term) return at;
    return logIndex(this.#base.index - 1);
  }

  /** Returns the runs of `count` entries from `first` on. */
  runsOf(first: LogIndex, count: number): readonly TermRun[] {
    const found: TermRun[] = [];
    for (let at = Math.max(0, this.#runAt(first)); ; at++) {
      const run = this.#runs[at];
      if (run === undefined || run.first >= first + count) return found;
      found.push(run.first < first ? { first, term: run.term } : run);
    }
  }

  /** Returns the position of the run that contains `index`, or -1 for the base and before. */
  #runAt(index: LogIndex): number {
    return partitionPoint(0, this.#runs.length, (position) => (this.#runs[position]?.first ?? 0) <= index) - 1;
  }
}

/** The log as found by recovery. All of it is durable. */
export interface LogSummary {
  /** The entry before the log's first one: that of a checkpoint, or (0, 0). */
  readonly base: EntryId;
  /** Terms of the entries after `base`, ascending. The first run begins at `base.index + 1`. */
  readonly runs: readonly TermRun[];
  /** Body size of each entry after `base`. Only limits depend on it, such as the size of a message. */
  readonly bytes: ArrayLike<number>;
  /** Configurations in ascending order: the one in force at `base`, if any, then those of later entries. */
  readonly configurations: readonly IndexedConfiguration[];
}

/** Snapshot metadata (§7): the database image contains everything through entry (index, term), with this configuration in effect. */
export interface Snapshot {
  readonly index: LogIndex;
  readonly term: Term;
  readonly configuration: IndexedConfiguration;
}

/** Terms, sizes and configurations of the log's entries. The entries themselves are stored by the engine. */
export class LogMetadata {
  #terms: TermHistory;
  #sizes: EntrySizes;
  #configurations: ConfigurationHistory;

  constructor(summary: LogSummary) {
    const { base, runs, bytes, configurations } = summary;
    const before = configurations.findLast((indexed) => indexed.index <= base.index);
    this.#terms = new TermHistory(base);
    this.#terms.append(runs, bytes.length);
    this.#sizes = new EntrySizes(base.index + 1);
    this.#sizes.append(bytes);
    this.#configurations = new ConfigurationHistory(before ?? { index: logIndex(0), configuration: noConfiguration });
    this.#configurations.append(configurations.filter((indexed) => indexed.index > base.index));
  }

  get base(): EntryId {
    return this.#terms.base;
  }

  get lastIndex(): LogIndex {
    return this.#terms.lastIndex;
  }

  get nextIndex(): LogIndex {
    return logIndex(this.lastIndex + 1);
  }

  get lastTerm(): Term {
    return this.#terms.lastTerm;
  }

  get latest(): IndexedConfiguration {
    return this.#configurations.latest;
  }

  /** Returns whether `predicate` is true of the configuration in force at `index` or of a later one. */
  someConfiguration(index: LogIndex, predicate: (configuration: Configuration) => boolean): boolean {
    return this.#configurations.since(index).some(({ configuration }) => predicate(configuration));
  }

  configurationAt(index: LogIndex): IndexedConfiguration {
    return this.#configurations.at(index);
  }

  /** Returns null before the base and after the last entry. */
  termAt(index: LogIndex): Term | null {
    return this.#terms.termAt(index);
  }

  /**
   * Raft's consistency check: does our log match, through `index`, that of a leader which has this entry (Log Matching, Figure 3)? Entries
   * before the base always match, because they are committed (Leader Completeness).
   */
  isSameUpTo(index: LogIndex, term: Term): boolean {
    return index < this.base.index || this.termAt(index) === term;
  }

  lastWithTermAtMost(index: LogIndex, term: Term): LogIndex {
    return this.#terms.lastWithTermAtMost(index, term);
  }

  /** Appends entries, which must begin directly after the last one. */
  append(entries: EntryRange): void {
    const fault = rangeError(entries);
    assert(fault === null, () => `I14: ${fault}`);
    assert(entries.first === this.lastIndex + 1, () => `I14: entries at ${entries.first} after ${this.lastIndex}`);
    this.#terms.append(entries.runs, entries.bytes.length);
    this.#sizes.append(entries.bytes);
    this.#configurations.append(entries.configurations);
  }

  truncateFrom(index: LogIndex): void {
    this.#terms.truncateFrom(index);
    this.#sizes.truncateFrom(index);
    this.#configurations.truncateFrom(index);
  }

  compactThrough(index: LogIndex): void {
    this.#terms.compactThrough(index);
    this.#sizes.dropThrough(index);
    this.#configurations.dropThrough(index);
  }

  /** Replaces the whole log by a snapshot. */
  reset(snapshot: Snapshot): void {
    this.#terms = new TermHistory({ index: snapshot.index, term: snapshot.term });
    this.#sizes = new EntrySizes(snapshot.index + 1);
    this.#configurations = new ConfigurationHistory(snapshot.configuration);
  }

  /**
   * Returns entries from `first` on, which must be after the base. Returns as many as the limits allow, but at least
   * one if there is one.
   */
  slice(first: LogIndex, entriesMax: number, bytesMax: number): EntryRange {
    const bytes = this.#sizes.take(first, entriesMax, bytesMax);
    const configurations: IndexedConfiguration[] = [];
    const last = logIndex(first + bytes.length - 1);
    for (let at = last; at >= first;) {
      const indexed = this.#configurations.at(at);
      if (indexed.index < first) break;
      configurations.unshift(indexed);
      at = logIndex(indexed.index - 1);
    }
    return { first, runs: this.#terms.runsOf(first, bytes.length), bytes, configurations };
  }

  /** Returns the total body size of the entries after `index`. */
  bytesAfter(index: LogIndex): number {
    return this.#sizes.between(index, this.lastIndex);
  }

  /**
   * Returns the index of the first entry that this log lacks, or null if it has all. `entries` must begin after the
   * base.
   */
  firstMissing(entries: EntryRange): LogIndex | null {
    const last = lastOf(entries);
    for (const [position, run] of entries.runs.entries()) {
      const end = (entries.runs[position + 1]?.first ?? last + 1) - 1;
      // Equal terms at the end of a run mean that all entries before are equal too (Log Matching Property).
      if (this.termAt(logIndex(end)) === run.term) continue;
      for (let index = run.first; index <= end; index = logIndex(index + 1)) {
        if (this.termAt(index) !== run.term) return index;
      }
    }
    return null;
  }
}

/** Read-only access to the metadata. */
export type LogView = Pick<LogMetadata, "base" | "termAt" | "configurationAt" | "slice" | "bytesAfter">;
