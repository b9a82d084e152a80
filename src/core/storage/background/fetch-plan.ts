/**
 * Decides how a download goes about the room on the disk.
 *
 * The size of an image is known in advance, but that of a patch only once all pages have been compared. A patch that is about to outgrow
 * the disk is therefore deleted, and the rest of its pages are only counted. The result is remembered, so that retries write nothing until
 * it fits.
 */

/** What the last download has needed and not found. */
export interface Shortage {
  readonly neededBytes: number;
  /** The checksum of the snapshot whose differences were all counted. Null if `neededBytes` is only a lower bound. */
  readonly countedFor: bigint | null;
  /** The error of a write that should have fitted, as under a quota, and the room that the disk has claimed to have. */
  readonly refusal: { readonly reason: string; readonly roomBytes: number } | null;
  /** Number of shortages in a row. */
  readonly count: number;
  readonly sinceMs: number;
  /** The checkpoint with which the snapshot was compared. After a later one, the shortage says nothing. */
  readonly baseIndex: number;
}

export interface FetchFacts {
  readonly checksum: bigint;
  /** The room that a download may take, including what an earlier one has taken. */
  readonly roomBytes: number;
  readonly imageBytes: number;
  readonly canPatch: boolean;
  /** Whether an earlier download has left a part of an image. */
  readonly hasImageDraft: boolean;
  readonly shortage: Shortage | null;
  readonly nowMs: number;
}

export type FetchPlan =
  { readonly type: "image" | "store" | "count" } | { readonly type: "refuse"; readonly neededBytes: number };

/** Only another attempt shows whether a disk that has refused a write takes it now. The pause before it doubles. */
const refusalPauseMs = { first: 1_000, max: 600_000 };
/** Free space varies by this much although nobody has made room. */
const roomNoiseBytes = 1024 * 1024;
/** Counting costs as much traffic as a download, and a later snapshot rarely differs less. */
const recountMs = 3_600_000;

export function planFetch(facts: FetchFacts): FetchPlan {
  const { roomBytes, imageBytes, shortage } = facts;
  const neededBytes = facts.canPatch ? Math.min(shortage?.neededBytes ?? 0, imageBytes) : imageBytes;
  if (shortage !== null && isStillRefused(shortage, facts)) return { type: "refuse", neededBytes };
  const prefersImage = !facts.canPatch || facts.hasImageDraft || 2 * neededBytes > imageBytes;
  if (prefersImage && imageBytes <= roomBytes) return { type: "image" };
  if (neededBytes <= roomBytes) return { type: "store" };
  return facts.canPatch && needsCount(facts) ? { type: "count" } : { type: "refuse", neededBytes };
}

function isStillRefused({ refusal, count, sinceMs }: Shortage, { roomBytes, nowMs }: FetchFacts): boolean {
  const pauseMs = Math.min(refusalPauseMs.first * 2 ** (count - 1), refusalPauseMs.max);
  return refusal !== null && roomBytes <= refusal.roomBytes + roomNoiseBytes && nowMs < sinceMs + pauseMs;
}

function needsCount({ shortage, checksum, nowMs }: FetchFacts): boolean {
  if (shortage === null || shortage.countedFor === null) return true;
  return shortage.countedFor !== checksum && nowMs >= shortage.sinceMs + recountMs;
}

/** How far the download of a patch has come, in bytes of pages. */
export interface PatchProgress {
  readonly receivedBytes: number;
  readonly comparedBytes: number;
  readonly totalBytes: number;
}

/** A patch may take this much before its size is judged, because a wrong judgement costs a second download. */
const trial = { bytesMin: 2 * 1024 * 1024, shareOfRoom: 1 / 8 };

/** Returns whether a patch won't fit, if the remaining pages differ as often as those so far. `neededBytes` covers only the latter. */
export function seemsTooLarge(progress: PatchProgress, neededBytes: number, roomBytes: number): boolean {
  const { receivedBytes, comparedBytes, totalBytes } = progress;
  if (receivedBytes < Math.max(trial.bytesMin, roomBytes * trial.shareOfRoom)) return false;
  return neededBytes + (receivedBytes / comparedBytes) * (totalBytes - comparedBytes) > roomBytes;
}
