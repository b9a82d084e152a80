/**
 * The owner of a node's requests. A request is a `Task`, which is in the table from `admit` to `end`, and holds a cancel token for that
 * time. A task reaches everything through its `RequestContext`, which is this class: the locks and shares that tasks compete for are here,
 * and the rest is passed on to the host. In the other direction, the node and the threads know a request only by its ID, and this class
 * finds the task for their answers. An answer for a task that has ended is dropped.
 */
import { loggedUserOf, type NodeCredentials, Revocations } from "../../auth/mod.ts";
import { type Term, unreachable } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import type { NodeEvent, ReadConsistency } from "../../consensus/node/mod.ts";
import type { Clock, Logger } from "../../ports/mod.ts";
import { housekeeper } from "../../service/mod.ts";
import { type StatementReport, StatementTable } from "../../sql/statistics/mod.ts";
import type { CancelTokenPool, OverlaySource, ReaderPool, ShortReads } from "../../storage/threads/mod.ts";
import type { PackedResults, ToBackground } from "../../storage/work/mod.ts";
import { StatementLog } from "../audit/mod.ts";
import { AutomaticKeys, type RecentWrites } from "../deduplication/mod.ts";
import type { ForwardingHost } from "../forwarding/mod.ts";
import {
  ActivityMonitor,
  LocalOperations,
  type LocalParts,
  type LongWriteSizes,
  LongWrites,
  type Task,
  type UploadMessage,
  UploadTask,
  WriteLock,
  WriterShares,
} from "../local/mod.ts";
import { type TransactionOperations, Transactions } from "../transactions/mod.ts";
import type { RequestEffect, RequestEffects, RequestsHost } from "./host-interface.ts";
import { PendingCommits } from "./pending-commits.ts";
import { QuotaRefusals } from "./quota-refusals.ts";
import { RequestTable } from "./request-table.ts";

/** The features that requests report to. They run their own SQL as requests, so they are built later. */
export type LocalFeatures = Pick<LocalParts, "settings" | "foreignKeys" | "databases">;

interface NodeRequestsOptions extends Pick<LocalParts, "ports" | "log" | "backedUp"> {
  readonly config: Config;
  readonly sizes: { readonly longWrites: LongWriteSizes; readonly logBytesMax: number };
  /** The host's threads share the flags of these tokens. */
  readonly cancelTokens: CancelTokenPool;
  readonly credentials: NodeCredentials;
  /** See `Backups.mayLackVolume`. */
  mayLackVolume(): boolean;
}

/** A request whose client has read nothing for this long is cancelled if its snapshot prevents the log from being recycled. */
const idleMsMax = 60_000;

export class NodeRequests implements RequestEffects, ForwardingHost {
  readonly cancelTokens: CancelTokenPool;
  readonly writeLock = new WriteLock();
  readonly writerShares: WriterShares;
  readonly longWrites: LongWrites;
  readonly statementTable: StatementTable;
  readonly statementLog: StatementLog;
  readonly transactions: Transactions;
  readonly local: LocalOperations;
  readonly activity: ActivityMonitor;
  readonly servedBy: string;
  writeStartedMs = 0;
  writeGate: ForwardingHost["writeGate"] = null;
  readonly cluster: RequestsHost["cluster"];
  readonly node: RequestsHost["node"];
  readonly copy: RequestsHost["copy"];
  readonly network: RequestsHost["network"];
  readonly metrics: RequestsHost["metrics"];
  readonly writer: RequestsHost["writer"];
  readonly apiUrl: string;
  readonly #host: RequestsHost;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly quotaRefusals: QuotaRefusals;
  readonly #table: RequestTable;
  readonly #commits: PendingCommits;
  readonly #applyTimeoutMs: number;
  readonly #logBytesMax: number;

  constructor(host: RequestsHost, options: NodeRequestsOptions, features: LocalFeatures) {
    const { config, sizes, ports, log, credentials } = options;
    const { timers } = ports;
    const { userOf } = credentials;
    this.#host = host;
    this.cluster = host.cluster;
    this.node = host.node;
    this.copy = host.copy;
    this.network = host.network;
    this.metrics = host.metrics;
    this.writer = host.writer;
    this.apiUrl = host.apiUrl;
    this.servedBy = config.httpAdvertised.text;
    this.#clock = ports.clock;
    this.#log = log;
    this.quotaRefusals = new QuotaRefusals(log, ports);
    this.#applyTimeoutMs = config.applyTimeoutMs;
    this.#logBytesMax = sizes.logBytesMax;
    this.cancelTokens = options.cancelTokens;
    this.#table = new RequestTable(this.cancelTokens);
    this.writerShares = new WriterShares(ports);
    this.#commits = new PendingCommits(this.#table, host.threads, this.writerShares);
    this.longWrites = new LongWrites(
      this,
      sizes.longWrites,
      () => this.tasks,
      timers,
      () => this.local.loads.named,
    );
    this.statementTable = new StatementTable(config.memoryPlan.sizes.isSmall ? 1_250 : 5_000);
    const members = () => this.cluster.configuration;
    this.statementLog = new StatementLog({ members, userOf: loggedUserOf(credentials), timers, log });
    const operations: TransactionOperations = {
      userOf,
      revocations: new Revocations(credentials.isRevoked, timers),
      timedOut: (tracked) => void this.activity.log("a transaction took too long and was rolled back", tracked),
      statements: (work, caller) => this.local.statements(work, caller),
      readIndex: (requester, caller) => this.local.readIndex(requester, caller),
    };
    this.transactions = new Transactions(this, operations, ports, config.transactions);
    this.local = new LocalOperations({
      ...features,
      host: this,
      keys: new AutomaticKeys(this, ports.clock, options.mayLackVolume),
      ports,
      sessions: this.transactions,
      log,
      backedUp: options.backedUp,
    });
    this.activity = new ActivityMonitor({
      host: this,
      confirmLeadership: async () => (await this.local.readIndex(null, housekeeper)).type === "index",
      transactions: this.transactions,
      userOf,
      ports,
      log,
    });
  }

