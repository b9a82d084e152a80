import type { Clock } from "../../ports/mod.ts";
import type { LtxHeader } from "../../storage/ltx/mod.ts";
import type { BackupReplica, Presence } from "./replica.ts";

/** A node's last recovery with `raft/peers.json`. */
export interface Recovery {
  /** Unix time. */
  readonly timeMs: number;
  /** The cluster that the node is in now. */
  readonly clusterId: string;
  /** All clusters that the node's data has belonged to. */
  readonly clusterIds: readonly string[];
}

export type ClaimState = "none" | "pending" | "granted" | "refused";

/** How urgently a restored cluster needs the backup replica: it has no changes, has some, or is stopping with some. */
export type Need = "none" | "changes" | "stopping";

/** How often the shipping leader looks for a claim. */
export const defendEveryMs = 1_000;
const readOwnerEveryMs = 10_000;
/** A running owner refuses a claim within this time. */
const answerMs = 4_000;
/** The same for an owner that doesn't record its presence. Release 0.3.0 looks for a claim every ten seconds. */
export const slowAnswerMs = 15_000;
/** Without urgency, a claim is granted once it has been open for this long, which outlasts the owner's restarts and elections. */
const objectionMs = 30_000;

/**
 * Passes a backup replica on to a recovered or restored cluster. A recovery looks just like a drill on a copy of a data directory, and an idle owner
 * uploads nothing. The recovered cluster therefore stores a claim, which an owner that is still running refuses.
 */
export class Succession {
  readonly #replica: BackupReplica;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  #hasClaimed = false;
  #wasRefused = false;
  /** The time within which the present owner refuses a claim. */
  ownerAnswerMs = answerMs;
  /** The open claim, and the monotonic time at which this node first saw it. */
  #seen: { readonly recoveredMs: number; readonly atMs: number } | null = null;
  #readOwnerFromMs = Number.NEGATIVE_INFINITY;

  constructor(replica: BackupReplica, clock: Clock, signal: AbortSignal) {
    this.#replica = replica;
    this.#clock = clock;
    this.#signal = signal;
  }

  /** Claims the backup replica if it is a predecessor's, once for each recovery. */
  async claim({ timeMs, clusterId, clusterIds }: Recovery): Promise<void> {
    if (this.#hasClaimed) return;
    const owner = await this.#replica.owner(this.#signal);
    const found = await this.#replica.claim(this.#signal);
    const isClaimed = found?.clusterId === clusterId && found.recoveredMs >= timeMs;
    // The predecessor may itself have been recovered, and lost before its claim was granted.
    const isHeir = clusterIds.some((id) => id === owner.clusterId || (id === found?.clusterId && found.isOpen));
    if (isHeir && !isClaimed)
      await this.#replica.setClaim({ clusterId, recoveredMs: timeMs, isOpen: true }, this.#signal);
    this.#hasClaimed = true;
  }

  /** `ownNewest` is the newest file if it was written under this cluster's ID, which recovering the same members again keeps. */
  async stateOf(clusterId: string, ownNewest: LtxHeader | null): Promise<ClaimState> {
    const claim = await this.#replica.claim(this.#signal);
    if (claim?.clusterId !== clusterId || (ownNewest !== null && ownNewest.timeMs > claim.recoveredMs)) return "none";
    if (!claim.isOpen) return "refused";
    return this.#openMs(claim.recoveredMs, this.#clock.monotonicMs()) >= objectionMs ? "granted" : "pending";
  }

  /** Whether a running owner has refused this cluster's claim. */
  get wasRefused(): boolean {
    return this.#wasRefused;
  }

  /**
   * Keeps a claim open for a restored cluster, whose operator may stop the owner later. An owner that has answered before gets more time,
   * as far as the need allows.
   */
  async isOwnerGone(clusterId: string, presence: Presence, need: Need): Promise<boolean> {
    this.ownerAnswerMs = presence === "unknown" ? slowAnswerMs : answerMs;
    const mayBeDrill = this.#wasRefused && need === "none";
    if (presence === "stopped" && !mayBeDrill) return true;
    const readMs = this.#clock.monotonicMs();
    const claim = await this.#replica.claim(this.#signal);
    if (claim?.isOpen) {
      const graceMs = this.#wasRefused && need === "changes" ? answerMs : 0;
      const limitMs = mayBeDrill ? objectionMs : this.ownerAnswerMs + graceMs;
      return this.#openMs(claim.recoveredMs, readMs) >= limitMs;
    }
    this.#wasRefused ||=
      claim !== null && (claim.clusterId === clusterId || claim.recoveredMs === this.#seen?.recoveredMs);
    const recoveredMs = this.#clock.nowMs();
    await this.#replica.setClaim({ clusterId, recoveredMs, isOpen: true }, this.#signal);
    this.#seen = { recoveredMs, atMs: this.#clock.monotonicMs() };
    return false;
  }

  /** Returns for how long a claim is known to have been open, given the monotonic time at which the read of it began. */
  #openMs(recoveredMs: number, readMs: number): number {
    if (this.#seen?.recoveredMs !== recoveredMs) this.#seen = { recoveredMs, atMs: this.#clock.monotonicMs() };
    return readMs - this.#seen.atMs;
  }

  /** Closes an open claim. The shipping leader calls this every `defendEveryMs`. Returns false if another cluster has become the owner. */
  async defend(clusterId: string): Promise<boolean> {
    const claim = await this.#replica.claim(this.#signal);
    if (!claim?.isOpen && this.#clock.monotonicMs() < this.#readOwnerFromMs) return true;
    const owner = await this.#replica.owner(this.#signal);
    if ((owner.clusterId ?? clusterId) !== clusterId) return false;
    if (claim?.isOpen) await this.#replica.setClaim({ ...claim, isOpen: false }, this.#signal);
    this.#readOwnerFromMs = this.#clock.monotonicMs() + readOwnerEveryMs;
    return true;
  }
}
