import { friendlySize, goDuration, goTime, messageOf } from "../../base/mod.ts";
import { gzip } from "../../base/streams/mod.ts";
import type { Metrics } from "../../metrics/mod.ts";
import { type Clock, delay, type Logger, type Timers } from "../../ports/mod.ts";
import type { BackupReply, PlainObject, Service, Snapshots } from "../../service/mod.ts";
import { needsReencryption, type Recipients } from "../age/mod.ts";
import { isDenial } from "../objects/mod.ts";
import { observed } from "./body-streams.ts";
import {
  type Ancestry,
  addRecord,
  decideUpload,
  type Origin,
  readRecords,
  restoredClusters,
  withAncestors,
} from "./descent.ts";
import type { BackupPlan } from "./plans.ts";
import { type BackedUpState, type NewestBackup, StoredBackups, type StoredState } from "./stored-backups.ts";

export interface BackedUpNode {
  readonly service: Pick<Service, "backup">;
  /** Null unless this process has initialized the cluster from a backup. */
  readonly origin: Origin | null;
  /** False while the node refuses writes, because another cluster may have newer data. */
  acceptsWrites(): boolean;
  readonly writer: {
    readonly snapshots: Snapshots;
    /** Read this only on the leader, or after `knowsClusterId`. */
    readonly clusterId: string;
    readonly knowsClusterId: boolean;
    /** The node's last recovery with `raft/peers.json`, at a Unix time, or null. */
    readonly recovery: Ancestry | null;
    /** Whether the last comparison found changes in the backup that this node lacks. */
    readonly conflict: { readonly isKnown: boolean };
    isLeader(): boolean;
  };
  /** Compares the node's state with a backup's; see `Lineage`. */
  readonly lineage: {
    readonly history: { since(checksum: bigint): object | null };
    check(
      state: BackedUpState,
    ): Promise<{ readonly type: "descends" | "unsure" } | { readonly type: "conflict"; readonly reason: string }>;
    continued(): void;
  };
  /** Dates the backups; see `BackupClock`. */
  readonly time: { timeMs(): number; readonly warning: string | null };
  /** Compares the clocks, and returns the Unix time of the last change before the call. */
  dateLastChange(): Promise<number>;
}

interface ScheduledBackupPorts {
  /** Null if backups are not encrypted. */
  readonly recipients: Recipients | null;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly log: Logger;
  readonly counters: Metrics["uploader"];
  /** Aborted when the node begins to stop. */
  readonly signal: AbortSignal;
}

const module = "uploader";
/** Timeout for starting a backup. */
const beginMsMax = 30_000;
const leaderPollMs = 1_000;
/** Delay before trying again to record the cluster's ancestors. */
const recordRetryMs = 10_000;

const conflictAdvice =
  "To keep the backup's data, stop all nodes, move their data directories away, and start them with -auto-restore. To keep this cluster's data, use another destination, or move the backups that are there away";

/** Periodically uploads the database while this node is the leader, unless it is unchanged (`-auto-backup`). */
export class ScheduledBackup {
  readonly #plan: BackupPlan;
  readonly #node: BackedUpNode;
  readonly #ports: ScheduledBackupPorts;
  readonly #backups: StoredBackups;
  /** The upload in progress. Uploads that become due in the meantime are skipped. */
  #running: Promise<void> | null = null;
  /** State of the newest backup, as far as this node knows. */
  #last: BackedUpState | null = null;
  #lastTimeMs = 0;
  #lastTookMs = 0;
  /** Monotonic time of the last interval that left nothing for this node to upload. */
  #currentMs: number;
  /** Why the last attempt uploaded nothing, or null if it worked. */
  #error: string | null = null;
  /** Unix time at which this process restored the cluster, or null. */
  readonly #restoredMs: number | null;
  /** What this node knows of its own restore or recovery. Null if it took part in neither, or has yet to read the store. */
  #ancestry: Ancestry | null = null;
  #hasRead = false;
  /** Whether the last backup that this node could read was another cluster's, and had to stay. */
  #isRefused = false;

