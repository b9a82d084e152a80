import type { LogIndex, Term } from "../../base/mod.ts";
import type {
  CheckedImage,
  CheckpointOrder,
  EntryBatch,
  ImageShape,
  LeasedEntries,
  LogDescription,
  SnapshotShape,
  WriteLease,
} from "../files/mod.ts";
import type { EntryAnswers, MembershipEntry, SettingsChange, SettingsEntry } from "../log/mod.ts";
import type { BaseShape, EntryFrames } from "../pages/mod.ts";
import type { EntryRows } from "../rows/mod.ts";
import type { PackedRequests } from "./packed-requests.ts";
import type { PackedResults } from "./packed-results.ts";
import { createCells } from "./shared-cells.ts";
import type { SlowRequest } from "./slow-requests.ts";
import type { ThreadData } from "./thread-data.ts";

/**
 * Number of `append-entries` messages that the main thread has ever posted to the engine, in shared memory. The engine
 * sees there that another one is on its way, and syncs both together.
 */
type AppendsPosted = Int32Array<SharedArrayBuffer>;

export const createAppendsPosted = (): AppendsPosted => createCells(1);

/** Counts a message. The main thread calls this before it posts one. */
export function countAppend(posted: AppendsPosted): void {
  Atomics.add(posted, 0, 1);
}

/**
 * Returns whether the engine has yet to receive a message. `taken` is the number received so far. Both numbers start
 * again after 2^32.
 */
export const hasMoreAppends = (posted: AppendsPosted, taken: number): boolean =>
  ((Atomics.load(posted, 0) - taken) | 0) > 0;

/** Start data of the engine thread. */
export interface EngineData extends ThreadData {
  readonly segmentBytes: number;
  /** Most bytes of entries that stay in the log after a checkpoint. */
  readonly keptBytesMax: number;
  readonly appendsPosted: AppendsPosted;
}

/** Reason of an `install-refused`. */
export const losesDatabases =
  "this file would replace all named databases, and has none: load it into one with db=NAME, load it as SQL text, or drop them first";

/** An order for entries of this node as the leader of `term`. Answered by `executed` with the same ticket. */
interface OwnEntries {
  readonly ticket: number;
  readonly term: Term;
}

