import type { Timers } from "../../ports/mod.ts";
import type { Guest } from "./guest.ts";

const slotsMax = 8;
/** A copy that takes longer goes on without its slot, so that slow links don't keep the rest of a fleet waiting. */
const slotMsMax = 30_000;

/** Limits how many guests begin to copy at once, so that the first are done before a whole fleet has had its share of the hub. */
export class CopySlots {
  readonly #timers: Timers;
  readonly #freed: () => void;
  /** With the function that cancels each slot's timer. */
  readonly #slots = new Map<Guest, () => void>();

  constructor(timers: Timers, freed: () => void) {
    this.#timers = timers;
    this.#freed = freed;
  }

  get hasSlot(): boolean {
    return this.#slots.size < slotsMax;
  }

  take(guest: Guest): void {
    this.#slots.set(
      guest,
      this.#timers.after(slotMsMax, () => this.free(guest)),
    );
  }

  free(guest: Guest): void {
    this.#slots.get(guest)?.();
    if (this.#slots.delete(guest)) this.#freed();
  }
}
