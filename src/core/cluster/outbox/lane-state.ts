/**
 * Decides when a lane sends its next batch, and how large that is. A lane holds the writes for one database, so that a database that is
 * full or gone holds up no other.
 */
import type { Obstacle } from "../../sql/request/mod.ts";

const batchBytes = { min: 4 * 1024, max: 512 * 1024, growth: 4 } as const;
const pauseMs = { min: 100, max: 10_000 } as const;
/** A write that runs out of time or memory is tried so often, with pauses that double. They add up to a minute. */
const suspectTries = { max: 5, firstPauseMs: 4_000 } as const;

export interface LaneState {
  /** Why its writes wait, or null. */
  readonly problem: string | null;
  /** True if the hub doesn't have the lane's database, or the token is for another. */
  readonly isHeld: boolean;
  readonly pauseMs: number;
  /** After a failure, batches begin small again, because a thin link may never carry a large one, and a repeated one costs traffic. */
  readonly batchBytesMax: number;
  /** How often the first pending write has run out of time or memory. */
  readonly suspectCount: number;
}

export const flowingLane: LaneState = {
  problem: null,
  isHeld: false,
  pauseMs: 0,
  batchBytesMax: batchBytes.max,
  suspectCount: 0,
};

/** What has become of a batch. */
export type BatchEnd =
  | { readonly type: "answered"; readonly hasAdvanced: boolean; readonly obstacle: Obstacle | null }
  | { readonly type: "held" | "failed"; readonly reason: string };

export const isLastTry = ({ suspectCount }: LaneState): boolean => suspectCount >= suspectTries.max - 1;

export function nextLaneState(before: LaneState, end: BatchEnd): LaneState {
  if (end.type !== "answered") return { ...waiting(before, end.reason), isHeld: end.type === "held" };
  const batchBytesMax = Math.min(batchBytes.max, before.batchBytesMax * batchBytes.growth);
  const state = end.hasAdvanced ? { ...flowingLane, batchBytesMax } : before;
  if (end.obstacle === null) return end.hasAdvanced ? state : waiting(state, "the hub has run none of them");
  if (!end.obstacle.isSuspect) return waiting(state, end.obstacle.message);
  return {
    ...waiting(state, end.obstacle.message),
    pauseMs: suspectTries.firstPauseMs * 2 ** state.suspectCount,
    suspectCount: state.suspectCount + 1,
  };
}

function waiting(state: LaneState, problem: string): LaneState {
  const doubledMs = Math.min(pauseMs.max, Math.max(pauseMs.min, 2 * state.pauseMs));
  return { ...state, problem, isHeld: false, pauseMs: doubledMs, batchBytesMax: batchBytes.min };
}
