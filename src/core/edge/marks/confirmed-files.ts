/**
 * What a hub has confirmed of an outbox's files, and how to tell from their marks that it has lost some of that.
 *
 * A confirmed write is missing if the mark of its file is below it, or has passed over it. A low mark may also mean that the copy is
 * behind, so it counts only for writes that the copy has had before, or that were confirmed before the copy caught up.
 */
import { isJsonObject, parseJson } from "../../base/mod.ts";
import type { OutboxTarget } from "../../peers/wire/mod.ts";
import type { CopiedMark, CopiedMarks } from "./copy-reads.ts";

/** It is stored as JSON, so its names are part of the data format. */
export interface ConfirmedFile {
  readonly hash: string;
  readonly target: OutboxTarget;
  /** See `BatchDetails`. */
  readonly birthMs: number | null;
  /** The number of writes that have had a verdict. */
  through: number;
  /** The gaps that a hub of 0.8.0 has reported, which its marks don't record. */
  gapCount: number;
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
  [file.through, file.gapCount, file.lostCount].every(Number.isSafeInteger);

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

/** Returns how many confirmed writes are missing, if the mark should have reached `dueCount`. */
export const missingCount = ({ through, gapCount }: ConfirmedFile, mark: CopiedMark, dueCount: number): number =>
  Math.max(mark.lostCount, gapCount) + Math.max(0, Math.min(dueCount, through) - mark.through);

/** Returns how many confirmed writes a state of the database has. */
export const presentCount = ({ through }: ConfirmedFile, mark: CopiedMark): number =>
  Math.min(through, mark.through) - mark.lostCount;
