import type { Clock } from "../../ports/mod.ts";
import { type LtxHeader, txidText } from "../../storage/ltx/mod.ts";
import type { Lineage } from "./lineage.ts";
import type { BackupReplica, Presence } from "./replica.ts";
import { newestOf, type ReplicaFile, snapshotLevel } from "./replica-files.ts";
import { type ClaimState, type Need, type Succession, slowAnswerMs } from "./succession.ts";

/** Another cluster's backup replica counts as abandoned after this long without an upload. */
const silenceMsMin = 60_000;
/** Delays before rechecking a backup replica: one of another cluster, one that this cluster may get, and one that it was restored from. */
const foreignPauseMs = 60_000;
const busyPauseMs = 10_000;
const successorPauseMs = 500;

interface TakeoverDeps {
  readonly replica: BackupReplica;
  readonly lineage: Lineage;
  readonly succession: Succession;
  readonly clock: Clock;
  /** Whether the operator allows taking over another cluster's backup replica. */
  readonly mayReplace: boolean;
  readonly signal: AbortSignal;
  say(text: string): void;
  /** Returns the number of level 0 files that this node has stored. */
  uploads(): number;
}

/** A backup replica that this cluster may continue. */
export interface OwnedReplica {
  readonly type: "owned";
  readonly files: readonly ReplicaFile[];
  /** The header of the newest file, or null if there is none. */
  readonly newest: LtxHeader | null;
  /** Whether the newest snapshot has another page size than the files after it. */
  readonly isBroken: boolean;
  readonly needsReencryption: boolean;
}

type TakeoverOutcome =
  | OwnedReplica
  /** This cluster has just recorded itself as the owner, and has to read the replica again. */
  | { readonly type: "acquired" }
  /** This node may be a deposed leader, or may still be catching up. */
  | { readonly type: "unsure" }
  | { readonly type: "blocked"; readonly reason: string; readonly pauseMs: number };

/** Decides whether a new leader may continue a backup replica, and makes its cluster the owner if so. */
export class Takeover {
  /** Whether this cluster was restored from the backup replica, and has yet to take it over. */
  isSuccessor: boolean;
  readonly #deps: TakeoverDeps;
  /** The newest TXID, and the monotonic time at which this node first saw it. */
  #lastUpload = { txid: 0, atMs: 0 };
  /** The number of uploads when this node made its cluster the owner, or null if it never did. */
  #uploadsWhenAcquired: number | null = null;

  constructor(deps: TakeoverDeps, isRestored: boolean) {
    this.#deps = deps;
    this.isSuccessor = isRestored;
  }

