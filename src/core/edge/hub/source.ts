import type { LogIndex } from "../../base/mod.ts";
import type { StopSignal } from "../../base/streams/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import type { Snapshot } from "../../consensus/raft/mod.ts";
import type { CallArguments, GuestNews, GuestPosition, HubUpdate } from "../../peers/wire/mod.ts";
import type { SnapshotShape } from "../../storage/files/mod.ts";
import type { Guest } from "./guest.ts";
import type { GuestMemory } from "./guest-memory.ts";

/** Where the feed gets a guest's copy from: this node's log, or the pages of one database. */
export interface Source {
  /** Finds the guest's position. Null makes the guest ask again. `signal` aborts when the answer is due. */
  locate(guest: Guest, position: GuestPosition, signal: StopSignal): Promise<Cursor | null>;
  /** Resolves to the shape of the snapshot that the guest was offered, if that has this index. */
  describe(guest: Guest, index: LogIndex): Promise<SnapshotShape | null>;
  pages(guest: Guest, args: CallArguments["snapshot-ask"]): Promise<Payload | null>;
  keepCopy(guest: Guest): void;
  endCopy(guest: Guest): void;
  /** Returns the index in the guest's log of the newest state that the source has found. Null if that is not known yet. */
  latestIndex(guest: Guest): LogIndex | null;
  /** Resolves to whether `latestIndex` covers all that this node has committed by now. */
  findCommits(guest: Guest, signal: StopSignal): Promise<boolean>;
}

/** A guest's place in its source, for the time of one call of `follow`. */
export interface Cursor {
  /** False while the source can't tell what the guest lacks. */
  readonly isPlaced: boolean;
  lack(): Lack;
  /** Resolves to whether the guest should queue for a turn, which it need not do before `isDue` holds. */
  untilWorthTurn(isDue: () => boolean): Promise<boolean>;
  /** Resolves to null if only a snapshot can bring the guest further. */
  entries(bytesMax: number): Promise<Entries | null>;
  /** Begins a copy. Resolves to null if that is impossible now. */
  offer(): Promise<Snapshot | null>;
  /** Null if the guest must not get an answer any more. */
  outlook(): Outlook | null;
}

export type Lack =
  | { readonly type: "nothing" }
  /** `bytes` is the size of the entries that the guest should get at least. */
  | { readonly type: "entries"; readonly bytes: number }
  | { readonly type: "copy"; readonly hasRoom: boolean };

export interface Payload {
  /** Equal bytes have the same place, so that they are compressed once for all guests. */
  readonly place: string;
  readonly bytes: Uint8Array<ArrayBuffer>;
}

export interface Entries extends Payload {
  readonly range: Extract<GuestNews, { type: "entries" }>["entries"];
}

/** The cluster as a guest sees it. */
export interface Outlook extends Pick<HubUpdate, "leader" | "term" | "commitIndex" | "isOtherHistory" | "hub"> {
  /** How far the source is behind this node's own copy. */
  readonly lagMs: number;
}

export interface SourceContext {
  readonly host: NodeHost;
  readonly memory: Pick<GuestMemory, "hasRoom" | "bytesMax" | "charge">;
  /** Resolves to whether this node now has every earlier commit. */
  catchUp(): Promise<boolean>;
  log(text: string): void;
}
