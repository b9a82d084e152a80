import { goDuration, goTime, protocolTexts } from "../../base/mod.ts";
import { type Clock, delay, type Logger, type Timers, unlessAborted, withTimeLimit } from "../../ports/mod.ts";
import type { CommittedEntry, PlainObject } from "../../service/mod.ts";
import { ArchivePlan } from "./archive-plan.ts";
import { BackupClock, type ClockPeers, type ClockReading } from "./backup-clock.ts";
import type { FilePacker } from "./file-body.ts";
import { Lineage, type LineageNode } from "./lineage.ts";
import { allPages } from "./page-set.ts";
import type { BackupReplica } from "./replica.ts";
import { changesLevel } from "./replica-files.ts";
import { ShippingReport } from "./shipping-report.ts";
import { ShippingSession } from "./shipping-session.ts";
import { type Recovery, runningPace, Succession } from "./succession.ts";
import {
  type OwnedReplica,
  type Refusal,
  type RestoreAgain,
  type Standby,
  Takeover,
  type TakeoverNode,
} from "./takeover.ts";

export interface ShippedNode extends LineageNode, ClockPeers, TakeoverNode {
  readonly packer: FilePacker;
  /** Read this only on the leader, because a node that has just joined still has to learn the ID from the log. */
  readonly clusterId: string;
  readonly knowsClusterId: boolean;
  /** Null unless this node was recovered with `raft/peers.json`. */
  readonly recovery: Recovery | null;
  isLeader(): boolean;
}

export interface ShippingOptions {
  readonly intervalMs: number;
  readonly snapshotIntervalMs: number;
  /** How far back every state stays restorable. */
  readonly retentionMs: number;
  /** How long level 0 files are kept after compaction, as restore points and for Litestream's read replicas. */
  readonly fineRetentionMs: number;
  /** Whether the operator allows taking over another cluster's backup replica. */
  readonly mayReplace: boolean;
  /** Null unless the cluster has just been restored from this backup replica. */
  readonly restored: Omit<Standby, "checksum"> | null;
  /** Null unless `-restore-from` names this replica's newest state. */
  readonly restoreAgain: RestoreAgain | null;
  /** Whether this process began with an empty data directory. */
  readonly mayLackVolume: boolean;
  readonly historyBytesMax: number;
}

/** The last attempt to get the backup replica, if it has failed. Times are monotonic. */
interface RefusedAttempt extends Refusal {
  readonly beganMs: number;
  /** The time of the next attempt, unless the need changes before. */
  readonly untilMs: number;
  readonly hadNeed: boolean;
}

interface ShippingPorts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly log: Logger;
}

/** Bounds of the delay between two attempts to get the backup replica. The upper one also limits the delay after a failure. */
const pauseMsMin = 500;
const pauseMsMax = 10_000;
/** A successor without need asks at the shortest delay for this long, which outlasts the overlap of a deployment. */
const eagerMs = 600_000;
/** By default, a stopping node tries for this long, plus the time that an owner has to answer. */
const finishMs = 5_000;
/** Delay before rechecking a backup replica that this cluster may not continue. */
const blockedPauseMs = 60_000;
/** A step that takes this long is logged, because a request to a hanging store takes minutes to time out. */
const slowMs = 30_000;
/** A restored node's start, and a client's write, stop waiting for the owner's answer after this long. */
const settleMsMax = 20_000;
/** A store that takes longer to tell its time is ignored, because the reading would be inexact. */
const readClockMsMax = 2_000;
/** Delay before rechecking an unsuitable store, which may have been upgraded. */
const unfitPauseMs = 600_000;
/** Time between checks that no file is missing. Each lists all levels, and listings are a bucket's most expensive reads. */
const checkEveryMs = { directory: 30_000, bucket: 240_000 };

/**
 * Ships committed changes to a backup replica in Litestream's format while this node is the leader. Every node tracks recent changes, so
 * that any of them can take over.
 */
