/** The RPCs of Figure 2, plus PreVote, InstallSnapshot and TimeoutNow, as one-way messages. */
import type { LogIndex, NodeId, Term } from "../../base/mod.ts";
import type { EntryRange, Snapshot } from "../metadata/mod.ts";

/** Fields of every message. `term` is always the sender's currentTerm, even in a pre-vote. */
interface Envelope {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
}

/** PreVote RPC (thesis §9.6): would the receiver vote for the sender in `term + 1`? Changes no state at the receiver. */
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
  /** Set if the leader asked for this election, so that followers vote despite having a live leader (thesis §4.2.3). */
  readonly leadershipTransfer: boolean;
}

/** RequestVote RPC, results (Figure 2). */
export interface RequestVoteResponse extends Envelope {
  readonly type: "request-vote-response";
  readonly voteGranted: boolean;
}

/** AppendEntries RPC (Figure 2); a heartbeat if `entries` is empty. The host attaches the entry bodies when sending. */
export interface AppendEntries extends Envelope {
  readonly type: "append-entries";
  readonly prevLogIndex: LogIndex;
  readonly prevLogTerm: Term;
  readonly entries: EntryRange;
  readonly leaderCommit: LogIndex;
  /** The leader's latest ReadIndex heartbeat round (thesis §6.4), which the response echoes. */
  readonly round: number;
}

export interface AppendEntriesResponse extends Envelope {
  readonly type: "append-entries-response";
  readonly success: boolean;
  /** Echoed from the request. */
  readonly prevLogIndex: LogIndex;
  /** On success: the logs match through this index, and the follower has synced those entries. */
  readonly matchIndex: LogIndex;
  /** On rejection: the last index at which the logs can still match, and the follower's term there (end of §5.3). */
  readonly hintIndex: LogIndex;
  readonly hintTerm: Term;
  readonly round: number;
}

/**
 * InstallSnapshot RPC (§7), for a follower whose next entry has been compacted. It carries no data: it is an offer, and the follower
 * downloads the database image, which the host pins at `snapshot.index` when sending. The leader resends the offer until it is
 * acknowledged, and a duplicate does not restart a download.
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

/** TimeoutNow RPC: the leader tells its successor to start an election immediately (thesis §3.10). */
interface TimeoutNow extends Envelope {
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
