/**
 * Decides when a lane sends its next batch, and how large that is. A lane holds the writes for one database, so that a database that is
 * full or gone holds up no other.
 */
import type { Obstacle } from "../../sql/request/mod.ts";

const batchBytes = { min: 4 * 1024, max: 512 * 1024, growth: 4 } as const;
/** A pause may grow beyond `max` for a large write that the hub keeps refusing, which limits the traffic to 400 bytes a second. */
const pauseMs = { min: 100, max: 10_000, perRefusedByte: 2.5 } as const;
/** A write that runs out of time or memory is tried so often, with pauses that double. They add up to a minute. */
const suspectTries = { max: 5, firstPauseMs: 4_000 } as const;
const heldAdvice = "to give up on these writes and read them, call DELETE /outbox/held or rejectHeld()";

export interface LaneState {
  /** Why its writes wait, or null. */
  readonly problem: string | null;
  /** True if the hub doesn't have the lane's database, or the token is for another. */
  readonly isHeld: boolean;
  readonly pauseMs: number;
  /** A batch has at least one write. After a failure it has no more, because a thin link may never carry many, and repeating them costs traffic. */
  readonly batchBytesMax: number;
  /** How often the first pending write has run out of time or memory in this process. */
  readonly suspectCount: number;
}

export const flowingLane: LaneState = {
  problem: null,
  isHeld: false,
  pauseMs: 0,
  batchBytesMax: batchBytes.max,
  suspectCount: 0,
};

/** What has become of a batch. `refusedBytes` is the size of the writes that the hub has received, but neither applied nor rejected. */
export type BatchEnd = { readonly refusedBytes: number } & (
  | {
      readonly type: "answered";
      readonly hasAdvanced: boolean;
      readonly settledBytes: number;
      readonly obstacle: Obstacle | null;
    }
  | { readonly type: "held" | "failed"; readonly reason: string }
);

export const isLastTry = (earlierTries: number): boolean => earlierTries >= suspectTries.max - 1;

export function nextLaneState(before: LaneState, end: BatchEnd): LaneState {
  if (end.type === "held") return { ...waiting(before, `${end.reason}: ${heldAdvice}`, end), isHeld: true };
  if (end.type !== "answered") return waiting(before, end.reason, end);
  // A hub that stops early, because writes are slow or rejected, would get the rest of each batch many times over.
  const wantedBytes = end.refusedBytes > 0 ? 2 * end.settledBytes : before.batchBytesMax * batchBytes.growth;
  const batchBytesMax = Math.min(batchBytes.max, Math.max(batchBytes.min, wantedBytes));
  const state = end.hasAdvanced ? { ...flowingLane, batchBytesMax } : before;
  if (end.obstacle === null) return end.hasAdvanced ? state : waiting(state, "the hub has run none of them", end);
  // On its own, SQLite's "database or disk is full" would seem to concern the device.
  const blocked = waiting(state, `the hub can't run them now: ${end.obstacle.message}`, end);
  if (!end.obstacle.isSuspect) return blocked;
  return {
    ...blocked,
    pauseMs: suspectTries.firstPauseMs * 2 ** state.suspectCount,
    suspectCount: state.suspectCount + 1,
  };
}

function waiting(state: LaneState, problem: string, { refusedBytes }: BatchEnd): LaneState {
  const longestMs = Math.max(pauseMs.max, refusedBytes * pauseMs.perRefusedByte);
  const doubledMs = Math.min(longestMs, Math.max(pauseMs.min, 2 * state.pauseMs));
  return { ...state, problem, isHeld: false, pauseMs: doubledMs, batchBytesMax: 0 };
}
