import type { Clock } from "../../ports/mod.ts";
import { type LtxHeader, type Txid, txidText } from "../../storage/ltx/mod.ts";
import { type DamagedFile, findDamage } from "./file-check.ts";
import type { Lineage } from "./lineage.ts";
import {
  type BackupReplica,
  DamagedFileError,
  isIoError,
  type Presence,
  type ReplicaOwner,
  type SharedState,
  type StoredHeader,
} from "./replica.ts";
import { changesLevel, newestOf, type ReplicaFile, snapshotLevel } from "./replica-files.ts";
import { earlierRollback, repeatedRollbackText } from "./start-check.ts";
import type { ClaimState, Need, Succession } from "./succession.ts";
import { decideTakeover, isFree, type ReplicaFacts } from "./takeover-rules.ts";

/** How long I/O errors have to last before they count as damage. */
const ioRetryMs = 30_000;

/** The state of a node that was restored from the backup replica, and whose cluster has not owned it yet. */
export interface Standby extends SharedState {
  /** The point that `-restore-at` has named, or null. */
  readonly point: string | null;
}

/** Loads the newest state, unless `isUnchanged` fails first. Resolves to the TXID, or to null if it loaded nothing. */
export type RestoreAgain = (isUnchanged: () => boolean) => Promise<number | null>;

export interface TakeoverNode {
  /** It survives restarts. */
  standby: Standby | null;
  isOnlyVoter(): boolean;
}

interface TakeoverDeps {
  readonly node: TakeoverNode;
  readonly replica: BackupReplica;
  readonly lineage: Lineage;
  readonly succession: Succession;
  readonly clock: Clock;
  /** Whether the operator allows taking over another cluster's backup replica. */
  readonly mayReplace: boolean;
  /** Whether this process began with an empty data directory. */
  readonly mayLackVolume: boolean;
  /** Null unless `-restore-from` names this replica's newest state. */
  readonly restoreAgain: RestoreAgain | null;
  readonly signal: AbortSignal;
  say(text: string): void;
  /** Returns the number of level 0 files that this node has stored. */
  uploads(): number;
}

/** A backup replica that this cluster may continue. */
export interface OwnedReplica {
  readonly type: "owned";
  readonly files: readonly ReplicaFile[];
  /** The header of the newest readable file, or null if there is none. */
  readonly newest: LtxHeader | null;
  /** Whether the newest snapshot has another page size than the files after it. */
  readonly isBroken: boolean;
  readonly needsReencryption: boolean;
  readonly damaged: readonly DamagedFile[];
}

type TakeoverOutcome =
  | OwnedReplica
  /** This cluster has just recorded itself as the owner or restored again, and has to read the replica again. */
  | { readonly type: "changed" }
  /** This node may be a deposed leader, or may still be catching up. */
  | { readonly type: "unsure" }
  | Refusal;

/** "answered" and "waiting" end when the owner is gone, which in the first case is known to be running. "blocked" needs the operator or a client. */
export interface Refusal {
  readonly type: "answered" | "waiting" | "blocked";
  readonly reason: string;
}

/** What an attempt knows before it lists the replica's files. */
interface Standing {
  readonly clusterId: string;
  readonly owner: ReplicaOwner;
  /** Whether the owner has this cluster's ID. It may still be a copy of this cluster. */
  readonly isOwn: boolean;
  readonly presence: Presence;
  readonly need: Need;
}

/** What an attempt has found in a replica that it can't simply continue. */
interface Findings {
  /** The newest file and its header, or null if there is none. */
  readonly file: ReplicaFile | null;
  readonly newest: LtxHeader | null;
  /** Why this database does not descend from a file with its own cluster's ID. Null if the owner has another ID. */
  readonly conflict: string | null;
  /** Whether an owner with another ID is gone. */
  readonly isOtherGone: boolean;
}

