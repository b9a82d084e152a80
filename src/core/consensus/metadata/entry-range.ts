import { type LogIndex, logIndex, type Term } from "../../base/mod.ts";
import type { IndexedConfiguration } from "./configuration.ts";

/**
 * Identity of an entry. Entries with the same index and term are identical on all servers (Log Matching Property,
 * §5.3).
 */
export interface EntryId {
  readonly index: LogIndex;
  readonly term: Term;
}

/** Consecutive entries of one term, from `first` to the next run. */
export interface TermRun {
  readonly first: LogIndex;
  readonly term: Term;
}

/**
 * Consecutive entries without their bodies, which Raft never needs. Plain data that can be sent to other nodes.
 * 1. Entry `first + i` has `bytes[i]`. Without entries `bytes` is empty.
 * 2. Runs ascend strictly in index and term. The first run begins at `first`. Without entries there are no runs.
 * 3. Configurations ascend in index and are within the range.
 */
export interface EntryRange {
  readonly first: LogIndex;
  readonly runs: readonly TermRun[];
  /** Body size of each entry. */
  readonly bytes: readonly number[];
  /** Configurations of the membership entries in the range. */
  readonly configurations: readonly IndexedConfiguration[];
}

/** Returns the index of the last entry, or `first - 1` if the range is empty. */
export const lastOf = (range: EntryRange): LogIndex => logIndex(range.first + range.bytes.length - 1);

/** Validates a range received from a peer against the rules above. Returns the violation, or null. */
export function rangeError(range: EntryRange): string | null {
  const { first, runs, bytes, configurations } = range;
  if (first < 1) return "entries begin at 1";
  if (bytes.some((size) => !Number.isSafeInteger(size) || size < 0)) return "a size is not a natural number";
  const last = lastOf(range);
  if ((runs.length === 0) !== (bytes.length === 0)) return "runs without entries, or entries without runs";
  let before: TermRun | null = null;
  for (const run of runs) {
    if (before === null ? run.first !== first : run.first <= before.first) return "runs are out of order";
    if (run.first > last) return "a run begins after the last entry";
    if (run.term < 1 || (before !== null && run.term <= before.term)) return "terms do not ascend";
    before = run;
  }
  let index = first - 1;
  for (const indexed of configurations) {
    if (indexed.index <= index || indexed.index > last) return "configurations are out of order";
    index = indexed.index;
  }
  return null;
}

/** Returns the entries from `from` on. `from` must be in the range or directly after it. */
export function rangeFrom(range: EntryRange, from: LogIndex): EntryRange {
  const skipped = from - range.first;
  if (skipped === 0) return range;
  const bytes = range.bytes.slice(skipped);
  const runs: TermRun[] = [];
  for (const [position, run] of range.runs.entries()) {
    const end = range.runs[position + 1]?.first ?? range.first + range.bytes.length;
    if (end > from) runs.push(run.first < from ? { first: from, term: run.term } : run);
  }
  return { first: from, runs, bytes, configurations: range.configurations.filter((indexed) => indexed.index >= from) };
}
