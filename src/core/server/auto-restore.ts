import type { IdentityFile } from "../backup/age/mod.ts";
import type { ReplicaSource, RestoreAgain, ShippingOptions } from "../backup/log/mod.ts";
import type { CheckedFile, Origin, Receiver, Restore, RestoredNode, RestoreSource } from "../backup/scheduled/mod.ts";
import { done, failed, type Outcome } from "../base/mod.ts";
import type { NodeHost } from "../cluster/host/mod.ts";
import { type Config, readNamedFile } from "../config/mod.ts";
import type { Metrics } from "../metrics/mod.ts";
import { delay, type FileHandle, type Logger, type RuntimePorts } from "../ports/mod.ts";
import { type LocalOperations, refusalReply, type UploadOutcome } from "../requests/local/mod.ts";
import { openNameless } from "../storage/work/mod.ts";
import { storeSources } from "./store-sources.ts";

const retryMs = 5_000;

type RestoreConfig = Pick<
  Config,
  "autoBackupFile" | "autoRestoreFile" | "restoreFrom" | "backupIdentityFiles" | "dataDir"
>;

/** Restores a new node's initial database from `-auto-restore` or `-restore-from`. The code is loaded only with those flags. */
export class AutoRestore {
  readonly #ports: RuntimePorts;
  readonly #log: Logger;
  readonly #metrics: Metrics;
  #source: RestoreSource | null = null;
  #replica: ReplicaSource | null = null;
  #restore: Restore | null = null;
  #identityPaths: readonly string[] = [];
  #identityFile: IdentityFile | null = null;
  /** The source from which the cluster is about to be started, or was. Null if this process restores none. */
  #used: RestoreSource | null = null;
  /** Whether this node has loaded its own download, which may be of another state than the other founders'. */
  #hasLoaded = false;
  /** Whether the source is the newest state of a backup replica. */
  #isContinuation = false;

  constructor(ports: RuntimePorts, log: Logger, metrics: Metrics) {
    this.#ports = ports;
    this.#log = log;
    this.#metrics = metrics;
  }

  /** True until the restore has finished. Anything that clients wrote before then would be lost. */
  get isInProgress(): boolean {
    return this.#source !== null;
  }

  /** Null unless this process starts the cluster from a backup. */
  get origin(): Origin | null {
    return this.#used?.origin ?? null;
  }

  /** Finds out what to restore. An error is fatal. */
  async load({ autoRestoreFile, restoreFrom, dataDir, ...config }: RestoreConfig): Promise<Outcome<null>> {
    this.#identityPaths = config.backupIdentityFiles;
    if (autoRestoreFile !== null) {
      const source = await this.#readFile(autoRestoreFile, config.autoBackupFile !== null);
      if (!source.ok) return failed(`failed to download auto-restore file: ${source.error}`);
      this.#source = source.value;
    }
    if (restoreFrom !== null) {
      const source = await this.#openReplica(restoreFrom, dataDir);
      if (!source.ok) return failed(`failed to open the replica of -restore-from: ${source.error}`);
      this.#isContinuation = restoreFrom.at === null;
      this.#replica = source.value;
      this.#source = source.value;
    }
    return done(null);
  }

