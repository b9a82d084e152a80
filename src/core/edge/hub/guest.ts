import { type DatabaseIdentity, type LogIndex, logIndex, type NodeId } from "../../base/mod.ts";
import type { StopSwitch } from "../../base/streams/mod.ts";
import type { OutboxCounts } from "../../peers/wire/mod.ts";

/** The named database to which a guest's token is bound. Its name may pass to another tenant at any time, so both fields must match. */
export interface GuestDatabase {
  readonly name: string;
  readonly identity: DatabaseIdentity;
}

/** What the hub knows about an admitted guest. None of it outlives the connection. */
export interface Guest {
  /** The token's name and a random suffix, so that clones of a device differ. */
  readonly name: NodeId;
  readonly token: string;
  /** The only database that it may copy and use. Null for a guest of all databases. */
  readonly database: GuestDatabase | null;
  readonly secret: string;
  readonly secretHash: string;
  readonly version: string;
  /** Unix time. */
  readonly connectedMs: number;
  /** Stopped when the connection ends. */
  readonly gone: StopSwitch;
  readonly progress: GuestProgress;
  /** What the guest has last said about its outbox. */
  outbox: OutboxCounts;
}

/** The time between goals as a fraction of the lag, so that the goals of a stuck guest grow only logarithmically. */
const goalSpacing = 1 / 8;

export class GuestProgress {
  /** The last entry that the guest claims to have, or 0 if its copy has another history. */
  index: LogIndex = logIndex(0);
  /** A client on the device waits until the copy has this entry. */
  awaitedIndex: LogIndex = logIndex(0);
  needsCopy = false;
  /** The number of the last change of leader that the guest was told of. */
  leadership = -1;
  /** The commit indexes at earlier checks that the guest has yet to reach, oldest first. */
  #goals: { readonly index: LogIndex; readonly sinceMs: number }[] = [];
  #sentIndex: LogIndex = logIndex(0);

  /** Whether a client waits for the next entries. Asking for the same ones again gives a guest no priority. */
  get isAwaited(): boolean {
    return !this.needsCopy && this.index >= this.#sentIndex && this.index < this.awaitedIndex;
  }

  sent(through: LogIndex): void {
    if (through > this.#sentIndex) this.#sentIndex = through;
  }

  /** Returns a lower bound on how long the guest has lacked some commit. Must be called regularly. */
  measureLagMs(commitIndex: LogIndex, nowMs: number): number {
    this.#goals = this.#goals.filter(({ index }) => index > this.index);
    const lagMs = nowMs - (this.#goals[0]?.sinceMs ?? nowMs);
    const last = this.#goals.at(-1);
    const isDue = last === undefined || nowMs - last.sinceMs > lagMs * goalSpacing;
    if (isDue && commitIndex > (last ?? this).index) this.#goals.push({ index: commitIndex, sinceMs: nowMs });
    return lagMs;
  }
}
