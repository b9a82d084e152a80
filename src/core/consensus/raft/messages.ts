import type { LogIndex, NodeId, Term } from "../../base/mod.ts";
import type { EntryRange, Snapshot } from "../metadata/mod.ts";

/** Fields of every message. `term` is the sender's currentTerm, also in a pre-vote. */
interface Envelope {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
}

/**
 * Request for a pre-vote: would the receiver vote for the sender in `term + 1`? Changes nothing at the receiver (thesis
 * §9.6).
 */
export interface PreVote extends Envelope {
  readonly type: "pre-vote";
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
}

export interface PreVoteResponse extends Envelope {
  readonly type: "pre-vote-response";
  /** Term of the election that would follow. */
  readonly proposedTerm: Term;
  readonly voteGranted: boolean;
}

/** RequestVote RPC (Figure 2). */
export interface RequestVote extends Envelope {
  readonly type: "request-vote";
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
  /**
   * True if the leader itself has asked for this election. Its followers then answer although they have a leader
   * (thesis §4.2.3).
   */
  readonly leadershipTransfer: boolean;
}

/** RequestVote RPC, results (Figure 2). */
export interface RequestVoteResponse extends Envelope {
  readonly type: "request-vote-response";
  readonly voteGranted: boolean;
}

/**
 * AppendEntries RPC (Figure 2). Without entries it is a heartbeat. The host adds the entries' bodies when it sends the
 * message.
 */
export interface AppendEntries extends Envelope {
  readonly type: "append-entries";
  readonly prevLogIndex: LogIndex;
  readonly prevLogTerm: Term;
  readonly entries: EntryRange;
  readonly leaderCommit: LogIndex;
  /** Number of the leader's latest round of heartbeats for reads (thesis §6.4). The response repeats it. */
  readonly round: number;
}

export interface AppendEntriesResponse extends Envelope {
  readonly type: "append-entries-response";
  readonly success: boolean;
  /** The value of the request. */
  readonly prevLogIndex: LogIndex;
  /** On success: the logs are identical up to this index, and the follower has them on disk. */
  readonly matchIndex: LogIndex;
  /**
   * On refusal: the logs are identical up to this index at most. `hintTerm` is the follower's term there (§5.3, end).
   */
  readonly hintIndex: LogIndex;
  readonly hintTerm: Term;
  readonly round: number;
}

/**
 * Offer of an image to a follower whose next entry is no longer in the log (§7). The host pins the image at
 * `snapshot.index` when it sends the message. The leader repeats the offer until it is answered. A receiver that is
 * already fetching the image continues.
 */
export interface InstallSnapshot extends Envelope {
  readonly type: "install-snapshot";
  readonly snapshot: Snapshot;
}

export interface InstallSnapshotResponse extends Envelope {
  readonly type: "install-snapshot-response";
  /** The follower has everything through this index on disk. 0 if the follower has a newer term. */
  readonly matchIndex: LogIndex;
}

/** Request to start an election at once, from the leader to its successor (thesis §3.10). */
export interface TimeoutNow extends Envelope {
  readonly type: "timeout-now";
}

export type Message =
  | PreVote
  | PreVoteResponse
  | RequestVote
  | RequestVoteResponse
  | AppendEntries
  | AppendEntriesResponse
  | InstallSnapshot
  | InstallSnapshotResponse
  | TimeoutNow;
