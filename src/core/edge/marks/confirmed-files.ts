/**
 * What a hub has confirmed of an outbox's files, and how to tell from their marks that it has lost some of that.
 *
 * A confirmed write is missing if the mark of its file is below it, or has passed over it. A low mark may also mean that the copy is
 * behind, so it counts only for writes that the copy has had before, or that were confirmed before the copy caught up.
 */
import { isJsonObject, parseJson } from "../../base/mod.ts";
import type { OutboxTarget } from "../../peers/wire/mod.ts";
import type { OutboxAnswer } from "../../sql/request/mod.ts";
import type { CopiedMark, CopiedMarks } from "./copy-reads.ts";

/** It is stored as JSON, so its names are part of the data format. */
export interface ConfirmedFile {
  readonly hash: string;
  readonly target: OutboxTarget;
  /** See `BatchDetails`. */
  readonly birthMs: number | null;
  /** The number of writes that have had a verdict. */
  through: number;
  /** How many writes the hub has passed over, according to its answers. The marks of 0.8.0 don't record that. */
  gapCount: number;
  /** The position after the last of those writes. */
  gapEnd: number;
  /** How many of the writes are known to be missing. */
  lostCount: number;
}

/** A loss that nobody has acknowledged yet. */
export interface Loss {
  readonly count: number;
  /** Why the copy that had the writes was not saved, or null. */
  readonly saveError: string | null;
}

export interface ConfirmedWrites {
  /** The most recently confirmed is last. */
  files: ConfirmedFile[];
  loss: Loss | null;
}

const isFile = (file: unknown): boolean =>
  isJsonObject(file) &&
  /^[\da-f]{32}$/.test(String(file.hash)) &&
  isJsonObject(file.target) &&
  [file.through, file.gapCount, file.gapEnd, file.lostCount].every(Number.isSafeInteger);

function isConfirmedWrites(value: unknown): value is ConfirmedWrites {
  if (!isJsonObject(value) || !Array.isArray(value.files) || !value.files.every(isFile)) return false;
  return value.loss === null || (isJsonObject(value.loss) && Number.isSafeInteger(value.loss.count));
}

/** Returns null if the text is damaged. */
export function parseConfirmedWrites(text: string): ConfirmedWrites | null {
  const parsed = parseJson(text);
  return parsed.ok && isConfirmedWrites(parsed.value) ? parsed.value : null;
}

/** Returns null if the mark may have expired, so that its absence says nothing. */
export function markOf({ hash, birthMs }: ConfirmedFile, { marks, horizonMs }: CopiedMarks): CopiedMark | null {
  const mayHaveExpired = birthMs !== null && birthMs <= horizonMs;
  return marks.get(hash) ?? (mayHaveExpired ? null : { through: 0, lostCount: 0 });
}

/** Notes an answer that settles writes of a file, which has `count` of them. */
export function noteAnswer(file: ConfirmedFile, { through, lostCount, lostTotal }: OutboxAnswer, count: number): void {
  const gapCount = lostTotal ?? file.gapCount + lostCount;
  if (gapCount > file.gapCount) file.gapEnd = file.through;
  file.gapCount = gapCount;
  file.through = Math.max(file.through, Math.min(through, count));
}

/** The confirmed writes of a file that the hub lacks. */
export interface Missing {
  readonly count: number;
  /** The position after the last of them. */
  readonly end: number;
  /** A mark with this `lostCount` has passed over them. */
  readonly passedFrom: number;
}

/** `dueCount` is what the mark should have reached. */
export function missingOf({ through, gapCount, gapEnd }: ConfirmedFile, mark: CopiedMark, dueCount: number): Missing {
  const due = Math.min(dueCount, through);
  const passedCount = Math.max(mark.lostCount, gapCount);
  // The answer that reports a gap can arrive before the mark that records it, or not at all.
  const reached = mark.lostCount < gapCount ? Math.max(mark.through, gapEnd) : mark.through;
  if (due > reached) return { count: passedCount + due - reached, end: due, passedFrom: Number.POSITIVE_INFINITY };
  return { count: passedCount, end: mark.lostCount > gapCount ? through : gapEnd, passedFrom: passedCount };
}

/** Returns how many of the last `count` missing writes a state of the copy with this mark still has. */
export function keptCount({ end, passedFrom }: Missing, count: number, mark: CopiedMark): number {
  return mark.lostCount >= passedFrom ? 0 : Math.max(0, count - Math.max(0, end - mark.through));
}
