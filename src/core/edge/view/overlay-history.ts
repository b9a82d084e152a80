import { type LogIndex, present } from "../../base/mod.ts";
import type { OverlayLease } from "../../storage/threads/mod.ts";
import { type Overlay, type OverlayGrowth, spareSlot } from "../../storage/work/mod.ts";

interface HistoryParts {
  /** Keeps a snapshot readable until the returned function is called. */
  pin(at: LogIndex): () => void;
  /** Called when nothing reads the scratch file any more. */
  ended(): void;
}

interface State {
  readonly overlay: Overlay;
  readonly unpin: () => void;
  leaseCount: number;
  /** The slots that it has, and the next state doesn't. */
  replaced: readonly number[];
}

/** The overlays that share a scratch file. It keeps each of them readable while it is leased, and then gives its slots to later ones. */
export class OverlayHistory {
  readonly #parts: HistoryParts;
  /** Oldest first. */
  readonly #states: State[] = [];
  readonly #freeSlots: number[] = [];
  #slotCount = 0;
  #isClosed = false;

  constructor(first: Overlay, parts: HistoryParts) {
    this.#parts = parts;
    this.#add(first, []);
  }

  get newest(): Overlay {
    return this.#newestState.overlay;
  }

  /** The size of the scratch file, in pages. */
  get slotCount(): number {
    return this.#slotCount;
  }

  get #newestState(): State {
    return present(this.#states.at(-1), "an open history has a state");
  }

  lease(): OverlayLease {
    const state = this.#newestState;
    state.leaseCount++;
    return {
      overlay: state.overlay,
      release: () => {
        state.leaseCount--;
        this.#dropUnused();
      },
    };
  }

  /** Returns the newest overlay with its spare slots. If it is extended, `grow` must follow before any other change. */
  extensible(): Overlay {
    return { ...this.newest, spare: { free: [...this.#freeSlots], end: this.#slotCount } };
  }

  grow(before: Overlay, { pgnos: changed, pageCount }: OverlayGrowth): void {
    const spare = present(before.spare, "it comes from `extensible`");
    const pgnos: number[] = [];
    const slots: number[] = [];
    const replaced: number[] = [];
    let nth = 0;
    const addChangedUpTo = (last: number): void => {
      for (; nth < changed.length && (changed[nth] ?? 0) <= last; nth++) {
        pgnos.push(changed[nth] ?? 0);
        slots.push(spareSlot(spare, nth));
      }
    };
    before.pgnos.forEach((pgno, place) => {
      addChangedUpTo(pgno);
      const slot = before.slots[place] ?? 0;
      if (pgnos.at(-1) === pgno || pgno > pageCount) replaced.push(slot);
      else {
        pgnos.push(pgno);
        slots.push(slot);
      }
    });
    addChangedUpTo(pageCount);
    // Slots that were freed meanwhile follow those that the writes could use.
    const reusedCount = this.#freeSlots.splice(0, Math.min(changed.length, spare.free.length)).length;
    this.#slotCount += changed.length - reusedCount;
    const stamp = (before.stamp + 1) >>> 0;
    this.#add(
      { ...this.newest, stamp, pageCount, pgnos: Uint32Array.from(pgnos), slots: Uint32Array.from(slots) },
      replaced,
    );
  }

  /** Moves to a later snapshot with the same content, so that checkpoints can go on. */
  moveTo(at: LogIndex): void {
    this.#add({ ...this.newest, at }, []);
  }

  /** Ends the history once its leases are released. */
  close(): void {
    this.#isClosed = true;
    this.#dropUnused();
  }

  #add(overlay: Overlay, replaced: readonly number[]): void {
    const last = this.#states.at(-1);
    if (last !== undefined) last.replaced = replaced;
    this.#states.push({ overlay, unpin: this.#parts.pin(overlay.at), leaseCount: 0, replaced: [] });
    this.#dropUnused();
  }

  #dropUnused(): void {
    const states = this.#states;
    for (let nth = states.length - (this.#isClosed ? 1 : 2); nth >= 0; nth--) {
      const state = present(states[nth], "it is within the list");
      if (state.leaseCount > 0) continue;
      states.splice(nth, 1);
      state.unpin();
      this.#free(state.replaced, states[nth - 1]);
      if (states.length === 0) this.#parts.ended();
    }
  }

  /** The slots that an earlier state still has are freed with that one. */
  #free(slots: readonly number[], earlier: State | undefined): void {
    const held = new Set(slots.length === 0 ? [] : earlier?.overlay.slots);
    for (const slot of slots) if (!held.has(slot)) this.#freeSlots.push(slot);
    if (earlier !== undefined) earlier.replaced = [...earlier.replaced, ...slots.filter((slot) => held.has(slot))];
  }
}
