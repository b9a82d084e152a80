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

/** An image: a complete, synced database file in the data directory, verified after an upload or fetched from another node. */
export interface CheckedImage extends ImageShape {
  /** File name in the data directory. */
  readonly file: string;
  /** Present if the file is only a patch (`patch-file.ts`): the base file to which it applies. */
  readonly beneath?: string;
}

/** Describes the database at a log index, as a Raft snapshot for a node that lacks the earlier log (Raft §7). */
export interface SnapshotShape extends ImageShape {
  readonly index: LogIndex;
  readonly term: Term;
  /** The membership in force at `index`; null if there is none. */
  readonly membership: MembershipEntry | null;
  /** The settings in force at `index`; null if there are none. */
  readonly settings: SettingsEntry | null;
}

/** The content of an image entry. A follower must have the image file before it appends the entry. */
export interface ImageEntry extends CheckedImage {
  readonly index: LogIndex;
}

/** Entries in the wire format, which followers store with `append-entries`. */
export interface EntryBatch {
  readonly first: LogIndex;
  /** Size of each entry with whole pages. */
  readonly sizes: Uint32Array<ArrayBuffer>;
  /** Size of each entry in `bytes`. It differs from `sizes` if the entry is sent as deltas. */
  readonly carriedSizes: Uint32Array<ArrayBuffer>;
  /** Term of the last entry; null if there is none. */
  readonly lastTerm: Term | null;
  /** Content of the image entries. Their files are on this node. */
  readonly images: readonly ImageEntry[];
  /** The entries, concatenated. The last ones, or all, are missing if they exceeded the size limit. */
  readonly bytes: Uint8Array<ArrayBuffer>;
}

/** The log metadata that Raft needs, since it does not hold the entries themselves. */
export interface LogDescription {
  /** The entry before the first one, which is the checkpoint's. */
  readonly start: { readonly index: LogIndex; readonly term: Term };
  /** Terms of all entries after `start`. */
  readonly runs: TermRuns;
  /** Size of each of these entries. */
  readonly entryBytes: Float64Array<ArrayBuffer>;
  /** Membership entries, ascending: the one in force at `start`, if any, then later ones. */
  readonly memberships: readonly MembershipEntry[];
  /** Settings entries, by the same rule as `memberships`. */
  readonly settings: readonly SettingsEntry[];
}

/** A checkpoint plan: everything that the background thread needs to run a checkpoint. */
export interface CheckpointCommand extends CheckpointPages {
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
  /** A snapshot's patch, which must be applied to `base` before the log's pages. */
  readonly patch?: string;
  readonly pageSize: number;
  readonly pageCount: number;
  readonly checksum: bigint;
  readonly entryChecksum: bigint;
  /** The last membership entry up to `index`, which the log is about to drop; null if there is none. */
  readonly membership: MembershipEntry | null;
  /** The settings in effect at `index`; null if there are none. */
  readonly settings: SettingsEntry | null;
}
