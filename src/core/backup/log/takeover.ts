import type { Clock } from "../../ports/mod.ts";
import type { CommittedEntry } from "../../service/mod.ts";
import { type LtxHeader, txidText } from "../../storage/ltx/mod.ts";
import type { Lineage } from "./lineage.ts";
import type { BackupReplica, Presence, SharedState } from "./replica.ts";
import { newestOf, type ReplicaFile, snapshotLevel } from "./replica-files.ts";
import { type ClaimState, type Need, quietPace, type Succession } from "./succession.ts";

/** `-replicate-takeover` takes a backup replica after this long without an upload. */
const silenceMsMin = 60_000;

/** The restore from the backup replica with which this process began. */
export interface Restored {
  readonly txid: number;
  /**
   * Loads the newest state, unless `isUnchanged` fails first. Resolves to the TXID, or to null if it loaded nothing. Null if the
   * operator chose a restore point.
   */
  readonly again: ((isUnchanged: () => boolean) => Promise<number | null>) | null;
}

interface TakeoverDeps {
  readonly node: { isOnlyVoter(): boolean; clientWrites(): number };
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
  /** This cluster has just recorded itself as the owner or restored again, and has to read the replica again. */
  | { readonly type: "changed" }
  /** This node may be a deposed leader, or may still be catching up. */
  | { readonly type: "unsure" }
  /** "waiting" ends when the owner is gone, and "blocked" only with a write or the operator's help. */
  | { readonly type: "waiting" | "blocked"; readonly reason: string };

/**
 * Decides whether a leader may continue a backup replica, and makes its cluster the owner if so. A successor, which is a cluster that was restored
 * from the replica or has lost it, takes over once the owner is gone. It replaces newer data only to save writes of its own.
 */
export class Takeover {
  isSuccessor: boolean;
  /** Null if unknown, in which case the whole database counts as unshipped. */
  shared: SharedState | null;
  readonly #deps: TakeoverDeps;
  readonly #startIndex: number;
  /** Null once this cluster has owned the replica: what replaced its data there may be a drill's, so it must not load that. */
  #restored: Restored | null;
  /** The count of clients' writes at the restore. Null once an entry may have come from a client. */
  #writesAtRestore: number | null = 0;
  /** The state with which this node last recorded itself as the successor. Writing it only once keeps two successors from competing. */
  #recorded: SharedState | null = null;
  /** The newest TXID, and the monotonic time at which this node first saw it. */
  #lastUpload = { txid: 0, atMs: 0 };
  /** The number of uploads when this node made its cluster the owner, or null if it never did. */
  #uploadsWhenAcquired: number | null = null;

  /** `start` is the database after the restore. */
  constructor(deps: TakeoverDeps, restored: Restored | null, start: Pick<CommittedEntry, "index" | "checksum"> | null) {
    this.#startIndex = start?.index ?? 0;
    this.#deps = deps;
    this.#restored = restored;
    this.isSuccessor = restored !== null;
    this.shared = restored && { txid: restored.txid, checksum: start?.checksum ?? 0n };
  }

  /** Whether the database has changed since it was last restored or shipped. */
  get hasChanges(): boolean {
    const { pageCount, checksum } = this.#deps.lineage.history.newest;
    return pageCount > 0 && checksum !== this.shared?.checksum;
  }

