import { mayTakeMore } from "../../base/mod.ts";

/** A call takes one slot, and more for a large body. So at most about 16 MiB of small bodies are on their way. */
const usualSlotsMax = 512;
const slotBytes = 32 * 1024;
/** Flow control lets only a part of a large body wait in the send buffer. */
const callSlotsMax = 128;

const slotsFor = (bodyBytes: number): number => Math.min(1 + Math.floor(bodyBytes / slotBytes), callSlotsMax);

/** Frees a call's slots, or only those that a body of `keptBytes` doesn't need. */
type FreeSlots = (keptBytes?: number) => void;

interface TokenCalls {
  slots: number;
  /** Starts each waiting call, in the order of arrival. */
  readonly waiting: Set<() => void>;
}

/**
 * Limits what a node's guests have in progress at the leader, because they share its request table, and a follower's one connection to it,
 * with all other clients. A token gets at most half of the slots that the others leave, and its further calls wait here.
 */
export class LeaderShare {
  /** The token that has started a call most recently is last. */
  readonly #tokens = new Map<string, TokenCalls>();
  #freeSlots: number;

  constructor(bytesMax = Number.POSITIVE_INFINITY) {
    this.#freeSlots = Math.min(usualSlotsMax, Math.floor(bytesMax / slotBytes));
  }

  /** Resolves to null if the signal aborts first. */
  take(token: string, bodyBytes: number, signal: AbortSignal): Promise<FreeSlots | null> {
    if (signal.aborted) return Promise.resolve(null);
    let slots = slotsFor(bodyBytes);
    const calls = this.#tokens.getOrInsertComputed(token, () => ({ slots: 0, waiting: new Set() }));
    return new Promise((resolve) => {
      const count = (taken: number): void => {
        calls.slots += taken;
        this.#freeSlots -= taken;
        calls.waiting.delete(start);
        const isIdle = calls.slots === 0 && calls.waiting.size === 0;
        if (isIdle || taken > 0) this.#tokens.delete(token);
        if (taken > 0) this.#tokens.set(token, calls);
      };
      const giveUp = (): void => {
        count(0);
        resolve(null);
      };
      const start = (): void => {
        signal.removeEventListener("abort", giveUp);
        count(slots);
        resolve((keptBytes) => {
          const kept = keptBytes === undefined ? 0 : Math.min(slots, slotsFor(keptBytes));
          count(kept - slots);
          slots = kept;
          // A token that starts a call moves to the end of the map, so the loop comes to it again.
          for (const other of this.#tokens.values()) this.#startNext(other);
        });
      };
      signal.addEventListener("abort", giveUp);
      calls.waiting.add(start);
      this.#startNext(calls);
    });
  }

  #startNext({ slots, waiting }: TokenCalls): void {
    if (waiting.size > 0 && mayTakeMore(slots, this.#freeSlots)) waiting.values().next().value?.();
  }
}
