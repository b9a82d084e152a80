/** The interfaces through which backups, change streams and live queries use a node. */
import type { LogIndex, Term } from "../base/mod.ts";
import type { StatementOptions } from "../sql/results/mod.ts";
import type { ClusterSettings, ForeignKeysOff, WebhookPosition } from "../storage/log/mod.ts";
import type { RowPosition } from "../storage/rows/mod.ts";
import type { WatchedResults } from "../storage/work/mod.ts";
import type { PlainObject } from "./plain-value.ts";

/** The database as of one log entry, which is identical on every node. */
export interface DatabaseVersion {
  /** The last entry that the database contains. */
  readonly index: LogIndex;
  readonly pageSize: number;
  readonly pageCount: number;
  /** Rolling checksum of all pages. */
  readonly checksum: bigint;
}

/** A committed entry that changed the database. It carries no page contents; read those from `Snapshots`. */
export interface CommittedEntry extends DatabaseVersion {
  readonly term: Term;
  /** Unix time at the leader. Null if the entry replaced the whole database. */
  readonly timeMs: number | null;
  /** Numbers of the changed pages, ascending; do not modify. "all" if the entry replaced the whole database. */
  readonly pages: Uint32Array | "all";
}

/** A subscriber to committed entries. Calls never overlap. */
export interface LogFollower {
  /** Handles the next entry. The following one is delivered once the promise resolves. An error is logged and ends the subscription. */
  committed(entry: CommittedEntry): void | Promise<void>;
  /**
   * Ends the subscription because of a gap: the subscriber was too slow, or this node installed a snapshot from a peer. Start again from a
   * snapshot.
   */
  compacted(): void;
}

/** A subscriber's position in the log. */
export interface LogSubscription {
  /** Everything through this entry has been delivered. Pass it to `follow` to resume. */
  readonly index: LogIndex;
  /** Ends the subscription. No new callback starts afterwards. */
  unsubscribe(): void;
}

/** The committed part of this node's log. A subscriber never holds back compaction or a checkpoint. */
export interface CommittedLog {
  /** The oldest version from which the log can be followed. */
  readonly start: DatabaseVersion;
  /**
   * Delivers every committed entry after `index` that changes the database, in order and without gaps. A transaction of any size is one
   * entry. `index` may be ahead of this node. Returns "compacted" if the log starts later; begin with a snapshot then.
   */
  follow(index: LogIndex, follower: LogFollower): LogSubscription | "compacted";
}

/** Read access to the whole database at one index. */
export interface Snapshots {
  /**
   * Opens a snapshot of the latest commit, or returns null if too many are open or the node is stopping. An open snapshot delays
   * checkpoints, so release it soon. It is released automatically after 30 seconds without use.
   */
  open(): Snapshot | null;
}

/** The database at one index. `CommittedLog.follow(index, …)` sends what changed after it. */
export interface Snapshot extends DatabaseVersion {
  /** Returns the concatenated pages with these 1-based numbers, or null if the snapshot was released. */
  read(pgnos: Uint32Array): Promise<Uint8Array<ArrayBuffer> | null>;
  release(): void;
}

export type { RowPosition };

/** Row changes of one committed entry, or the part of them that fits into one piece. */
export interface RowPiece {
  readonly type: "rows";
  readonly index: LogIndex;
  /** Unix time at the leader. */
  readonly timeMs: number;
  /** 0-based position of this piece's first change within the entry. Row changes and SQL records both count. */
  readonly firstRow: number;
  /** Whether the entry ends with this piece. */
  readonly isLast: boolean;
  /** Changes in the format of `storage/rows`, with the tables that they need. Not to be modified. */
  readonly changes: Uint8Array;
  /** The position after this piece. */
  readonly next: RowPosition;
}

export type RowRead =
  | RowPiece
  /** The whole database was replaced at `index`. Changes continue after it. */
  | { readonly type: "loaded"; readonly index: LogIndex }
  /** No node has the next changes. Continue at `oldest`, the first available entry, or copy the tables and continue after `newest`. */
  | { readonly type: "missing"; readonly oldest: LogIndex; readonly newest: LogIndex }
  /** Nothing has changed up to `index`, the newest committed entry here. */
  | { readonly type: "end"; readonly index: LogIndex };

/** Row changes of all committed entries, from memory, from this node's archive, or from other members. */
export interface RowChanges {
  /** Reads the next entry with changes after a position, or up to about 1 MiB of it. The piece may begin before `after.row`. */
  read(after: RowPosition): Promise<RowRead>;
  /** Calls `listener` after each commit on this node. Returns a function that unsubscribes. */
  onCommit(listener: () => void): () => void;
}

/** Runs queries and finds the pages on which their results depend. */
export interface LiveReads {
  /** Runs the queries on one snapshot, each limited by `options.dbTimeoutMs`. A string result says why none could run. */
  run(queries: readonly string[], options: StatementOptions): Promise<WatchedResults | string>;
}

/** Provides the report for `/cluster`. */
export interface ClusterReports {
  /** Asks all other members for their state. */
  refresh(): Promise<void>;
  /** Builds the report from the members' latest replies. */
  report(): PlainObject;
  /** Calls `changed` after each event. Returns a function that unsubscribes. */
  onEvent(changed: () => void): () => void;
}

export type { ClusterSettings, ForeignKeysOff, WebhookPosition };

/** Reads and changes the cluster settings. */
export interface SettingsService {
  /** Newest committed settings on this node. */
  readonly current: ClusterSettings;
  /**
   * Turns row capture on, or extends it by an hour. Resolves once it is on at this node, with the index after which changes are available.
   * A string result is the reason for failure, such as a missing leader.
   */
  keepCapturing(): Promise<{ readonly since: LogIndex } | string>;
  /** Saves the webhook's position, or removes it if null. Returns false if this node no longer leads `term` or the write failed. */
  saveWebhook(position: WebhookPosition | null, term: Term): Promise<boolean>;
}
