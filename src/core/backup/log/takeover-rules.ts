/**
 * Decides whether a cluster may become the owner of a backup replica that it can't simply continue.
 *
 * A restore gets the state that was uploaded last, so a cluster that takes a replica replaces its owner's data. Who may do so depends on where
 * the cluster's own data comes from. A *successor* was restored from the replica or has shipped to it, and takes over once the owner is gone.
 * Any other cluster needs permission, which is `-replicate-takeover` or a granted claim after a recovery, and then still waits for a minute
 * without uploads, unless the replica is empty. A successor never replaces a state that it lacks: it restores that state first, and needs
 * permission if it can't.
 *
 * Timeouts can mistake a slow owner for a dead one. That does not damage the replica, because a file is stored only if its name is still free,
 * and the new owner appends its state to the old one's, which remains a restore point.
 */
import type { Txid } from "../../storage/ltx/mod.ts";
import type { Presence } from "./replica.ts";
import { type ClaimState, quietPace } from "./succession.ts";

/** A cluster with permission takes a backup replica after this long without an upload. */
const silenceMsMin = 60_000;

/** What the backup replica holds. */
export interface ReplicaFacts {
  readonly hasOwner: boolean;
  /** The newest state is "known" if this cluster's database has passed through it. */
  readonly newestState: "none" | "known" | "unknown";
  /** Whether this node has already made its cluster the owner, and the predecessor added a file before this node's first. */
  readonly isLateUpload: boolean;
}

export interface TakeoverFacts extends ReplicaFacts {
  readonly isSuccessor: boolean;
  /** Whether the operator allows taking over another cluster's backup replica. */
  readonly mayReplace: boolean;
  /** The claim of a recovered cluster. It is "none" for a successor, whose claim shows in `isOwnerGone`. */
  readonly claim: ClaimState;
  readonly presence: Presence;
  /** Whether a successor has found that the owner has stopped or does not answer. */
  readonly isOwnerGone: boolean;
  /** The time since the newest upload. */
  readonly silentMs: number;
  /** The newest TXID if a successor lacks that state and is not meant to discard it, and otherwise null. */
  readonly missedTxid: Txid | null;
  /** Whether the successor can restore the newest state without losing a write. */
  readonly canCatchUp: boolean;
  /** Whether the database has changed since it was last restored or shipped. */
  readonly hasChanges: boolean;
}

export type TakeoverDecision =
  | { readonly type: "acquire" }
  /** The owner may still be running. */
  | { readonly type: "wait" }
  | { readonly type: "catch-up" }
  /** Taking over would replace a state that this successor lacks and can't restore. */
  | { readonly type: "behind"; readonly txid: Txid }
  /** This cluster is no successor, and has no permission. */
  | { readonly type: "foreign" };

/** Whether the replica can be taken without asking. Unknown data counts as owned, because the file with the owner's name may have been removed. */
export const isFree = ({ hasOwner, newestState, isLateUpload }: ReplicaFacts): boolean =>
  isLateUpload || (!hasOwner && newestState !== "unknown");

function isAbandoned({ isLateUpload, isOwnerGone, presence, silentMs }: TakeoverFacts): boolean {
  if (isLateUpload) return true;
  // Litestream answers no claims, so only its uploads show that it is running.
  if (presence === "quiet") return isOwnerGone && silentMs >= quietPace.answerMs;
  return isOwnerGone;
}

/** A successor that lacks the newest state deals with that first, but only once no more can follow. */
function decideCatchUp(facts: TakeoverFacts, txid: Txid): TakeoverDecision {
  if (!isAbandoned(facts) && facts.presence !== "stopped") return { type: "wait" };
  return facts.canCatchUp ? { type: "catch-up" } : { type: "behind", txid };
}

export function decideTakeover(facts: TakeoverFacts): TakeoverDecision {
  const { missedTxid, canCatchUp, isSuccessor } = facts;
  const hasPermission = facts.mayReplace || facts.claim === "granted";
  // Both clusters have acknowledged writes then, and the predecessor's stay in a restore point.
  const mustChoose = facts.isLateUpload && facts.hasChanges;
  if (missedTxid !== null && !mustChoose && (canCatchUp || !hasPermission)) return decideCatchUp(facts, missedTxid);
  if (isFree(facts) || (isSuccessor && isAbandoned(facts))) return { type: "acquire" };
  if (!hasPermission) return { type: isSuccessor ? "wait" : "foreign" };
  if (!isSuccessor && facts.newestState === "none") return { type: "acquire" };
  return facts.silentMs < silenceMsMin ? { type: "wait" } : { type: "acquire" };
}
