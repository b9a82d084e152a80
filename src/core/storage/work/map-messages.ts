/** What the main thread and the reader that keeps the maps of named databases tell each other. See `storage/reader/database-mapper.ts`. */
import type { DatabaseIdentity, LogIndex } from "../../base/mod.ts";
import type { PageList, PageRequest } from "../pages/mod.ts";

/** A database to map. The main thread chooses the ID, and never uses it again. */
export interface MapTarget {
  readonly id: number;
  readonly name: string;
  readonly identity: DatabaseIdentity;
}

/** Brings the maps closer to a snapshot, with a bounded amount of work for each. The last report's `oldest` must still be pinned. */
export interface MapRound {
  readonly added: readonly MapTarget[];
  readonly removed: readonly number[];
  /** The maps for which a `view` is wanted. */
  readonly viewed: readonly number[];
  /** The memory that all maps may take together. */
  readonly bytesMax: number;
}

/** A state of a named database as its guests have it, with deleted data zeroed. */
export interface MappedShape {
  readonly pageSize: number;
  readonly pageCount: number;
  readonly checksum: bigint;
}

/** A transaction in the wire format, which has yet to get its index and term from `placeWireEntry`. */
export interface LooseEntry {
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** Its size once the deltas are whole pages again. */
  readonly logBytes: number;
}

/** All that any reader needs to produce the pages of a mapped state from the same snapshot. */
export interface DatabaseView {
  /** The root page of `sqlite_pages`. */
  readonly root: number;
  readonly layers: readonly number[];
  /** What `cleanPage` needs to know about consecutive pages. */
  readonly roles: Uint32Array<ArrayBuffer>;
}

export type MapNews =
  /** `entry` leads to this state from the previous one. It is null for the first, and if only a snapshot can do that. */
  | { readonly type: "state"; readonly id: number; readonly shape: MappedShape; readonly entry: LooseEntry | null }
  /** Shows the last reported state in the snapshot `at`. Its roles begin with that of page 1. */
  | { readonly type: "view"; readonly id: number; readonly at: LogIndex; readonly view: DatabaseView }
  /** The map is no more. `gone`: the database was renamed or dropped. */
  | { readonly type: "ended"; readonly id: number; readonly cause: "gone" | "no-memory" | { readonly damage: string } };

export interface MapReport {
  readonly news: readonly MapNews[];
  /** The maps that have not reached the round's snapshot, each with the index for which its last reported state is right. */
  readonly behind: ReadonlyMap<number, LogIndex>;
  /** The oldest snapshot that later rounds will read. */
  readonly oldest: LogIndex;
  readonly memoryBytes: number;
}

/** Asks for a chunk of a named database. The view's roles begin with that of the page `first`. */
export interface ViewRequest extends PageRequest {
  readonly view: DatabaseView;
}

export type SnapshotAsk = PageRequest | PageList | ViewRequest | MapRound;
/** A report for a `MapRound`, the raw pages for a `PageList`, and otherwise a chunk (`encodePageChunk`). */
export type SnapshotAnswer = Uint8Array<ArrayBuffer> | MapReport;