  async attempt(clusterId: string, need: Need): Promise<TakeoverOutcome> {
    const { replica, lineage, succession, signal, say } = this.#deps;
    const owner = await replica.owner(signal);
    const isOwn = owner.clusterId === clusterId;
    this.isSuccessor ||= !isOwn && owner.successorId === clusterId;
    const isSuccessor = !isOwn && this.isSuccessor;
    const presence = isSuccessor ? await replica.presence(owner.clusterId, signal) : "unknown";
    const isGone =
      isSuccessor && (owner.clusterId === null || (await succession.isOwnerGone(clusterId, presence, need)));
    // This wait may last for days, so it lists no files.
    if (isSuccessor && !isGone && succession.wasRefused && !this.#deps.mayReplace)
      return this.#busy(owner.clusterId, presence);
    const files = await replica.files(signal);
    const [file, snapshot] = [newestOf(files), newestOf(files, snapshotLevel)];
    const newest = file === null ? null : await replica.header(file, signal);
    const mark = isOwn && newest?.last !== owner.inheritedTxid ? (newest?.entry ?? null) : null;
    const verdict = mark === null ? null : await lineage.check(mark);
    if (verdict?.type === "unsure") return verdict;
    const conflict = verdict?.type === "conflict" ? verdict.reason : null;
    if (isOwn && conflict === null) {
      const snapshotHeader = snapshot === null ? null : await replica.header(snapshot, signal);
      const needsReencryption = replica.needsReencryption([newest, snapshotHeader]);
      await replica.setPresence(clusterId, "running", signal);
      this.isSuccessor = false;
      const isBroken = snapshotHeader !== null && snapshotHeader.pageSize !== newest?.pageSize;
      return { type: "owned", files, newest, isBroken, needsReencryption };
    }
    const hasNewest = newest?.entry != null && lineage.history.since(newest.entry.checksum) !== null;
    // Until the new owner has stored a file, its predecessor may still add one.
    const isLateUpload = isOwn && this.#uploadsWhenAcquired === this.#deps.uploads();
    // The file with the owner's name may have been removed.
    if (!isLateUpload && (owner.clusterId !== null || (newest !== null && !hasNewest))) {
      const claim = isSuccessor ? "none" : await succession.stateOf(clusterId, isOwn ? newest : null);
      const mayReplace = this.#deps.mayReplace || claim === "granted";
      if (!mayReplace && !isSuccessor) return foreign(owner.clusterId, clusterId, conflict, claim);
      const silentMs = this.#silentMs(file);
      // Litestream and 0.2.0 answer no claims, so only their uploads show that they are running.
      const isAbandoned = isGone && (presence !== "unknown" || silentMs >= slowAnswerMs);
      if (newest !== null && !isAbandoned && !(mayReplace && silentMs >= silenceMsMin)) {
        // This node may restart before the owner is gone.
        if (isSuccessor && owner.successorId !== clusterId)
          await replica.setOwner({ ...owner, successorId: clusterId }, owner, signal);
        return this.#busy(owner.clusterId, presence);
      }
    }
    await replica.setOwner({ clusterId, successorId: null, inheritedTxid: file?.last ?? 0 }, owner, signal);
    this.#uploadsWhenAcquired = this.#deps.uploads();
    if (newest?.entry && !hasNewest)
      say(
        `this cluster continues ${replica.name} without the last changes of its previous owner, which remain in the restore point ${txidText(newest.last)}`,
      );
    return { type: "acquired" };
  }

  /** Returns the time since the newest file was uploaded. Its date may lie in the future, so this node also measures that time itself. */
  #silentMs(newest: ReplicaFile | null): number {
    const { clock } = this.#deps;
    if (newest === null) return 0;
    if (newest.last !== this.#lastUpload.txid) this.#lastUpload = { txid: newest.last, atMs: clock.monotonicMs() };
    return Math.max(clock.nowMs() - newest.modifiedMs, clock.monotonicMs() - this.#lastUpload.atMs);
  }

  #busy(owner: string | null, presence: Presence): TakeoverOutcome {
    if (presence === "stopped")
      return blocked(
        `${nameOf(owner)} has stopped. This cluster takes over at its first write, or within 30 seconds`,
        successorPauseMs,
      );
    const state = this.#deps.succession.wasRefused ? "is still running" : "may still be running";
    const reason = this.isSuccessor
      ? `${state}. This cluster takes over as soon as that has stopped`
      : "has written to it within the last minute. This cluster takes it over after a minute without uploads";
    return blocked(`${nameOf(owner)} ${reason}`, this.isSuccessor ? successorPauseMs : busyPauseMs);
  }
}

const nameOf = (owner: string | null): string => (owner === null ? "another program" : `the cluster ${owner}`);
const blocked = (reason: string, pauseMs: number): TakeoverOutcome => ({ type: "blocked", reason, pauseMs });

/** The backup replica belongs to another cluster, or to another copy of this one. */
function foreign(owner: string | null, clusterId: string, conflict: string | null, claim: ClaimState): TakeoverOutcome {
  const writer = nameOf(owner);
  if (claim === "pending")
    return blocked(
      `this recovered cluster continues it within about a minute, unless ${writer} is still running`,
      busyPauseMs,
    );
  const ways = "Use another URL, restore from this one by -restore-from, or replace it by -replicate-takeover";
  const alive = claim === "refused" ? ", which was still running after this recovery or restore" : "";
  const reason = conflict ?? `it belongs to ${writer}${alive}, and this is the cluster ${clusterId}`;
  return blocked(`${reason}. ${ways}`, foreignPauseMs);
}