  // The requests in flight

  admit(task: Task): boolean {
    const isAdmitted = this.#table.add(task);
    if (isAdmitted) this.#host.startChecks();
    return isAdmitted;
  }

  end(task: Task): void {
    this.#table.remove(task);
  }

  isInProgress(task: Task): boolean {
    return this.#table.has(task);
  }

  get tasks(): readonly Task[] {
    return this.#table.all();
  }

  get inFlight(): number {
    return this.#table.size;
  }

  isBlockedTooLong(waitedMs: number): boolean {
    const timeoutMs = this.#applyTimeoutMs;
    if (timeoutMs <= 0 || waitedMs < timeoutMs) return false;
    return Math.min(this.writer.busyMs, this.nowMs() - this.writeStartedMs) >= timeoutMs;
  }

  /** Forgets a named database that was dropped or renamed, and ends its requests and transactions. */
  vacated(name: string): void {
    this.writerShares.forget(name);
    this.statementTable.forget(name);
    for (const task of this.tasks) task.vacated(name);
    this.transactions.vacated(name);
    this.local.standalonePragmas.vacated(name);
  }

  // Calls from the host

  perform(effect: RequestEffect): void {
    switch (effect.type) {
      case "run-read":
        this.#table.get(effect.request)?.read(effect.strongIndex);
        break;
      case "run-group":
        this.#commits.runGroup(effect);
        break;
      case "release":
        this.#commits.release(effect);
        break;
      case "install":
        this.#commits.install(effect);
        break;
      case "append-settings":
        this.#commits.changeSettings(effect);
        break;
      case "lose":
        this.#commits.lose(effect);
        break;
      case "drop":
        this.#commits.refused(effect.jobId);
        break;
      case "refuse":
        this.#table.get(effect.request)?.refused(effect.reason);
        break;
      case "tell-index":
      case "refuse-install":
      case "answer-checkpoint":
      case "completed":
      case "decline":
        this.#table.get(effect.request)?.answered(effect);
        break;
      default:
        unreachable(effect);
    }
  }

  executed(jobId: number, results: PackedResults): void {
    this.#commits.executed(jobId, results);
  }

  installRefused(jobId: number): void {
    this.#commits.refused(jobId);
  }

  uploadProgressed(message: UploadMessage): void {
    const isChecked = message.type === "upload-checked";
    if (isChecked && message.warning !== null) this.#log.log("store", `a database file to load: ${message.warning}`);
    const task = this.#table.get(message.id);
    if (task instanceof UploadTask) task.receive(message);
    else if (isChecked) this.toBackground({ type: "image-drop", file: message.image.file });
  }

  reported(report: StatementReport): void {
    switch (report.type) {
      case "statements":
        this.statementTable.add(report.rows);
        break;
      case "note":
        this.statementLog.noted(report.request === null ? undefined : this.#table.get(report.request), report.note);
        break;
      case "quota":
        this.quotaRefusals.add(report.database, report.bytesMax);
        break;
      default:
        unreachable(report);
    }
  }

  check(nowMs: number): void {
    this.#table.checkTime(nowMs);
    const isContended = this.#table.isWriterContended(this.writeLock.isWantedIn([]));
    this.writer.check(this.#host.space.waitMs, this.longWrites.check(isContended));
    // A streamed result pins the log from its snapshot on, so a client that stops reading could fill the disk.
    const isLogHeld = this.node.logBytes >= this.#logBytesMax * 2;
    this.#table.cancelAbandoned(nowMs, isLogHeld ? idleMsMax : Number.POSITIVE_INFINITY);
    this.activity.check();
  }

  cancelAll(): void {
    this.#table.cancelAll();
  }

  failAll(reason: string): void {
    this.#table.failAll(reason);
  }

  // The host's part of `RequestContext`

  get store(): RequestsHost["store"] {
    return this.#host.store;
  }

  get pool(): ReaderPool {
    return this.#host.store.pool;
  }

  get shortReads(): ShortReads {
    return this.#host.store.shortReads;
  }

  get overlays(): OverlaySource | null {
    return this.#host.store.overlays;
  }

  get recent(): RecentWrites {
    return this.#host.store.recent;
  }

  get isOpen(): boolean {
    return this.#host.isOpen;
  }

  get isCapturing(): boolean {
    return this.#host.isCapturing;
  }

  get growthBytesMax(): number {
    return this.#host.space.growthBytesMax;
  }

  nowMs(): number {
    return this.#clock.monotonicMs();
  }

  mayReadNow(consistency: ReadConsistency): boolean {
    return this.#host.mayReadNow(consistency);
  }

  dispatch(event: NodeEvent): void {
    this.#host.dispatch(event);
  }

  toBackground(message: ToBackground, transfer?: readonly ArrayBuffer[]): void {
    this.#host.toBackground(message, transfer);
  }

  historyAt(term: Term): string {
    return this.#host.historyAt(term);
  }

  found(clusterId: string): void {
    this.#host.found(clusterId);
  }
}
