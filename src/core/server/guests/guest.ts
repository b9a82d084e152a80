import { type LogIndex, logIndex, type NodeId } from "../../base/mod.ts";
import type { StopSwitch } from "../../base/streams/mod.ts";

/** What the hub knows about an admitted guest. None of it outlives the connection. */
export interface Guest {
  /** The token's name and a random suffix, so that clones of a device differ. */
  readonly name: NodeId;
  readonly token: string;
  readonly secret: string;
  readonly secretHash: string;
  readonly version: string;
  /** Unix time. */
  readonly connectedMs: number;
  /** Stopped when the connection ends. */
  readonly gone: StopSwitch;
  readonly progress: GuestProgress;
}

export class GuestProgress {
  /** The last entry that the guest claims to have, or 0 if its copy has another history. */
  index: LogIndex = logIndex(0);
  /** A client on the device waits until the copy has this entry. */
  awaitedIndex: LogIndex = logIndex(0);
  needsCopy = false;
  /** The number of the last change of leader that the guest was told of. */
  leadership = -1;
  /** The commit index at some earlier check, which the guest has yet to reach. */
  #goal: { readonly index: LogIndex; readonly sinceMs: number } | null = null;
  #sentIndex: LogIndex = logIndex(0);

  /** Whether a client waits for the next entries. Asking for the same ones again gives a guest no priority. */
  get isAwaited(): boolean {
    return !this.needsCopy && this.index >= this.#sentIndex && this.index < this.awaitedIndex;
  }

  sent(through: LogIndex): void {
    if (through > this.#sentIndex) this.#sentIndex = through;
  }

  /** Returns for how long the guest has lacked some commit. It is as exact as the calls are frequent. */
  measureLagMs(commitIndex: LogIndex, nowMs: number): number {
    if (this.#goal === null || this.index >= this.#goal.index) this.#goal = { index: commitIndex, sinceMs: nowMs };
    return nowMs - this.#goal.sinceMs;
  }
}
