import type { LogIndex, NodeId, RequestId, Term } from "../../base/mod.ts";
import type {
  Configuration,
  ConfigurationChange,
  HardState,
  LogSummary,
  Message,
  ReadRequester,
  Snapshot,
} from "../raft/mod.ts";

/** Read consistency level. The node itself decides what `auto` means. */
export type ReadLevel = "none" | "weak" | "strong" | "auto" | "linearizable";

/** State of the data folder when it was opened. */
export interface Recovered {
  readonly type: "recovered";
  readonly hardState: HardState;
  readonly log: LogSummary;
  readonly lastIndex: LogIndex;
  readonly checkpointIndex: LogIndex;
  /**
   * Index up to which entries are known to be committed. Above the checkpoint's index if the next checkpoint had begun;
   * there are changes to copy then.
   */
  readonly commitIndex: LogIndex;
  /** Index of the last entry that changed the database. At least `checkpointIndex`. */
  readonly pagesIndex: LogIndex;
  /** Bytes of log after the checkpoint. */
  readonly logBytes: number;
  /** 32 random bits. */
  readonly entropy: number;
}

/** A request that passes through the log. */
export interface WriteEvent {
  readonly type: "write";
  readonly request: RequestId;
  /** True if the program that contains the node makes the write. Its group may run on the main thread. */
  readonly isDirect?: boolean;
  readonly bodyBytes: number;
  /** Monotonic time. */
  readonly nowMs: number;
}

export interface ReadEvent {
  readonly type: "read";
  readonly request: RequestId;
  readonly level: ReadLevel;
  /**
   * Maximum age of the data; 0 means any age, a negative value refuses all reads. Only applies to level `none` on nodes
   * that don't lead.
   */
  readonly freshnessMs: number;
  /** If true, the age of entries that can't be read here yet counts too. */
  readonly freshnessStrict: boolean;
  /** Monotonic time. */
  readonly nowMs: number;
}

/** The parts of a read that decide when it may run. */
export type ReadConsistency = Pick<ReadEvent, "level" | "freshnessMs" | "freshnessStrict">;

/** Entries of this node that are in its log, but not on disk yet. An `executed` with the same ticket follows. */
export interface Logged {
  readonly type: "logged";
  readonly ticket: number | null;
  readonly first: LogIndex;
  /** Size of each entry in bytes. */
  readonly sizes: readonly number[];
}

/**
 * A group, an install, settings, a configuration or a no-op (ticket null) that is in the log and on disk. In the order of the
 * instructions.
 */
export interface Executed {
  readonly type: "executed";
  readonly ticket: number | null;
  readonly term: Term;
  readonly lastIndex: LogIndex;
  /** Index of the last entry that changed the database; null if none did. */
  readonly pagesIndex: LogIndex | null;
  readonly logBytes: number;
}

/** Events of checkpoints, and of readers that delay them. */
export type CheckpointEvent =
  /** Requests a checkpoint of everything committed now. `request` is null if no client waits for it. */
  | { readonly type: "checkpoint"; readonly request: RequestId | null }
  /** Requests one even if no page has changed, because the committed entries have to leave the log. */
  | { readonly type: "checkpoint-forced" }
  /** The interval of `-raft-snap-int` is over. */
  | { readonly type: "checkpoint-due" }
  /** `index` is null if there is nothing to copy. */
  | { readonly type: "checkpoint-planned"; readonly index: LogIndex | null }
  | { readonly type: "checkpoint-copied" }
  | { readonly type: "checkpoint-failed"; readonly reason: string }
  /** The engine uses the new database file. The log now begins after `logStart`, which is at most `index`. */
  | { readonly type: "checkpoint-noted"; readonly index: LogIndex; readonly logStart: LogIndex }
  /** A reader uses the snapshot `at` until `unpinned`. */
  | { readonly type: "pinned"; readonly pin: number; readonly at: LogIndex }
  | { readonly type: "unpinned"; readonly pin: number }
  /** A reader thread that may hold page versions of entries after `through`. */
  | { readonly type: "reader-joined"; readonly reader: number; readonly through: LogIndex }
  | { readonly type: "reader-released"; readonly reader: number; readonly through: LogIndex }
  | { readonly type: "reader-left"; readonly reader: number };

/** Events from other nodes, and reports about the log that comes from them. */
export type PeerEvent =
  /** A message with its entries' bodies. `store` returns the bodies. */
  | { readonly type: "received"; readonly message: Message; readonly bodies: unknown; readonly nowMs: number }
  /** The process of another node has ended: its address refuses connections. */
  | { readonly type: "peer-gone"; readonly id: NodeId }
  /** Entries of another node are in the log and on disk. */
  | {
      readonly type: "stored";
      readonly ticket: number;
      readonly pagesIndexes: readonly LogIndex[];
      readonly logBytes: number;
    }
  /** The log ends at `lastIndex`, also on disk. */
  | { readonly type: "truncated"; readonly ticket: number; readonly lastIndex: LogIndex }
  /** The image of `fetch-snapshot` is complete on this node, or can't be fetched. */
  | { readonly type: "snapshot-fetched" | "snapshot-missed"; readonly snapshot: Snapshot }
  /** The image has replaced the database, and the new log after it is on disk. */
  | { readonly type: "restored"; readonly ticket: number }
  /** The image could not be sent to this follower. */
  | { readonly type: "snapshot-unsent"; readonly to: NodeId };

/** Everything that can happen to a node. */
export type NodeEvent =
  | CheckpointEvent
  | PeerEvent
  | Recovered
  | { readonly type: "hard-state-saved"; readonly ticket: number }
  | Logged
  | Executed
  /** There was no room for this install or change of settings in the log. Nothing has changed. */
  | { readonly type: "install-refused"; readonly ticket: number; readonly reason: string }
  | WriteEvent
  | ReadEvent
  /**
   * Requests an index at which another node may read (thesis §6.4). The answer is `tell-index` or a refusal.
   * `requester` is null if the node is not a member.
   */
  | { readonly type: "read-index"; readonly request: RequestId; readonly requester: ReadRequester | null }
  /** Runs a read at an index that came from the leader, once this node can read there. */
  | { readonly type: "read-at"; readonly request: RequestId; readonly index: LogIndex }
  /** Replaces the database by a checked image. */
  | { readonly type: "install"; readonly request: RequestId }
  /** Changes the cluster's settings, if this node leads `term`. */
  | { readonly type: "change-settings"; readonly request: RequestId; readonly term: Term }
  /** Transfers leadership to `target`, or to any voter if it is null. */
  | { readonly type: "transfer"; readonly request: RequestId; readonly target: NodeId | null }
  /** Changes the membership. */
  | { readonly type: "change"; readonly request: RequestId; readonly change: ConfigurationChange }
  /** Makes this empty node a member of a new cluster. */
  | { readonly type: "bootstrap"; readonly request: RequestId; readonly configuration: Configuration }
  /** The request's client has disconnected. */
  | { readonly type: "gone"; readonly request: RequestId }
  /** All requests that arrived in one turn of the event loop have been passed on. */
  | { readonly type: "turn-ended" }
  /** The delay of a group is over; see `isDelayingGroup`. */
  | { readonly type: "group-delay-passed" }
  /** One unit of Raft's time has passed. */
  | { readonly type: "tick" }
  /** Sent at intervals while `isBusy`. */
  | { readonly type: "time-passed"; readonly nowMs: number }
  /** Completes everything in progress, takes a last checkpoint, then closes the log. */
  | { readonly type: "stop" };
