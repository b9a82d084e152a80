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

/** How urgently a successor needs the backup replica: not at all, for writes that it has or was asked for, or because it is stopping. */
export type Need = "none" | "writes" | "stopping";

/** How often an owner looks for a claim, and the time within which it refuses one. */
export const runningPace = { lookEveryMs: 1_000, answerMs: 4_000 };
export const quietPace = { lookEveryMs: 10_000, answerMs: 15_000 };
/** Where requests cost money, an owner is quiet unless it has uploaded this many files between two of a quiet one's looks. */
const busyUploadsMin = 5;
/** Without urgency, a claim is granted once it has been open for this long, which outlasts the owner's restarts and elections. */
const objectionMs = 30_000;

/**
 * Finds out whether the owner of a backup replica is running. Its uploads can't tell, because an idle owner has none. A cluster that wants the
 * replica therefore stores a claim, which a running owner refuses.
 */
export class Succession {
  readonly #replica: BackupReplica;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  #hasClaimed = false;
  /** Whether a running owner has refused this cluster's claim. */
  wasRefused = false;
  /** The time within which the present owner refuses a claim. */
  ownerAnswerMs = runningPace.answerMs;
  /** The open claim, and the monotonic time at which this node first saw it. */
  #seen: { readonly recoveredMs: number; readonly atMs: number } | null = null;
  /** As the owner: its presence, the claim that it saw last, and the monotonic time and number of uploads at which it last chose its pace. */
  #presence: Presence = "quiet";
  #lastClaim = "";
  #paced = { atMs: 0, uploads: 0 };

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

  /** Keeps a claim open for a successor. An owner that has answered before gets more time, as far as the need allows. */
  async isOwnerGone(clusterId: string, presence: Presence, need: Need): Promise<boolean> {
    this.ownerAnswerMs = (presence === "quiet" ? quietPace : runningPace).answerMs;
    const mayBeDrill = this.wasRefused && need === "none";
    if (presence === "stopped" && !mayBeDrill) return true;
    const readMs = this.#clock.monotonicMs();
    const claim = await this.#replica.claim(this.#signal);
    if (claim?.isOpen) {
      const graceMs = this.wasRefused && need === "writes" ? runningPace.answerMs : 0;
      return this.#openMs(claim.recoveredMs, readMs) >= (mayBeDrill ? objectionMs : this.ownerAnswerMs + graceMs);
    }
    this.wasRefused ||=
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

  /** Records that this cluster runs as the owner. Its next `defend` looks for a claim. */
  async own(clusterId: string): Promise<void> {
    this.#presence = this.#replica.chargesRequests ? "quiet" : "running";
    await this.#replica.setPresence(clusterId, this.#presence, this.#signal);
    this.#paced.atMs = Number.NEGATIVE_INFINITY;
    this.ownerAnswerMs = runningPace.answerMs;
  }

  /** Refuses an open claim. The shipping leader calls this at the running pace. Returns false if another cluster has become the owner. */
  async defend(clusterId: string, uploads: number): Promise<boolean> {
    const atMs = this.#clock.monotonicMs();
    const isDue = atMs - this.#paced.atMs >= quietPace.lookEveryMs;
    if (!isDue && this.#presence === "quiet") return true;
    const claim = await this.#replica.claim(this.#signal);
    // Every successor leaves a claim, so the owner needs no request of its own while that stays the same.
    if (claim?.isOpen || JSON.stringify(claim) !== this.#lastClaim) {
      if (((await this.#replica.owner(this.#signal)).clusterId ?? clusterId) !== clusterId) return false;
      if (claim?.isOpen) await this.#replica.setClaim({ ...claim, isOpen: false }, this.#signal);
      this.#lastClaim = JSON.stringify(claim);
    }
    if (!isDue) return true;
    const isBusy = uploads - this.#paced.uploads >= busyUploadsMin;
    const presence = isBusy || !this.#replica.chargesRequests ? "running" : "quiet";
    if (presence !== this.#presence) await this.#replica.setPresence(clusterId, presence, this.#signal);
    this.#presence = presence;
    this.#paced = { atMs, uploads };
    return true;
  }
}
