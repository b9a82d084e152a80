/**
 * The states of a node's copy of the database, and the decision about each message from another node.
 *
 * Raft never takes back a committed entry, so it can't help a node whose history is not its leader's. That happens in three ways, and
 * each has its own procedure, because each must keep something else:
 *
 * | cause                                  | procedure                                                | what stays             |
 * |----------------------------------------|----------------------------------------------------------|------------------------|
 * | the cluster was recovered without some | the *survivor* saves its database, and then either takes | its term and its vote  |
 * | of this node's entries                 | the leader's snapshot or restarts without data           |                        |
 * | the leader of a node without a vote    | the node downloads the leader's database without Raft,   | its service, until the |
 * | has lost writes, or was restored       | saves its own, and switches to the new one in a restart  | switch                 |
 * | the data of a node without a vote is   | the node serves its intact pages until it has a leader.  | the damaged files,     |
 * | damaged                                | The next run sets the data aside, and downloads as above | until the switch       |
 *
 *     following ─> saving ─> saved ─> following, once the leader's snapshot is installed
 *                              └────> restart without data
 *     following ─> contradicted ─> downloading ─> switching ─> restart with the new database
 *     following ─> damaged ─> restart without data, as `lost`, once a leader is heard
 *                          lost ─> downloading ─> switching ─> restart with the new database
 *
 * A failed download or switch returns to the state before it, and a contradicted node that gets a vote follows again.
 * A guest can also go from `following` to `downloading`, because its hub tells it that their histories differ.
 */
import type { LogIndex } from "../../base/mod.ts";

/** What the node knows about its copy. */
export type Standing =
  /** Nothing speaks against it. */
  | { readonly type: "following" }
  /** A recovery may have left out some of its entries, so it is being saved as a file. */
  | { readonly type: "saving" }
  /** That file has all entries through `index`. */
  | { readonly type: "saved"; readonly index: LogIndex }
  /** The leader has another history. The node ignores it, and serves its copy until that is replaced. */
  | { readonly type: "contradicted" }
  /** A page is corrupt. Every page is verified when it is read, so the others are served while no leader could replace the copy. */
  | { readonly type: "damaged"; readonly reason: string }
  /** It was damaged, and nothing is left to serve. Replaying the leader's log would show old states, so it needs a whole new copy. */
  | { readonly type: "lost" };

/** A replacement in progress. If it fails, the node returns to `standing`. */
type Replacing =
  | { readonly type: "downloading"; readonly standing: Standing; readonly attempt: AbortController }
  | { readonly type: "switching"; readonly standing: Standing; readonly end: Promise<string | null> };

export type CopyState = Standing | Replacing;

export type CopyEvent =
  | { readonly type: "save-began" }
  | { readonly type: "save-ended"; readonly index: LogIndex }
  | { readonly type: "snapshot-installed" }
  | { readonly type: "contradicted" }
  | { readonly type: "damaged"; readonly reason: string }
  /** The node has a vote, so its copy can't be replaced any more. */
  | { readonly type: "promoted" }
  | { readonly type: "download-began"; readonly attempt: AbortController }
  | { readonly type: "switch-began"; readonly end: Promise<string | null> }
  | { readonly type: "replacement-failed" };

export const isReplacing = (state: CopyState): state is Replacing =>
  state.type === "downloading" || state.type === "switching";

export const standingOf = (state: CopyState): Standing => (isReplacing(state) ? state.standing : state);

/** Whether only a whole new copy can help the node. */
export function needsReplacement(state: CopyState): boolean {
  const { type } = standingOf(state);
  return type === "contradicted" || type === "lost";
}

export function nextState(state: CopyState, event: CopyEvent): CopyState {
  const standing = standingOf(state);
  const becomes = (next: Standing): CopyState => {
    // Only a replacement ends these states, although a save or an installation may still finish in them.
    if (needsReplacement(state)) return state;
    return isReplacing(state) ? { ...state, standing: next } : next;
  };
  switch (event.type) {
    case "save-began":
      return becomes({ type: "saving" });
    case "save-ended":
      return becomes({ type: "saved", index: event.index });
    case "snapshot-installed":
      return standing.type === "saved" ? becomes({ type: "following" }) : state;
    case "contradicted":
      return becomes({ type: "contradicted" });
    case "damaged":
      return state.type === "following" ? event : state;
    case "promoted":
      return state.type === "contradicted" ? { type: "following" } : state;
    case "download-began":
      return { type: "downloading", standing, attempt: event.attempt };
    case "switch-began":
      return { type: "switching", standing, end: event.end };
    case "replacement-failed":
      return standing;
  }
}

/** What a message means for the node's committed entries. */
export type MessageThreat =
  | "none"
  /** It is a snapshot of a recovered cluster, whose leader may lack some of them. */
  | "recovery-may-lack"
  /** It proves that the leader of a recovered cluster lacks some. */
  | "recovery-lacks";

export interface MessageFacts {
  readonly isFromLeader: boolean;
  readonly threat: MessageThreat;
  /** Whether the node never votes, and the message names another term for one of its committed entries. */
  readonly deniesCommit: boolean;
  /** False for a guest, and for a node that has no way to join a cluster. */
  readonly isMember: boolean;
  readonly isOpen: boolean;
  readonly commitIndex: LogIndex;
}

export type MessageDecision =
  | "deliver"
  | "ignore"
  /** Save the database, and deliver the message only when it comes again. */
  | "save-first"
  /** Restart without the node's data, which is saved. */
  | "discard-data"
  /** Restart, to set the damaged data aside and copy the sender's. */
  | "copy-again"
  /** Ignore this message and all later ones. */
  | "contradict";

export function decideMessage(state: CopyState, facts: MessageFacts): MessageDecision {
  if (isReplacing(state) || needsReplacement(state)) return "ignore";
  if (state.type === "damaged") return facts.isFromLeader ? "copy-again" : "ignore";
  // The survivors of a recovery have their own procedure, whether they vote or not.
  const isSurvivor = facts.isMember && facts.threat !== "none";
  if (facts.deniesCommit && !isSurvivor) return "contradict";
  if (facts.threat === "none") return "deliver";
  if (state.type === "saved" && state.index === facts.commitIndex)
    return facts.threat === "recovery-lacks" ? "discard-data" : "deliver";
  return state.type === "saving" || !facts.isOpen ? "ignore" : "save-first";
}