/**
 * Finds out whether a leader may continue a backup replica, and makes its cluster the owner if so. This class gathers the facts and acts on the
 * decision; `takeover-rules.ts` explains and makes it.
 *
 * Clusters with the same replica communicate through three small files in it:
 *
 * - `quolite-cluster` has the ID of the *owner*, which ships there, and that of a waiting *successor*, which was restored from the
 *   replica or has lost it.
 * - `quolite-claim` is a request for the replica. A running owner refuses it, which shows that it is alive even if it has nothing to
 *   upload. A recovered cluster's claim is *granted* if nobody refuses it for 30 seconds.
 * - `quolite-presence` says whether the owner looks for claims every second, looks rarely, or has stopped.
 *
 * Two clusters that both acknowledge writes can't both keep them. A restored successor is therefore on *standby*: it refuses writes until it is
 * the owner, so that it can restore whatever its predecessor adds in the meantime.
 *
 * A copy of a data directory has the owner's ID, so a leader also checks that its database descends from the newest file (`lineage.ts`).
 */
export class Takeover {
  isSuccessor: boolean;
  /** Null if unknown, in which case the whole database counts as unshipped. */
  shared: SharedState | null;
  /** Whether a client has tried to write while that was refused, which suggests that this cluster is more than a drill. */
  isWanted = false;
  readonly #deps: TakeoverDeps;
  /** Whether this node has found that the replica is not its cluster's, and has not continued it since. */
  #isShutOut = false;
  /** The state with which this node last recorded itself as the successor. Writing it only once keeps two successors from competing. */
  #recorded: SharedState | null = null;
  /** The newest TXID, and the monotonic time at which this node first saw it. */
  #lastUpload = { txid: 0, atMs: 0 };
  /** The number of uploads when this node made its cluster the owner, or null if it never did. */
  #uploadsWhenAcquired: number | null = null;
  /** Whether this process has checked the recent files and found no damage. */
  #isVerified = false;
  /** The monotonic time from which each file's header has given I/O errors, by its key. */
  readonly #failingSinceMs = new Map<string, number>();

  constructor(deps: TakeoverDeps) {
    this.#deps = deps;
    this.shared = deps.node.standby;
    this.isSuccessor = this.shared !== null;
  }

  /** Whether the database has changed since it was last restored or shipped. */
  get hasChanges(): boolean {
    const { pageCount, checksum } = this.#deps.lineage.history.newest;
    return pageCount > 0 && checksum !== this.shared?.checksum;
  }

  /** Whether this cluster has writes to upload, or clients that want to write. */
  get hasNeed(): boolean {
    return this.hasChanges || this.isWanted;
  }

  /** Whether a write would be lost, because it can't be uploaded and this node's disk may not outlive it. */
  get refusesWrites(): boolean {
    const { node, mayLackVolume, mayReplace } = this.#deps;
    return node.standby !== null || (this.#isShutOut && mayLackVolume && !mayReplace && node.isOnlyVoter());
  }

  /** Ends a follower's standby once its cluster is the owner, so that it needs no store to accept writes when it is elected. */
  async follow(clusterId: string): Promise<void> {
    const { node, replica, signal } = this.#deps;
    if (node.standby !== null && (await replica.owner(signal)).clusterId === clusterId) node.standby = null;
  }

  /**
   * Ends the standby of a node that was away when its cluster became the owner, and has since been recovered under another ID. Its data has
   * moved on from what it restored, so it continues the replica like any other survivor.
   */
  async followRecovery(formerIds: readonly string[]): Promise<void> {
    const { node, replica, signal } = this.#deps;
    if (node.standby === null) return;
    const { clusterId } = await replica.owner(signal);
    if (clusterId === null || !formerIds.includes(clusterId)) return;
    node.standby = null;
    this.shared = null;
    this.isSuccessor = false;
  }

  async attempt(clusterId: string, isStopping: boolean): Promise<TakeoverOutcome> {
    const outcome = await this.#attempt(clusterId, isStopping);
    this.#isShutOut ||= "reason" in outcome;
    return outcome;
  }

  async #attempt(clusterId: string, isStopping: boolean): Promise<TakeoverOutcome> {
    const { replica, succession, mayReplace, signal } = this.#deps;
    const owner = await replica.owner(signal);
    const isOwn = owner.clusterId === clusterId;
    const isRecorded = owner.successorId === clusterId;
    if (isRecorded && !mayReplace) this.#adopt(owner.shared);
    this.isSuccessor ||= !isOwn && (isRecorded || this.shared !== null);
    const presence = this.isSuccessor ? await replica.presence(owner.clusterId, signal) : "quiet";
    const standing: Standing = { clusterId, owner, isOwn, presence, need: this.#need(isStopping) };
    if (isOwn || !this.isSuccessor) return this.#inspect(standing, false);
    const isGone = await this.#isOwnerGone(standing);
    const isRunning = !isGone && presence !== "stopped" && succession.wasRefused;
    // This wait may last for days, so it lists no files.
    if (isRunning && !mayReplace) return this.#wait(standing);
    return this.#inspect(standing, isGone);
  }

  /** Another member may have shipped more since this node last led. */
  #adopt(recorded: SharedState | null): void {
    if ((recorded?.txid ?? -1) > (this.shared?.txid ?? -1)) this.shared = recorded;
  }

