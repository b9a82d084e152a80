import type { ReplicaSource, ShippingOptions } from "../backup/log/mod.ts";
import type { CheckedFile, Receiver, Restore, RestoredNode, RestoreSource } from "../backup/scheduled/mod.ts";
import { done, failed, type Outcome } from "../base/mod.ts";
import type { NodeHost } from "../cluster/host/mod.ts";
import { type Config, readNamedFile } from "../config/mod.ts";
import type { Metrics } from "../metrics/mod.ts";
import { delay, type FileHandle, type Logger, type RuntimePorts } from "../ports/mod.ts";
import { type LocalOperations, refusalReply, type UploadOutcome } from "../requests/local/mod.ts";
import { openNameless } from "../storage/work/mod.ts";
import { storeSources } from "./store-sources.ts";

const retryMs = 5_000;
/** How long a second restore waits for requests in progress. */
const drainMsMax = 5_000;

type RestoreConfig = Pick<Config, "autoRestoreFile" | "restoreFrom" | "backupIdentityFiles" | "dataDir">;

/** Restores a new node's initial database from `-auto-restore` or `-restore-from`. The code is loaded only with those flags. */
export class AutoRestore {
  readonly #ports: RuntimePorts;
  readonly #log: Logger;
  readonly #metrics: Metrics;
  #source: RestoreSource | null = null;
  #replica: ReplicaSource | null = null;
  #restore: Restore | null = null;
  #receiver: Omit<Receiver, "say"> | null = null;
  #repeating: Promise<void> | null = null;
  #identityPaths: readonly string[] = [];
  #restoredFrom: string | null = null;
  /** Whether the source is the newest state of a backup replica. */
  #isContinuation = false;

  constructor(ports: RuntimePorts, log: Logger, metrics: Metrics) {
    this.#ports = ports;
    this.#log = log;
    this.#metrics = metrics;
  }

  /** True until the restore has finished. Anything that clients wrote before then would be lost. */
  get isInProgress(): boolean {
    return this.#source !== null || this.#repeating !== null;
  }

  /** Resolves when the second restore of an overlapping deployment has ended, in whatever way. Null unless one is in progress. */
  get repeating(): Promise<void> | null {
    return this.#repeating;
  }

  /** Name of the backup that the cluster was started from, or null if this process restored none. */
  get restoredFrom(): string | null {
    return this.#restoredFrom;
  }

  /** Finds out what to restore. An error is fatal. */
  async load({ autoRestoreFile, restoreFrom, dataDir, ...config }: RestoreConfig): Promise<Outcome<null>> {
    this.#identityPaths = config.backupIdentityFiles;
    if (autoRestoreFile !== null) {
      const source = await this.#readFile(autoRestoreFile);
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

  async #readFile(path: string): Promise<Outcome<RestoreSource>> {
    const text = readNamedFile(this.#ports.files, path);
    if (!text.ok) return failed(`failed to read auto-restore file: ${text.error}`);
    const { BackupSource, parseRestorePlan } = await import("../backup/scheduled/mod.ts");
    const plan = parseRestorePlan(text.value, storeSources(this.#ports));
    return plan.ok ? done(new BackupSource(plan.value)) : failed(`failed to parse auto-restore file: ${plan.error}`);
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
    const { IdentityFile } = await import("../backup/age/mod.ts");
    const { clock, timers, files, gunzip } = this.#ports;
    const identity = new IdentityFile(files, "-backup-identity", this.#identityPaths);
    const ports = { identity, gunzip, clock, timers, log: this.#log, metrics: this.#metrics, signal };
    const node = restoredNode(host, local, this.#isContinuation, ports);
    this.#receiver = { identity, gunzip, check: node.check, received: () => undefined };
    this.#restore = new Restore(this.#source, node, ports);
    const prepared = await this.#restore.prepare();
    if (!this.#restore.hasFile) this.#source = null;
    return prepared;
  }

  async finish(): Promise<void> {
    const isRestored = (await this.#restore?.finish()) ?? false;
    if (isRestored) this.#restoredFrom = this.#source?.name ?? null;
    this.#source = null;
  }

  /** Describes the restore from a backup replica, for the log shipper. */
  replicaState(host: NodeHost, signal: AbortSignal): ShippingOptions["restored"] {
    const [replica, receiver] = [this.#replica, this.#receiver];
    if (replica === null || receiver === null) return null;
    const say = (text: string): void => this.#log.log("downloader", text);
    const { timers, clock } = this.#ports;
    const again = async (isUnchanged: () => boolean): Promise<number | null> => {
      // A transaction could neither commit nor roll back once requests are refused.
      if (host.writeLock.isTaken) say(`${replica.name} has newer data; waiting for a transaction before restoring it`);
      while (host.writeLock.isTaken && isUnchanged() && !signal.aborted) await delay(timers, 20);
      if (!isUnchanged()) return null;
      const ended = Promise.withResolvers<void>();
      this.#repeating = ended.promise;
      try {
        // The load would discard a write that was admitted earlier and commits just before it.
        for (
          const endMs = clock.monotonicMs() + drainMsMax;
          host.requestsInFlight > 0 || host.writeLock.isTaken;
          await delay(timers, 20)
        )
          if (clock.monotonicMs() > endMs)
            throw new Error("requests in progress keep this node from loading its newer data");
        const file = await replica.download({ ...receiver, say }, signal);
        if (!file.ok) throw new Error(file.error);
        // The file itself counts as a request.
        if (!isUnchanged() || host.requestsInFlight > 1) {
          file.value.drop();
          return null;
        }
        const fault = await file.value.load();
        if (fault !== null) throw new Error(`failed to load its newer data: ${fault}`);
        say(`restored ${replica.name} again, because it had newer data`);
        // The shipper learns of the load from the log.
        await delay(timers, 0);
        return replica.txid;
      } finally {
        this.#repeating = null;
        ended.resolve();
      }
    };
    return { txid: replica.txid, again: this.#isContinuation ? again : null };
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
        if (isFirst && fault === null) host.recent.receipts.backdate(chosenMs);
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