export class LogShipper {
  readonly #replica: BackupReplica;
  readonly #node: ShippedNode;
  readonly #options: ShippingOptions;
  readonly #ports: ShippingPorts;
  readonly #report: ShippingReport;
  /** The two stages of shutdown: the first signal starts the final upload, and the second cancels all calls. */
  readonly #finishing = new AbortController();
  readonly #closing = new AbortController();
  readonly #lineage: Lineage;
  readonly #succession: Succession;
  readonly #takeover: Takeover;
  readonly #time: BackupClock;
  readonly #startedMs: number;
  readonly #checkEveryMs: number;
  #refusal: RefusedAttempt | null = null;
  /** The wait that all callers of `settled` share. */
  #settling: Promise<void> | null = null;
  /** Null unless this node is the leader and has read the backup replica's position. */
  #session: ShippingSession | null = null;
  #isProbed = false;
  /** Monotonic time before which an unsuitable store is not probed again. */
  #probeFromMs = Number.NEGATIVE_INFINITY;
  /** Number of consecutive failures. */
  #failures = 0;
  /** Monotonic time of the oldest unshipped change. Null if there is none, or if another node is shipping. */
  #oldestMs: number | null = null;
  /** Monotonic time at which the backup replica was last found restorable, or at which this node last had nothing to ship. */
  #confirmedMs: number;
  /** Monotonic time of the next check. */
  #checkFromMs = 0;
  #running: Promise<void> = Promise.resolve();

  constructor(replica: BackupReplica, node: ShippedNode, options: ShippingOptions, ports: ShippingPorts) {
    this.#replica = replica;
    this.#node = node;
    this.#options = options;
    this.#ports = ports;
    this.#startedMs = ports.clock.monotonicMs();
    this.#confirmedMs = this.#startedMs;
    this.#checkEveryMs = checkEveryMs[replica.chargesRequests ? "bucket" : "directory"];
    this.#report = new ShippingReport(replica.name, ports.clock, ports.log);
    this.#succession = new Succession(replica, ports.clock, this.#closing.signal);
    const say = (text: string): void => this.#report.say(text);
    const readClocks = () => [...node.readClocks(), this.#readStoreClock()];
    this.#time = new BackupClock(ports.clock, { readClocks }, say);
    const state = node.snapshots.open();
    state?.release();
    this.#lineage = new Lineage(node, options.historyBytesMax, ports, {
      committed: (entry) => this.#committed(entry),
      compacted: () => {
        this.#session = null;
      },
    });
    const { clock } = ports;
    const { signal } = this.#closing;
    const { mayReplace, mayLackVolume, restored, restoreAgain } = options;
    if (restored !== null) node.standby = { ...restored, checksum: state?.checksum ?? 0n };
    const deps = { node, replica, lineage: this.#lineage, succession: this.#succession, clock, signal, say };
    this.#takeover = new Takeover({ ...deps, mayReplace, mayLackVolume, restoreAgain, uploads: () => this.#uploads });
  }

