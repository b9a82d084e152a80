import type { Clock } from "../../ports/mod.ts";
import type { LtxHeader } from "../../storage/ltx/mod.ts";
import type { BackupReplica } from "./replica.ts";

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

/** How often the shipping leader looks for a claim. */
const defendEveryMs = 10_000;
/** A claim is granted once it has been open for this long. */
const objectionMs = 3 * defendEveryMs;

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
  /** The open claim, and the monotonic time at which this node first saw it. */
  #seen: { readonly recoveredMs: number; readonly atMs: number } | null = null;
  #defendFromMs = Number.NEGATIVE_INFINITY;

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
    return this.#isUnopposed(claim.recoveredMs) ? "granted" : "pending";
  }

  /**
   * Keeps a claim open for a restored cluster, whose operator may stop the owner later. A cluster that is stopping with changes of its own
   * can't wait (`isUrgent`), and yields only to an owner that has already refused.
   */
  async isOwnerGone(clusterId: string, isUrgent: boolean): Promise<boolean> {
    let claim = await this.#replica.claim(this.#signal);
    if (!claim?.isOpen) {
      this.#wasRefused ||= claim?.clusterId === clusterId;
      claim = { clusterId, recoveredMs: this.#clock.nowMs(), isOpen: true };
      await this.#replica.setClaim(claim, this.#signal);
    }
    return this.#isUnopposed(claim.recoveredMs) || (isUrgent && !this.#wasRefused);
  }

  #isUnopposed(recoveredMs: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#seen?.recoveredMs !== recoveredMs) this.#seen = { recoveredMs, atMs: nowMs };
    return nowMs - this.#seen.atMs >= objectionMs;
  }

  /** Closes an open claim. The shipping leader calls this at every step. Returns false if another cluster has become the owner. */
  async defend(clusterId: string): Promise<boolean> {
    if (this.#clock.monotonicMs() < this.#defendFromMs) return true;
    const owner = await this.#replica.owner(this.#signal);
    if ((owner.clusterId ?? clusterId) !== clusterId) return false;
    const claim = await this.#replica.claim(this.#signal);
    if (claim?.isOpen) await this.#replica.setClaim({ ...claim, isOpen: false }, this.#signal);
    this.#defendFromMs = this.#clock.monotonicMs() + defendEveryMs;
    return true;
  }
}