export type ToEngine =
  | { readonly type: "save-hard-state"; readonly ticket: number; readonly term: Term; readonly votedFor: string | null }
  | { readonly type: "append-noop"; readonly term: Term }
  /** A new configuration of the cluster, encoded by the host (up to `membershipBytesMax`). */
  | (OwnEntries & { readonly type: "append-configuration"; readonly body: Uint8Array<ArrayBuffer> })
  /**
   * Removes the entries from here on, none of which is committed (Raft §5.3), and undoes the writer's work. Changes
   * nothing if the log ends before. Answered by `truncated`.
   */
  | { readonly type: "truncate-from"; readonly ticket: number; readonly from: LogIndex }
  /** If on, `logged` reports this node's own entries before they are synced. Off at the start. No answer. */
  | { readonly type: "share-entries"; readonly isOn: boolean }
  /** If on, new entries may have differences of pages. Off at the start. No answer. */
  | { readonly type: "keep-differences"; readonly isOn: boolean }
  /** See `DiskSpaceGuard.majorityBytesMax`. */
  | { readonly type: "limit-growth"; readonly databaseBytesMax: number }
  /**
   * Reads entries for a slow follower: as many as fit into `bytesMax`, but at least one if there is one. Answered by
   * `entries`.
   */
  | {
      readonly type: "read-entries";
      readonly ticket: number;
      readonly from: LogIndex;
      readonly through: LogIndex;
      readonly bytesMax: number;
    }
  /**
   * Removes the entries from `truncateFrom` on (null: none), then stores the entries in `bytes`, beginning with `from`.
   * `images` has this node's file for each image entry, found by its checksum. Answered by `appended` or
   * `append-refused`. Several messages in a row may be synced and answered together.
   */
  | {
      readonly type: "append-entries";
      readonly ticket: number;
      readonly truncateFrom: LogIndex | null;
      readonly from: LogIndex;
      readonly bytes: Uint8Array<ArrayBuffer>;
      readonly images: readonly CheckedImage[];
    }
  | (OwnEntries & { readonly type: "run-group"; readonly requests: PackedRequests })
  /** Describes a snapshot of the database at this index. Answered by `snapshot-described`. */
  | { readonly type: "describe-snapshot"; readonly ticket: number; readonly at: LogIndex }
  /**
   * Installs a fetched image as the database. The log starts again after `snapshot.index`, which is above everything
   * committed here. Answered by `snapshot-installed`. Order a checkpoint through that index soon: until then, the old
   * database and its log use disk space, too.
   */
  | {
      readonly type: "install-snapshot";
      readonly ticket: number;
      readonly snapshot: Omit<SnapshotShape, keyof ImageShape>;
      readonly image: CheckedImage;
    }
  /**
   * Replaces the database by an image. May be answered by `install-refused`. `hasDatabases`: the image has the tables of named
   * databases. Any other image is refused while there are some (`losesDatabases`).
   */
  | (OwnEntries & { readonly type: "install"; readonly image: CheckedImage; readonly hasDatabases?: boolean })
  /** Changes the cluster's settings. May be answered by `install-refused`. */
  | (OwnEntries & { readonly type: "append-settings"; readonly change: SettingsChange })
  /** Answered by `checkpoint-plan`. */
  | { readonly type: "plan-checkpoint"; readonly upTo: LogIndex }
  /**
   * The background thread has carried out the order for this index. Answered by `checkpoint-noted`. Entries after
   * `keepAfter` stay in the log for slow followers, up to `keptBytesMax`.
   */
  | { readonly type: "checkpointed"; readonly through: LogIndex; readonly keepAfter: LogIndex }
  /** No reader needs page versions up to here. Segments that lie completely below become spares. */
  | { readonly type: "recycle"; readonly through: LogIndex }
  /** See `Storage.eraseLog`. Answered by `log-erased`. */
  | { readonly type: "erase-log"; readonly through: LogIndex }
  | { readonly type: "spare"; readonly path: string }
  /** The file of a `want-spare` can't be created now, because the disk is full. */
  | { readonly type: "spare-failed"; readonly path: string }
  /** Some time after `disk-full`, tries again whether there is room. Answered by `disk-full` or `disk-free`. */
  | { readonly type: "try-again" }
  /** Answered by `write-lease`. The next message to the engine ends the lease. */
  | { readonly type: "request-write-lease" }
  /** The entries written during the lease, sent before any other message. No answer. */
  | ({ readonly type: "return-write-lease" } & LeasedEntries)
  /** Answered by `pong`, unless the current step of a statement never ends. */
  | { readonly type: "ping" }
  /** Answered by `stopped` when everything is synced and closed. */
  | { readonly type: "stop" };

/** Contents and cost of entries that are synced. */
interface Synced {
  /** The end of the log. */
  readonly lastIndex: LogIndex;
  readonly frames: readonly EntryFrames[];
  /** Answers to idempotent requests in the entries, unless `logged` has reported them. */
  readonly answers: readonly EntryAnswers[];
  readonly rows: readonly EntryRows[];
  /** Bytes added to the log. */
  readonly logBytes: number;
  /** Time that the disk needed. */
  readonly syncMs: number;
}

/** The end of the log, as the answer to the message with this ticket. */
interface LogEnd {
  readonly ticket: number;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
}

/** Entries of another node, with the configurations and changes of settings among them. */
interface Appended {
  readonly type: "appended";
  readonly memberships: readonly MembershipEntry[];
  readonly settings: readonly SettingsEntry[];
}

