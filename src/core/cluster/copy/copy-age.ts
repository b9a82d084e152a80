/**
 * What a node knows about its copy of the data without a leader: how far it is committed, and how old it is.
 *
 * Both outlive the process in the commit mark. A sync for each commit would slow writes down, so the mark is saved a second after a
 * commit, together with all that have followed. Heartbeats save nothing, so that an idle node leaves its disk alone. After a crash,
 * the age therefore counts from the last commit or change of leader, and may be too high.
 */
import { type LogIndex, logIndex } from "../../base/mod.ts";
import type { ClusterNode, ClusterState } from "../../consensus/node/mod.ts";
import { isOnlyVoter } from "../../consensus/raft/mod.ts";
import type { RuntimePorts } from "../../ports/mod.ts";
import type { CommitMark } from "../../storage/files/mod.ts";

const saveAfterMs = 1_000;

export interface AgedNode {
  readonly node: Pick<ClusterNode, "commitIndex" | "currentMs">;
  readonly cluster: ClusterState;
  /** Asks the engine to save a mark. `saved` must be called when it has. */
  saveMark(mark: CommitMark): void;
}

type CopyPorts = Pick<RuntimePorts, "clock" | "timers">;

export class CopyAge {
  /** The node starts with at least this commit index after a power cut. */
  durableIndex: LogIndex = logIndex(0);
  readonly #owner: AgedNode;
  readonly #ports: CopyPorts;
  /** When the copy was last known to be current, by both clocks. Null if that is unknown. */
  #current: { readonly unixMs: number; readonly monotonicMs: number } | null = null;
  #saved: CommitMark | null = null;
  /** `saving-outdated`: something has changed since the save began. */
  #state: "idle" | "waiting" | "saving" | "saving-outdated" | "closed" = "idle";
  #cancelSave = (): void => {};

  constructor(owner: AgedNode, ports: CopyPorts) {
    this.#owner = owner;
    this.#ports = ports;
    owner.cluster.watch(() => this.#changed());
  }

  /** Time since this node last had everything that its leader had committed, or null if that is unknown. */
  get ms(): number | null {
    if (this.#owner.cluster.role === "leader") return 0;
    if (this.#current === null) return null;
    const { clock } = this.#ports;
    // The monotonic clock stands still while the machine sleeps, and the other one can be set back.
    return Math.ceil(Math.max(clock.monotonicMs() - this.#current.monotonicMs, clock.nowMs() - this.#current.unixMs));
  }

  /** Whether this node has ever had everything that its leader had committed. Unlike `ms`, it doesn't depend on a clock. */
  get wasEverCurrent(): boolean {
    return (
      this.#owner.cluster.role === "leader" || this.#current !== null || (this.#saved?.currentAtMs ?? null) !== null
    );
  }

  recovered(mark: CommitMark | null): void {
    this.#saved = mark;
    this.durableIndex = mark?.index ?? this.durableIndex;
    const unixMs = mark?.currentAtMs ?? null;
    if (unixMs === null) return;
    const { clock } = this.#ports;
    const ageMs = clock.nowMs() - unixMs;
    // A device without a battery may start with its clock in the past, and then can't tell how long it was off.
    if (ageMs >= 0) this.#current = { unixMs, monotonicMs: clock.monotonicMs() - ageMs };
  }

  /** Called after a message from another node. */
  heard(): void {
    this.#wasCurrent(this.#owner.node.currentMs);
  }

  /** Called when more entries have become readable. */
  committed(): void {
    const { cluster, node } = this.#owner;
    this.#wasCurrent(cluster.role === "leader" ? this.#ports.clock.monotonicMs() : node.currentMs);
    this.#changed();
  }

  saved(): void {
    this.durableIndex = this.#saved?.index ?? this.durableIndex;
    if (this.#state === "closed") return;
    const isOutdated = this.#state === "saving-outdated";
    this.#state = "idle";
    if (isOutdated) this.#changed();
  }

  /** Saves a mark that is waiting for its turn. */
  saveNow(): void {
    if (this.#state !== "waiting") return;
    this.#cancelSave();
    this.#save();
  }

  /** Saves the last mark. Call it before the engine stops. */
  close(): void {
    this.#save();
    this.#state = "closed";
  }

  #wasCurrent(monotonicMs: number | null): void {
    if (monotonicMs === null || (this.#current !== null && monotonicMs <= this.#current.monotonicMs)) return;
    const { clock } = this.#ports;
    this.#current = { monotonicMs, unixMs: clock.nowMs() - (clock.monotonicMs() - monotonicMs) };
  }

  /** A sole voter needs no mark, because it commits its whole log before it serves. */
  get #needsMark(): boolean {
    const { cluster, node } = this.#owner;
    return node.commitIndex > 0 && !isOnlyVoter(cluster.configuration, cluster.id);
  }

  #changed(): void {
    if (this.#state === "saving") this.#state = "saving-outdated";
    if (this.#state !== "idle" || !this.#needsMark) return;
    this.#state = "waiting";
    this.#cancelSave = this.#ports.timers.after(saveAfterMs, () => this.#save());
  }

  #save(): void {
    if (this.#state === "closed") return;
    const currentAtMs = this.#current?.unixMs ?? this.#saved?.currentAtMs ?? null;
    const mark = { index: this.#owner.node.commitIndex, currentAtMs };
    const isSaved = mark.index === this.#saved?.index && currentAtMs === this.#saved.currentAtMs;
    this.#state = "idle";
    if (isSaved || !this.#needsMark) return;
    this.#state = "saving";
    this.#saved = mark;
    this.#owner.saveMark(mark);
  }
}
