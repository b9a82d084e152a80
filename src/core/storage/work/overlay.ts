/**
 * An overlay is a state of the default database that was never committed: a snapshot, and pages that take the place of its own. A guest
 * shows its pending writes in one (`edge/view`).
 *
 * The pages lie in the slots of a scratch file. An overlay never changes. A request of the kind `extend` runs writes on top of it, and stores
 * the pages that they change in slots that no overlay uses, which yields the next one. So any reader thread can read any overlay, a streamed
 * result keeps its state, and an `extend` that is interrupted leaves no trace. The main thread pins the snapshot and hands out the slots.
 */
import type { LogIndex } from "../../base/mod.ts";
import type { Rejection } from "../../sql/request/mod.ts";

export interface Overlay {
  readonly at: LogIndex;
  /** The number of the scratch file (`overlayName`). Overlays with the same one are states of one history. */
  readonly file: number;
  /** A 32-bit number that differs between the states of that history. */
  readonly stamp: number;
  readonly pageCount: number;
  /** Ascending. */
  readonly pgnos: Uint32Array;
  /** The slot of each of these pages. */
  readonly slots: Uint32Array;
  /** Where an `extend` stores its pages. */
  readonly spare?: SpareSlots;
}

/** Returns the overlay that reads like the snapshot itself. */
export function bareOverlay({ index, pageCount }: { readonly index: LogIndex; readonly pageCount: number }): Overlay {
  return { at: index, file: 0, stamp: index >>> 0, pageCount, pgnos: new Uint32Array(0), slots: new Uint32Array(0) };
}

/** The slots of a file that no overlay uses: those in `free`, and all from `end` on. */
export interface SpareSlots {
  readonly free: readonly number[];
  readonly end: number;
}

/** Returns the slot of the nth page that an `extend` has changed. */
export const spareSlot = ({ free, end }: SpareSlots, nth: number): number => free[nth] ?? end + nth - free.length;

/** The result of an `extend`, as JSON. The first `count` writes have run, and those in `rejections` have left no trace. */
export interface OverlayGrowth {
  readonly type: "extended";
  readonly count: number;
  readonly rejections: readonly Rejection[];
  /** Ascending. */
  readonly pgnos: readonly number[];
  readonly pageCount: number;
}

export type ExtendResult = OverlayGrowth | { readonly type: "no-room" };