  #need(isStopping: boolean): Need {
    if (!this.hasNeed) return "none";
    return isStopping ? "stopping" : "writes";
  }

  async #isOwnerGone({ clusterId, owner, presence, need }: Standing): Promise<boolean> {
    return owner.clusterId === null || this.#deps.succession.isOwnerGone(clusterId, presence, need);
  }

  /** Reads the newest file. The owner just continues from it, unless its database conflicts with it. */
  async #inspect(standing: Standing, isOtherGone: boolean): Promise<TakeoverOutcome> {
    const { replica, lineage, signal } = this.#deps;
    const { clusterId, owner, isOwn } = standing;
    const files = await replica.files(signal);
    const file = newestOf(files);
    const newest = file === null ? null : await this.#newestHeader(file, files, isOwn);
    const isInherited = (newest?.last ?? 0) <= owner.inheritedTxid && owner.inheritedTxid <= (file?.last ?? 0);
    const mark = isOwn && !isInherited ? (newest?.entry ?? null) : null;
    const verdict = mark === null ? null : await lineage.check(mark);
    if (verdict?.type === "unsure") return verdict;
    const conflict = verdict?.type === "conflict" ? verdict.reason : null;
    if (isOwn && conflict === null) return this.#continue(clusterId, files, newest);
    const repeated = isOwn ? null : await this.#repeatedRollback(file?.last ?? 0);
    if (repeated !== null) return repeated;
    return this.#contest(standing, { file, newest, conflict, isOtherGone });
  }

  /** The check before the cluster was created is skipped if the store is slow. */
  async #repeatedRollback(newestTxid: number): Promise<Refusal | null> {
    const { node, replica, signal } = this.#deps;
    const point = node.standby?.point ?? null;
    const earlier = point === null ? null : earlierRollback(await replica.rollbacks(signal), point, newestTxid);
    if (earlier === null) return null;
    return {
      type: "blocked",
      reason: `it ${repeatedRollbackText(earlier)}. Either way, start with an empty data directory`,
    };
  }

  /** If the owner's newest file is damaged, an earlier one still shows whether this database is behind the backup. */
  async #newestHeader(
    newest: ReplicaFile,
    files: readonly ReplicaFile[],
    isOwn: boolean,
  ): Promise<StoredHeader | null> {
    const { replica, signal } = this.#deps;
    if (!isOwn || !replica.mayLoseWrites) return replica.header(newest, signal);
    const earlier = files.filter((file) => file.level === changesLevel && file !== newest).reverse();
    for (const file of [newest, ...earlier]) {
      const header = await this.#headerUnlessDamaged(file);
      if (header !== null) return header;
    }
    return null;
  }

  /** An I/O error fails the attempt at first, because skipping a good file could hide that this database is behind the backup. */
  async #headerUnlessDamaged(file: ReplicaFile): Promise<StoredHeader | null> {
    const { replica, clock, signal } = this.#deps;
    try {
      const header = await replica.header(file, signal);
      this.#failingSinceMs.delete(file.key);
      return header;
    } catch (error) {
      if (!replica.mayLoseWrites) throw error;
      if (error instanceof DamagedFileError) return null;
      if (!isIoError(error)) throw error;
      const sinceMs = this.#failingSinceMs.getOrInsertComputed(file.key, () => clock.monotonicMs());
      if (clock.monotonicMs() - sinceMs < ioRetryMs) throw error;
      return null;
    }
  }

  /** `headless` are the files whose headers could not be read, which the check may not get to. */
  async #damageIn(files: readonly ReplicaFile[], headless: readonly ReplicaFile[]): Promise<readonly DamagedFile[]> {
    if (!this.#deps.replica.mayLoseWrites || (this.#isVerified && headless.length === 0)) return [];
    const found = await findDamage(files, this.#deps);
    const missed = headless.filter((file) => !found.some(({ key }) => key === file.key));
    this.#isVerified = found.length === 0;
    return [...found, ...missed.map((file) => ({ ...file, isProven: false }))];
  }

  async #continue(
    clusterId: string,
    files: readonly ReplicaFile[],
    newest: StoredHeader | null,
  ): Promise<OwnedReplica> {
    const { node, replica, succession } = this.#deps;
    const snapshot = newestOf(files, snapshotLevel);
    const snapshotHeader = snapshot && (await this.#headerUnlessDamaged(snapshot));
    const needsReencryption = replica.needsReencryption([newest, snapshotHeader]);
    const skipped = files.filter(({ level, last }) => level === changesLevel && last > (newest?.last ?? 0));
    const damaged = await this.#damageIn(
      files,
      snapshot !== null && snapshotHeader === null ? [...skipped, snapshot] : skipped,
    );
    await succession.own(clusterId);
    this.isSuccessor = false;
    this.isWanted = false;
    this.#isShutOut = false;
    node.standby = null;
    const isBroken = snapshotHeader !== null && snapshotHeader.pageSize !== newest?.pageSize;
    return { type: "owned", files, newest, isBroken, needsReencryption, damaged };
  }

  /** Tries to get a replica that has no owner, or belongs to another cluster or to a copy of this one. */
  async #contest(standing: Standing, findings: Findings): Promise<TakeoverOutcome> {
    const { node, succession, mayReplace, restoreAgain } = this.#deps;
    const { clusterId, owner, isOwn, presence } = standing;
    const { file, newest, conflict, isOtherGone } = findings;
    // A copy of a data directory has the same ID, so only its files show that it has taken the replica.
    this.isSuccessor ||= this.shared !== null;
    // An owner that has uploaded nothing leaves nothing to descend from, so it only has to be gone.
    if (!this.isSuccessor && !mayReplace && file === null && owner.clusterId !== null) {
      this.isSuccessor = true;
      return { type: "changed" };
    }
    const { isSuccessor, hasChanges } = this;
    const held = this.#replicaFacts(standing, newest);
    const silentMs = this.#silentMs(file);
    const awaitsCopy = isSuccessor && isOwn && !held.isLateUpload;
    const isOwnerGone = awaitsCopy ? await this.#isOwnerGone(standing) : isOtherGone;
    const needsPermission = !isSuccessor && !isFree(held);
    const claim = needsPermission ? await succession.stateOf(clusterId, isOwn ? newest : null) : "none";
    const lacked = held.newestState === "unknown" ? newest : null;
    const missedTxid = isSuccessor && lacked !== null && this.#isBehind(lacked) ? lacked.last : null;
    const canCatchUp = restoreAgain !== null && node.standby?.point === null && !hasChanges;

    const own = { isSuccessor, mayReplace, claim, missedTxid, canCatchUp, hasChanges };
    const decision = decideTakeover({ ...held, ...own, presence, isOwnerGone, silentMs });
    switch (decision.type) {
      case "acquire":
        return this.#acquire(standing, file?.last ?? 0, lacked);
      case "wait":
        return this.#wait(standing);
      case "catch-up":
        return this.#catchUp();
      case "behind":
        return { type: "blocked", reason: this.#behindText(decision.txid) };
      case "foreign":
        return foreign(owner.clusterId, clusterId, conflict, claim);
    }
  }

  #replicaFacts({ owner, isOwn }: Standing, newest: LtxHeader | null): ReplicaFacts {
    const hasOwner = owner.clusterId !== null;
    // Until the new owner has stored a file, its predecessor may still add one.
    const isLateUpload = isOwn && this.#uploadsWhenAcquired === this.#deps.uploads();
    if (newest === null) return { hasOwner, isLateUpload, newestState: "none" };
    const isKnown = newest.entry != null && this.#deps.lineage.history.since(newest.entry.checksum) !== null;
    return { hasOwner, isLateUpload, newestState: isKnown ? "known" : "unknown" };
  }

  /** Records this cluster as the owner. `lacked` is the newest file, unless this database has passed through its state. */
  async #acquire(
    { clusterId, owner }: Standing,
    inheritedTxid: number,
    lacked: LtxHeader | null,
  ): Promise<TakeoverOutcome> {
    const { node, replica, signal, say } = this.#deps;
    const point = node.standby?.point ?? null;
    if (point !== null) await replica.addRollback({ point, replacedTxid: inheritedTxid }, signal);
    await replica.setOwner({ clusterId, successorId: null, shared: null, inheritedTxid }, owner, signal);
    this.#uploadsWhenAcquired = this.#deps.uploads();
    if (lacked?.entry && lacked.last !== this.shared?.txid)
      say(
        `this cluster continues ${replica.name} without the last changes of its previous owner, which remain in the restore point ${txidText(lacked.last)}`,
      );
    return { type: "changed" };
  }

  /** A successor records itself in the replica, so that it is still one after a restart or an election. */
  async #wait({ clusterId, owner, isOwn, presence }: Standing): Promise<TakeoverOutcome> {
    const { replica, signal } = this.#deps;
    if (this.isSuccessor && !isOwn && this.#recorded !== this.shared)
      await replica.setOwner({ ...owner, successorId: clusterId, shared: this.shared }, owner, signal);
    this.#recorded = this.shared;
    const type = this.#deps.succession.wasRefused && presence !== "stopped" ? "answered" : "waiting";
    return { type, reason: `${nameOf(owner.clusterId)} ${this.#waitText(presence)}` };
  }

  /** A rollback is meant to discard the newest state. One that began beside a running owner may be a drill, until a client wants to write. */
  #isBehind(newest: LtxHeader): boolean {
    const { node, succession } = this.#deps;
    const isRollback = node.standby?.point != null && (this.isWanted || !succession.wasRefused);
    return newest.last !== this.shared?.txid && !isRollback;
  }

  #behindText(newestTxid: Txid): string {
    const point = this.#deps.node.standby?.point ?? null;
    if (point !== null)
      return `its owner was still running when this cluster was restored. The first write rolls it back to ${point}`;
    return `it has newer data than this cluster, up to the restore point ${txidText(newestTxid)}. ${conflictAdvice}`;
  }

  async #catchUp(): Promise<TakeoverOutcome> {
    const { node, lineage, restoreAgain } = this.#deps;
    const txid = (await restoreAgain?.(() => !this.hasChanges)) ?? null;
    if (txid === null) return { type: "changed" };
    node.standby = { txid, checksum: lineage.history.newest.checksum, point: null };
    this.shared = node.standby;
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

const conflictAdvice =
  "To keep the backup's data, stop all nodes, move their data directories away, and start them with -restore-from and this URL. To keep this cluster's data, stop any other writer, restart with -replicate-takeover, and remove that flag once uploads resume; or use another URL";

const nameOf = (owner: string | null): string => (owner === null ? "another program" : `the cluster ${owner}`);

/** The backup replica belongs to another cluster, or to another copy of this one. */
function foreign(owner: string | null, clusterId: string, conflict: string | null, claim: ClaimState): TakeoverOutcome {
  const writer = nameOf(owner);
  if (claim === "pending")
    return {
      type: "waiting",
      reason: `this recovered cluster continues it within about a minute, unless ${writer} is still running`,
    };
  const ways =
    conflict === null
      ? "To continue from its data, start with an empty data directory and -restore-from. To back up this cluster's data, use another URL, or replace the newest state by -replicate-takeover"
      : conflictAdvice;
  const alive = claim === "refused" ? ", which was still running after this recovery or restore" : "";
  const reason = conflict ?? `it belongs to ${writer}${alive}, and this is the cluster ${clusterId}`;
  return { type: "blocked", reason: `${reason}. ${ways}` };
}