export type FromEngine =
  | SlowRequest
  | {
      readonly type: "recovered";
      readonly hardState: { readonly term: Term; readonly votedFor: string | null };
      readonly lastIndex: LogIndex;
      readonly lastTerm: Term;
      readonly checkpointIndex: LogIndex;
      /** The oldest snapshot that can be read. Everything up to here is committed. At least `checkpointIndex`. */
      readonly readableFrom: LogIndex;
      readonly log: LogDescription;
      /** The database file at the checkpoint, from which the readers start. */
      readonly base: BaseShape;
      readonly baseChecksum: bigint;
      readonly frames: readonly EntryFrames[];
      /** Answers to idempotent requests in the entries after the checkpoint. */
      readonly answers: readonly EntryAnswers[];
      readonly logBytes: number;
      readonly sqliteVersion: string;
      readonly compileOptions: readonly string[];
      /** Describes what recovery removed, or null. */
      readonly cut: string | null;
    }
  /** Null if no lease is possible now. */
  | { readonly type: "write-lease"; readonly lease: WriteLease | null }
  | { readonly type: "hard-state-saved"; readonly ticket: number }
  /** The new end of the log, on disk. */
  | (LogEnd & { readonly type: "truncated" })
  /**
   * With `share-entries`: new entries of this node are in its log, but not on disk yet. The `executed` of the same
   * ticket always follows.
   */
  | {
      readonly type: "logged";
      readonly ticket: number | null;
      readonly term: Term;
      readonly entries: EntryBatch;
      /** Answers to idempotent requests in the entries. */
      readonly answers: readonly EntryAnswers[];
    }
  /**
   * Null if there is no snapshot at that index: it lies inside a transaction of several entries, or below
   * `readableFrom`.
   */
  | { readonly type: "snapshot-described"; readonly ticket: number; readonly snapshot: SnapshotShape | null }
  /**
   * The log now begins and ends with the snapshot, on disk. Its frames are those of an image entry, and readers treat
   * them so.
   */
  | {
      readonly type: "snapshot-installed";
      readonly ticket: number;
      readonly entryFrames: EntryFrames;
      /** Null: the cluster has no settings at the snapshot's index. */
      readonly settings: SettingsEntry | null;
    }
  /**
   * Null if the log begins later, or if entry `from` is an image that a checkpoint has begun to change. Send a snapshot
   * then.
   */
  | { readonly type: "entries"; readonly ticket: number; readonly entries: EntryBatch | null }
  /** Another node's entries are in the log and synced. */
  | (LogEnd & Synced & Appended)
  /**
   * The disk has no room for a transaction, which was refused. With `isWaiting`, it has none for the leader's entries or
   * the hard state, and all later messages that concern either wait, too.
   */
  | { readonly type: "disk-full"; readonly reason: string; readonly isWaiting: boolean }
  /** No message waits any more, and the database may grow. */
  | { readonly type: "disk-free" }
  /** The disk is nearly full. A checkpoint frees a part of the log. */
  | { readonly type: "want-checkpoint" }
  /** No entry was stored: they were damaged or did not follow the log's end. The log may have been truncated. */
  | (LogEnd & { readonly type: "append-refused"; readonly reason: string })
  /**
   * A group, an install, settings, a no-op or a configuration is in the log and synced. One answer for each of those messages, in
   * order. The results may be sent when `lastIndex` is committed. A group usually makes one entry: none if nothing changed,
   * several if some requests could not share a transaction.
   */
  | (Synced & {
      readonly type: "executed";
      /** Null for a no-op. */
      readonly ticket: number | null;
      readonly term: Term;
      /** One result for each request of the group. None for other messages. */
      readonly results: PackedResults;
      /** The new settings; null if they have not changed. */
      readonly settings: SettingsEntry | null;
    })
  /** There was no room for an image or settings. Nothing has changed, and the image's file has been deleted. */
  | { readonly type: "install-refused"; readonly ticket: number; readonly reason: string }
  /** Null if there is nothing to copy. */
  | { readonly type: "checkpoint-plan"; readonly order: CheckpointOrder | null }
  /** The engine now uses this database file, and readers may do so, too. The log begins after `logStart`. */
  | { readonly type: "checkpoint-noted"; readonly base: BaseShape; readonly logStart: LogIndex }
  /** The background thread must create this file of zeros. Answer with `spare` or `spare-failed`. */
  | { readonly type: "want-spare"; readonly path: string; readonly sizeBytes: number }
  /** The engine has stopped for good, and the node must stop. */
  | { readonly type: "failed"; readonly reason: string }
  | { readonly type: "log-erased"; readonly isDone: boolean }
  | { readonly type: "pong" }
  | { readonly type: "stopped" };
