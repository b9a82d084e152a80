import { type Clock, delay, type Timers } from "../../ports/mod.ts";
import type { CommittedLog, LogFollower, Snapshots } from "../../service/mod.ts";
import type { BackedUpState } from "../scheduled/mod.ts";
import { ChangeHistory } from "./change-history.ts";

export interface LineageNode {
  readonly committedLog: CommittedLog;
  readonly snapshots: Snapshots;
  /** Whether this node has been in conflict with the backup. It survives restarts, which the history does not. */
  readonly conflict: { isKnown: boolean };
  /** Confirms leadership with a majority. Afterwards the node has everything committed before the call. */
  confirmLeadership(): Promise<boolean>;
}

export type LineageVerdict =
  /** Nothing shows that the backup has changes which this node lacks. */
  | { readonly type: "descends" }
  /** This node may be a deposed leader, or may still be catching up. */
  | { readonly type: "unsure" }
  | { readonly type: "conflict"; readonly reason: string };

/**
 * Tells whether this node's database descends from a state that its own cluster has backed up. The cluster's ID can't tell, because a copy
 * of a data directory has the same one.
 */
export class Lineage {
  readonly #node: LineageNode;
  readonly #memoryBytesMax: number;
  readonly #ports: { readonly clock: Clock; readonly timers: Timers };
  readonly #follower: LogFollower | null;
  #history: ChangeHistory;

  /** Starts tracking committed entries. `follower` receives each of them after the history, and is told of gaps. */
  constructor(
    node: LineageNode,
    memoryBytesMax: number,
    ports: { readonly clock: Clock; readonly timers: Timers },
    follower: LogFollower | null = null,
  ) {
    this.#node = node;
    this.#memoryBytesMax = memoryBytesMax;
    this.#ports = ports;
    this.#follower = follower;
    this.#history = this.#follow();
  }

  get history(): ChangeHistory {
    return this.#history;
  }

  /** Compares this node's state with that of the newest backup. Call it on the leader. */
  async check(mark: BackedUpState): Promise<LineageVerdict> {
    if (this.#conflictWith(mark) === null) return { type: "descends" };
    if (!(await this.#node.confirmLeadership())) return { type: "unsure" };
    await delay(this.#ports.timers, 0);
    const reason = this.#conflictWith(mark);
    if (reason === null) return { type: "descends" };
    const state = this.#node.snapshots.open();
    state?.release();
    // Only a history that is up to date can prove that it lacks a state.
    if (state?.checksum !== this.#history.newest.checksum) return { type: "unsure" };
    this.#node.conflict.isKnown = true;
    return { type: "conflict", reason };
  }

  /** Called when this node continues the backup, so that an earlier conflict no longer counts. */
  continued(): void {
    this.#node.conflict.isKnown = false;
  }

  #conflictWith({ index, checksum }: BackedUpState): string | null {
    const history = this.#history;
    if (history.since(checksum) !== null) return null;
    const cause =
      "Either its disk has lost writes, as in a power failure, or this is a copy of a data directory, or such a copy has written there";
    if (index > history.newest.index)
      return `this cluster is behind the backup, which has entry ${index} while the last change here is entry ${history.newest.index}. ${cause}`;
    // A backup from before the history is normal after an outage of the store.
    if (index < history.startIndex && !this.#node.conflict.isKnown) return null;
    return `this cluster has diverged from the backup, whose entry ${index} it never had. ${cause}`;
  }

  #follow(): ChangeHistory {
    const { committedLog } = this.#node;
    const { start } = committedLog;
    const history = new ChangeHistory(start, this.#memoryBytesMax);
    committedLog.follow(start.index, {
      committed: (entry) => {
        history.add(entry, this.#ports.clock);
        return this.#follower?.committed(entry);
      },
      compacted: () => {
        this.#history = this.#follow();
        this.#follower?.compacted();
      },
    });
    return history;
  }
}
