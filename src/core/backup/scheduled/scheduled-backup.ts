import { friendlySize, goDuration, goTime, messageOf } from "../../base/mod.ts";
import { gzip } from "../../base/streams/mod.ts";
import type { Metrics } from "../../metrics/mod.ts";
import type { Clock, Logger, Timers } from "../../ports/mod.ts";
import type { BackupReply, PlainObject, Service, Snapshots } from "../../service/mod.ts";
import { needsReencryption, type Recipients } from "../age/mod.ts";
import { observed } from "./body-streams.ts";
import type { BackupPlan } from "./plans.ts";
import { type BackedUpState, StoredBackups, type StoredState } from "./stored-backups.ts";

/** The node whose database is backed up. */
export interface BackedUpNode {
  readonly service: Pick<Service, "backup">;
  readonly writer: {
    readonly snapshots: Snapshots;
    /** Read this only on the leader. */
    readonly clusterId: string;
    /** The node's last recovery with `raft/peers.json`, at a Unix time, or null. */
    readonly recovery: { readonly timeMs: number; readonly clusterIds: readonly string[] } | null;
    /** Whether the last comparison found changes in the backup that this node lacks. */
    readonly conflict: { readonly isKnown: boolean };
    isLeader(): boolean;
  };
  /** Compares the node's state with a backup's; see `Lineage`. */
  readonly lineage: {
    check(
      state: BackedUpState,
    ): Promise<{ readonly type: "descends" | "unsure" } | { readonly type: "conflict"; readonly reason: string }>;
    continued(): void;
  };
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
/** The cluster that this one was recovered from counts as stopped after this many intervals without an upload. */
const silentIntervalsMin = 3;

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

  constructor(plan: BackupPlan, node: BackedUpNode, ports: ScheduledBackupPorts) {
    this.#plan = plan;
    this.#node = node;
    this.#ports = ports;
    this.#currentMs = ports.clock.monotonicMs();
    this.#backups = new StoredBackups(plan.place, plan.isTimestamped);
  }

  /** Runs until the signal aborts. */
  start(): void {
    const { place, intervalMs } = this.#plan;
    this.#ports.log.log(module, `starting upload to ${place.name} every ${goDuration(intervalMs)}`);
    this.#schedule();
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
    };
  }

  #schedule(): void {
    const { timers, signal } = this.#ports;
    timers.after(this.#plan.intervalMs, () => {
      if (signal.aborted) return;
      this.#schedule();
      if (!this.#node.writer.isLeader()) this.#currentMs = this.#ports.clock.monotonicMs();
      else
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
    const isStored = state?.checksum === this.#last?.checksum && !(await this.#backups.isDeleted(signal));
    // An empty database must not overwrite a backup, because the cluster may be about to be restored from it.
    if (state === null || state.pageCount === 0 || isStored) {
      counters.num_uploads_skipped++;
      if (state !== null) this.#currentMs = this.#ports.clock.monotonicMs();
      return;
    }
    try {
      const newest = await this.#newest();
      const hasOtherKeys = newest !== null && needsReencryption(newest.recipientsId, this.#ports.recipients);
      // Another leader may already have uploaded this state, or this node may have before it restarted.
      if (newest?.checksum === state.checksum && !hasOtherKeys) {
        counters.num_uploads_skipped_id++;
        this.#stored(state);
        return;
      }
      if (newest !== null) await this.#checkDescent(newest);
      await this.#upload(state);
      if (keep > 0) await this.#prune(keep);
    } catch (error) {
      if (signal.aborted) return;
      counters.num_uploads_fail++;
      this.#error = messageOf(error);
      log.log(module, `failed to upload to ${place.name}: ${messageOf(error)}`);
    }
  }

  async #prune(keep: number): Promise<void> {
    const { log, signal } = this.#ports;
    await this.#backups.prune(keep, signal).catch((error: unknown) => {
      log.log(module, `failed to remove old backups from ${this.#plan.place.name}: ${messageOf(error)}`);
    });
  }

  /** Throws if the newest backup has changes that were made under this cluster's ID or by a running predecessor, but that this node lacks. */
  async #checkDescent(newest: StoredState): Promise<void> {
    const { writer, lineage } = this.#node;
    // A recovery accepts the loss of changes, and keeps the ID if it has the same members as the one before.
    if (newest.clusterId === null || newest.timeMs < (writer.recovery?.timeMs ?? 0)) return;
    if (newest.clusterId !== writer.clusterId) {
      const isRecent = this.#ports.clock.nowMs() - newest.timeMs < silentIntervalsMin * this.#plan.intervalMs;
      if (!isRecent || !writer.recovery?.clusterIds.includes(newest.clusterId)) return;
      throw new Error(
        `the cluster ${newest.clusterId}, from which this one was recovered, is still uploading there. Stop it, or use another destination`,
      );
    }
    const verdict = await lineage.check(newest);
    if (verdict.type === "unsure")
      throw new Error("this node could not confirm that it has the cluster's newest state");
    if (verdict.type === "conflict")
      throw new Error(`${verdict.reason}. Use another destination, or move the backups that are there away`);
  }

  #stored(state: BackedUpState): void {
    this.#last = state;
    this.#error = null;
    this.#currentMs = this.#ports.clock.monotonicMs();
    this.#node.lineage.continued();
  }

  /** Resolves to null if the store can't be read and no conflict is known, because credentials may allow nothing but uploads. */
  async #newest(): Promise<StoredState | null> {
    const { counters, log, signal } = this.#ports;
    try {
      return await this.#backups.newest(signal);
    } catch (error) {
      counters.num_sum_get_fail++;
      if (this.#node.writer.conflict.isKnown) throw error;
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
    await this.#backups.add(body, { index, checksum, clusterId, recipientsId, timeMs: clock.nowMs() }, signal);
    this.#stored(state);
    this.#lastTimeMs = clock.nowMs();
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
