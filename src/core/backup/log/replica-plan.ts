import { done, failed, goTime, type Outcome } from "../../base/mod.ts";
import { type LtxHeader, type Txid, txidText } from "../../storage/ltx/mod.ts";
import { doubtMsMax, liesInFuture } from "./backup-clock.ts";
import { fileError } from "./replica.ts";
import { chainOf, type ReplicaFile } from "./replica-files.ts";
import type { RestoreTarget } from "./restore-target.ts";

/** The files that restore one state, in the order in which they are applied. */
export interface ReplicaPlan {
  readonly txid: Txid;
  readonly files: readonly ReplicaFile[];
  /** Says how uncertain the times are by which the state was chosen. */
  readonly warning?: string | undefined;
}

/**
 * Returns one file for each state at which a file ends, in ascending order. The lowest level wins a tie, because Litestream's snapshots are
 * timestamped later than the state that they contain.
 */
function statesOf(files: readonly ReplicaFile[]): readonly ReplicaFile[] {
  const found = new Map<Txid, ReplicaFile>();
  for (const file of files) if (file.level <= (found.get(file.last)?.level ?? file.level)) found.set(file.last, file);
  return [...found.values()].sort((left, right) => left.last - right.last);
}

/** Returns the restorable states in ascending order, each represented by a file that ends with it. */
export function restorableStates(files: readonly ReplicaFile[]): readonly ReplicaFile[] {
  const reached = new Set<Txid | 0>([0]);
  let last: Txid | 0 = 0;
  for (const file of [...files].sort((left, right) => left.last - right.last)) {
    if (file.first > last + 1) continue;
    last = file.last;
    reached.add(last);
  }
  return statesOf(files).filter((file) => reached.has(file.last));
}

/** The error for a replica that is empty or doesn't exist. */
export const noFilesError = "no LTX files were found";

/** The times of a replica's states. */
export interface StateTimes {
  /** The reader's Unix time. */
  readonly nowMs: number;
  /** Reads the header of each file, or null if it is damaged or gone. */
  headersOf(files: readonly ReplicaFile[]): Promise<readonly (LtxHeader | null)[]>;
}

/**
 * Chooses the shortest chain of files that restores a state. `reached` is the state already restored, or 0. The error is written for the
 * operator.
 */
export async function planRestore(
  files: readonly ReplicaFile[],
  target: RestoreTarget,
  times: StateTimes,
  reached: Txid | 0 = 0,
): Promise<Outcome<ReplicaPlan>> {
  const found = await findState(files, target, times, reached);
  if (!found.ok) return found;
  const { last, warning } = found.value;
  const chain = chainOf(files, reached, last);
  return chain === null ? failed(gapError(files, last)) : done({ txid: last, files: chain, warning });
}

async function findState(
  files: readonly ReplicaFile[],
  target: RestoreTarget,
  { nowMs, headersOf }: StateTimes,
  reached: Txid | 0,
): Promise<Outcome<ReplicaFile & Pick<ReplicaPlan, "warning">>> {
  const all = statesOf(files);
  // Pruning leaves behind files of states that can't be restored any more. Error messages must not suggest those.
  const restorable = restorableStates(files);
  const offered = restorable.length > 0 ? restorable : all;
  const [oldest, newest] = [offered[0], all.at(-1)];
  if (oldest === undefined || newest === undefined) return failed(noFilesError);
  if (target.type === "newest") return done(newest);
  if (target.type === "txid") {
    const state = all.find(({ last }) => last === target.txid);
    return state === undefined ? failed(unknownTxid(offered, target.txid)) : done(state);
  }
  // A wrong clock may have put times out of order, so a binary search could end anywhere.
  const headers = await headersOf(all);
  const at = headers.findLastIndex((header) => header !== null && header.timeMs < target.timeMs);
  const [state, next] = [all[at], all[at + 1]];
  if (next !== undefined && headers[at + 1] === null) return failed(fileError(next.key, "is damaged or has vanished"));
  if (state === undefined || (state.last < oldest.last && reached === 0)) {
    const oldestMs = headers[all.indexOf(oldest)]?.timeMs ?? oldest.modifiedMs;
    return failed(`the oldest state is of ${goTime(oldestMs)}, which is not before ${goTime(target.timeMs)}`);
  }
  const doubts = doubtsMs(headers, at, target.timeMs, nowMs);
  const doubtMs = doubts.reduce((most, one) => Math.max(most, one), 0);
  const [doubted, targetText] = [headers[doubts.indexOf(doubtMs)], goTime(target.timeMs)];
  const warning = `the clocks disagreed, so the state may be that of up to ${Math.ceil(doubtMs / 1000)}s before or after ${targetText}`;
  if (doubtMs <= doubtMsMax || doubted == null) return done(doubtMs > 0 ? { ...state, warning } : state);
  return failed(
    `the last state before ${targetText} may be ${txidText(state.last)}, but a clock was wrong: the state ${txidText(doubted.last)} of ${goTime(doubted.timeMs)} can't be placed in time. Choose a TXID from quolite restore -list`,
  );
}

/** Returns for each state how much doubt it casts on the one at `chosen` being the last before `targetMs`. */
function doubtsMs(states: readonly (LtxHeader | null)[], chosen: number, targetMs: number, nowMs: number): number[] {
  const isPossible = (timeMs: number): boolean => !liesInFuture(timeMs, nowMs);
  const [chosenMs = 0, nextMs = 0] = [states[chosen]?.timeMs, states[chosen + 1]?.timeMs];
  return states.map((state, at) => {
    if (state === null) return 0;
    const [timeMs, secondMs] = [state.timeMs, state.secondOpinionMs ?? state.timeMs];
    // Other states may be out of order with the two around the target, and a second clock may put those two on its other side.
    if (at < chosen) return isPossible(timeMs) ? timeMs - chosenMs : 0;
    if (at > chosen + 1) return nextMs - timeMs;
    if (at === chosen) return secondMs >= targetMs && isPossible(secondMs) ? secondMs - timeMs : 0;
    if (secondMs < targetMs) return timeMs - secondMs;
    return isPossible(targetMs) && !isPossible(timeMs) ? timeMs - nowMs : 0;
  });
}

function unknownTxid(all: readonly ReplicaFile[], txid: Txid): string {
  const before = all.findLast(({ last }) => last < txid);
  const after = all.find(({ last }) => last > txid);
  const near = [before, after].flatMap((file) => (file === undefined ? [] : [txidText(file.last)]));
  return `the state ${txidText(txid)} is not in the replica, but ${near.join(" and ")} ${near.length === 1 ? "is" : "are"}`;
}

function gapError(files: readonly ReplicaFile[], last: Txid): string {
  const restorable = restorableStates(files);
  const before = restorable.findLast((file) => file.last < last);
  const next = before ?? restorable[0];
  const reason =
    before === undefined ? "there is no snapshot before it" : `files after ${txidText(before.last)} are missing`;
  const advice = next === undefined ? "" : `; the nearest state that can be restored is ${txidText(next.last)}`;
  return `the state ${txidText(last)} can't be restored: ${reason}${advice}`;
}
