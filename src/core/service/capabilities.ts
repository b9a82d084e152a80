/** The interfaces through which backups, change streams and live queries use a node. */
import type { LogIndex, Term } from "../base/mod.ts";
import type { StatementOptions } from "../sql/results/mod.ts";
import type { ClusterSettings, KeysOff, WebhookPosition } from "../storage/log/mod.ts";
import type { RowPosition } from "../storage/rows/mod.ts";
import type { WatchedResults } from "../storage/work/mod.ts";
import type { PlainObject } from "./plain-value.ts";

/** The database after one entry of the log: the same on every node. */
export interface DatabaseVersion {
  /** The last entry that the database contains. */
  readonly index: LogIndex;
  readonly pageSize: number;
  readonly pageCount: number;
  /** Rolling checksum of all pages. */
  readonly checksum: bigint;
}

/** A committed entry that changed the database. It has no pages: read those from `Snapshots`. */
export interface CommittedEntry extends DatabaseVersion {
  readonly term: Term;
  /** Unix time at the leader. Null if the entry replaced the whole database. */
  readonly timeMs: number | null;
  /** Numbers of the changed pages, ascending; not to be modified. "all": the entry replaced the whole database. */
  readonly pages: Uint32Array | "all";
}

/** Receiver of committed entries. The calls never overlap. */
export interface LogFollower {
  /** Takes the next entry. The one after it follows when the promise resolves. An error is logged and ends the subscription. */
  committed(entry: CommittedEntry): void | Promise<void>;
  /**
   * Ends the subscription because entries are missing: the follower was too slow, or this node received a snapshot from
   * another one. Begin again with a snapshot.
   */
  compacted(): void;
}

/** A follower's place in the log. */
export interface LogSubscription {
  /** The follower has taken everything up to this entry. `follow` goes on from here. */
  readonly index: LogIndex;
  /** Ends the subscription: no further call of the follower begins. */
  unsubscribe(): void;
}

/** The log of this node as far as it is committed. A follower never holds back the log or a checkpoint. */
export interface CommittedLog {
  /** The oldest database from which the log can be followed, by its index. */
  readonly start: DatabaseVersion;
  /**
   * Sends every committed entry after `index` that changes the database, in order and without gaps. A transaction is one
   * entry, however big. `index` may lie ahead of this node. "compacted": the log begins later, so begin with a snapshot.
   */
  follow(index: LogIndex, follower: LogFollower): LogSubscription | "compacted";
}

/** Read access to the whole database at one index. */
export interface Snapshots {
  /**
   * Opens the newest committed database. Null if too many snapshots are open, or the node stops. An open snapshot delays
   * checkpoints, so release it soon. Unused for 30 seconds, it is released.
   */
  open(): Snapshot | null;
}

/** The database at one index. `CommittedLog.follow(index, …)` sends what changed after it. */
export interface Snapshot extends DatabaseVersion {
  /** Reads pages by their numbers, from 1 on, and returns them one after another. Null if the snapshot was released. */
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
  /** Number of the first change in the entry, from 0. Rows and SQL records count alike. */
  readonly firstRow: number;
  /** Whether the entry ends with this piece. */
  readonly isLast: boolean;
  /** Changes in the format of `storage/rows`, with the tables that they need. Not to be modified. */
  readonly changes: Uint8Array;
  /** The place behind this piece. */
  readonly next: RowPosition;
}

export type RowRead =
  | RowPiece
  /** The whole database was replaced at `index`. The changes go on after it. */
  | { readonly type: "loaded"; readonly index: LogIndex }
  /**
   * No node has what follows. Go on with `oldest`, the first entry that can be had, or behind `newest` with a new copy of
   * the tables.
   */
  | { readonly type: "missing"; readonly oldest: LogIndex; readonly newest: LogIndex }
  /** Nothing has changed up to `index`, the newest committed entry here. */
  | { readonly type: "end"; readonly index: LogIndex };

/** Row changes of all committed entries, from memory, from this node's archive, or from other members. */
export interface RowChanges {
  /**
   * Reads what follows a place: the next entry with changes, or a part of it, of about 1 MiB at most. The piece may begin
   * before `after.row`.
   */
  read(after: RowPosition): Promise<RowRead>;
  /** Calls `listener` whenever something was committed here. Returns the function that ends this. */
  onCommit(listener: () => void): () => void;
}

/** Runs queries and finds the pages on which their results depend. */
export interface LiveReads {
  /** Runs them on one snapshot. `options.dbTimeoutMs` limits each. A text is the reason why none could run. */
  run(queries: readonly string[], options: StatementOptions): Promise<WatchedResults | string>;
}

/** Source of the report of `/cluster`. */
export interface ClusterReports {
  /** Asks all other members for their state. */
  refresh(): Promise<void>;
  /** Returns the report with the members' last answers. */
  report(): PlainObject;
  /** Calls `changed` after each event. Returns the function that ends this. */
  onEvent(changed: () => void): () => void;
}

export type { ClusterSettings, KeysOff, WebhookPosition };

/** This node's view of the cluster's settings, and the way to change them. */
export interface SettingsService {
  /** Newest committed settings on this node. */
  readonly current: ClusterSettings;
  /**
   * Turns the recording of row changes on, or keeps it on for another hour. Returns once it is on here, with the entry
   * after which changes can be had. A text is the reason why it can't be: a member's version, or no leader.
   */
  keepCapturing(): Promise<{ readonly since: LogIndex } | string>;
  /**
   * Saves the webhook's position; null removes it. Only the leader of `term` can. False: this node isn't that leader any
   * more, or the write failed.
   */
  saveWebhook(position: WebhookPosition | null, term: Term): Promise<boolean>;
}