  constructor(plan: BackupPlan, node: BackedUpNode, ports: ScheduledBackupPorts) {
    this.#plan = plan;
    this.#node = node;
    this.#ports = ports;
    this.#currentMs = ports.clock.monotonicMs();
    this.#restoredMs = node.origin === null ? null : ports.clock.nowMs();
    this.#backups = new StoredBackups(plan.place, plan.isTimestamped);
  }

  /** Runs until the signal aborts. */
  start(): void {
    const { place, intervalMs } = this.#plan;
    this.#ports.log.log(module, `starting upload to ${place.name} every ${goDuration(intervalMs)}`);
    void this.#keepRecording();
    void this.#awaitLeadership();
  }

  /** Resolves once no upload is in progress. Call after the signal has aborted. */
  async ended(): Promise<void> {
    await this.#running;
  }

  /** Time since a backup was last uploaded or found to be current, or null unless this node is the leader. */
  get successAgeMs(): number | null {
    return this.#node.writer.isLeader() ? this.#ports.clock.monotonicMs() - this.#currentMs : null;
  }

  /** The `auto_backups` section of `/status`. */
  get status(): PlainObject {
    return {
      last_index: String(this.#last?.index ?? 0),
      last_upload_duration: goDuration(this.#lastTookMs),
      last_upload_time: goTime(this.#lastTimeMs),
      upload_destination: this.#plan.place.name,
      upload_interval: goDuration(this.#plan.intervalMs),
      ...(this.#error === null ? {} : { error: this.#error }),
      ...(this.#node.time.warning === null ? {} : { clock_warning: this.#node.time.warning }),
    };
  }

  /** Followers record the ancestors too, because the leader may have joined without any data. The uploads report the store's failures. */
  async #keepRecording(): Promise<void> {
    const { timers, signal } = this.#ports;
    const { writer } = this.#node;
    while (!signal.aborted && !writer.knowsClusterId) await delay(timers, leaderPollMs, signal);
    const isRecorded = (): Promise<boolean> =>
      this.#recordAncestors().then(
        () => true,
        (error: unknown) => isDenial(error),
      );
    while (!signal.aborted && !(await isRecorded())) await delay(timers, recordRetryMs, signal);
  }

  async #recordAncestors(): Promise<void> {
    const { origin, writer } = this.#node;
    const { signal } = this.#ports;
    const { place } = this.#plan;
    const timeMs = this.#beganMs;
    if (timeMs === null) return;
    const uploaderId = (await this.#backups.newest(signal))?.clusterId ?? null;
    const records = await readRecords(place, signal);
    const restored = origin === null ? [] : restoredClusters(origin, place, records, uploaderId);
    const { clusterId } = writer;
    const known = [...restored, ...(writer.recovery?.clusterIds ?? []), clusterId];
    const clusterIds = withAncestors(known, records, uploaderId).filter((id) => id !== clusterId);
    this.#ancestry ??= { timeMs, clusterIds };
    await addRecord(place, records, { ...this.#ancestry, clusterId }, signal);
  }

  /** Unix time of the restore or recovery in which this node took part, or null. */
  get #beganMs(): number | null {
    return this.#restoredMs ?? this.#node.writer.recovery?.timeMs ?? null;
  }

  /** A new leader continues the schedule of the stored backup, so that restarts and elections postpone nothing. */
  async #awaitLeadership(): Promise<void> {
    const { clock, timers, signal } = this.#ports;
    const { writer } = this.#node;
    const { intervalMs } = this.#plan;
    while (!signal.aborted && !writer.isLeader()) {
      this.#currentMs = clock.monotonicMs();
      await delay(timers, Math.min(intervalMs, leaderPollMs), signal);
    }
    if (signal.aborted) return;
    const newest = await this.#backups.newest(signal).catch(() => ({ timeMs: clock.nowMs(), isCurrent: true }));
    const sinceMs = Math.max((newest?.isCurrent && newest.timeMs) || 0, this.#beganMs ?? 0);
    const ageMs = Math.max(0, clock.nowMs() - sinceMs);
    if (newest !== null) this.#currentMs = clock.monotonicMs() - ageMs;
    if (!signal.aborted) this.#schedule(Math.max(0, intervalMs - ageMs));
  }

  #schedule(delayMs: number): void {
    const { timers, signal } = this.#ports;
    timers.after(delayMs, () => {
      if (signal.aborted || !this.#node.writer.isLeader()) return void this.#awaitLeadership();
      this.#schedule(this.#plan.intervalMs);
      this.#running ??= this.#backUp().finally(() => {
        this.#running = null;
      });
    });
  }

  async #backUp(): Promise<void> {
    const { counters, log, signal } = this.#ports;
    const { place, keep } = this.#plan;
    // The backup contains at least this state.
    const state = this.#node.writer.snapshots.open();
    state?.release();
    // An empty or outdated database must not overwrite a backup, because the cluster may be about to be restored.
    if (state === null || state.pageCount === 0 || !this.#node.acceptsWrites()) {
      counters.num_uploads_skipped++;
      if (state?.pageCount === 0) this.#currentMs = this.#ports.clock.monotonicMs();
      return;
    }
    try {
      const isIdle = state.checksum === this.#last?.checksum;
      const newest = await this.#newest(isIdle);
      if (newest !== null && newest.checksum !== state.checksum) await this.#checkDescent(newest, isIdle);
      const isStored = await this.#isStored(state, newest, isIdle);
      if (isStored) {
        counters[isIdle ? "num_uploads_skipped" : "num_uploads_skipped_id"]++;
        this.#stored(state);
      } else await this.#upload(state);
      // The previous leader may have stopped between its upload and this step.
      if (!(isIdle && isStored) && this.#plan.isTimestamped && (keep > 0 || this.#hasRead)) await this.#prune(keep);
    } catch (error) {
      if (signal.aborted) return;
      counters.num_uploads_fail++;
      this.#error = messageOf(error);
      log.log(module, `failed to upload to ${place.name}: ${messageOf(error)}`);
    }
  }

  /** Another leader may already have uploaded this state, or this node may have before it restarted. */
  async #isStored(state: BackedUpState, newest: NewestBackup | null, isIdle: boolean): Promise<boolean> {
    const { recipients, signal } = this.#ports;
    if (newest === null) return isIdle && !(await this.#backups.isLost(signal));
    return (
      !needsReencryption(newest.recipientsId, recipients) && newest.isCurrent && newest.checksum === state.checksum
    );
  }

  async #prune(keep: number): Promise<void> {
    const { log, signal } = this.#ports;
    await this.#backups.recordAndPrune(keep, signal).catch((error: unknown) => {
      log.log(module, `failed to remove old backups from ${this.#plan.place.name}: ${messageOf(error)}`);
    });
  }

