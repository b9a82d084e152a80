import type { LogIndex, NodeId, RequestId, Term } from "../../base/mod.ts";
import type {
  AppendEntries,
  Configuration,
  IndexedConfiguration,
  Member,
  Message,
  Refusal,
  RoleName,
  Snapshot,
} from "../raft/mod.ts";

/** Reason for a refusal. A refusal is definite: the request has had no effect and never will. */
export type RefusalReason =
  /** This node is not the leader, or lost leadership before the request took effect. */
  | "no-leader"
  /** A limit for waiting requests is reached. */
  | "full"
  /** The request waited for `-raft-apply-timeout` without getting into the log. */
  | "enqueue-timeout"
  /** The data is older than the read's `freshness` allows. */
  | "stale"
  /** The client has disconnected. */
  | "gone"
  | "stopping";

export type CheckpointResult =
  { readonly type: "taken" } | { readonly type: "nothing-new" } | { readonly type: "failed"; readonly reason: string };

/** Reasons why the outcome of a write is unknown. `shutdown`: this node has stopped waiting for it. */
export type LossReason = "leadership-lost" | "shutdown";

/** Instructions for the host, to be carried out in this order. */
export type NodeEffect =
  | { readonly type: "save-hard-state"; readonly jobId: number; readonly term: Term; readonly votedFor: string | null }
  | { readonly type: "append-noop"; readonly term: Term }
  | {
      readonly type: "append-configuration";
      readonly jobId: number;
      readonly term: Term;
      readonly configuration: Configuration;
    }
  /** While on, the engine reports new entries before it syncs them, so that replication overlaps with the sync. */
  | { readonly type: "share-entries"; readonly isOn: boolean }
  /** Send immediately. For an AppendEntries, attach the bodies by (index, term), and drop the message if one is missing. */
  | { readonly type: "send"; readonly message: Message }
  /** Send a heartbeat out of band, so that it does not queue behind the entries in flight to this follower. */
  | { readonly type: "send-ahead"; readonly message: AppendEntries }
  /** Truncate the log at `truncateFrom` unless that is null, then append the entries in `bodies`, starting at index `from`. */
  | {
      readonly type: "store";
      readonly jobId: number;
      readonly truncateFrom: LogIndex | null;
      readonly from: LogIndex;
      readonly bodies: unknown;
    }
  | { readonly type: "truncate"; readonly jobId: number; readonly from: LogIndex }
  /** Download this snapshot from the leader, superseding any earlier download. */
  | { readonly type: "fetch-snapshot"; readonly from: NodeId; readonly snapshot: Snapshot }
  /** Replace the database with the downloaded snapshot, and start a new log after it. The old log is discarded from `truncateFrom` on. */
  | { readonly type: "restore"; readonly jobId: number; readonly truncateFrom: LogIndex; readonly snapshot: Snapshot }
  /** Delete the downloaded snapshot, which is no longer needed. */
  | { readonly type: "discard-snapshot"; readonly snapshot: Snapshot }
  | {
      readonly type: "run-group";
      readonly jobId: number;
      readonly term: Term;
      readonly requests: readonly RequestId[];
    }
  | { readonly type: "install"; readonly jobId: number; readonly term: Term; readonly request: RequestId }
  | { readonly type: "append-settings"; readonly jobId: number; readonly term: Term; readonly request: RequestId }
  /** Entries up to `through` are committed, and readers may see them. Comes before the `release` of their results. */
  | { readonly type: "commit"; readonly through: LogIndex }
  /** Send the results of this group, install or change of settings. */
  | { readonly type: "release"; readonly jobId: number }
  /** Discard this write's results and report "outcome unknown" to its clients. */
  | { readonly type: "lose"; readonly jobId: number; readonly reason: LossReason }
  /** Discard this write: it is in no log and never will be. Its requests are refused. */
  | { readonly type: "drop"; readonly jobId: number }
  /** Fail a database install or a settings change with this reason. */
  | { readonly type: "refuse-install"; readonly request: RequestId; readonly reason: string }
  /** Read the latest committed snapshot. `strongIndex` is the index of a strong read's no-op entry, and 0 for other reads. */
  | { readonly type: "run-read"; readonly request: RequestId; readonly strongIndex: LogIndex }
  /** Reply to a peer's ReadIndex request. */
  | { readonly type: "tell-index"; readonly request: RequestId; readonly index: LogIndex }
  | { readonly type: "refuse"; readonly request: RequestId; readonly reason: RefusalReason }
  | { readonly type: "plan-checkpoint"; readonly upTo: LogIndex }
  /** Copy the planned pages. */
  | { readonly type: "copy-checkpoint" }
  | { readonly type: "note-checkpoint"; readonly through: LogIndex }
  /** Tell all readers to drop the page versions that the new checkpoint contains. */
  | { readonly type: "drop-versions" }
  | { readonly type: "recycle"; readonly through: LogIndex }
  | { readonly type: "answer-checkpoint"; readonly request: RequestId; readonly result: CheckpointResult }
  /** A cluster operation succeeded, or was declined. A decline is definite unless its reason is "undecided". */
  | { readonly type: "completed"; readonly request: RequestId }
  | { readonly type: "decline"; readonly request: RequestId; readonly reason: Refusal | "undecided" }
  /** `joining` is the server that is catching up before it gets a vote. */
  | { readonly type: "tell-configuration"; readonly latest: IndexedConfiguration; readonly joining: Member | null }
  | {
      readonly type: "tell-role";
      readonly role: RoleName;
      readonly term: Term;
      readonly leader: NodeId | null;
      /** Whether Raft needs ticks. The leader of a single-node cluster needs none. */
      readonly ticking: boolean;
    }
  /** Close the log. All work has finished. */
  | { readonly type: "close" };