  async #readFile(path: string, needsUploader: boolean): Promise<Outcome<RestoreSource>> {
    const text = readNamedFile(this.#ports.files, path);
    if (!text.ok) return failed(`failed to read auto-restore file: ${text.error}`);
    const { BackupSource, parseRestorePlan } = await import("../backup/scheduled/mod.ts");
    const plan = parseRestorePlan(text.value, storeSources(this.#ports));
    if (!plan.ok) return failed(`failed to parse auto-restore file: ${plan.error}`);
    for (const warning of plan.value.warnings) this.#log.log("downloader", `${path}: ${warning}`);
    return done(new BackupSource(plan.value, needsUploader));
  }

  async #openReplica({ url, at }: NonNullable<Config["restoreFrom"]>, dir: string): Promise<Outcome<ReplicaSource>> {
    const { ReplicaSource, parseRestoreTarget } = await import("../backup/log/mod.ts");
    const { openStoreUrl } = await import("../backup/objects/mod.ts");
    const place = openStoreUrl(url, storeSources(this.#ports));
    if (!place.ok) return place;
    const target = at === null ? done({ type: "newest" } as const) : parseRestoreTarget(at);
    if (!target.ok) return target;
    const openTemporary = (): FileHandle => openNameless(this.#ports, dir);
    return done(new ReplicaSource(place.value, target.value, { ...this.#ports, openTemporary }));
  }

  /** See `Restore.prepare`. `signal` is aborted when the node begins to stop. */
  async prepare(host: NodeHost, local: LocalOperations, signal: AbortSignal): Promise<Outcome<null>> {
    if (this.#source === null) return done(null);
    const { Restore } = await import("../backup/scheduled/mod.ts");
    const { clock, timers, gunzip } = this.#ports;
    const identity = await this.#identity();
    const ports = { identity, gunzip, clock, timers, log: this.#log, metrics: this.#metrics, signal };
    this.#restore = new Restore(this.#source, this.#restoredNode(host, local, signal), ports);
    const prepared = await this.#restore.prepare();
    if (!this.#restore.hasFile) this.#source = null;
    this.#used = this.#source;
    return prepared;
  }

  async finish(): Promise<void> {
    const end = (await this.#restore?.finish()) ?? "empty";
    if (end === "empty") this.#used = null;
    this.#hasLoaded = end === "loaded";
    this.#source = null;
  }

  /** Describes this process's restore from the backup replica with this name, or returns null if it has made none. */
  restoredFrom(name: string): ShippingOptions["restored"] {
    const replica = this.#replica;
    if (replica?.name !== name || this.#used !== replica) return null;
    return { txid: this.#hasLoaded ? replica.txid : 0, point: replica.point };
  }

  /** Returns how to load the newest state of the backup replica with this name, or null unless `-restore-from` asks for that state. */
  repeater(name: string, host: NodeHost, local: LocalOperations, signal: AbortSignal): RestoreAgain | null {
    const replica = this.#replica;
    if (replica?.name !== name || !this.#isContinuation) return null;
    const { timers, gunzip } = this.#ports;
    const say = (text: string): void => this.#log.log("downloader", text);
    const { check } = this.#restoredNode(host, local, signal);
    return async (isUnchanged) => {
      const receiver: Receiver = { identity: await this.#identity(), gunzip, check, received: () => undefined, say };
      const file = await replica.download(receiver, signal);
      if (!file.ok) throw new Error(file.error);
      // A member that joined later knows nothing of the restore, and may have led and accepted a write.
      if (!isUnchanged()) {
        file.value.drop();
        return null;
      }
      const fault = await file.value.load();
      if (fault !== null) throw new Error(`failed to load its newer data: ${fault}`);
      say(`restored ${replica.name} again, because it had newer data`);
      // The shipper learns of the load from the log.
      await delay(timers, 0);
      return replica.txid;
    };
  }

  /** A key file may be a pipe, which can be read only once. */
  async #identity(): Promise<IdentityFile> {
    const age = await import("../backup/age/mod.ts");
    this.#identityFile ??= new age.IdentityFile(this.#ports.files, "-backup-identity", this.#identityPaths);
    return this.#identityFile;
  }

  #restoredNode(host: NodeHost, local: LocalOperations, signal: AbortSignal): RestoredNode {
    const { clock, timers } = this.#ports;
    return restoredNode(host, local, this.#isContinuation, { clock, timers, log: this.#log, signal });
  }
}

/** Returns whether the data directory has never held any data. */
export const isNewNode = (host: NodeHost): boolean => host.store.history.isEmpty && host.copy.mayRestore;

function restoredNode(
  host: NodeHost,
  local: LocalOperations,
  isContinuation: boolean,
  {
    clock,
    timers,
    log,
    signal,
  }: Pick<RuntimePorts, "clock" | "timers"> & { readonly log: Logger; readonly signal: AbortSignal },
): RestoredNode {
  /** Retries while a member is unreachable, because a brief outage must not make the cluster start empty. */
  const allowDatabases = async (): Promise<void> => {
    while (!signal.aborted && host.cluster.role === "leader") {
      const refusal = await local.loads.databases.use();
      if (refusal?.type !== "text") return;
      log.log("store", `the restore waits: ${refusal.message}`);
      await delay(timers, retryMs, signal);
    }
  };
  const caller = { isClosed: () => signal.aborted, remoteAddress: "this node" };
  return {
    isEmpty: () => isNewNode(host),
    isLeader: () => host.isOpen && host.cluster.role === "leader",
    hasLeader: () => host.cluster.leader !== null,
    async check(body) {
      // The cluster that made the backup may still be running, so the backup can have any write from before this time.
      const chosenMs = clock.monotonicMs();
      const checked = await local.loads.check(body, caller);
      if (checked.type !== "held") return failed(faultOf(checked) ?? "");
      const load = async (): Promise<string | null> => {
        const isFirst = host.store.history.isEmpty;
        if (checked.hasDatabases) await allowDatabases();
        checked.isContinuation = isContinuation;
        const fault = faultOf(await local.loads.install(checked));
        if (isFirst && fault === null) host.store.recent.receipts.backdate(chosenMs);
        return fault;
      };
      const file: CheckedFile = { load, drop: () => checked.drop() };
      return done(file);
    },
  };
}

/** Returns the reason of a failure, or null. */
function faultOf(end: UploadOutcome): string | null {
  switch (end.type) {
    case "installed":
      return null;
    case "refused":
      return end.reason === "no-leader" ? "this node is no longer the leader" : refusalReply(end.reason).message;
    case "text":
    case "error":
      return end.message;
    case "unsound":
      return end.reason;
  }
}