  get #uploads(): number {
    return this.#report.stored.get(changesLevel)?.files ?? 0;
  }

  start(): void {
    this.#report.say(`replicating to ${this.#replica.name} every ${goDuration(this.#options.intervalMs)}`);
    this.#running = this.#run();
    void this.#defend();
  }

  /** Why this node accepts no writes, or null if it does. */
  get writeRefusal(): string | null {
    if (!this.#takeover.refusesWrites) return null;
    const cause = this.#report.fault ?? "it is still taking that over";
    return `${protocolTexts.noWrites}, because it can't upload them to ${this.#replica.name}: ${cause}`;
  }

  /** Call this before a client's write is refused. It hastens the takeover, and resolves like `settled`. */
  requestWrites(): Promise<void> {
    this.#takeover.isWanted = true;
    return this.settled();
  }

  /** Resolves once this node accepts writes, or knows that it won't soon. */
  settled(): Promise<void> {
    this.#settling ??= this.#settle().finally(() => {
      this.#settling = null;
    });
    return this.#settling;
  }

  async #settle(): Promise<void> {
    const { clock, timers } = this.#ports;
    const beganMs = clock.monotonicMs();
    while (this.#isUndecided(beganMs) && clock.monotonicMs() < beganMs + settleMsMax) await delay(timers, 50);
  }

  /** An owner that answered before `sinceMs` may have stopped by then. */
  #isUndecided(sinceMs: number): boolean {
    if (!this.#takeover.refusesWrites || this.#finishing.signal.aborted) return false;
    if (this.#failures > 0 || (!this.#isProbed && this.#report.isFailing)) return false;
    const refusal = this.#refusal;
    if (refusal?.hadNeed !== this.#takeover.hasNeed) return true;
    return refusal.type === "answered" ? refusal.beganMs <= sinceMs : refusal.type === "waiting";
  }

  /** Ships the final changes if this node is the leader, and stops. Tries for `limitMs`, or for the default time. Returns what the backup replica lacks, or null. */
  async finish(limitMs: number | null): Promise<string | null> {
    const { signal } = this.#closing;
    this.#finishing.abort();
    const cancel = this.#ports.timers.after(limitMs ?? finishMs + this.#succession.ownerAnswerMs, () =>
      this.#closing.abort(),
    );
    await this.#running;
    // Other voters go on shipping. If this fails, a successor waits a few seconds longer.
    if (this.#session !== null && this.#node.isOnlyVoter() && !signal.aborted)
      await this.#replica.setPresence(this.#node.clusterId, "stopped", signal).catch(() => undefined);
    this.#closing.abort();
    cancel();
    await this.#session?.ended();
    if (this.#lacksSinceMs === null) return null;
    const lack = `${this.#replica.name} lacks the changes since ${goTime(this.#lacksSinceMs)}`;
    this.#report.say(`${lack}, and this node stops`);
    return lack;
  }

  /** Unix time of the oldest unshipped change. */
  get #lacksSinceMs(): number | null {
    return this.#oldestMs === null ? null : this.#time.timeMs(this.#oldestMs);
  }

  #committed(entry: CommittedEntry): void {
    this.#session?.committed(entry);
    if (this.#takeover.hasChanges && this.#node.isLeader()) this.#oldestMs ??= this.#ports.clock.monotonicMs();
  }

  async #run(): Promise<void> {
    const { clock, timers } = this.#ports;
    for (let pauseMs = 0, isLast = false; ;) {
      await delay(timers, pauseMs, isLast ? this.#closing.signal : this.#finishing.signal);
      isLast = this.#finishing.signal.aborted;
      const beganMs = clock.monotonicMs();
      const stepMs = Math.min(await this.#step(), this.#stepMsMax);
      // The store may come back, and the owner may be stopping too.
      const hasHope =
        this.#failures > 0 || (this.#takeover.isSuccessor && (this.#refusal?.type ?? "blocked") !== "blocked");
      if (this.#closing.signal.aborted || (isLast && stepMs > 0 && !(hasHope && this.#oldestMs !== null))) return;
      pauseMs = Math.max(0, beganMs + (isLast ? Math.min(stepMs, pauseMsMin) : stepMs) - clock.monotonicMs());
    }
  }

  /** A long `-replicate-interval` must not prolong the refusal of writes. */
  get #stepMsMax(): number {
    if (!this.#takeover.refusesWrites) return Number.POSITIVE_INFINITY;
    return this.#failures > 0 ? pauseMsMax : runningPace.lookEveryMs;
  }

  /** Refuses claims while this node ships, also during long uploads and intervals. The steps report the store's failures. */
  async #defend(): Promise<void> {
    const { signal } = this.#closing;
    for (; !signal.aborted; await delay(this.#ports.timers, runningPace.lookEveryMs, signal)) {
      const session = this.#session;
      if (session === null || !this.#node.isLeader()) continue;
      const isOwner = await this.#succession.defend(this.#node.clusterId, this.#uploads).catch(() => true);
      if (!isOwner && session === this.#session) this.#session = null;
    }
  }

  async #readStoreClock(): Promise<ClockReading | null> {
    const { clock, timers } = this.#ports;
    const read = (signal: AbortSignal) => unlessAborted(signal, this.#replica.readClock(clock, signal));
    const sentMs = clock.monotonicMs();
    const reading = await withTimeLimit(timers, readClockMsMax, read);
    // A paused process may get an answer after its timeout.
    if (clock.monotonicMs() - sentMs > readClockMsMax) throw new Error("the store told its time too late");
    return reading;
  }

  /** Ships what has changed. Returns the time from the start of this step to the start of the next, or 0 to continue at once. */
  async #step(): Promise<number> {
    const { intervalMs } = this.#options;
    const nowMs = this.#ports.clock.monotonicMs();
    // When a whole cluster stops, its leader may lose the role before it has shipped. Committed changes are safe to ship anyway.
    const isShipper = this.#node.isLeader() || (this.#finishing.signal.aborted && this.#oldestMs !== null);
    if (!isShipper) {
      this.#session = null;
      if (!this.#takeover.isSuccessor) this.#oldestMs = null;
    } else if (this.#session === null && this.#takeover.hasChanges) this.#oldestMs ??= nowMs;
    if (!this.#node.isLeader() || this.#lineage.history.newest.pageCount === 0) this.#confirmedMs = nowMs;
    const cancel = this.#ports.timers.after(slowMs, () => this.#slow());
    try {
      const pauseMs = await this.#work(isShipper, nowMs);
      if (pauseMs !== null) return pauseMs;
      this.#failures = 0;
      this.#report.worked();
      return intervalMs;
    } catch (error) {
      if (!this.#closing.signal.aborted) this.#report.failed(error, this.#lacksSinceMs);
      return Math.max(intervalMs, Math.min(pauseMsMax, intervalMs * 2 ** this.#failures++));
    } finally {
      cancel();
    }
  }

  /** Does a step's requests. Returns null if they are complete, and otherwise the time until the next step. */
  async #work(isShipper: boolean, beganMs: number): Promise<number | null> {
    const { intervalMs } = this.#options;
    // Followers probe too, so that an unusable store is noticed now rather than after a failover.
    this.#isProbed ||= await this.#probe();
    if (!this.#isProbed) return intervalMs;
    const { recovery } = this.#node;
    if (recovery !== null) {
      await this.#takeover.followRecovery(recovery.clusterIds);
      // Followers claim too, because the leader may be a node that started empty and knows nothing of the predecessor.
      await this.#succession.claim(recovery);
    }
    if (isShipper) return this.#ship(beganMs);
    if (this.#node.knowsClusterId) await this.#takeover.follow(this.#node.clusterId);
    if (this.#oldestMs === null) return null;
    // A deposed leader stays responsible for its changes until another one has taken the replica over.
    if ((await this.#replica.owner(this.#closing.signal)).clusterId !== this.#node.clusterId) return intervalMs;
    this.#oldestMs = null;
    return null;
  }

  /** The leader's part of `#work`. */
  async #ship(beganMs: number): Promise<number | null> {
    const session = this.#session ?? (await this.#takeOver());
    if (typeof session === "number") return session;
    if ((await session.ship()) !== "lost") {
      this.#oldestMs = session.isComplete ? null : beganMs;
      const checksum = (session.isComplete ? this.#lineage.history.newest : session.newest?.entry)?.checksum;
      if (checksum !== undefined) this.#takeover.shared = { txid: session.newest?.last ?? 0, checksum };
      if (!(await this.#isLost(session))) return null;
    }
    this.#session = null;
    return 0;
  }

  /** Checks the backup replica if that is due. Returns whether to take it over again, because it has another owner or lacks files. */
  async #isLost(session: ShippingSession): Promise<boolean> {
    const nowMs = this.#ports.clock.monotonicMs();
    if (nowMs < this.#checkFromMs || this.#finishing.signal.aborted) return false;
    const { clusterId } = await this.#replica.owner(this.#closing.signal);
    if (clusterId !== null && clusterId !== this.#node.clusterId) return true;
    const found = await session.check();
    this.#checkFromMs = nowMs + this.#checkEveryMs;
    if (found === "restorable") this.#confirmedMs = nowMs;
    if (found !== "damaged") return false;
    this.#report.failures++;
    this.#report.say(
      `${this.#replica.name} can't be restored, because files that were stored there are missing; replacing them`,
    );
    return true;
  }

  /** Returns whether the store is suitable for a backup replica. */
  async #probe(): Promise<boolean> {
    const { clock } = this.#ports;
    if (clock.monotonicMs() < this.#probeFromMs) return false;
    const fault = await this.#replica.probe(this.#closing.signal, (text) => this.#report.say(text));
    if (fault === null) return true;
    this.#probeFromMs = clock.monotonicMs() + unfitPauseMs;
    this.#report.failures++;
    this.#report.stopped(fault, this.#lacksSinceMs);
    return false;
  }

  #slow(): void {
    if (this.#oldestMs !== null)
      this.#report.stopped(`it takes longer than ${goDuration(slowMs)}; still trying`, this.#lacksSinceMs);
  }

  /** Reads the backup replica's position. If this node can't continue from it yet, returns the delay until the next check. */
  async #takeOver(): Promise<ShippingSession | number> {
    const { clock } = this.#ports;
    const { intervalMs } = this.#options;
    const isStopping = this.#finishing.signal.aborted;
    const hadNeed = this.#takeover.hasNeed;
    const restMs = this.#refusal?.hadNeed === hadNeed ? this.#refusal.untilMs - clock.monotonicMs() : 0;
    if (restMs > 0 && !isStopping) return Math.min(restMs, intervalMs);
    // A node that is stopping has no use for newer data.
    if (isStopping && this.#takeover.isSuccessor && !this.#takeover.hasChanges) return intervalMs;
    const beganMs = clock.monotonicMs();
    const outcome = await this.#takeover.attempt(this.#node.clusterId, isStopping);
    this.#refusal = null;
    this.#failures = 0;
    if (!this.#takeover.hasChanges) this.#oldestMs = null;
    switch (outcome.type) {
      case "owned":
        return this.#begin(outcome);
      case "changed":
        return 0;
      case "unsure":
        return intervalMs;
      case "answered":
      case "waiting":
      case "blocked": {
        this.#report.stopped(outcome.reason, this.#lacksSinceMs);
        const isEager = this.#takeover.isSuccessor && (hadNeed || beganMs - this.#startedMs < eagerMs);
        const pauseMs = outcome.type === "blocked" ? blockedPauseMs : isEager ? pauseMsMin : pauseMsMax;
        this.#refusal = { ...outcome, beganMs, untilMs: beganMs + pauseMs, hadNeed };
        return Math.min(pauseMs, intervalMs);
      }
    }
  }

  /** Starts the shipping session, which receives every committed entry from now on. */
  #begin({ files, newest, isBroken, needsReencryption, damaged }: OwnedReplica): ShippingSession {
    const { history } = this.#lineage;
    const isDamaged = damaged.length > 0;
    if (isDamaged) this.#report.foundDamage(damaged.map(({ key }) => key));
    // Files are never overwritten, so a snapshot for new keys or after damage needs a new state.
    const canBuildOn =
      newest?.entry != null && newest.pageSize === history.newest.pageSize && !needsReencryption && !isDamaged;
    const changed = (canBuildOn ? history.since(newest.entry.checksum) : null) ?? allPages();
    const { retentionMs, fineRetentionMs, snapshotIntervalMs } = this.#options;
    const plan = new ArchivePlan(files, isBroken || isDamaged, snapshotIntervalMs, this.#time.timeMs());
    this.#lineage.continued();
    const { clock, timers } = this.#ports;
    const { snapshots, packer, clusterId } = this.#node;
    this.#checkFromMs = clock.monotonicMs() + this.#checkEveryMs;
    this.#session = new ShippingSession(
      {
        replica: this.#replica,
        snapshots,
        packer,
        clusterId,
        history,
        report: this.#report,
        clock,
        time: this.#time,
        timers,
        retentionMs,
        fineRetentionMs,
        snapshotIntervalMs,
        signal: this.#closing.signal,
      },
      { newest, changed, isFresh: changed.isAll, plan, damaged },
    );
    return this.#session;
  }

  /** Age of the oldest unshipped change, or null if another node is shipping. */
  get lagMs(): number | null {
    if (!this.#node.isLeader()) return null;
    return this.#oldestMs === null ? 0 : Math.max(0, this.#ports.clock.monotonicMs() - this.#oldestMs);
  }

  /** Time since the backup replica was last known to be both complete and restorable, or null if another node is shipping. */
  get successAgeMs(): number | null {
    const { lagMs } = this;
    return lagMs === null ? null : Math.max(lagMs, this.#ports.clock.monotonicMs() - this.#confirmedMs);
  }

  /** Number of unshipped entries. Null if another node is shipping, or this one has not taken over yet. */
  get lagEntries(): number | null {
    if (this.#session === null) return null;
    return this.#session.isComplete
      ? 0
      : this.#lineage.history.newest.index - (this.#session.newest?.entry?.index ?? 0);
  }

  /** The doubt about the times of new restore points, or null if another node is shipping. */
  get clockDoubtMs(): number | null {
    return this.#node.isLeader() ? this.#time.doubtMs : null;
  }

  /** Files and bytes that this node has stored, by level. */
  get stored(): ShippingReport["stored"] {
    return this.#report.stored;
  }

  /** Whether this node can't ship at present. */
  get isFailing(): boolean {
    return this.#report.isFailing;
  }

  get failures(): number {
    return this.#report.failures;
  }

  /** The `replication` section of `/status`. */
  get status(): PlainObject {
    const { failures, damagedFiles } = this.#report;
    const fault = this.#report.fault ?? (this.#session?.isRepairing ? this.#report.damage : null);
    const newest = this.#session?.newest ?? null;
    return {
      url: this.#replica.name,
      shipping: this.#session !== null,
      failures,
      ...(fault === null ? {} : { error: fault }),
      ...(damagedFiles === 0 ? {} : { damaged_files: damagedFiles }),
      ...(newest === null ? {} : { last_txid: newest.last, last_time: goTime(newest.timeMs) }),
      ...(this.#lacksSinceMs === null ? {} : { lacks_since: goTime(this.#lacksSinceMs) }),
      ...(this.#time.warning === null ? {} : { clock_warning: this.#time.warning }),
    };
  }
}