  /** Throws unless this cluster descends from the newest backup. */
  async #checkDescent(newest: StoredState, isIdle: boolean): Promise<void> {
    const { writer, lineage } = this.#node;
    if (newest.clusterId !== writer.clusterId) return this.#checkAncestry(newest, isIdle);
    // A recovery accepts the loss of changes, and keeps the ID if it has the same members as the one before.
    if (newest.timeMs < (writer.recovery?.timeMs ?? 0)) return;
    const verdict = await lineage.check(newest);
    if (verdict.type === "unsure")
      throw new Error("this node could not confirm that it has the cluster's newest state");
    if (verdict.type === "conflict") throw new Error(`${verdict.reason}. ${conflictAdvice}`);
  }

  /** Throws if another cluster's backup must stay. */
  async #checkAncestry(stored: StoredState, isIdle: boolean): Promise<void> {
    const { clock, signal } = this.#ports;
    const { place, intervalMs } = this.#plan;
    const { writer, lineage } = this.#node;
    if (this.#ancestry === null) await this.#recordAncestors();
    const ancestry = this.#ancestry ?? (await readRecords(place, signal)).get(writer.clusterId) ?? null;
    const isKnownState = lineage.history.since(stored.checksum) !== null;
    const decision = decideUpload({ stored, ancestry, isKnownState, isIdle, nowMs: clock.nowMs(), intervalMs });
    this.#isRefused = decision.type !== "upload";
    const uploader = stored.clusterId === null ? "another program" : `the cluster ${stored.clusterId}`;
    const advice = "Stop one of the two, or use another destination";
    switch (decision.type) {
      case "upload":
        return;
      case "foreign":
        throw new Error(
          `the newest backup is that of ${uploader}, from which this one does not descend. ${conflictAdvice}`,
        );
      case "ancestor-running":
        throw new Error(
          `${uploader}, from which this one was recovered or restored, is still uploading there. ${advice}`,
        );
      case "superseded":
        throw new Error(`${uploader} has replaced this cluster's backup. ${advice}`);
    }
  }

  #stored(state: BackedUpState): void {
    this.#last = state;
    this.#isRefused = false;
    this.#error = null;
    this.#currentMs = this.#ports.clock.monotonicMs();
    this.#node.lineage.continued();
  }

  /** Returns null for credentials that allow nothing but uploads. After any other failure, an upload might replace another cluster's backup. */
  async #newest(isIdle: boolean): Promise<NewestBackup | null> {
    const { counters, log, signal } = this.#ports;
    try {
      const newest = await this.#backups.newest(signal);
      this.#hasRead = true;
      return newest;
    } catch (error) {
      if (isIdle && !this.#hasRead) return null;
      counters.num_sum_get_fail++;
      if (isIdle || !isDenial(error) || this.#isRefused || this.#node.writer.conflict.isKnown) throw error;
      log.log(module, `failed to get the ID of the last backup from ${this.#plan.place.name}: ${messageOf(error)}`);
      return null;
    }
  }

  async #upload(state: BackedUpState): Promise<void> {
    const { clock, counters, log, recipients, signal } = this.#ports;
    const { place, vacuums: vacuum, compresses } = this.#plan;
    const { index, checksum } = state;
    const { clusterId } = this.#node.writer;
    const beganMs = clock.monotonicMs();
    const { time } = this.#node;
    const changedMs = await this.#node.dateLastChange();
    const times = { timeMs: time.timeMs(), changedMs };
    const call = {
      format: "binary",
      vacuum,
      tables: [],
      noleader: false,
      timeoutMs: beginMsMax,
      redirect: true,
    } as const;
    const caller = { isClosed: () => signal.aborted, remoteAddress: "this node", authorization: null };
    const reply = await this.#node.service.backup(call, caller);
    if (reply.type !== "stream") throw new Error(refusalText(reply));
    let sizeBytes = 0;
    const plain = compresses ? gzip(reply.body) : reply.body;
    const body = observed((await recipients?.encrypt(plain)) ?? plain, signal, {
      passed: (bytes) => {
        sizeBytes += bytes;
      },
    });
    const recipientsId = recipients?.id ?? null;
    await this.#backups.add(body, { index, checksum, clusterId, recipientsId, ...times }, signal);
    this.#stored(state);
    this.#lastTimeMs = time.timeMs();
    this.#lastTookMs = clock.monotonicMs() - beganMs;
    counters.num_uploads_ok++;
    counters.last_upload_bytes = sizeBytes;
    counters.total_upload_bytes += sizeBytes;
    const took = goDuration(this.#lastTookMs);
    log.log(module, `completed auto upload of ${friendlySize(sizeBytes)} to ${place.name} in ${took}`);
  }
}

function refusalText(reply: Exclude<BackupReply, { readonly type: "stream" }>): string {
  if (reply.type === "text") return reply.message;
  return reply.type === "not-open" ? "store not open" : "this node is no longer the leader";
}
