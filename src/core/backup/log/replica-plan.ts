import { done, failed, goTime, type Outcome } from "../../base/mod.ts";
import { type Txid, txidText } from "../../storage/ltx/mod.ts";
import { chainOf, type ReplicaFile } from "./replica-files.ts";
import type { RestoreTarget } from "./restore-target.ts";

/** The files that restore one state, in the order in which they are applied. */
export interface ReplicaPlan {
  readonly txid: Txid;
  readonly files: readonly ReplicaFile[];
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

/**
 * Chooses the shortest chain of files that restores a state. `timeOf` reads the time of the state after a file, and `reached` is the state
 * already restored, or 0. The error is written for the operator.
 */
export async function planRestore(
  files: readonly ReplicaFile[],
  target: RestoreTarget,
  timeOf: (file: ReplicaFile) => Promise<number>,
  reached: Txid | 0 = 0,
): Promise<Outcome<ReplicaPlan>> {
  const found = await findState(files, target, timeOf, reached);
  if (!found.ok) return found;
  const { last } = found.value;
  const chain = chainOf(files, reached, last);
  return chain === null ? failed(gapError(files, last)) : done({ txid: last, files: chain });
}

async function findState(
  files: readonly ReplicaFile[],
  target: RestoreTarget,
  timeOf: (file: ReplicaFile) => Promise<number>,
  reached: Txid | 0,
): Promise<Outcome<ReplicaFile>> {
  const all = statesOf(files);
  // Pruning leaves behind files of states that can't be restored any more. Error messages must not suggest those.
  const restorable = restorableStates(files);
  const offered = restorable.length > 0 ? restorable : all;
  const [oldest, newest] = [offered[0], all.at(-1)];
  if (oldest === undefined || newest === undefined) return failed("no LTX files were found");
  if (target.type === "newest") return done(newest);
  if (target.type === "txid") {
    const state = all.find(({ last }) => last === target.txid);
    return state === undefined ? failed(unknownTxid(offered, target.txid)) : done(state);
  }
  // Times increase with TXIDs, so a binary search reads only a few headers.
  let [before, after] = [-1, all.length];
  for (let at = all.length - 1; before + 1 < after; at = Math.floor((before + after) / 2)) {
    const file = all[at];
    if (file !== undefined && (await timeOf(file)) < target.timeMs) before = at;
    else after = at;
  }
  const state = all[before];
  if (state !== undefined && (state.last >= oldest.last || reached > 0)) return done(state);
  return failed(`the oldest state is of ${goTime(await timeOf(oldest))}, which is not before ${goTime(target.timeMs)}`);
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
