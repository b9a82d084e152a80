import type { LogIndex, SegmentId, Term } from "../../base/mod.ts";
import type { MembershipEntry, SettingsEntry, TermRuns } from "../log/mod.ts";
import type { CheckpointPages } from "../pages/mod.ts";

/** Size and checksum of a database file. */
export interface ImageShape {
  readonly pageSize: number;
  readonly pageCount: number;
  /** Rolling checksum of all pages. */
  readonly checksum: bigint;
}

/** A database file in the data folder that was checked, or fetched from another node, and synced. */
export interface CheckedImage extends ImageShape {
  /** Name in the data folder. */
  readonly file: string;
}

/** The database after an entry, as offered to another node that lacks the log before it (Raft, §7). */
export interface SnapshotShape extends ImageShape {
  readonly index: LogIndex;
  readonly term: Term;
  /** The membership in force at `index`; null if there is none. */
  readonly membership: MembershipEntry | null;
  /** The settings in force at `index`; null if there are none. */
  readonly settings: SettingsEntry | null;
}

/** Content of another node's image entry. The file must be here before the entry is appended. */
export interface ImageEntry extends CheckedImage {
  readonly index: LogIndex;
}

/** Entries in the format for other nodes, which store them by `append-entries`. */
export interface EntryBatch {
  readonly first: LogIndex;
  /** Size of each entry with whole pages. */
  readonly sizes: Uint32Array<ArrayBuffer>;
  /** Size of each entry in `bytes`. It differs if the entry is sent as changes. */
  readonly carriedSizes: Uint32Array<ArrayBuffer>;
  /** Term of the last entry; null if there is none. */
  readonly lastTerm: Term | null;
  /** Content of the image entries. Their files are on this node. */
  readonly images: readonly ImageEntry[];
  /** The entries, one after another. May lack some at the end. */
  readonly bytes: Uint8Array<ArrayBuffer>;
}

/** Description of the log for Raft, which doesn't store entries. */
export interface LogDescription {
  /** The entry before the first one, which is the checkpoint's. */
  readonly start: { readonly index: LogIndex; readonly term: Term };
  /** Terms of all entries after `start`. */
  readonly runs: TermRuns;
  /** Size of each of these entries. */
  readonly entryBytes: Float64Array<ArrayBuffer>;
  /** Membership entries, ascending: the one in force at `start`, if any, then later ones. */
  readonly memberships: readonly MembershipEntry[];
  /** Settings entries in the same way. */
  readonly settings: readonly SettingsEntry[];
}

/** Order for a checkpoint, with everything that the background thread needs. */
export interface CheckpointOrder extends CheckpointPages {
  readonly index: LogIndex;
  readonly term: Term;
  /** End of entry `index`, at which recovery will continue. */
  readonly segment: SegmentId;
  readonly position: number;
  /**
   * File to update: `db.sqlite`, or an image that has replaced it. It keeps its name while the node runs, because any
   * thread may be about to open it.
   */
  readonly base: string;
  readonly pageSize: number;
  readonly pageCount: number;
  readonly checksum: bigint;
  readonly entryChecksum: bigint;
  /** The last membership entry up to `index`, which the log is about to drop; null if there is none. */
  readonly membership: MembershipEntry | null;
  /** The settings at `index` in the same way. */
  readonly settings: SettingsEntry | null;
}