  /** A restored node's housekeeping, such as ending the owner's leases, is not worth replacing newer data for. */
  committed({ index, pages, checksum }: CommittedEntry): void {
    if (this.#restored === null || this.shared === null || index <= this.#startIndex) return;
    const isHousekeeping =
      pages !== "all" && this.#deps.node.isOnlyVoter() && this.#deps.node.clientWrites() === this.#writesAtRestore;
    if (isHousekeeping) this.shared = { ...this.shared, checksum };
    else this.#writesAtRestore = null;
  }

  async attempt(clusterId: string, isStopping: boolean): Promise<TakeoverOutcome> {
    const { replica, lineage, succession, mayReplace, signal, say } = this.#deps;
    const owner = await replica.owner(signal);
    const isOwn = owner.clusterId === clusterId;
    const isRecorded = owner.successorId === clusterId;
    // Another member may have shipped more since this node last led.
    if (isRecorded && !mayReplace && (owner.shared?.txid ?? -1) > (this.shared?.txid ?? -1)) this.shared = owner.shared;
    this.isSuccessor ||= !isOwn && (isRecorded || this.shared !== null);
    const awaitsOther = this.isSuccessor && !isOwn;
    const presence = this.isSuccessor ? await replica.presence(owner.clusterId, signal) : "quiet";
    const need: Need = !this.hasChanges ? "none" : isStopping ? "stopping" : "changes";
    const isGone = async () => owner.clusterId === null || succession.isOwnerGone(clusterId, presence, need);
    const wait = async (): Promise<TakeoverOutcome> => {
      // The record outlives a restart and an election.
      if (this.isSuccessor && !isOwn && this.#recorded !== this.shared)
        await replica.setOwner({ ...owner, successorId: clusterId, shared: this.shared }, owner, signal);
      this.#recorded = this.shared;
      return { type: "waiting", reason: `${nameOf(owner.clusterId)} ${this.#waitText(presence)}` };
    };
    const isOtherGone = awaitsOther && (await isGone());
    // This wait may last for days, so it lists no files.
    if (awaitsOther && !isOtherGone && presence !== "stopped" && succession.wasRefused && !mayReplace) return wait();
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
      await succession.own(clusterId);
      this.isSuccessor = false;
      this.#restored = null;
      const isBroken = snapshotHeader !== null && snapshotHeader.pageSize !== newest?.pageSize;
      return { type: "owned", files, newest, isBroken, needsReencryption };
    }
    const hasNewest = newest?.entry != null && lineage.history.since(newest.entry.checksum) !== null;
    // Until the new owner has stored a file, its predecessor may still add one.
    const isLateUpload = isOwn && this.#uploadsWhenAcquired === this.#deps.uploads();
    // A copy of a data directory has the same ID, so only its files show that it has taken the replica.
    this.isSuccessor ||= this.shared !== null;
    const silentMs = this.#silentMs(file);
    const hasGone = isLateUpload || isOtherGone || (this.isSuccessor && isOwn && (await isGone()));
    // Litestream and 0.2.0 answer no claims, so only their uploads show that they are running.
    const isAbandoned = isLateUpload || (hasGone && (presence !== "quiet" || silentMs >= quietPace.answerMs));
    const isBehind = newest !== null && !hasNewest && this.#isBehind(newest);
    if (isBehind && (isAbandoned || presence === "stopped")) return this.#catchUp(newest);
    // The file with the owner's name may have been removed.
    if (!isLateUpload && (owner.clusterId !== null || (newest !== null && !hasNewest))) {
      const claim = this.isSuccessor ? "none" : await succession.stateOf(clusterId, isOwn ? newest : null);
      const isAllowed = mayReplace || claim === "granted";
      if (!isAllowed && !this.isSuccessor) return foreign(owner.clusterId, clusterId, conflict, claim);
      if ((newest !== null || this.isSuccessor) && !isAbandoned && (isBehind || !isAllowed || silentMs < silenceMsMin))
        return wait();
    }
    const inheritedTxid = file?.last ?? 0;
    await replica.setOwner({ clusterId, successorId: null, shared: null, inheritedTxid }, owner, signal);
    this.#uploadsWhenAcquired = this.#deps.uploads();
    if (newest?.entry && !hasNewest && newest.last !== this.shared?.txid)
      say(
        `this cluster continues ${replica.name} without the last changes of its previous owner, which remain in the restore point ${txidText(newest.last)}`,
      );
    return { type: "changed" };
  }

  /** Whether the replica has newer data, and this cluster no write to save. Going back to a restore point counts as one, unless the owner ran on. */
  #isBehind(newest: LtxHeader): boolean {
    const isRollback = this.#restored?.again === null && !this.#deps.succession.wasRefused;
    return this.shared !== null && newest.last > this.shared.txid && !this.hasChanges && !isRollback;
  }

  /** Restores again. Only a single voter can hold off writes meanwhile. */
  async #catchUp(newest: LtxHeader): Promise<TakeoverOutcome> {
    const again = this.#deps.node.isOnlyVoter() ? this.#restored?.again : null;
    if (!again) {
      const reason = `it has newer data than this cluster, which has no write to save. To continue from that data, start with an empty data directory and -restore-from. A write would replace it, except in the restore point ${txidText(newest.last)}`;
      return { type: "blocked", reason };
    }
    const writes = this.#deps.node.clientWrites();
    const txid = await again(() => !this.hasChanges).catch((error: unknown) => {
      // Each attempt makes the node unavailable.
      this.#restored = null;
      throw error;
    });
    if (txid === null) return { type: "changed" };
    this.shared = { txid, checksum: this.#deps.lineage.history.newest.checksum };
    this.#writesAtRestore = writes;
    return { type: "changed" };
  }

  /** Returns the time since the newest file was uploaded. Its date may lie in the future, so this node also measures that time itself. */
  #silentMs(newest: ReplicaFile | null): number {
    const { clock } = this.#deps;
    if (newest === null) return Number.POSITIVE_INFINITY;
    if (newest.last !== this.#lastUpload.txid) this.#lastUpload = { txid: newest.last, atMs: clock.monotonicMs() };
    return Math.max(clock.nowMs() - newest.modifiedMs, clock.monotonicMs() - this.#lastUpload.atMs);
  }

  #waitText(presence: Presence): string {
    if (!this.isSuccessor)
      return "has written to it within the last minute. This cluster takes it over after a minute without uploads";
    if (presence === "stopped") return "has stopped. This cluster takes over at its first write, or within 30 seconds";
    const state = this.#deps.succession.wasRefused ? "is still running" : "may still be running";
    return `${state}. This cluster takes over as soon as that has stopped`;
  }
}

const nameOf = (owner: string | null): string => (owner === null ? "another program" : `the cluster ${owner}`);

/** The backup replica belongs to another cluster, or to another copy of this one. */
function foreign(owner: string | null, clusterId: string, conflict: string | null, claim: ClaimState): TakeoverOutcome {
  const writer = nameOf(owner);
  if (claim === "pending")
    return {
      type: "waiting",
      reason: `this recovered cluster continues it within about a minute, unless ${writer} is still running`,
    };
  const ways = "To back up this cluster's data, use another URL, or replace the newest state by -replicate-takeover";
  const alive = claim === "refused" ? ", which was still running after this recovery or restore" : "";
  const reason = conflict ?? `it belongs to ${writer}${alive}, and this is the cluster ${clusterId}`;
  return { type: "blocked", reason: `${reason}. ${ways}` };
}
